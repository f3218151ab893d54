package request

import (
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
)

// ContinueTrace makes the call's work a part of the trace that the caller's traceparent names.
func (c *Call) ContinueTrace(in string) {
	c.Traceparent, c.parentSpan = nextTraceparent(in), ""
	if validTraceparent(in) {
		c.parentSpan = event.SpanOf(in)
	}
}

// RunMeta returns what accompanies a run that the call creates.
func (c *Call) RunMeta() run.Meta {
	return run.Meta{Traceparent: c.Traceparent, ParentSpan: c.parentSpan, CorrelationID: c.CorrelationID}
}

// nextTraceparent returns a traceparent that continues the trace of in with a new span. If in is
// invalid, the trace is new too (W3C Trace Context, section 3.2).
func nextTraceparent(in string) string {
	own := event.NewTraceparent()
	if validTraceparent(in) {
		return in[:36] + own[36:52] + in[52:]
	}
	return own
}

func validTraceparent(s string) bool {
	if len(s) != 55 || s[:3] != "00-" || s[35] != '-' || s[52] != '-' {
		return false
	}
	return hexSpan(s[3:35], true) && hexSpan(s[36:52], true) && hexSpan(s[53:55], false)
}

// hexSpan reports whether s is lower-case hex, and, when nonZero, not all zero.
func hexSpan(s string, nonZero bool) bool {
	zero := true
	for i := 0; i < len(s); i++ {
		c := s[i]
		isDigit := '0' <= c && c <= '9'
		isHexLetter := 'a' <= c && c <= 'f'
		if !isDigit && !isHexLetter {
			return false
		}
		zero = zero && c == '0'
	}
	return !(nonZero && zero)
}

// WellFormed reports whether a correlation id may be kept: 1 to 128 visible ASCII characters that
// need no escape.
func WellFormed(s string) bool {
	if len(s) == 0 || len(s) > 128 {
		return false
	}
	for i := 0; i < len(s); i++ {
		if c := s[i]; c <= ' ' || c > '~' || c == '"' || c == '\\' || c == '<' || c == '>' {
			return false
		}
	}
	return true
}
