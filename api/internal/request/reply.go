package request

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
)

// WriteTimeout is the time limit for one write to a client that reads slowly.
const WriteTimeout = 15 * time.Second

// smallResponse is the size of the largest response that is written without a deadline, in bytes.
const smallResponse = 4 << 10

// Result responds with what a service has returned: its error, or else the fields, which describe the
// state at index.
func (c *Call) Result(index uint64, err error, status int, fields ...reply.Field) error {
	if err != nil {
		return err
	}
	c.Index = index
	return c.Reply(status, fields...)
}

// Reply responds with a JSON object of the given fields, plus correlation_id and tenant_id.
func (c *Call) Reply(status int, fields ...reply.Field) error {
	const spare = 1024 // for the short fields, so that they don't make b grow by copying

	c.turn.Finish()
	b := make([]byte, 0, spare)
	b = append(b, '{')
	for _, f := range fields {
		if f.Name == "" && f.Value == nil {
			continue
		}

		raw, err := json.Marshal(f.Value)
		if err != nil {
			return fmt.Errorf("api: failed to encode %s: %w", f.Name, err)
		}
		if len(raw) > spare {
			b = slices.Grow(b, len(raw)+spare)
		}
		if f.Name == "" {
			raw = raw[1 : len(raw)-1] // without the braces
		} else {
			b = append(append(append(b, '"'), f.Name...), '"', ':')
		}
		b = append(append(b, raw...), ',')
	}
	if c.Auth != nil {
		b = append(appendString(append(b, `"tenant_id":`...), c.Auth.TenantID), ',')
	}
	b = appendString(append(b, `"correlation_id":`...), c.CorrelationID)
	b = append(b, '}', '\n')
	return c.ReplyRaw(status, "application/json", b)
}

// ReplyRaw responds with the body b and the standard headers.
func (c *Call) ReplyRaw(status int, kind string, b []byte) error {
	if err := c.holdResponse(b); err != nil {
		return err
	}
	c.SetStandardHeaders()
	return c.WriteBody(status, kind, b)
}

// WriteBody responds with the body b and the headers that are already set.
func (c *Call) WriteBody(status int, kind string, b []byte) error {
	h := c.Writer.Header()
	h.Set("Content-Type", kind)
	h.Set("Content-Length", strconv.Itoa(len(b)))
	c.Wrote, c.Status = true, status
	c.Writer.WriteHeader(status)
	if c.Request.Method == http.MethodHead {
		return nil
	}
	// A small response fits into the connection's buffers, whether the client reads it or not.
	if len(b) > smallResponse {
		rc := http.NewResponseController(c.Writer)
		_ = rc.SetWriteDeadline(time.Now().Add(WriteTimeout + time.Duration(len(b)/bodyPace)*time.Second))
		defer func() { _ = rc.SetWriteDeadline(time.Time{}) }()
	}
	_, _ = c.Writer.Write(b)
	return nil
}

// NoContent responds with status 204, according to the state at index, or with err.
func (c *Call) NoContent(index uint64, err error) error {
	if err != nil {
		return err
	}
	c.Index = index
	c.SetStandardHeaders()
	c.Wrote, c.Status = true, http.StatusNoContent
	c.Writer.WriteHeader(http.StatusNoContent)
	return nil
}

// SetStandardHeaders sets the headers that every response has. It ends the request's turn, because
// the client may read slowly.
func (c *Call) SetStandardHeaders() {
	c.EndTurn()

	h := c.Writer.Header()
	h.Set("X-Request-Id", c.RequestID)
	h.Set("X-Correlation-Id", c.CorrelationID)
	index := c.Index
	if index == 0 {
		index = c.node.Store.Status().Applied
	}
	h.Set("X-AgentOS-Index", strconv.FormatUint(index, 10))
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	if c.Auth != nil {
		h.Set("X-Tenant-Id", c.Auth.TenantID)
	}
	if names := ignoredFields(c.Ignored); names != "" {
		h.Set("X-AgentOS-Ignored-Fields", names)
	}

	outdatedRead := c.Request.Method == http.MethodGet && c.mayBeOutdated()
	if c.Stale || outdatedRead {
		h.Set("X-AgentOS-Stale", "true")
	}
}

// Posted returns status 201, or 200 for a replay, for which it also sets the Idempotent-Replayed header.
func (c *Call) Posted(replayed bool) int {
	if replayed {
		return c.Replayed(true)
	}
	return http.StatusCreated
}

// Replayed returns status 200, and sets the Idempotent-Replayed header for a replay.
func (c *Call) Replayed(replayed bool) int {
	if replayed {
		c.Writer.Header().Set("Idempotent-Replayed", "true")
	}
	return http.StatusOK
}

func appendString(b []byte, s string) []byte {
	raw, _ := json.Marshal(s)
	return append(b, raw...)
}

// headerPath matches a path that a header can hold as it is. Names are chosen by the sender.
var headerPath = regexp.MustCompile(`^[\w.\[\]-]{1,200}$`)

// ignoredFields returns the header value that names the fields of a body that have no effect.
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

// mayBeOutdated reports whether this node can't claim that the call has read a copy that follows
// the cluster.
func (c *Call) mayBeOutdated() bool {
	returning := c.CatchingUp && c.Query.Get("consistency") != "linearizable"
	return returning || c.node.Store.Status().Leader == "" || c.node.Behind() != nil
}

// WarningFields returns a response's warnings and, for programs, the rulesets that
// warnings.Finder.OfRedaction has found.
func (c *Call) WarningFields(texts []string) []reply.Field {
	fields := []reply.Field{reply.Warnings(texts)}
	if len(c.NonRedacting) > 0 {
		fields = append(fields, reply.Of("non_redacting_rulesets", c.NonRedacting))
	}
	return fields
}
