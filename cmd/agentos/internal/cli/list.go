package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"math"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/listprint"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
)

// Paging holds the flags of a list command.
type Paging struct {
	limit  int
	all    bool
	cursor string
}

// AddFlags adds --limit, --all and --cursor.
func (p *Paging) AddFlags(cmd *cobra.Command) {
	cmd.Flags().IntVar(&p.limit, "limit", client.DefaultLimit, "how many to show, 1 to 500")
	cmd.Flags().BoolVar(&p.all, "all", false, "fetch all pages")
	cmd.Flags().StringVar(&p.cursor, "cursor", "", "continue after an earlier list, from its next_cursor")
}

// FetchAll has the effect of --all.
func (p *Paging) FetchAll() { p.all = true }

// View is another table of a list.
type View[T any] struct {
	Heads  []string
	Row    func(*Table, T)
	Layout Layout
}

// Listing describes a list command.
type Listing[T any] struct {
	Role   string
	Plural string // the name of the list in the API
	From   func(*client.Client) *client.List[T]
	Row    func(*Table, T)
	Heads  []string
	Layout Layout
	// Terminal, if set, is the table for people, on a terminal.
	Terminal *View[T]
	// Hide, if set, says which items a table only contains with --all, and Hidden what they are.
	Hide   func(*T) bool
	Hidden string
	// Keep, if set, filters the items in every form of output.
	Keep func(*T) bool
	// Members receives the other members of the response by name; the values are pointers.
	Members map[string]any
	// Joined, if set, is the one of Members that is a second list, of which each page has a part.
	// JSON has all parts, whereas the pointer in Members gets only the current page's.
	Joined string
	// Amend, if set, changes the items of each page before they are printed as a table.
	Amend func([]T) []T
	// Compare, if set, sorts the table, which then holds all items. Only a short list may have it.
	Compare func(a, b T) int
	// Footer, if set, is called after the table.
	Footer func()
}

// Command completes a list command that has its texts.
func (l Listing[T]) Command(a *App, cmd *cobra.Command) *cobra.Command {
	var p Paging
	p.AddFlags(cmd)
	if cmd.Args == nil {
		cmd.Args = NoArgs
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return l.Show(cmd.Context(), a, p) }
	return cmd
}

// Get completes a command that prints one item, where the API has only the list. noun is the field that
// holds it in JSON, and id returns what the argument is compared with.
func (l Listing[T]) Get(a *App, cmd *cobra.Command, noun string, id func(*T) string) *cobra.Command {
	cmd.Args = ExactArgs(1, "one "+strings.ReplaceAll(noun, "_", " ")+" id")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var item T
		var raw json.RawMessage
		l.Keep = func(v *T) bool { return id(v) == args[0] }
		_, err := l.request(cmd.Context(), a, Paging{all: true, limit: 1}, func(page *client.Page[T]) error {
			if raw == nil && len(page.Items) > 0 {
				item, raw = page.Items[0], page.Raw[0]
			}
			return nil
		})
		switch {
		case err != nil:
			return err
		case raw == nil: // the argument isn't repeated: it may be a secret, given in place of its id
			return Fail(ExitNotFound, fmt.Errorf("%s not found", strings.ReplaceAll(noun, "_", " ")), "")
		case a.Output == "json":
			return a.PrintJSON(map[string]json.RawMessage{noun: raw})
		}

		l.Layout.MaxLines = 0
		t, row := l.table(a)
		row(t, item)
		return t.Flush()
	}
	return cmd
}

// Show requests a list and prints it page by page: as one table, or as one JSON object with all
// requested items.
func (l Listing[T]) Show(ctx context.Context, a *App, p Paging) error {
	if a.Output == "json" {
		return l.showJSON(ctx, a, p)
	}

	t, row := l.table(a)
	var sorted []T
	count := 0
	next, err := l.request(ctx, a, p, func(page *client.Page[T]) error {
		items := page.Items
		if l.Amend != nil {
			items = l.Amend(items)
		}
		count += len(items)
		t.nonRedacting = a.nonRedacting

		if l.Compare != nil {
			sorted = append(sorted, items...)
			return nil
		}
		for _, item := range items {
			row(t, item)
			if err := t.FlushIfLong(); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	slices.SortStableFunc(sorted, l.Compare)
	for _, item := range sorted {
		row(t, item)
	}
	if count == 0 && t.OnTerminal() {
		a.Say("%s", l.emptyText())
	} else if err := t.Flush(); err != nil {
		return err
	}

	if l.Footer != nil {
		l.Footer()
	}
	if next != "" {
		a.Say("more results are available; use --all to list them")
	}
	return nil
}

func (l Listing[T]) showJSON(ctx context.Context, a *App, p Paging) error {
	out := a.NewListPrinter(l.Plural)
	defer out.Close()
	var joined listprint.Spool
	defer joined.Close()

	next, err := l.request(ctx, a, p, func(page *client.Page[T]) error {
		if l.Joined != "" {
			var part []json.RawMessage
			if err := page.Beside(l.Joined, &part); err != nil {
				return err
			}
			if err := joined.Add(part); err != nil {
				return err
			}
		}
		return out.Print(page.Raw...)
	})
	if err != nil {
		return err
	}

	if l.Joined != "" {
		out.BeginList(l.Joined)
		if err := joined.Each(out.Print); err != nil {
			return err
		}
	}

	rest := map[string]any{"next_cursor": nil}
	if next != "" {
		rest["next_cursor"] = next
	}
	maps.Copy(rest, l.Members)
	delete(rest, l.Joined)
	return out.End(rest)
}

// table returns the empty table for the output, and the function that adds an item to it.
func (l Listing[T]) table(a *App) (*Table, func(*Table, T)) {
	v := View[T]{l.Heads, l.Row, l.Layout}
	if terminal.Width(a.Out) > 0 && l.Terminal != nil {
		v = *l.Terminal
	}

	t := a.NewTable(v.Heads...)
	t.Layout = v.Layout
	return t, v.Row
}

// emptyText is what a terminal shows instead of a table without rows.
func (l Listing[T]) emptyText() string {
	text := "no " + strings.ReplaceAll(l.Plural, "_", " ") + " found"
	if l.Hide != nil {
		text += "; --all includes " + l.Hidden
	}
	return text
}

// ShowAll is Show for a command that has no flags for pages.
func (l Listing[T]) ShowAll(ctx context.Context, a *App) error {
	return l.Show(ctx, a, Paging{all: true, limit: 1})
}

// ShowLines requests a list, and prints each item as one line of JSON.
func (l Listing[T]) ShowLines(ctx context.Context, a *App, p Paging) error {
	printed := false
	_, err := l.request(ctx, a, p, func(page *client.Page[T]) error {
		printed = printed || len(page.Raw) > 0
		return a.PrintJSONLines(page.Raw...)
	})
	if err != nil && printed {
		fmt.Fprint(a.Out, listprint.Incomplete)
	}
	return err
}

// request passes each page to show, with only the items to show. next is the cursor to continue from,
// "" at the end.
func (l Listing[T]) request(ctx context.Context, a *App, p Paging, show func(*client.Page[T]) error) (next string, err error) {
	if p.limit < 1 || p.limit > client.MaxLimit {
		return "", UsageError("invalid --limit %d: must be between 1 and %d", p.limit, client.MaxLimit)
	}
	if p.all && p.cursor != "" {
		return "", UsageError("--all and --cursor can't be used together")
	}
	if p.all || a.Output == "json" {
		l.Hide = nil
	}

	err = a.WithConn(l.Role, func(c *Conn) error {
		from := l.From(c.Client)
		pages, room := from.Pages(ctx), math.MaxInt
		if !p.all {
			pages, room = l.enough(ctx, from, p), p.limit
		}

		for page, err := range pages {
			if err != nil {
				return err
			}
			a.SayWarnings(c)
			for name, into := range l.Members {
				if err := page.Beside(name, into); err != nil {
					return err
				}
			}

			shown := l.filter(page)
			next = page.Next
			if len(shown.Items) > room { // only a table can hide items, and it doesn't show the cursor
				shown.Items, shown.Raw = shown.Items[:room], shown.Raw[:room]
				next = "more"
			}

			room -= len(shown.Items)
			if err := show(shown); err != nil || room == 0 {
				return err
			}

			// The collector would let the heap grow to twice the size that it has with a large page in it.
			if p.all && len(c.answer.Body) > listprint.Held {
				c.answer.Body = nil
				*page = client.Page[T]{Next: page.Next}
				runtime.GC()
			}
		}
		return nil
	})
	return next, err
}

// filter returns a copy of a page without the items that are hidden or not kept.
func (l Listing[T]) filter(page *client.Page[T]) *client.Page[T] {
	shown := *page
	shown.Items, shown.Raw = nil, nil

	for i := range page.Items {
		hidden := l.Hide != nil && l.Hide(&page.Items[i])
		if !hidden && l.keeps(page.Items[i]) {
			shown.Items = append(shown.Items, page.Items[i])
			shown.Raw = append(shown.Raw, page.Raw[i])
		}
	}
	return &shown
}

func (l Listing[T]) keeps(v T) bool { return l.Keep == nil || l.Keep(&v) }

// enough returns the first page, and further ones while the caller needs more because some items are hidden,
// or because a filter has selected nothing so far.
func (l Listing[T]) enough(ctx context.Context, from *client.List[T], p Paging) iter.Seq2[*client.Page[T], error] {
	const most = 20 // pages
	return func(yield func(*client.Page[T], error) bool) {
		for cursor, n := p.cursor, 1; ; n++ {
			page, err := from.Page(ctx, cursor, p.limit)
			if l.Hide != nil {
				p.limit = max(p.limit, 200) // for the further ones
			}
			if !yield(page, err) || err != nil || page.Next == "" || n == most {
				return
			}
			if l.Hide == nil && slices.ContainsFunc(page.Items, l.keeps) {
				return
			}
			cursor = page.Next
		}
	}
}
