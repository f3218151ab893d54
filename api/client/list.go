package client

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"strconv"

	"github.com/nexixai/agentos/internal/fault"
)

// Page sizes.
const (
	DefaultLimit = 50
	MaxLimit     = 500
	// stride is the page size that Pages and All use: small enough that a page of large items fits into Options.MaxAnswer.
	stride = 200
)

// List is a list that a node keeps. Creating one sends no request.
type List[T any] struct {
	c            *Client
	path, plural string
	query        url.Values
	err          error // the reason why the list can't be requested
}

// Page is one page of a list.
type Page[T any] struct {
	Items []T
	// Raw holds the same items as received.
	Raw []json.RawMessage
	// Next is the cursor of the next page, "" on the last one.
	Next string

	answer *Answer
}

// Beside decodes another member of the response that contains the page.
func (p *Page[T]) Beside(name string, v any) error { return p.answer.member(name, v) }

// Page requests one page; the cursor "" means the first. limit is 1 to MaxLimit; 0 means DefaultLimit. A page may hold fewer
// items than limit although more follow.
func (l *List[T]) Page(ctx context.Context, cursor string, limit int) (*Page[T], error) {
	if l.err != nil {
		return nil, l.err
	}
	if limit < 0 || limit > MaxLimit {
		return nil, fault.Invalid("limit", "limit must be a whole number from 1 to %d.", MaxLimit)
	}
	query := maps.Clone(l.query)
	if query == nil {
		query = url.Values{}
	}
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	if cursor != "" {
		query.Set("cursor", cursor)
	}
	a, err := l.c.Do(ctx, Request{Method: http.MethodGet, Path: l.path, Query: query})
	if err != nil {
		return nil, err
	}
	p := &Page[T]{answer: a}
	if err := p.decode(l.plural); err != nil {
		return nil, fmt.Errorf("GET %s: %w", l.path, err)
	}
	return p, nil
}

func (p *Page[T]) decode(plural string) error {
	if err := p.answer.member(plural, &p.Raw); err != nil {
		return err
	}
	p.Items = make([]T, len(p.Raw))
	for i, raw := range p.Raw {
		if err := json.Unmarshal(raw, &p.Items[i]); err != nil {
			return fmt.Errorf("failed to decode item %d of the %s list: %w", i+1, plural, err)
		}
	}
	var beside struct {
		Next *string `json:"next_cursor"`
	}
	if err := json.Unmarshal(p.answer.Body, &beside); err != nil {
		return fmt.Errorf("failed to decode the pagination cursor: %w", err)
	}
	if beside.Next != nil {
		p.Next = *beside.Next
	}
	return nil
}

// Pages iterates over the list page by page. It stops after the first error.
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
				yield(nil, fmt.Errorf("GET %s: pagination failed: the server returned the same cursor twice", l.path))
				return
			}
			cursor = p.Next
		}
	}
}

// All iterates over the whole list. It stops after the first error.
func (l *List[T]) All(ctx context.Context) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for p, err := range l.Pages(ctx) {
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			for _, item := range p.Items {
				if !yield(item, nil) {
					return
				}
			}
		}
	}
}
