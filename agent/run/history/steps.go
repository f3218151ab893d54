package history

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// A run that ends with calls of the client's tools may have called the agent's own tools before. The
// client doesn't know these steps, and a model that doesn't see them would repeat their effects. So
// the id of a client's call names its run, and a later input with that call gets the steps back.

const (
	clientCallPrefix = "call_"
	// maxStepRuns limits the earlier runs whose steps one input gets back.
	maxStepRuns = 32
)

// ClientCallID returns the id of the nth call of a client's tool with which a run ends.
func ClientCallID(runID string, n int) string {
	return clientCallPrefix + strings.TrimPrefix(runID, string(id.Run)) + "_" + strconv.Itoa(n)
}

// RunOfCalls returns the id of the run that may have ended with the calls in m, or "".
func RunOfCalls(m *model.Message) string {
	if len(m.ToolCalls) == 0 {
		return ""
	}
	rest, ours := strings.CutPrefix(m.ToolCalls[0].ID, clientCallPrefix)
	name, _, numbered := strings.Cut(rest, "_")
	if runID := string(id.Run) + name; ours && numbered && id.Valid(runID) {
		return runID
	}
	return ""
}

// InputMessages is Input.ForModel with the steps of the runs that have ended with the input's tool calls.
func (s *Service) InputMessages(ctx context.Context, a *run.Assignment) (messages []model.Message, err error) {
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		steps := stepReader{r, a.TenantID, a.AgentID, a.Origin, a.Request.Context.UserID, &a.Auth}
		messages, err = steps.restore(a.Request.Input.ForModel())
		return err
	})
	return messages, err
}

// stepReader reads the steps of earlier runs for a run with this agent, origin, user and creator.
type stepReader struct {
	r                                 storage.Reader
	tenantID, agentID, origin, userID string
	auth                              *tenancy.Auth
}

// restore inserts the steps of each run before the message with its calls, the latest runs first.
func (s stepReader) restore(messages []model.Message) ([]model.Message, error) {
	seen := make(map[string]bool) // a client may repeat an id, also that of a run it gets nothing from
	restored, left := 0, maxSteps/2
	for i := len(messages) - 1; i >= 0 && left > 0 && restored < maxStepRuns; i-- {
		runID := RunOfCalls(&messages[i])
		if runID == "" || seen[runID] {
			continue
		}
		seen[runID] = true
		steps, err := s.read(runID, left)
		if err != nil && !state.Unreadable(err) {
			return nil, err
		}
		if len(steps) > 0 {
			messages, restored = slices.Insert(messages, i, steps...), restored+1
			left -= model.Size(steps)
		}
	}
	return messages, nil
}

// read returns the calls of the agent's tools that a run has made, with their results.
func (s stepReader) read(runID string, limit int) ([]model.Message, error) {
	st, err := state.ReadState(s.r, state.KeysOf(s.tenantID, runID))
	if err != nil || st.Status != run.Completed || st.AgentID != s.agentID || st.Summary.ToolCalls == 0 || st.Remote.ToPeer() {
		return nil, err
	}
	t := transcript{maxSteps: limit, ownOnly: true}
	if err := t.read(s.r, st); err != nil {
		return nil, err
	}
	if t.creator != s.auth.Principal.ID || t.origin != s.origin || !s.auth.PolicyContext.Covers(t.policy) {
		return nil, nil
	}
	if s.origin == "" && t.userID != s.userID { // a partner may redact its users' ids differently in each run
		return nil, nil
	}
	steps := t.messages[t.inputs:max(t.accepted, t.inputs)] // without the last answer
	return slices.DeleteFunc(steps, func(m model.Message) bool { return !m.InStep() }), nil
}
