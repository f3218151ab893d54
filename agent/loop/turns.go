package loop

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/model"
)

// maxTurns limits what is kept of a run's answers for their vendors, in bytes. Beyond it, the oldest are given up.
const maxTurns = 4 << 20

// turns has what the vendors of a run's answers want back with the next model call: thoughts, signatures, their own ids of tool calls.
// The journal, which others read, has the answers without it.
type turns struct {
	answers map[string]answerState // by the id of the model.completed event
	order   []string               // of the ids in said, the oldest first
	size    int
	unsaved []run.Turn
	ids     map[string]string // the vendors' ids of tool calls, by the run's own
	used    map[string]bool   // the vendors' ids in use
}

// answerState is what belongs to one answer, as it is stored in run.Turn.
type answerState struct {
	Reasoning string             `json:"reasoning_content,omitempty"`
	Vendor    *model.VendorState `json:"vendor_state,omitempty"`
	CallIDs   []string           `json:"tool_call_ids,omitempty"`
	// FirstCall is the id of the answer's first call in the input of a later run. See restoreInput.
	FirstCall string `json:"first_call_id,omitempty"`
	size      int
}

// RestoreTurns tells s what former workers have kept for the vendors of the journal's answers. It has to be called before Fold.
func (s *State) RestoreTurns(kept []run.Turn) {
	for i := range kept {
		var one answerState
		if json.Unmarshal(kept[i].State, &one) == nil { // without it, only thoughts are lost
			one.size = len(kept[i].State)
			s.turns.add(kept[i].EventID, one)
		}
	}
}

// record remembers what the vendor of an answer wants back, and stores it with the next append. A run that an answer completes never
// continues, so nothing is kept of that one.
func (t *turns) record(eventID, firstCall string, m *model.Message) {
	if m.Reasoning == "" && m.Vendor == nil || len(m.ToolCalls) == 0 {
		return
	}
	one := answerState{Reasoning: m.Reasoning, Vendor: m.Vendor, CallIDs: make([]string, len(m.ToolCalls)), FirstCall: firstCall}
	for i := range m.ToolCalls {
		one.CallIDs[i] = m.ToolCalls[i].ID
	}
	raw, err := json.Marshal(&one)
	if len(raw) > run.MaxTurn && one.Vendor != nil { // the vendor's state has what the model needs of its thoughts
		one.Reasoning = ""
		raw, err = json.Marshal(&one)
	}
	if err != nil || len(raw) > run.MaxTurn { // half of it is of no use
		return
	}
	one.size = len(raw)
	t.add(eventID, one)
	t.unsaved = append(t.unsaved, run.Turn{EventID: eventID, State: raw})
	for t.size > maxTurns {
		oldest := t.order[0]
		t.size, t.order = t.size-t.answers[oldest].size, t.order[1:]
		delete(t.answers, oldest)
		t.unsaved = append(t.unsaved, run.Turn{EventID: oldest})
	}
}

func (t *turns) add(eventID string, one answerState) {
	if t.answers == nil {
		t.answers = make(map[string]answerState)
	}
	t.answers[eventID], t.order, t.size = one, append(t.order, eventID), t.size+one.size
}

// restoreInput completes the messages of a run's input with what the runs that gave them have kept.
func (t *turns) restoreInput(kept []run.Turn, messages []model.Message) {
	if len(kept) == 0 {
		return
	}
	answers := make(map[string]answerState, len(kept))
	for i := range kept {
		var one answerState
		if json.Unmarshal(kept[i].State, &one) == nil {
			answers[one.FirstCall] = one
		}
	}
	for i := range messages {
		if m := &messages[i]; len(m.ToolCalls) > 0 {
			m.ToolCalls = slices.Clone(m.ToolCalls)
			t.complete(answers[m.ToolCalls[0].ID], m)
		} else if m.Role == "tool" {
			m.ToolCallID = t.callID(m.ToolCallID)
		}
	}
}

// restore completes an answer from the journal.
func (t *turns) restore(eventID string, m *model.Message) { t.complete(t.answers[eventID], m) }

// complete adds what was kept to an answer. The tool calls get the vendor's own ids back, unless an earlier call has the same.
func (t *turns) complete(one answerState, m *model.Message) {
	if len(one.CallIDs) == 0 || len(one.CallIDs) < len(m.ToolCalls) { // a client doesn't get a call that was cut off
		return
	}
	if t.ids == nil {
		t.ids, t.used = make(map[string]string), make(map[string]bool)
	}
	m.Reasoning, m.Vendor = one.Reasoning, one.Vendor
	for i := range m.ToolCalls {
		if theirs := one.CallIDs[i]; theirs != "" && !t.used[theirs] {
			t.used[theirs], t.ids[m.ToolCalls[i].ID] = true, theirs
			m.ToolCalls[i].ID = theirs
		}
	}
}

// callID returns the id that the model knows a tool call by.
func (t *turns) callID(own string) string {
	if theirs, ok := t.ids[own]; ok {
		return theirs
	}
	return own
}
