package client

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"strconv"

	"github.com/nexixai/agentos/internal/fault"
)

// listRequest is a List without the type of its items.
type listRequest struct {
	c            *Client
	path, plural string
	query        url.Values
	err          error // the reason why the list can't be requested
}

// rawPage is a Page without its decoded items.
type rawPage struct {
	items   []json.RawMessage
	next    string
	members responseMembers
}

// page requests one page, and decodes its items into the slice that items points to.
func (l *listRequest) page(ctx context.Context, cursor string, limit int, items any) (*rawPage, error) {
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

	answer, err := l.c.Do(ctx, Request{Method: http.MethodGet, Path: l.path, Query: query})
	if err != nil {
		return nil, err
	}

	p := new(rawPage)
	if err := p.decode(answer.Body, l.plural, items); err != nil {
		return nil, fmt.Errorf("GET %s: %w", l.path, err)
	}
	return p, nil
}

// repeatedCursor returns the error for a server that would make an iteration endless.
func (l *listRequest) repeatedCursor() error {
	return fmt.Errorf("GET %s: pagination failed: the server returned the same cursor twice", l.path)
}

// decode reads the page from its response. It decodes the items one by one, so that an error can
// name the item.
func (p *rawPage) decode(body []byte, plural string, items any) (err error) {
	p.members, err = membersOf(body)
	if err != nil {
		return err
	}
	p.items, err = p.members.items(plural)
	if err != nil {
		return err
	}

	slice := reflect.ValueOf(items).Elem()
	slice.Set(reflect.MakeSlice(slice.Type(), len(p.items), len(p.items)))
	for i, raw := range p.items {
		if err := json.Unmarshal(raw, slice.Index(i).Addr().Interface()); err != nil {
			return fmt.Errorf("failed to decode item %d of the %s list: %w", i+1, plural, err)
		}
	}

	if p.members["next_cursor"] == nil {
		return nil
	}
	return p.members.decode("next_cursor", &p.next)
}
