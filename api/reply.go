package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// member is one field of a response. A value without a name is an object whose fields are all sent.
// A response omits the zero value.
type member struct {
	name  string
	value any
}

// result responds with what a service has returned: its error, or else the members according to the state at index.
func (c *call) result(index uint64, err error, status int, members ...member) error {
	if err != nil {
		return err
	}
	c.index = index
	return c.reply(status, members...)
}

// reply responds with a JSON object of the given members, plus correlation_id and tenant_id.
func (c *call) reply(status int, members ...member) error {
	b := make([]byte, 0, 1024)
	b = append(b, '{')
	for _, m := range members {
		if m.name == "" && m.value == nil {
			continue
		}

		raw, err := json.Marshal(m.value)
		if err != nil {
			return fmt.Errorf("api: failed to encode %s: %w", m.name, err)
		}
		if m.name == "" {
			raw = raw[1 : len(raw)-1] // without the braces
		} else {
			b = append(append(append(b, '"'), m.name...), '"', ':')
		}
		b = append(append(b, raw...), ',')
	}
	if c.auth != nil {
		b = append(appendString(append(b, `"tenant_id":`...), c.auth.TenantID), ',')
	}
	b = appendString(append(b, `"correlation_id":`...), c.correlationID)
	b = append(b, '}', '\n')
	return c.replyRaw(status, "application/json", b)
}

// replyRaw responds with the body b and the standard headers.
func (c *call) replyRaw(status int, kind string, b []byte) error {
	c.outHeaders()
	return c.write(status, kind, b)
}

// write responds with the body b and the headers that are already set.
func (c *call) write(status int, kind string, b []byte) error {
	h := c.w.Header()
	h.Set("Content-Type", kind)
	h.Set("Content-Length", strconv.Itoa(len(b)))
	c.wrote, c.status = true, status
	c.w.WriteHeader(status)
	if c.r.Method == http.MethodHead {
		return nil
	}
	if len(b) > smallAnswer { // a small one fits into the connection's buffers, whether the client reads it or not
		rc := http.NewResponseController(c.w)
		_ = rc.SetWriteDeadline(time.Now().Add(writeTimeout + time.Duration(len(b)/bodyPace)*time.Second))
		defer func() { _ = rc.SetWriteDeadline(time.Time{}) }()
	}
	_, _ = c.w.Write(b)
	return nil
}

// smallAnswer is the size of the largest response that is written without a deadline, in bytes.
const smallAnswer = 4 << 10

// noContent responds with status 204, according to the state at index, or with err.
func (c *call) noContent(index uint64, err error) error {
	if err != nil {
		return err
	}
	c.index = index
	c.outHeaders()
	c.wrote, c.status = true, http.StatusNoContent
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}

// outHeaders sets the headers that every response has.
func (c *call) outHeaders() {
	h := c.w.Header()
	h.Set("X-Request-Id", c.requestID)
	h.Set("X-Correlation-Id", c.correlationID)
	index := c.index
	if index == 0 {
		index = c.s.o.Store.Status().Applied
	}
	h.Set("X-AgentOS-Index", strconv.FormatUint(index, 10))
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	if c.auth != nil {
		h.Set("X-Tenant-Id", c.auth.TenantID)
	}
	if names := ignoredFields(c.ignored); names != "" {
		h.Set("X-AgentOS-Ignored-Fields", names)
	}

	outdatedRead := c.r.Method == http.MethodGet && c.mayBeOutdated()
	if c.stale || outdatedRead {
		h.Set("X-AgentOS-Stale", "true")
	}
}

// created returns status 201 for a new object, and 200 otherwise.
func created(isNew bool) int {
	if isNew {
		return http.StatusCreated
	}
	return http.StatusOK
}

// posted returns status 201, or 200 for a replay, for which it also sets the Idempotent-Replayed header.
func (c *call) posted(replayed bool) int {
	if replayed {
		return c.replayed(true)
	}
	return http.StatusCreated
}

// replayed returns status 200, and sets the Idempotent-Replayed header for a replay.
func (c *call) replayed(replayed bool) int {
	if replayed {
		c.w.Header().Set("Idempotent-Replayed", "true")
	}
	return http.StatusOK
}

func appendString(b []byte, s string) []byte {
	raw, _ := json.Marshal(s)
	return append(b, raw...)
}

// headerPath matches a path that a header can hold as it is. Names are chosen by the sender.
var headerPath = regexp.MustCompile(`^[\w.\[\]-]{1,200}$`)

// ignoredFields returns the header value that names the members of a body that have no effect.
func ignoredFields(paths []string) string {
	var names []string
	for _, path := range paths {
		if isEnvelopeField(path) {
			continue
		}
		if !headerPath.MatchString(path) {
			path = "?"
		}
		names = append(names, path)
	}
	return strings.Join(names, ", ")
}
