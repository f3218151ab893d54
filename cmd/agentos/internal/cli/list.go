package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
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
	// Amend, if set, changes the items before they are printed as a table.
	Amend func([]T) []T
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
		items, raw, _, err := l.request(cmd.Context(), a, Paging{all: true, limit: 1})
		if err != nil {
			return err
		}
		i := slices.IndexFunc(items, func(v T) bool { return id(&v) == args[0] })
		switch {
		case i < 0: // the argument isn't repeated: it may be a secret, given in place of its id
			return Fail(ExitNotFound, fmt.Errorf("%s not found", strings.ReplaceAll(noun, "_", " ")), "")
		case a.Output == "json":
			return a.PrintJSON(map[string]json.RawMessage{noun: raw[i]})
		}
		l.Layout.MaxLines = 0
		return l.print(a, items[i:i+1])
	}
	return cmd
}

// Show requests a list and prints it: as one table, or as one JSON object with all requested items.
func (l Listing[T]) Show(ctx context.Context, a *App, p Paging) error {
	items, raw, next, err := l.request(ctx, a, p)
	if err != nil {
		return err
	}
	if a.Output == "json" {
		body := map[string]any{l.Plural: raw, "next_cursor": nil}
		if next != "" {
			body["next_cursor"] = next
		}
		maps.Copy(body, l.Members)
		return a.PrintJSON(body)
	}
	if l.Amend != nil {
		items = l.Amend(items)
	}
	if err := l.print(a, items); err != nil {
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

// print prints the items as a table. On a terminal, a list without items is a message.
func (l Listing[T]) print(a *App, items []T) error {
	v := View[T]{l.Heads, l.Row, l.Layout}
	if TerminalWidth(a.Out) > 0 {
		if len(items) == 0 {
			text := "no " + strings.ReplaceAll(l.Plural, "_", " ") + " found"
			if l.Hide != nil {
				text += "; --all includes " + l.Hidden
			}
			a.Say("%s", text)
			return nil
		}
		if l.Terminal != nil {
			v = *l.Terminal
		}
	}
	t := a.NewTable(v.Heads...)
	t.Layout = v.Layout
	for _, item := range items {
		v.Row(t, item)
	}
	return t.Flush()
}

// ShowAll is Show for a command that has no flags for pages.
func (l Listing[T]) ShowAll(ctx context.Context, a *App) error {
	return l.Show(ctx, a, Paging{all: true, limit: 1})
}

// ShowLines requests a list, and prints each item as one line of JSON.
func (l Listing[T]) ShowLines(ctx context.Context, a *App, p Paging) error {
	_, raw, _, err := l.request(ctx, a, p)
	if err != nil {
		return err
	}
	return a.PrintJSONLines(raw...)
}

// request requests the items to show, decoded and as received.
// next is the cursor to continue from, "" at the end.
func (l Listing[T]) request(ctx context.Context, a *App, p Paging) (items []T, raw []json.RawMessage, next string, err error) {
	if p.limit < 1 || p.limit > client.MaxLimit {
		return nil, nil, "", UsageError("invalid --limit %d: must be between 1 and %d", p.limit, client.MaxLimit)
	}
	if p.all && p.cursor != "" {
		return nil, nil, "", UsageError("--all and --cursor can't be used together")
	}
	if p.all || a.Output == "json" {
		l.Hide = nil
	}
	raw = []json.RawMessage{}
	err = a.WithConn(l.Role, func(c *Conn) error {
		from := l.From(c.Client)
		pages := from.Pages(ctx)
		if !p.all {
			pages = l.enough(ctx, from, p)
		}
		for page, err := range pages {
			if err != nil {
				return err
			}
			a.SayWarnings(c)
			for i := range page.Items {
				if v := &page.Items[i]; (l.Hide == nil || !l.Hide(v)) && (l.Keep == nil || l.Keep(v)) {
					items, raw = append(items, page.Items[i]), append(raw, page.Raw[i])
				}
			}
			for name, into := range l.Members {
				if err := page.Beside(name, into); err != nil {
					return err
				}
			}
			if next = page.Next; !p.all && len(items) >= p.limit {
				break
			}
		}
		return nil
	})
	if !p.all && len(items) > p.limit { // only a table can hide items, and it doesn't show the cursor
		items, raw, next = items[:p.limit], raw[:p.limit], "more"
	}
	return items, raw, next, err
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
