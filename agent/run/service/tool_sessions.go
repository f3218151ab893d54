package service

import (
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// ToolSession returns what SaveToolSession has stored for a run's server, or nil.
func (s *Service) ToolSession(ctx context.Context, tenantID, runID, toolID string) (session json.RawMessage, err error) {
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		t, err := state.KeysOf(tenantID, runID).ReadToolSessions(r)
		if err == nil {
			session = t.Servers[toolID]
		}
		return err
	})
	return session, err
}

// SaveToolSession stores the state of a run's session with a server, so that any node can continue
// it. It blocks until ToolSession returns the new state at this node.
func (s *Service) SaveToolSession(ctx context.Context, tenantID, runID, toolID string, session json.RawMessage) error {
	args := toolSessionArgs{TenantID: tenantID, RunID: runID, ToolID: toolID, Session: session}
	_, index, err := s.commands.toolSession.Do(ctx, s.store, "", args)
	if err != nil {
		return err
	}
	return s.store.View(ctx, storage.Read{MinIndex: index}, func(storage.Snapshot) error { return nil })
}

type toolSessionArgs struct {
	TenantID string          `json:"tenant_id"`
	RunID    string          `json:"run_id"`
	ToolID   string          `json:"tool_id"`
	Session  json.RawMessage `json:"session"`
}

func evalToolSession(tx storage.Tx, a toolSessionArgs) (none struct{}, err error) {
	st, err := state.ReadState(tx, state.KeysOf(a.TenantID, a.RunID))
	if err != nil {
		return none, err
	}
	if st.Status.Final() {
		return none, state.ErrFinal(st)
	}
	t, err := st.ReadToolSessions(tx)
	if err != nil {
		return none, err
	}
	t.Servers[a.ToolID] = a.Session
	return none, jsonkv.Set(tx, st.ToolSessionsKey(), t)
}

// EndedRuns returns those of a tenant's runs that have ended or don't exist.
func (s *Service) EndedRuns(ctx context.Context, tenantID string, runIDs []string) (ended []string, err error) {
	if len(runIDs) == 0 {
		return nil, nil
	}
	complete := false
	err = storage.Find(ctx, s.store, storage.Read{}, func(r storage.Snapshot) (missing error) {
		ended, complete = nil, false
		for _, runID := range runIDs {
			st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
			if fault.Is(err, fault.NotFound) {
				missing = err // this node may lag behind, so Find asks the leader
			} else if err != nil && !state.Unreadable(err) {
				return err
			}
			if err != nil || st.Status.Final() {
				ended = append(ended, runID)
			}
		}
		complete = true
		return missing
	})
	if complete && fault.Is(err, fault.NotFound) {
		err = nil
	}
	return ended, err
}
