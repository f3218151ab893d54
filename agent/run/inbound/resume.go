package inbound

import (
	"context"

	"github.com/nexixai/agentos/agent/run/internal/repeat"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// bindSource checks that a run which a peer resumes is its own, and passes the policy context on.
func (s *Service) bindSource(ctx context.Context, a *Arrival) error {
	if a.Meta.ResumeOf == "" {
		return nil
	}
	if !id.Valid(a.Meta.ResumeOf) {
		return fault.Invalid("forward.origin.resume_of", "resume_of must be a run id.")
	}
	source := state.KeysOf(a.By.Auth.TenantID, a.Meta.ResumeOf)
	return s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		in, err := state.FindRecord[state.InboundRecord](r, source.OriginKey())
		switch {
		case err != nil:
			return err
		case in == nil || !in.Owns(a.Origin) || in.FirstOrigin != a.FirstOrigin:
			return state.ErrNotResumable("steps_lost", "the organisation that it was sent to doesn't have it")
		case in.Withheld:
			return state.ErrStepsWithheld()
		}
		latest, err := repeat.ReadLastAttempt(r, source, a.RunID)
		if err != nil {
			return err
		}
		a.Meta.ResumeOf = latest.RunID
		rec, err := state.ReadRecord(r, latest.Keys)
		if err == nil {
			a.Meta.Policy, err = a.Meta.Policy.Join(rec.Auth.PolicyContext)
		}
		return err
	})
}
