package service

import (
	"cmp"
	"context"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// personOf returns Constraints.Person for a run that a principal asks for. A retry and a resumed run
// keep the memory of their source, as they keep its user.
func (s *Service) personOf(ctx context.Context, by *tenancy.Auth, req *run.Request, meta *run.Meta) (person string, err error) {
	ofSchedule := meta.BacklogExempt // or of a trigger
	if ofSchedule || req.Context.UserID != "" {
		return "", nil
	}

	if sourceID := cmp.Or(meta.ResumeOf, meta.Retries); sourceID != "" {
		err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
			source, err := state.ReadRecord(r, state.KeysOf(by.TenantID, sourceID))
			if err == nil {
				person = source.Person
			}
			return err
		})
		return person, err
	}
	if by.Principal.Type != tenancy.User {
		return "", nil
	}

	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		isOn, err := feature.PersonalMemory.IsOn(r)
		if isOn {
			person = by.Principal.ID
		}
		return err
	})
	return person, err
}
