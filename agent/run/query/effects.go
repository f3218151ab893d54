package query

import (
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// DeriveActed reports whether an ended run has acted, if its state doesn't record that. It judges the
// journals by the tools as they are now. What can't be read any more may have acted.
func (s *Service) DeriveActed(ctx context.Context, r storage.Reader, st *state.State) bool {
	if !st.Status.Final() || st.ReplayOf != "" {
		return false
	}

	for runIDs := []string{st.RunID}; len(runIDs) > 0; runIDs = runIDs[1:] {
		acted, related, err := s.ownEffects(ctx, r, state.KeysOf(st.TenantID, runIDs[0]))
		if acted || err != nil {
			return true
		}
		runIDs = append(runIDs, related...)
	}
	return false
}

// deriveEffects completes a run whose state doesn't record whether it has acted.
func (s *Service) deriveEffects(ctx context.Context, r storage.Reader, st *state.State, out *run.Run) {
	out.Acted = s.DeriveActed(ctx, r, st)

	if e := out.Error; e != nil && e.Retryable && out.Acted {
		stored := payload.Error{Code: fault.Code(e.Code), Message: payload.Text(e.Message), Details: e.Details}
		marked := stored.AfterEffect()
		out.Error = &run.Error{Code: e.Code, Message: string(marked.Message), Details: marked.Details}
	}
}

// ownEffects reports whether a run's own calls have acted, and returns its children and the run that it resumes.
func (s *Service) ownEffects(ctx context.Context, r storage.Reader, k state.Keys) (acted bool, related []string, err error) {
	st, err := state.ReadState(r, k)
	if err != nil {
		return false, nil, err
	}
	if st.ResumeOf != "" {
		related = append(related, st.ResumeOf)
	}
	if !st.MayHaveToolCalls() {
		return st.Effects == state.Acted, related, nil
	}

	calls := make(map[string]payload.ToolCallRequested)
	err = st.ReadEvents(r, 1, st.Sequence, func(v *event.View) error {
		acted = acted || state.SaysActed(event.Type(v.Type), v.Payload)

		switch event.Type(v.Type) {
		case event.ToolCallRequested:
			p := history.DecodePayload[payload.ToolCallRequested](v)
			p.Input = append(json.RawMessage(nil), p.Input...)
			calls[p.CallID] = p
		case event.ToolCallCompleted:
			if p := history.DecodePayload[payload.ToolCallCompleted](v); !p.Reached() {
				delete(calls, p.CallID)
			}
		}
		return nil
	})
	if st.Remote.ToPeer() { // the tools are another organisation's
		return acted, related, err
	}

	for _, c := range calls {
		switch {
		case c.ChildRunID != "":
			related = append(related, c.ChildRunID)
		case c.ToolID != agent.Ask && c.ToolID != tool.Wait:
			acted = acted || s.repeatable == nil || !s.repeatable(ctx, k.TenantID, c.ToolID, c.Input)
		}
	}
	return acted, related, err
}
