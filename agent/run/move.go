package run

import (
	"slices"

	"github.com/nexixai/agentos/agent/internal/field"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
)

// MaxMoves is how often a run moves to another member because its own can't reach a model or a tool.
const MaxMoves = 2

// UnsentCall is a tool call that is open in the journal, but has certainly not reached its tool.
type UnsentCall struct {
	ID     string `json:"tool_call_id"`
	ToolID string `json:"tool_id"`
	StepID string `json:"step_id"`
	SpanID string `json:"span_id"`
}

// EndedUnsent returns the error of an UnsentCall whose run ends.
func EndedUnsent() *payload.Error {
	return new(payload.ErrorOf(fault.New(fault.Unavailable,
		"The tool could not be reached, and the run ended before another member of the cluster could make the call.").
		With(payload.DetailUndelivered, true)))
}

// Moves is what a run's state remembers of the members that couldn't reach its model or one of its tools.
type Moves struct {
	// Left are those members.
	Left []string
	// Moving is set from a move until the next run.started.
	Moving bool
	// Unsent are the calls for which the run is moving. The next worker appends run.started before it
	// makes them, which clears this list. No later worker can therefore take them for unsent.
	Unsent []UnsentCall
}

// Any reports whether the run has moved.
func (m *Moves) Any() bool { return len(m.Left) > 0 }

// Begin records that the run leaves a member.
func (m *Moves) Begin(stackID string, unsent []UnsentCall) {
	m.Left = append(m.Left, stackID)
	m.Moving = true
	m.Unsent = unsent
}

// End uses up the moves of a run that has moved and now waits for its model. The member that it has left
// may be the only one that reaches the model, and must not be avoided any longer.
func (m *Moves) End(stackID string) {
	for m.Any() && len(m.Left) < MaxMoves {
		m.Left = append(m.Left, stackID)
	}
}

// Arrive records that a worker has begun to work on the run.
func (m *Moves) Arrive() {
	m.Moving = false
	m.Unsent = nil
}

// EndCall records the end of a call, which may be journaled without a run.started.
func (m *Moves) EndCall(callID string) {
	m.Unsent = slices.DeleteFunc(m.Unsent, func(c UnsentCall) bool { return c.ID == callID })
}

// Avoided returns the members that get the run only if there is no other. That lasts beyond a wait, so
// that the run doesn't spend its last move on the same member. Without a move left, it could be stuck
// at the only remaining one, so it avoids none.
func (m *Moves) Avoided() []string {
	if m.Moving || len(m.Left) < MaxMoves {
		return m.Left
	}
	return nil
}

// AppendTo appends the stored form of m to b.
func (m *Moves) AppendTo(b []byte) []byte {
	b = field.Uint(b, uint64(len(m.Left)))
	for _, stackID := range m.Left {
		b = field.String(b, stackID)
	}

	b = field.Bool(b, m.Moving)
	b = field.Uint(b, uint64(len(m.Unsent)))
	for _, c := range m.Unsent {
		for _, s := range [...]string{c.ID, c.ToolID, c.StepID, c.SpanID} {
			b = field.String(b, s)
		}
	}
	return b
}

// ReadMoves reads what AppendTo has written.
func ReadMoves(in *field.Reader) (m Moves) {
	const maxListed = 256 // bounds what a damaged record allocates

	for range min(in.Uint(), maxListed) {
		m.Left = append(m.Left, in.String())
	}

	m.Moving = in.Bool()
	for range min(in.Uint(), maxListed) {
		m.Unsent = append(m.Unsent, UnsentCall{ID: in.String(), ToolID: in.String(), StepID: in.String(), SpanID: in.String()})
	}
	return m
}
