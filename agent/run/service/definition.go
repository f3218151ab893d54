package service

import (
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// prepareDefinition adds the candidate and the replay in meta, if any, to a prepared run.
func (a *CreateArgs) prepareDefinition(by *tenancy.Auth, meta *run.Meta) error {
	if a.Candidate = meta.Candidate; meta.Replay != nil {
		a.ReplayOf = meta.Replay.Of
	}
	switch {
	case !a.staysHere():
		return nil
	case a.Candidate != nil && !by.Has(tenancy.AgentsWrite):
		return fault.New(fault.Forbidden,
			"The credential lacks the scope agents:write, which is required to run a candidate agent definition.").
			With("scope", string(tenancy.AgentsWrite))
	case a.Key != "": // the same key with another candidate is another request
		extra, err := json.Marshal([]any{meta.Candidate, meta.Replay})
		if err != nil {
			return fmt.Errorf("run: failed to hash request: %w", err)
		}
		a.Hash = run.Hash(a.Hash, string(extra))
	}
	return nil
}

// staysHere reports whether the run is executed in this cluster whatever the routes say.
func (a *CreateArgs) staysHere() bool { return a.Candidate != nil || a.ReplayOf != "" }

// admitDefinition returns the definition by which a new run of this cluster begins, and notes in a
// whether the run keeps it. A replay always does, so that it tests one revision.
func (c *Commands) admitDefinition(r storage.Reader, a *CreateArgs) (*agent.Agent, error) {
	if a.carried = a.Candidate; a.Candidate != nil {
		return a.Candidate, nil
	}
	stored, err := c.agents.Agent(r, a.TenantID, a.AgentID)
	switch {
	case err != nil:
		return nil, err
	case stored.Status == agent.Inactive:
		return nil, fault.New(fault.Conflict,
			"Cannot create the run: the agent is inactive. Its owner must set its status to \"active\".").With("field", "agent_id")
	case stored.PinRuns || a.ReplayOf != "":
		a.carried = stored
	}
	return stored, nil
}

// WriteDefinition stores the definition that a run keeps, which Admit has chosen.
func (a *CreateArgs) WriteDefinition(tx storage.Tx, st *state.State) error {
	if a.carried == nil {
		return nil
	}
	if a.ReplayOf != "" {
		if err := st.LinkToSource(tx, a.ReplayOf); err != nil {
			return err
		}
	}
	return st.Carry(tx, a.carried, a.Candidate != nil)
}

// soldDefinition returns Assignment.Sold of a peer's run. A missing agent is left to the run's worker.
func (s *Service) soldDefinition(r storage.Reader, st *state.State, in *state.InboundRecord) (*agent.Agent, error) {
	if in.Schemas == nil {
		return nil, nil
	}

	sold, err := s.commands.agents.LatestWith(r, st.TenantID, st.AgentID, in.Schemas)
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	return sold, err
}

// readSource reads what a replay takes from its source, and returns the source's state.
func (w *Work) readSource(r storage.Reader, replay *state.State) (*state.State, error) {
	st, err := replay.ReadSource(r)
	if err != nil {
		return nil, err
	}
	source, err := ReadAssignment(r, st)
	if err != nil {
		return nil, err
	}
	w.Source = &source
	w.SourceJournal, err = readJournal(r, st.Keys, 0, st.Sequence)
	return st, err
}
