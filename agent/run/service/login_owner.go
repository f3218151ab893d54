package service

import (
	"context"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// checkLoginOwner refuses an answer or an edit by anybody but the creator of a run that can act with
// the creator's personal logins. The runs above it count too, because they act on its output.
func (s *Service) checkLoginOwner(ctx context.Context, k state.Keys, auth *tenancy.Auth) error {
	return s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		rec, err := state.ReadRecord(r, k)
		if err != nil {
			return err
		}

		owner := loginOwnerOf(rec)
		if rec.Origin != "" || owner == agent.LoginOwner(auth) {
			return nil
		}

		personal, err := s.reachesLogins(r, k)
		if err != nil || !personal {
			return err
		}
		return fault.New(fault.Forbidden,
			"The run acts with the personal logins of %s, so answers and edited input must come from that principal.", owner).
			With("reason", "other_principal")
	})
}

// loginOwnerOf returns the agent.LoginOwner of a run's creator.
func loginOwnerOf(rec *state.Record) string {
	creator := rec.Auth
	creator.HomeTenantID = rec.HomeTenantID
	return agent.LoginOwner(&creator)
}

// reachesLogins reports whether a run, or a run above it, can call a server with personal logins.
func (s *Service) reachesLogins(r storage.Reader, k state.Keys) (bool, error) {
	st, err := state.ReadState(r, k)
	if state.Unreadable(err) { // such a run makes no more calls
		return false, nil
	}
	if err != nil {
		return false, err
	}

	if !st.Remote.ToPeer() {
		carried, err := st.ReadDefinition(r)
		if err != nil {
			return false, err
		}

		personal, err := reach.PersonalLogins(r, s.commands.agents, st.TenantID, st.AgentID, carried)
		if err != nil || personal {
			return personal, err
		}
	}

	if st.ParentID == "" {
		return false, nil
	}
	return s.reachesLogins(r, state.KeysOf(st.TenantID, st.ParentID))
}
