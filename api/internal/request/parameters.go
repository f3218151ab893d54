package request

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// Param returns a path parameter, without the slash with which a catch-all parameter begins.
func (c *Call) Param(name string) string { return strings.TrimPrefix(c.Params.ByName(name), "/") }

// PathID returns a path parameter that has to be an identifier.
func (c *Call) PathID(name string) (string, error) {
	v := c.Params.ByName(name)
	return v, ValidID(name, v)
}

// ValidID returns an error that names the field if v is no identifier.
func ValidID(field, v string) error {
	if id.Valid(v) {
		return nil
	}
	name := field[strings.LastIndexByte(field, '.')+1:]
	return fault.Invalid(field, "%s must be 1 to %d characters of [A-Za-z0-9._-].", name, id.MaxLen)
}

// Seconds returns a duration that a body gives in seconds. The service that receives the duration
// decides whether it is too long. The bound in this function only avoids an overflow.
func Seconds(field string, n int64) (time.Duration, error) {
	if n < 0 || n > int64(365*24*time.Hour/time.Second) {
		return 0, fault.Invalid(field, "%s must be between 0 and 2592000 (30 days).", field)
	}
	return time.Duration(n) * time.Second, nil
}

// ReadOptions returns the consistency and the index that the caller requests. It waits until this
// node has reached that index.
func (c *Call) ReadOptions() (storage.Read, error) {
	var r storage.Read
	switch v := c.Query.Get("consistency"); {
	case v == "default", !c.Query.Has("consistency"):
	case v == "stale":
		r.Consistency = storage.Stale
	case v == "linearizable":
		r.Consistency = storage.Linearizable
	default:
		return r, fault.Invalid("consistency", "consistency must be default, stale or linearizable, not %.32q.", v)
	}
	if h := c.Request.Header.Get("X-AgentOS-Index"); h != "" {
		n, err := strconv.ParseUint(h, 10, 64)
		if err != nil {
			return r, fault.Invalid("X-AgentOS-Index", "X-AgentOS-Index must be a whole number.")
		}
		if err := c.AwaitIndex(n); err != nil {
			return r, err
		}
		r.MinIndex = n
	}
	c.Stale = c.Stale || r.Consistency == storage.Stale
	return r, nil
}

// ReadOne is ReadOptions for one object. It also returns the object's id, which is the path parameter
// param.
func (c *Call) ReadOne(param string) (objectID string, read storage.Read, err error) {
	if objectID, err = c.PathID(param); err == nil {
		read, err = c.ReadOptions()
	}
	return objectID, read, err
}

// indexWait is how long a request waits for this node's copy to reach the requested index.
const indexWait = 5 * time.Second

// AwaitIndex returns when this node's copy has reached index, or an error after indexWait, as a
// caller may request an index that is never reached.
func (c *Call) AwaitIndex(index uint64) error {
	if c.node.Store.Status().Applied >= index {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.Context(), indexWait)
	defer cancel()
	err := c.node.Store.View(ctx, storage.Read{MinIndex: index}, func(storage.Snapshot) error { return nil })
	if err != nil && ctx.Err() != nil {
		return fault.New(fault.Timeout,
			"Timed out waiting for this node to reach Raft index %d; retry later, or omit the X-AgentOS-Index header.",
			index).With("field", "X-AgentOS-Index").Because(err)
	}
	return err
}

// Page returns what the query of a list asks for: how to read (see ReadOptions), the cursor and the limit.
// The limit is 1 to 500; the default is 50.
func (c *Call) Page() (read storage.Read, cursor string, limit int, err error) {
	if read, err = c.ReadOptions(); err != nil {
		return read, "", 0, err
	}
	if v := c.Query.Get("limit"); v != "" {
		if limit, err = strconv.Atoi(v); err != nil || limit < 1 || limit > 500 {
			return read, "", 0, fault.Invalid("limit", "limit must be a whole number from 1 to 500.")
		}
	} else {
		limit = 50
	}
	return read, c.Query.Get("cursor"), limit, nil
}

// Time parses an RFC 3339 time or a date in UTC from the query; it returns the zero time if the
// parameter is missing.
func (c *Call) Time(name string) (time.Time, error) {
	v := c.Query.Get(name)
	if v == "" {
		return time.Time{}, nil
	}
	t, err := time.Parse(time.RFC3339, v)
	if err != nil {
		t, err = time.Parse(time.DateOnly, v)
	}
	if err != nil {
		return t, fault.Invalid(name, "%s must be a date or a timestamp, such as 2026-01-31T12:00:00Z.", name)
	}
	return t.UTC(), nil
}

// ResumeAt returns the sequence of the last event that the client has: the largest value in the query
// and in Last-Event-ID.
func (c *Call) ResumeAt() (uint64, error) {
	var after uint64
	take := func(name, v string) error {
		n, err := strconv.ParseUint(v, 10, 63)
		if err != nil {
			return fault.Invalid(name, "%s must be a non-negative integer.", name)
		}
		after = max(after, n)
		return nil
	}
	for _, name := range []string{"after_sequence", "from_sequence"} {
		if c.Query.Has(name) {
			if err := take(name, c.Query.Get(name)); err != nil {
				return 0, err
			}
		}
	}

	// EventSource sends the header when it reconnects, and its polyfills send the parameter where they
	// can't set headers. "" is the id before any event.
	lastEventIDs := map[string]string{
		"Last-Event-ID": c.Request.Header.Get("Last-Event-ID"),
		"lastEventId":   c.Query.Get("lastEventId"),
	}
	for name, v := range lastEventIDs {
		if v != "" {
			if err := take(name, v); err != nil {
				return 0, err
			}
		}
	}
	return after, nil
}

// CommaList returns the elements of a header that is a comma-separated list (RFC 9110, section 5.6.1).
func CommaList(lines []string) (list []string) {
	for _, line := range lines {
		for one := range strings.SplitSeq(line, ",") {
			if one = strings.TrimSpace(one); one != "" {
				list = append(list, one)
			}
		}
	}
	return list
}

// Flag returns a query parameter that is true or false; it is false if missing.
func (c *Call) Flag(name string) (bool, error) {
	v := c.Query.Get(name)
	if c.Query.Has(name) && v != "true" && v != "false" {
		return false, fault.Invalid(name, "%s must be true or false.", name)
	}
	return v == "true", nil
}
