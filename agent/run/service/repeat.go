package service

import (
	"cmp"
	"context"

	"github.com/nexixai/agentos/agent/run/internal/repeat"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
)

// admitRepeat decides whether the new run may take up the work of the run that it retries or resumes.
func (a *CreateArgs) admitRepeat(r storage.Reader, derive repeat.DeriveActed) (*repeat.Repetition, error) {
	sourceID := cmp.Or(a.ResumeOf, a.Retries, a.RetryOf)
	if sourceID == "" {
		return new(repeat.Repetition), nil
	}

	// Below the feature's store version, clients decide. The error tells that to those who leave it open.
	err := feature.ConfirmedRepeats.Require(r)
	clientDecides := a.ConfirmRepeat == nil && fault.Is(err, fault.UnsupportedCapability)
	if err != nil && !clientDecides {
		return nil, err
	}

	source, err := state.ReadState(r, state.KeysOf(a.TenantID, sourceID))
	if state.Unreadable(err) && a.RetryOf != "" { // the event's run has expired meanwhile, and so the event is new
		return new(repeat.Repetition), nil
	}
	if err != nil {
		return nil, err
	}

	find := repeat.OfRetry
	if a.ResumeOf != "" {
		find = repeat.OfResume
	}
	p, err := find(r, source, derive)
	if err != nil {
		return nil, err
	}

	refusal := p.Obstacle()
	switch {
	case refusal == nil || clientDecides:
		return p, nil
	case a.ConfirmRepeat == nil:
		refusal.Message += " To repeat it anyway, set confirm_repeat=true. If you use the command line, upgrade it, " +
			"because this one can't send the confirmation."
	case *a.ConfirmRepeat:
		return p, nil
	}
	return nil, refusal
}

// checkRepeat is admitRepeat at the receiving node. RetryOfEvent does the same for an event.
func (s *Service) checkRepeat(ctx context.Context, a *CreateArgs) error {
	if a.ResumeOf == "" && a.Retries == "" {
		return nil
	}

	return s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		_, err := a.admitRepeat(r, func(st *state.State) bool { return s.queries.DeriveActed(ctx, r, st) })
		return err
	})
}

// linkRepeat makes the new run the retry of all earlier attempts at its work, if it is admitted.
// overrules says that only its confirmation has admitted the run.
func (a *CreateArgs) linkRepeat(tx storage.Tx) (overrules bool, err error) {
	p, err := a.admitRepeat(tx, nil)
	if err != nil {
		return false, err
	}

	isConfirmed := a.ConfirmRepeat != nil && *a.ConfirmRepeat
	p.Link(tx, a.RunID, isConfirmed)
	return isConfirmed && p.Obstacle() != nil, nil
}
