package client

import (
	"context"
	"encoding/json"
	"iter"
)

// Page sizes.
const (
	DefaultLimit = 50
	MaxLimit     = 500
	// stride is the page size that Pages and All use: small enough that a page of large items fits into Options.MaxAnswer.
	stride = 200
)

// Go compiles the methods of List and Page for each item type again in every package that imports
// this one. So they leave the work to listRequest, and must not be inlined into their wrappers.

// List is a list that a node keeps. Creating one sends no request.
type List[T any] listRequest

// Page is one page of a list.
type Page[T any] struct {
	Items []T
	// Raw holds the same items as received.
	Raw []json.RawMessage
	// Next is the cursor of the next page, "" on the last one.
	Next string

	members responseMembers
}

// Beside decodes another member of the response that contains the page.
//
//go:noinline
func (p *Page[T]) Beside(name string, v any) error { return p.members.decode(name, v) }

// Page requests one page; the cursor "" means the first. limit is 1 to MaxLimit; 0 means DefaultLimit. A page may hold fewer
// items than limit although more follow.
//
//go:noinline
func (l *List[T]) Page(ctx context.Context, cursor string, limit int) (*Page[T], error) {
	p := new(Page[T])
	raw, err := (*listRequest)(l).page(ctx, cursor, limit, &p.Items)
	if err != nil {
		return nil, err
	}

	p.Raw = raw.items
	p.Next = raw.next
	p.members = raw.members
	return p, nil
}

// Pages iterates over the list page by page. It stops after the first error.
//
//go:noinline
func (l *List[T]) Pages(ctx context.Context) iter.Seq2[*Page[T], error] {
	return func(yield func(*Page[T], error) bool) {
		for cursor := ""; ; {
			p, err := l.Page(ctx, cursor, stride)
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(p, nil) || p.Next == "" {
				return
			}
			if p.Next == cursor {
				yield(nil, (*listRequest)(l).repeatedCursor())
				return
			}
			cursor = p.Next
		}
	}
}

// All iterates over the whole list. It stops after the first error.
//
//go:noinline
func (l *List[T]) All(ctx context.Context) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		// A range statement over the iterator would compile to more code.
		l.Pages(ctx)(func(p *Page[T], err error) bool {
			if err != nil {
				var none T
				return yield(none, err)
			}
			for _, item := range p.Items {
				if !yield(item, nil) {
					return false
				}
			}
			return true
		})
	}
}
