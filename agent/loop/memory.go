package loop

import (
	"slices"

	"github.com/nexixai/agentos/model"
)

// messageBytes approximates what a message or a tool call takes beside its texts.
const messageBytes = 128

// toolBytes is reserved for the output of each tool call. Few outputs have the maximum size.
const toolBytes = MaxOutput / 2

// contextBytes returns the size of what the run's next model call is made from.
func (s *State) contextBytes() int {
	n := 0
	for i := range s.plan.Tools {
		n += len(s.plan.Tools[i].Description) + len(s.plan.Tools[i].InputSchema)
	}
	if s.plan.Recording != nil {
		n += s.plan.Recording.Size()
	}
	hasText := false
	for i := range s.messages {
		m := &s.messages[i]
		n += messageBytes + len(m.Content) + len(m.Reasoning)
		for j := range m.ToolCalls {
			n += messageBytes + len(m.ToolCalls[j].Arguments)
		}
		if m.Vendor != nil {
			n += len(m.Vendor.Data)
		}
		hasText = hasText || slices.ContainsFunc(m.Files, func(f model.File) bool { return f.Input() == "" })
	}
	if hasText { // the gateway loads these files, and has a limit of its own for the others
		n += model.MaxFileText
	}
	return n
}

// outgrown updates the run's memory before a model call, and reports whether the run must return to
// the queue. Each lease makes progress first, so that even the largest run comes to its end.
func (w *worker) outgrown() bool {
	return w.memory != nil && !w.memory.SetContext(w.state.contextBytes()) && w.progressed
}

// callsTool reports whether an Append announces a call that this worker makes itself.
func (e *Action) callsTool() bool { return e.ToolCall && len(e.Open) == 0 }

// prepareFor ends the start of the run before its first effect or wait. It reserves memory for a
// tool's output before the call is announced, after which it can't be put off.
func (w *worker) prepareFor(action *Action) {
	if w.memory == nil || action.Kind == PrepareModel || action.Kind == Append && !action.callsTool() {
		return
	}
	w.releaseSlot()
	if action.callsTool() {
		w.memory.Reserve(w.ctx, toolBytes)
	}
}

// account updates the run's memory with the outcome of an action.
func (w *worker) account(action *Action, in *Outcome) {
	switch in.Kind {
	case AppendRefused, AppendConflict:
		if action.callsTool() {
			w.memory.Refund(toolBytes)
		}
	case ModelReturned:
		w.progressed = w.progressed || in.Err == nil
	case ToolReturned:
		w.progressed = true
		w.memory.Refund(max(toolBytes-len(in.Output), 0))
	}
}

// redactionLoad reserves a run's memory for the values that its ruleset finds in one step.
type redactionLoad struct {
	w    *worker
	held int // matches
}

// Hold implements model.RedactionLoad.
func (l *redactionLoad) Hold(matches int) error {
	if matches > l.held {
		l.w.memory.Reserve(l.w.ctx, (matches-l.held)*model.MatchBytes)
		l.held = matches
	}
	return nil
}

// Done implements model.RedactionLoad.
func (*redactionLoad) Done() {}
