package run

import (
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// toolSessions records a run's sessions with MCP servers until the run ends. It is not part of the
// journal, since a session id gives access to the session.
type toolSessions struct {
	// Servers has the sessions that nodes have opened, by tool id. Package tool defines the values.
	Servers map[string]json.RawMessage `json:"servers"`
	// Workers has the tool worker that holds the session, by queue; "" if that worker is gone.
	Workers map[string]string `json:"workers"`
	// Images has the ids of the files with the latest images of tool results, oldest first.
	Images []string `json:"images,omitempty"`
}

// ToolSessionsKey returns the key of the run's sessions with MCP servers.
func (k Keys) ToolSessionsKey() string { return k.join("/runs/", "/tool-sessions") }

// ReadToolSessions returns an empty record if the run has none.
func (k Keys) ReadToolSessions(r storage.Reader) (*toolSessions, error) {
	t, err := FindRecord[toolSessions](r, k.ToolSessionsKey())
	if t == nil && (err == nil || Unreadable(err)) { // a damaged record costs the sessions, not the run
		return &toolSessions{Servers: map[string]json.RawMessage{}, Workers: map[string]string{}}, nil
	}
	return t, err
}

// ToolSession returns what SaveToolSession has stored for a run's server, or nil.
func (s *Service) ToolSession(ctx context.Context, tenantID, runID, toolID string) (session json.RawMessage, err error) {
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		t, err := KeysOf(tenantID, runID).ReadToolSessions(r)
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
	if err := feature.ToolSessions.Require(tx); err != nil {
		return none, err
	}
	st, err := ReadState(tx, KeysOf(a.TenantID, a.RunID))
	if err != nil {
		return none, err
	}
	if st.Status.Final() {
		return none, ErrFinal(st)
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
			st, err := ReadState(r, KeysOf(tenantID, runID))
			if fault.Is(err, fault.NotFound) {
				missing = err // this node may lag behind, so Find asks the leader
			} else if err != nil && !Unreadable(err) {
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

// preferredSession returns the lease session of the node that last worked on the run, if the run
// has sessions with servers; otherwise "". Open streams and held questions exist only at that node.
func (st *State) preferredSession(r storage.Reader) (sessionID string) {
	if st.Summary.ToolCalls == 0 {
		return ""
	}
	if t, err := st.ReadToolSessions(r); err != nil || len(t.Servers) == 0 {
		return ""
	}
	_ = queue.EachSession(r, func(s *queue.Session) bool { // without a preference, any node takes the run
		if s.StackID == st.StackID && s.Free() > 0 {
			sessionID = s.ID
		}
		return sessionID == ""
	})
	return sessionID
}

// forgetToolSessions deletes the record of a run that has ended.
func (st *State) forgetToolSessions(tx storage.Tx) error {
	if st.Summary.ToolCalls == 0 {
		return nil
	}
	raw, err := tx.Get(st.ToolSessionsKey())
	if raw != nil {
		tx.Delete(st.ToolSessionsKey())
	}
	return err
}
