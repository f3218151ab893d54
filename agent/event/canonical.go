package event

import (
	"bytes"

	"github.com/nexixai/agentos/internal/rawjson"
)

// scanCanonical parses an event in exactly the form that Envelope.append writes, which nearly all
// have, in one pass. It reports false for anything else, valid or not.
func scanCanonical(b []byte) (v View, ok bool) {
	in := canonical{b}
	v.ID = in.text(`{"event":{"event_id":"`)
	v.Sequence, v.hasSequence = in.sequence(), true
	v.Time = in.text(`,"time":"`)
	v.Type = in.text(`,"type":"`)
	v.TenantID = in.text(`,"tenant_id":"`)
	v.AgentID = in.text(`,"agent_id":"`)
	v.RunID = in.text(`,"run_id":"`)
	if v.hasStep = !in.skip(`,"step_id":null`); v.hasStep {
		v.StepID = in.text(`,"step_id":"`)
	}
	v.Traceparent = in.text(`,"trace":{"traceparent":"`)
	v.SpanID = in.text(`,"span_id":"`)
	if !in.skip(`},"payload":`) || !bytes.HasSuffix(in.rest, []byte("}}}")) || in.rest[0] != '{' {
		return View{}, false
	}
	v.Payload = in.rest[:len(in.rest)-2]
	return v, rawjson.Valid(v.Payload)
}

// canonical is the unread part of an envelope. It is nil after a mismatch.
type canonical struct{ rest []byte }

func (c *canonical) skip(prefix string) bool {
	found := len(c.rest) >= len(prefix) && string(c.rest[:len(prefix)]) == prefix
	if found {
		c.rest = c.rest[len(prefix):]
	}
	return found
}

// text reads prefix, and the rest of a string of printable ASCII without escapes.
func (c *canonical) text(prefix string) (value []byte) {
	if c.skip(prefix) {
		for i, char := range c.rest {
			if char == '"' {
				value, c.rest = c.rest[:i], c.rest[i+1:]
				return value
			}
			if char < ' ' || char > '~' || char == '\\' {
				break
			}
		}
	}
	c.rest = nil
	return nil
}

func (c *canonical) sequence() uint64 {
	if c.skip(`,"sequence":`) {
		digits, _, _ := bytes.Cut(c.rest, []byte(","))
		if n, err := Uint(digits); err == nil && digits[0] != '0' && n <= maxSequence {
			c.rest = c.rest[len(digits):]
			return n
		}
	}
	c.rest = nil
	return 0
}
