package event

import (
	"encoding/json"
	"strconv"
)

// Type identifies what happened.
type Type string

// The event types of the API contract.
const (
	RunCreated        Type = "agentos.run.created"
	RunStarted        Type = "agentos.run.started"
	StepStarted       Type = "agentos.run.step.started"
	StepCompleted     Type = "agentos.run.step.completed"
	ToolCallRequested Type = "agentos.tool.call.requested"
	ToolCallCompleted Type = "agentos.tool.call.completed"
	ToolCallDecided   Type = "agentos.tool.call.decided"
	ToolCallAnswered  Type = "agentos.tool.call.answered"
	RunWaiting        Type = "agentos.run.waiting"
	ModelRequested    Type = "agentos.model.requested"
	ModelDelta        Type = "agentos.model.delta" // never stored
	ModelCompleted    Type = "agentos.model.completed"
	RunForwarded      Type = "agentos.run.forwarded"
	RunExtended       Type = "agentos.run.extended"
	CancelRequested   Type = "agentos.run.cancel_requested"
	RunCompleted      Type = "agentos.run.completed"
	RunFailed         Type = "agentos.run.failed"
	RunCanceled       Type = "agentos.run.canceled"
)

// Final reports whether an event of type t ends its run.
func (t Type) Final() bool { return t == RunCompleted || t == RunFailed || t == RunCanceled }

// Draft is an event that hasn't been appended yet. The writer of the journal generates the id; the store's leader assigns
// sequence and time when it appends the event.
type Draft struct {
	ID      string          `json:"event_id"`
	Type    Type            `json:"type"`
	StepID  string          `json:"step_id,omitempty"`
	SpanID  string          `json:"span_id,omitempty"` // 16 hex digits; the trace id is the run's
	Payload json.RawMessage `json:"payload"`           // one line of JSON, an object
}

// Envelope is a decoded event, for callers that need more than its bytes.
type Envelope struct {
	ID       string          `json:"event_id"`
	Sequence uint64          `json:"sequence"`
	Time     string          `json:"time"`
	Type     Type            `json:"type"`
	TenantID string          `json:"tenant_id"`
	AgentID  string          `json:"agent_id"`
	RunID    string          `json:"run_id"`
	StepID   *string         `json:"step_id"`
	Trace    Trace           `json:"trace"`
	Payload  json.RawMessage `json:"payload"`
}

// Trace links an event to its span.
type Trace struct {
	Traceparent string `json:"traceparent"`
	SpanID      string `json:"span_id"`
}

// keyDigits is the number of digits of the sequence in a key; padding makes keys sort by sequence.
const keyDigits = 12

// maxSequence is the largest sequence that fits into a key.
const maxSequence = 1e12 - 1

// JournalPrefix returns the key prefix of a run's events.
func JournalPrefix(tenantID, runID string) string {
	return "tenant/" + tenantID + "/runs/" + runID + "/events/"
}

// Key returns the key of one event, or of the Pack that ends with it. Get and Read find an event in both.
func Key(tenantID, runID string, sequence uint64) string {
	const zeros = "000000000000"
	digits := strconv.FormatUint(sequence, 10)
	return JournalPrefix(tenantID, runID) + zeros[min(len(digits), keyDigits):] + digits
}

// splitKey splits an event's key into the journal's prefix and the sequence; ok is false for any other key.
func splitKey(key string) (journal string, sequence uint64, ok bool) {
	const tail = len("/events/") + keyDigits
	if len(key) <= tail || key[len(key)-tail:len(key)-keyDigits] != "/events/" {
		return "", 0, false
	}
	for _, c := range []byte(key[len(key)-keyDigits:]) {
		if c < '0' || c > '9' {
			return "", 0, false
		}
		sequence = sequence*10 + uint64(c-'0')
	}
	return key[:len(key)-keyDigits], sequence, true
}
