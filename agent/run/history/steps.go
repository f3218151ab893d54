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

// ClientToolID stands for all of the client's tools in the journal.
const ClientToolID = "tool.client"

const (
	clientCallPrefix = "call_"
	// maxStepRuns limits the earlier runs whose steps one input gets back.
	maxStepRuns = 32
	// maxInputTurns limits the turns that it gets back of them, in bytes.
	maxInputTurns = 4 << 20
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

// InputMessages is Input.ForModel with the steps of the runs that have ended with the input's tool
// calls. It also returns the turns of these runs.
func (s *Service) InputMessages(ctx context.Context, a *run.Assignment) (messages []model.Message, turns []run.Turn, err error) {
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		steps := stepReader{r, a.TenantID, a.RunID, a.AgentID, a.Origin, a.Request.Context.UserID, &a.Auth}
		if messages, err = steps.restore(a.Request.Input.ForModel()); err == nil {
			turns, err = steps.turns(messages)
		}
		return err
	})
	return messages, turns, err
}

// stepReader reads the steps of earlier runs for the run with this id, agent, origin, user and creator.
type stepReader struct {
	r                                        storage.Reader
	tenantID, runID, agentID, origin, userID string
	auth                                     *tenancy.Auth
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
	if err != nil || st.Status != run.Completed || st.AgentID != s.agentID || !st.MayHaveToolCalls() || st.Remote.ToPeer() {
		return nil, err
	}
	t := transcript{maxSteps: limit, ownOnly: true}
	if err := t.read(s.r, st); err != nil {
		return nil, err
	}
	if ok, err := s.continues(runID, t.creator, t.origin, t.userID, t.policy); !ok {
		return nil, err
	}
	steps := t.messages[t.inputs:max(t.accepted, t.inputs)] // without the last answer
	return slices.DeleteFunc(steps, func(m model.Message) bool { return !m.InStep() }), nil
}

// continues reports whether the run may go on with the work of one that has these properties.
func (s stepReader) continues(runID, creator, origin, userID string, policy tenancy.PolicyContext) (bool, error) {
	sameUser := s.origin != "" || userID == s.userID // a partner may redact its users' ids differently in each run
	same := creator == s.auth.Principal.ID && origin == s.origin && sameUser && s.auth.PolicyContext.Covers(policy)
	if !same || origin == "" {
		return same, nil
	}
	var firstOrigins [2]string // a broker's customers may have principals of the same name
	for i, one := range [...]string{runID, s.runID} {
		in, err := state.FindRecord[state.InboundRecord](s.r, state.KeysOf(s.tenantID, one).OriginKey())
		if err != nil {
			return false, err
		}
		if in != nil && in.Superseded && one == runID { // its work is void
			return false, nil
		}
		if in != nil {
			firstOrigins[i] = in.FirstOriginName()
		}
	}
	return firstOrigins[0] == firstOrigins[1], nil
}

// turns returns the turns of the latest runs that have ended with tool calls in messages.
func (s stepReader) turns(messages []model.Message) (all []run.Turn, err error) {
	var seen []string
	for i, size := len(messages)-1, 0; i >= 0 && len(seen) < maxStepRuns && size < maxInputTurns; i-- {
		runID := RunOfCalls(&messages[i])
		if runID == "" || slices.Contains(seen, runID) {
			continue
		}
		seen = append(seen, runID)
		turns, err := s.readTurns(state.KeysOf(s.tenantID, runID))
		if err != nil && !state.Unreadable(err) {
			return nil, err
		}
		for _, t := range turns {
			all, size = append(all, t), size+len(t.State)
		}
	}
	return all, nil
}

func (s stepReader) readTurns(k state.Keys) ([]run.Turn, error) {
	turns, err := k.ReadTurns(s.r)
	if err != nil || len(turns) == 0 {
		return nil, err
	}
	st, err := state.ReadState(s.r, k)
	if err != nil || st.Status != run.Completed || st.AgentID != s.agentID {
		return nil, err
	}
	rec, err := state.ReadRecord(s.r, k)
	if err != nil {
		return nil, err
	}
	req, err := rec.DecodeRequest()
	if err != nil {
		return nil, state.ErrDamaged("request", k, err)
	}
	if ok, err := s.continues(k.RunID, rec.Auth.Principal.ID, rec.Origin, req.Context.UserID, rec.Auth.PolicyContext); !ok {
		return nil, err
	}
	return turns, nil
}
