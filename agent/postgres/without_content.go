package postgres

import (
	"bytes"
	"slices"

	"github.com/nexixai/agentos/agent/event"
)

// withoutContent returns a stored event with only the plain members of its payload.
func withoutContent(raw []byte) []byte {
	v, err := event.ScanOwn(raw)
	if err != nil {
		return nil // the database refuses a damaged event
	}

	at := bytes.LastIndex(raw, v.Payload)
	return slices.Concat(raw[:at], plainPart(v.Payload), raw[at+len(v.Payload):])
}

// plainPart returns an object with only its plain members. Of an error, that leaves the code.
func plainPart(object []byte) []byte {
	var kept [][]byte

	_ = event.Members(object, func(name, value []byte) error { // nothing is kept of what isn't an object
		switch {
		case string(name) == "error" && value[0] == '{':
			value = plainPart(value)
		case !isPlain(string(name)):
			return nil
		}

		kept = append(kept, slices.Concat([]byte(`"`), name, []byte(`":`), value))
		return nil
	})
	return slices.Concat([]byte("{"), bytes.Join(kept, []byte(",")), []byte("}"))
}

// isPlain reports whether a member of a payload holds no text of a user, a model or a tool. Any other
// member, also one that is added later or by a peer, counts as content.
func isPlain(name string) bool {
	switch name {
	case "status", "stack_id", "attempt", "moved", "tools_omitted", "agent_revision", "history_dropped", "terms",
		"step_kind", "name", "duration_ms", "tool_call_id", "tool_id", "timeout_ms", "child_run_id", "auto_approved",
		"price_usd", "decision", "by", "deadline", "acted", "session_lost", "model_ref", "operation", "requirements",
		"input_summary", "purpose", "usage", "total_usage", "unsettled_usage", "latency_ms", "policy_outcome",
		"route", "retry_in_ms", "lost", "truncated", "streamed_text", "organization", "route_id", "remote_run_id",
		"redacted_by", "hop", "approvals_elsewhere", "unrestored_placeholders", "fee_due", "unreachable", "withheld",
		"code", "retryable":
		return true
	}
	return false
}
