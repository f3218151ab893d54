package service

import (
	"context"
	"errors"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// ErrGrantClosed says that a run may not continue until its grant is given back or its peering is
// resumed. Its worker has to release it, and it then waits for a slot.
var ErrGrantClosed = errors.New("run: the grant is withdrawn or suspended")

// startsWithin is how long a run may be queued before that counts as a wait.
const startsWithin = time.Second

// hasWaited reports whether the rights of the run's creator have to be looked up before it continues.
func hasWaited(st *state.State, now time.Time) bool {
	return st.HasWaited || st.HasCalls && st.Epoch > 1 ||
		st.StartedMS == 0 && now.Sub(state.TimeOf(st.CreatedMS)) > startsWithin
}

// Reauthorize returns the rights that the run's creator still has. The error is fault.Forbidden or
// ErrGrantClosed if the run may not continue.
func (s *Service) Reauthorize(ctx context.Context, a *run.Assignment) (tenancy.Auth, error) {
	switch {
	case a.Origin != "" && s.peerings != nil:
		return s.reauthorizePeer(ctx, a)
	case a.Origin != "" || s.principals == nil:
		return a.Auth, nil
	}
	auth, err := s.principals.Renew(ctx, a.Auth)
	if err != nil {
		return a.Auth, err
	}
	needed := []tenancy.Scope{tenancy.RunsCreate}
	if !a.Auth.Has(tenancy.RunsCreate) {
		needed[0] = tenancy.RunsForward
	}
	if a.Candidate {
		needed = append(needed, tenancy.AgentsWrite)
	}
	if a.StartedRemotely { // its executor keeps the scopes that it was sent with
		needed = append(needed, tenancy.ToolsInvoke, tenancy.ModelsInvoke)
	}
	for _, scope := range needed {
		if a.Auth.Has(scope) && !auth.Has(scope) {
			lost := fault.New(fault.Forbidden, "The run can't resume: its creator, %s, no longer has the scope %s.",
				auth.Principal.ID, scope)
			return a.Auth, lost.With("scope", string(scope))
		}
	}
	return auth, nil
}

func (s *Service) reauthorizePeer(ctx context.Context, a *run.Assignment) (auth tenancy.Auth, err error) {
	auth = a.Auth
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := state.ReadState(r, state.KeysOf(a.TenantID, a.RunID))
		if err != nil {
			return err
		}
		root, in, err := st.InboundRoot(r)
		if err != nil || in == nil { // an orphan, which is being canceled
			return err
		}
		if revoked, err := s.peerings.Revoked(r, in.PeeringID); err != nil {
			return err
		} else if revoked {
			return ErrPeeringRevoked()
		}
		if g, err := state.ReadGrant(r, a.TenantID, &in.Origin); err != nil {
			return err
		} else if g.Closed() {
			return ErrGrantClosed
		}
		if tenant, err := s.commands.tenants.Tenant(r, a.TenantID); err != nil {
			return err
		} else if tenant.Status != tenancy.Active {
			return ErrTenantDisabled()
		}
		auth, err = s.peerings.Renew(r, &in.Origin, root.AgentID, a.Auth)
		return err
	})
	return auth, err
}

// ErrPeeringRevoked returns the error that ends a run whose peering was revoked.
func ErrPeeringRevoked() *fault.Error {
	return fault.New(fault.Forbidden, "The run was stopped, because the peering with its origin was revoked.").With("reason", "peering_revoked")
}
