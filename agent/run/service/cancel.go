package service

import (
	"context"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

// Cancel requests that a run be ended, and returns it: already canceled if nobody was working on it, otherwise with
// CancelRequestedAt set. Repeating the request while it is pending is harmless. If the run has already ended, the error is
// fault.Conflict. If the run was replaced, its replacement is canceled and returned. With an idempotency key in by, the
// cancel is applied once, and replayed reports that it was applied before.
func (s *Service) Cancel(ctx context.Context, by tenancy.Actor, runID string) (r *run.Run, replayed bool, index uint64, err error) {
	if !by.Auth.Has(tenancy.RunsCancel) {
		return nil, false, 0, fault.New(fault.Forbidden, "The credential lacks the scope runs:cancel.").With("scope", string(tenancy.RunsCancel))
	}
	if !id.Valid(runID) {
		return nil, false, 0, state.ErrNoRun()
	}
	args := CancelArgs{
		TenantID: by.Auth.TenantID, RunID: runID, EventID: id.New(id.Event), By: by.Auth.Principal.ID, CorrelationID: by.CorrelationID,
	}
	if by.Idem != nil {
		args.Idem = &tenancy.Idempotency{Principal: args.By, Operation: by.Idem.Operation, Key: by.Idem.Key}
	}
	done, index, err := s.commands.cancel.Do(ctx, s.store, "", args)
	if err != nil {
		return nil, false, index, err
	}
	r, at, err := s.queries.Get(ctx, storage.Read{MinIndex: index}, args.TenantID, runID)
	for err == nil && r.ReplacedBy != "" {
		r, at, err = s.queries.Get(ctx, storage.Read{MinIndex: index}, args.TenantID, r.ReplacedBy)
	}
	return r, done != args.EventID, max(index, at), err
}

// CancelAsCreator cancels a run in the name of its creator, who needs no scope for that. The error is
// fault.Forbidden if another principal has created the run, and fault.Conflict if the run has ended.
func (s *Service) CancelAsCreator(ctx context.Context, by tenancy.Actor, runID string) error {
	err := storage.Find(ctx, s.store, storage.Read{}, func(r storage.Snapshot) error {
		rec, err := state.ReadRecord(r, state.KeysOf(by.Auth.TenantID, runID))
		if err == nil && rec.Auth.Principal.ID != by.Auth.Principal.ID {
			return fault.New(fault.Forbidden, "Another principal has created the run.")
		}
		return err
	})
	if err != nil {
		return err
	}

	_, _, err = s.commands.cancel.Do(ctx, s.store, "", CancelArgs{
		TenantID: by.Auth.TenantID, RunID: runID, EventID: id.New(id.Event),
		By: by.Auth.Principal.ID, CorrelationID: by.CorrelationID,
	})
	return err
}

// CancelByNode cancels a run in the name of this node. The error is fault.Conflict if it has ended.
func (s *Service) CancelByNode(ctx context.Context, tenantID, runID string) error {
	_, _, err := s.commands.cancel.Do(ctx, s.store, "", CancelArgs{
		TenantID: tenantID, RunID: runID, EventID: id.New(id.Event), By: tenancy.NodePrincipal, CorrelationID: id.New(id.Correlation),
	})
	return err
}

// CancelArgs is a request to cancel a run.
type CancelArgs struct {
	TenantID      string `json:"tenant_id"`
	RunID         string `json:"run_id"`
	EventID       string `json:"event_id"`
	By            string `json:"by"`
	CorrelationID string `json:"correlation_id"`
	// Peer is the trust domain that requested the cancel, or "" for this organisation.
	Peer string `json:"peer,omitempty"`
	// Idem is the request's idempotency key, or nil.
	Idem *tenancy.Idempotency `json:"idem,omitempty"`
}

// evalCancel cancels a run once per idempotency key. It returns the event id of the cancel that was applied for the key; if that
// isn't the caller's, this is a replay.
func (c *Commands) evalCancel(tx storage.Tx, a CancelArgs) (eventID string, err error) {
	eventID, _, err = tenancy.Once(tx, a.TenantID, a.Idem, func() (string, error) {
		return a.EventID, CancelRun(tx, a, c.peer)
	})
	return eventID, err
}

// CancelRun cancels a run, or its latest replacement, and saves its state.
func CancelRun(tx storage.Tx, a CancelArgs, peer Executor) error {
	st, err := ReadLatest(tx, state.KeysOf(a.TenantID, a.RunID))
	if err == nil {
		err = Cancel(tx, st, &a, peer)
	}
	if err == nil {
		st.Save(tx)
	}
	return err
}

// Cancel ends a run that nobody is working on yet, and otherwise asks the run's worker to end it.
// Repeating it is harmless.
func Cancel(tx storage.Tx, st *state.State, a *CancelArgs, peer Executor) error {
	if st.Status.Final() {
		again, err := EndedBy(tx, st, a.EventID) // a retry of the same cancel
		if err != nil || again {
			return err
		}
		return fault.New(fault.Conflict, "The run is already %s; there is nothing to cancel.",
			st.Status).With("status", string(st.Status))
	}
	if st.CancelMS != 0 {
		return nil
	}
	st.CancelBy = a.By
	if err := ExecutorOf(st, peer).Cancel(tx, st, a.EventID); err != nil || st.IsCheck() {
		return err
	}
	_, err := audit.Append(tx, audit.Record{
		TenantID: st.TenantID, Principal: a.By, Action: "run.cancel", Resource: "run/" + st.RunID, Outcome: "ok",
		CorrelationID: a.CorrelationID, Peer: a.Peer,
	})
	return err
}

// EndedBy reports whether the run's final event is the one with this id.
func EndedBy(r storage.Reader, st *state.State, eventID string) (bool, error) {
	last, err := st.LastEvent(r)
	return string(last.ID) == eventID, err
}

// ReadLatest is ReadState for the run that does the work of k now: k itself, or its last replacement.
func ReadLatest(r storage.Reader, k state.Keys) (*state.State, error) {
	st, err := state.ReadState(r, k)
	for err == nil {
		if k.RunID, err = st.ReplacedBy(r); k.RunID == "" {
			break
		}
		next, failed := state.ReadState(r, k)
		if fault.Is(failed, fault.NotFound) { // it has expired
			break
		}
		st, err = next, failed
	}
	return st, err
}
