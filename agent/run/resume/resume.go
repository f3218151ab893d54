package resume

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Request asks to resume a run.
type Request struct {
	// Options replace those of the source's request.
	Options        agent.RunDefaults
	IdempotencyKey string
}

// Service resumes runs. It is safe for concurrent use.
type Service struct {
	store storage.Store
	runs  *service.Service
}

// New returns a Service.
func New(store storage.Store, runs *service.Service) *Service {
	return &Service{store: store, runs: runs}
}

// Create creates a run that continues another one, or returns the one with the same idempotency key
// (repeated). The error is fault.Conflict with details.reason if the source can't be resumed.
func (s *Service) Create(
	ctx context.Context, by tenancy.Actor, sourceID string, r Request, meta run.Meta,
) (_ *run.Run, repeated bool, index uint64, err error) {
	if r.Options.MaxHops != nil {
		return nil, false, 0, fault.Invalid("run_options.max_hops", "run_options.max_hops must be left out: the source's applies.")
	}
	var rec *state.Record
	source := state.KeysOf(by.Auth.TenantID, sourceID)
	err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(v storage.Snapshot) (err error) {
		if meta.Selector, err = checkCaller(v, source, by.Auth); err == nil {
			rec, err = state.ReadRecord(v, source)
		}
		return err
	})
	if err != nil {
		return nil, false, 0, err
	}
	var req run.Request
	if err := json.Unmarshal(rec.Request, &req); err != nil {
		return nil, false, 0, state.ErrDamaged("request", source, err)
	}
	req.Given = 0 // the record has zeros for the options that were left to the agent
	r.Options.StreamEvents = cmp.Or(r.Options.StreamEvents, &rec.Options.StreamEvents)
	if rec.Options.MaxWaitMS > 0 { // a new timeout would drop the agent's default
		r.Options.MaxWaitMS = cmp.Or(r.Options.MaxWaitMS, &rec.Options.MaxWaitMS)
	}
	req.SetOptions(&r.Options)
	req.IdempotencyKey, req.PolicyContext = r.IdempotencyKey, nil
	meta.ResumeOf, meta.Policy = sourceID, rec.Auth.PolicyContext
	return s.runs.Create(ctx, by, rec.AgentID, req, meta)
}

// checkCaller refuses a source that is not for a principal to resume. It returns the selector for one
// that was sent to a peer without a route.
func checkCaller(r storage.Reader, k state.Keys, by *tenancy.Auth) (*run.Selector, error) {
	source, err := state.ReadState(r, k)
	switch {
	case err != nil:
		return nil, err
	case source.Remote.FromPeer():
		return nil, state.ErrNotResumable("received", "only the organisation that forwarded it can resume it")
	case source.ParentID != "":
		return nil, state.ErrNotResumable("child_run", "it is a child run, and continues only when its parent is resumed").
			With("run_id", source.ParentID)
	case !source.Remote.ToPeer():
		return nil, nil
	}
	f, err := state.ReadForwarding(r, k)
	if err != nil || f.RouteID != "" {
		return nil, err
	}
	if !by.Has(tenancy.RunsForward) {
		return nil, fault.New(fault.Forbidden, "The credential must have the scope runs:forward, because the run has no route.").
			With("scope", string(tenancy.RunsForward))
	}
	return &run.Selector{Organization: f.Target().Organization}, nil
}
