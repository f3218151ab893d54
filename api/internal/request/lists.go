package request

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// PageOf sorts a complete list by name, and returns the requested page and the cursor of the next page.
func PageOf[T any](
	c *Call, list string, limit int, items []T, name func(T) string,
) (page []T, next string, err error) {
	after, err := tenancy.ParseCursor(c.Query.Get("cursor"), c.Auth.TenantID, list, "")
	if err != nil {
		return nil, "", err
	}
	items = slices.Clone(items)
	slices.SortFunc(items, func(a, b T) int { return strings.Compare(name(a), name(b)) })
	first := 0
	for first < len(items) && after != "" && name(items[first]) <= after {
		first++
	}
	if items = items[first:]; len(items) <= limit {
		return items, "", nil
	}
	return items[:limit], tenancy.Cursor(c.Auth.TenantID, list, "", name(items[limit-1])), nil
}

// GetOne responds with one of the tenant's objects, selected by the id in the path.
func GetOne[V any](
	c *Call, noun, param string, get func(context.Context, storage.Read, string, string) (*V, uint64, error),
) error {
	name, read, err := c.ReadOne(param)
	if err != nil {
		return err
	}
	v, index, err := get(c.Context(), read, c.Auth.TenantID, name)
	return c.Result(index, err, http.StatusOK, reply.Of(noun, v))
}

// ListPage responds with one page of the tenant's objects.
func ListPage[V any](
	c *Call, plural string, get func(context.Context, storage.Read, string, string, int) ([]V, string, uint64, error),
) error {
	read, cursor, limit, err := c.Page()
	if err != nil {
		return err
	}
	items, next, index, err := get(c.Context(), read, c.Auth.TenantID, cursor, limit)
	return c.Result(index, err, http.StatusOK, reply.List(plural, items), reply.Cursor(next))
}

// ListAll responds with one page of the objects that the cluster has, which are few enough to read
// them all. name identifies an object.
func ListAll[V any](
	c *Call, plural string, get func(context.Context, storage.Read) ([]V, uint64, error), name func(V) string,
) error {
	read, _, limit, err := c.Page()
	if err != nil {
		return err
	}
	all, index, err := get(c.Context(), read)
	if err != nil {
		return err
	}
	c.Index = index
	page, next, err := PageOf(c, strings.ReplaceAll(plural, "_", "-"), limit, all, name)
	if err != nil {
		return err
	}
	return c.Reply(http.StatusOK, reply.List(plural, page), reply.Cursor(next))
}

// DeleteOne deletes the object that the path names.
func (c *Call) DeleteOne(param string, del func(context.Context, tenancy.Actor, string) (uint64, error)) error {
	name, err := c.PathID(param)
	if err != nil {
		return err
	}
	return c.NoContent(del(c.Context(), c.Actor(), name))
}
