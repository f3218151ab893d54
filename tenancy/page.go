package tenancy

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"math"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// The number of entries on a page of a list.
const (
	defaultPage = 50
	maxPage     = 500
)

// PageBytes is the size of the stored content at which a page of a list ends early.
const PageBytes = 4 << 20

// PageLimit validates a list's limit: 0 means the default, and a value out of range is fault.InvalidRequest.
func PageLimit(limit int) (int, error) {
	switch {
	case limit == 0:
		return defaultPage, nil
	case limit < 0 || limit > maxPage:
		return 0, fault.Invalid("limit", "limit must be between 1 and %d.", maxPage)
	}
	return limit, nil
}

const cursorSum = 8

// Cursor returns the cursor of the page that follows position, bound to the tenant, the kind of list and its filter. It is "" if
// position is: there is no further page.
func Cursor(tenantID, list, filter, position string) string {
	if position == "" {
		return ""
	}
	sum := cursorOf(tenantID, list, filter)
	return base64.RawURLEncoding.EncodeToString(append(sum[:cursorSum:cursorSum], position...))
}

// ParseCursor returns the position that Cursor was given. It returns fault.InvalidRequest if the cursor is malformed or belongs to
// another tenant, list or filter. Cursors aren't secret: forging one only gives a different starting point in a list that the caller
// may read anyway.
func ParseCursor(cursor, tenantID, list, filter string) (string, error) {
	if cursor == "" {
		return "", nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(cursor)
	if err == nil && len(raw) > cursorSum && len(raw) < 1024 {
		// Re-encoding must yield the same cursor, because base64 can encode the same bytes in several ways.
		if position := string(raw[cursorSum:]); Cursor(tenantID, list, filter, position) == cursor {
			return position, nil
		}
	}
	return "", fault.Invalid("cursor", "cursor is invalid for this list; omit it to start from the first page.")
}

func cursorOf(tenantID, list, filter string) [sha256.Size]byte {
	return sha256.Sum256([]byte(tenantID + "\x00" + list + "\x00" + filter))
}

// Page reads at most limit records below prefix, in the order of their names and beginning after the name after. next is the name of
// the last one, or "" if no others follow. A record for which decode returns false is left out.
func Page[T any](r storage.Reader, prefix, after string, limit int, decode func(name string, raw []byte) (T, bool)) (page []T, next string, err error) {
	return pageUpTo(r, prefix, after, limit, math.MaxInt, decode)
}

// SizedPage is Page for records that may be large. The page ends early once it has PageBytes.
func SizedPage[T any](
	r storage.Reader, prefix, after string, limit int, decode func(name string, raw []byte) (T, bool),
) (page []T, next string, err error) {
	return pageUpTo(r, prefix, after, limit, PageBytes, decode)
}

func pageUpTo[T any](
	r storage.Reader, prefix, after string, limit, room int, decode func(name string, raw []byte) (T, bool),
) (page []T, next string, err error) {
	span := storage.Prefix(prefix)
	if after != "" {
		span.From += after + "\x00"
	}
	last := ""
	err = r.Scan(span, func(key string, raw []byte) bool {
		name := key[len(prefix):]
		v, ok := decode(name, raw)
		if !ok {
			return true
		}
		if len(page) == limit || room <= 0 {
			next = last
			return false
		}
		room -= len(raw)
		page, last = append(page, v), strings.Clone(name)
		return true
	})
	return page, next, err
}

// First returns the first limit entries of a tenant's list, whose pages may end early. more says that
// other entries follow.
func First[T any](
	ctx context.Context, r storage.Read, tenantID string, limit int,
	list func(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) ([]T, string, uint64, error),
) (first []T, more bool, err error) {
	for cursor := ""; ; {
		page, next, _, err := list(ctx, r, tenantID, cursor, limit-len(first))
		first = append(first, page...)
		if err != nil || next == "" || len(first) >= limit {
			return first, next != "", err
		}
		cursor = next
	}
}
