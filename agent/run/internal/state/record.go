package state

import (
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/trail"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Record is the immutable part of a run. The caller encodes it, and the writer puts the times and the options in front.
type Record struct {
	CreatedMS     int64           `json:"created_ms,omitempty"`
	DeadlineMS    int64           `json:"deadline_ms,omitempty"`
	Options       *run.RunOptions `json:"options,omitempty"`
	AgentID       string          `json:"agent_id"`
	Request       json.RawMessage `json:"request,omitempty"`
	Auth          tenancy.Auth    `json:"auth"`
	HomeTenantID  string          `json:"home_tenant_id,omitempty"`
	Traceparent   string          `json:"traceparent"` // its span is the run's
	ParentSpan    string          `json:"parent_span,omitempty"`
	CorrelationID string          `json:"correlation_id"`
	StackID       string          `json:"stack_id"` // of the node that received the request
	Organization  string          `json:"organization"`
	Key           string          `json:"key,omitempty"` // of the idempotency record
	// Origin is Constraints.Origin. Releases up to 7bed3b09 store it only for children.
	Origin string `json:"origin,omitempty"`
	// Author is Constraints.Author.
	Author string `json:"author,omitempty"`
	// Person is Constraints.Person.
	Person string `json:"person,omitempty"`
	// Chain is nil unless a max_hops from above binds the run.
	Chain *run.HopChain `json:"chain,omitempty"`
	// Replaces is the lost run that this one replaces. Keyed says that an idempotency key leads there.
	Replaces string `json:"replaces,omitempty"`
	Keyed    bool   `json:"keyed,omitempty"`
	// Replay is set if the run is one.
	Replay *run.Replay `json:"replay,omitempty"`
	// TriggerID is the trigger whose event has started the run.
	TriggerID string `json:"trigger_id,omitempty"`
	// BacklogExempt is Meta.BacklogExempt.
	BacklogExempt bool `json:"backlog_exempt,omitempty"`
	// Call is Request.Call.
	Call *run.ToolCall `json:"call,omitempty"`
	// Route is set if a route has placed the run in this cluster.
	Route *run.LocalRoute `json:"route,omitempty"`
}

// ReadRecord reads a run's record. The error is fault.NotFound if there is no such run.
func ReadRecord(r storage.Reader, k Keys) (*Record, error) {
	switch rec, err := FindRecord[Record](r, k.RecordKey()); {
	case err != nil:
		return nil, err
	case rec == nil:
		return nil, ErrNoRun()
	case rec.Options == nil:
		return nil, ErrDamaged("record", k, nil)
	default:
		return rec, nil
	}
}

// DecodeRequest returns the request that the run was created with, with defaults filled in.
func (rec *Record) DecodeRequest() (run.Request, error) {
	req, err := jsonkv.DecodeRecent[run.Request](rec.Traceparent, rec.Request) // no two runs share a span
	if err != nil {
		return *req, fmt.Errorf("run: failed to decode request: %w", err)
	}

	req.Options = *rec.Options
	req.Given = 0
	req.Call = rec.Call
	return *req, nil
}

// ReadTrail returns the run as its audit records describe it.
func (st *State) ReadTrail(r storage.Reader) (*trail.Run, error) {
	rec, err := ReadRecord(r, st.Keys)
	if err != nil {
		return nil, err
	}
	req, _ := rec.DecodeRequest() // a damaged request has no files that could be sent
	return &trail.Run{
		TenantID: st.TenantID, RunID: st.RunID, AgentID: st.AgentID, ParentID: st.ParentID, PreviousID: st.Previous,
		Principal: rec.Auth.Principal.ID, CorrelationID: rec.CorrelationID, Policy: rec.Auth.PolicyContext, FileIDs: req.Input.FileIDs(),
	}, nil
}

// auditEvent records a refusal in an event that this cluster writes, and the end of a forwarded run.
func (st *State) auditEvent(tx storage.Tx, d *event.Draft) error {
	endsForwarding := d.Type.Final() && st.Remote.ToPeer()
	if !endsForwarding && !trail.MayRefuse(d) {
		return nil
	}

	var f *run.Forwarding
	subject, err := st.ReadTrail(tx)
	if err == nil && endsForwarding {
		f, err = ReadForwarding(tx, st.Keys)
	}
	if Unreadable(err) { // the run has to end all the same
		return nil
	}
	if err != nil {
		return err
	}
	return subject.RecordEvent(tx, d, f)
}
