package ui

import (
	"context"

	"github.com/nexixai/agentos/api/client"
)

// Pages returns all pages of a list. After an error, it returns those that it has read.
func Pages[T any](ctx context.Context, list *client.List[T]) (pages []*client.Page[T], err error) {
	for cursor := ""; ; {
		page, err := list.Page(ctx, cursor, client.MaxLimit)
		if err != nil {
			return pages, err
		}

		pages = append(pages, page)
		if page.Next == "" || page.Next == cursor {
			return pages, nil
		}
		cursor = page.Next
	}
}

// All returns the items of Pages.
func All[T any](ctx context.Context, list *client.List[T]) (items []T, err error) {
	pages, err := Pages(ctx, list)
	for _, page := range pages {
		items = append(items, page.Items...)
	}
	return items, err
}

// Choices is All for the suggestions of a form, which is worth showing without them.
func Choices[T any](ctx context.Context, list *client.List[T]) []T {
	items, _ := All(ctx, list)
	return items
}

// First returns the first n items of a list, and whether others may follow. A node ends a page early,
// even without an item, once it has examined many records. First then requests the next one.
func First[T any](ctx context.Context, list *client.List[T], n int) (items []T, more bool, err error) {
	for cursor := ""; ; {
		page, err := list.Page(ctx, cursor, n-len(items))
		if err != nil {
			return nil, false, err
		}

		items = append(items, page.Items...)
		if len(items) >= n || page.Next == "" || page.Next == cursor {
			return items, page.Next != "", nil
		}
		cursor = page.Next
	}
}
