package api

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/tenancy"
)

// cursorOf returns a list's next_cursor member, which is null on the last page.
func cursorOf(next string) member {
	if next == "" {
		return member{"next_cursor", nil}
	}
	return member{"next_cursor", next}
}

// pageOf sorts a complete list by name, and returns the requested page and the cursor of the next one.
func pageOf[T any](c *call, list string, limit int, items []T, name func(T) string) (page []T, next string, err error) {
	after, err := tenancy.ParseCursor(c.query.Get("cursor"), c.auth.TenantID, list, "")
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
	return items[:limit], tenancy.Cursor(c.auth.TenantID, list, "", name(items[limit-1])), nil
}

// listOf returns the member that holds a list. nil becomes an empty list.
func listOf[T any](name string, items []T) member { return member{name, orEmpty(items)} }

func orEmpty[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}

// warnings returns the field that holds warnings. A response omits the field if there are none.
func warnings(texts []string) member {
	if len(texts) == 0 {
		return member{}
	}
	return member{"warnings", texts}
}
