package main

import (
	"context"
	"encoding/json"
	"iter"
	"maps"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

// page holds the flags of a list command.
type page struct {
	limit  int
	all    bool
	cursor string
}

func (p *page) flags(cmd *cobra.Command) {
	cmd.Flags().IntVar(&p.limit, "limit", client.DefaultLimit, "how many to show, 1 to 500")
	cmd.Flags().BoolVar(&p.all, "all", false, "fetch all pages")
	cmd.Flags().StringVar(&p.cursor, "cursor", "", "continue after an earlier list, from its next_cursor")
}

// view is another table of a list.
type view[T any] struct {
	heads  []string
	row    func(*table, T)
	narrow narrow
}

// listing describes a list command.
type listing[T any] struct {
	role   string
	plural string // the name of the list in the API
	from   func(*client.Client) *client.List[T]
	row    func(*table, T)
	heads  []string
	narrow narrow
	// screen, if set, is the table for people, on a terminal.
	screen *view[T]
	// hide, if set, says which items a table only contains with --all, and hidden what they are.
	hide   func(*T) bool
	hidden string
	// beside receives the other members of the response by name; the values are pointers.
	beside map[string]any
	// optional is like beside, for members that earlier releases lack.
	optional map[string]any
	// amend, if set, changes the items before they are printed as a table.
	amend func([]T) []T
	// end, if set, is called after the table.
	end func()
}

// command completes a list command that has its texts.
func (l listing[T]) command(a *app, cmd *cobra.Command) *cobra.Command {
	var p page
	p.flags(cmd)
	if cmd.Args == nil {
		cmd.Args = none
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return l.show(cmd.Context(), a, p) }
	return cmd
}

// show requests a list and prints it: as one table, or as one JSON object with all requested items.
func (l listing[T]) show(ctx context.Context, a *app, p page) error {
	items, raw, next, err := l.request(ctx, a, p)
	if err != nil {
		return err
	}
	if a.output == "json" {
		body := map[string]any{l.plural: raw, "next_cursor": nil}
		if next != "" {
			body["next_cursor"] = next
		}
		maps.Copy(body, l.beside)
		maps.Copy(body, l.optional)
		return a.json(body)
	}
	if l.amend != nil {
		items = l.amend(items)
	}
	if err := l.print(a, items); err != nil {
		return err
	}
	if l.end != nil {
		l.end()
	}
	if next != "" {
		a.say("there is more; --all shows it")
	}
	return nil
}

// print prints the items as a table. On a terminal, a list without items is a message.
func (l listing[T]) print(a *app, items []T) error {
	v := view[T]{l.heads, l.row, l.narrow}
	if screenWidth(a.out) > 0 {
		if len(items) == 0 {
			text := "there are no " + strings.ReplaceAll(l.plural, "_", " ") + " to show"
			if l.hide != nil {
				text += "; --all adds " + l.hidden
			}
			a.say("%s", text)
			return nil
		}
		if l.screen != nil {
			v = *l.screen
		}
	}
	t := a.newTable(v.heads...)
	t.narrow = v.narrow
	for _, item := range items {
		v.row(t, item)
	}
	return t.flush()
}

// showAll is Show for a command that has no flags for pages.
func (l listing[T]) showAll(ctx context.Context, a *app) error {
	return l.show(ctx, a, page{all: true, limit: 1})
}

// showLines requests a list, and prints each item as one line of JSON.
func (l listing[T]) showLines(ctx context.Context, a *app, p page) error {
	_, raw, _, err := l.request(ctx, a, p)
	if err != nil {
		return err
	}
	return a.jsonLines(raw...)
}

// request requests the items to show, decoded and as received.
// next is the cursor to continue from, "" at the end.
func (l listing[T]) request(ctx context.Context, a *app, p page) (items []T, raw []json.RawMessage, next string, err error) {
	if p.limit < 1 || p.limit > client.MaxLimit {
		return nil, nil, "", usage("--limit is %d, which is not between 1 and %d", p.limit, client.MaxLimit)
	}
	if p.all && p.cursor != "" {
		return nil, nil, "", usage("--all and --cursor can't be used together")
	}
	if p.all || a.output == "json" {
		l.hide = nil
	}
	raw = []json.RawMessage{}
	err = a.with(l.role, func(c *conn) error {
		from := l.from(c.Client)
		pages := from.Pages(ctx)
		if !p.all {
			pages = l.enough(ctx, from, p)
		}
		for page, err := range pages {
			if err != nil {
				return err
			}
			for i := range page.Items {
				if l.hide == nil || !l.hide(&page.Items[i]) {
					items, raw = append(items, page.Items[i]), append(raw, page.Raw[i])
				}
			}
			for name, into := range l.beside {
				if err := page.Beside(name, into); err != nil {
					return err
				}
			}
			for name, into := range l.optional {
				_ = page.Beside(name, into)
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

// enough returns the first page, and further ones while the caller needs more because some items are hidden.
func (l listing[T]) enough(ctx context.Context, from *client.List[T], p page) iter.Seq2[*client.Page[T], error] {
	const most = 20 // pages
	return func(yield func(*client.Page[T], error) bool) {
		for cursor, n := p.cursor, 1; ; n++ {
			page, err := from.Page(ctx, cursor, p.limit)
			p.limit = max(p.limit, 200) // for the further ones
			if !yield(page, err) || err != nil || page.Next == "" || l.hide == nil || n == most {
				return
			}
			cursor = page.Next
		}
	}
}
