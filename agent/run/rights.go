package run

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Principals looks up the rights of this organisation's principals.
type Principals interface {
	// Renew returns auth with the rights that its principal still has, or fault.Forbidden.
	Renew(ctx context.Context, auth tenancy.Auth) (tenancy.Auth, error)
}

// Peerings looks up the rights of other organisations.
type Peerings interface {
	// Prefix returns the store prefix under which they are stored, each at its id.
	Prefix() string
	// Limit returns how many runs of from may have a slot in a tenant, as quota.GrantUsage has it.
	Limit(r storage.Reader, from *Origin, tenantID string) (int64, error)
	// Disclosure returns what from may see of its runs in a tenant. Without a grant, they are withheld.
	Disclosure(r storage.Reader, from *Origin, tenantID string) (Disclosure, error)
	// Revoked reports whether a peering has ended for good.
	Revoked(r storage.Reader, peeringID string) (bool, error)
	// Replaced reports whether a peering has been reattached to another cluster than this one.
	Replaced(r storage.Reader, peeringID, clusterID string) (bool, error)
	// Renew returns auth with the rights that the grant still gives a run of agentID, or
	// fault.Forbidden. It leaves auth unchanged while there is no grant, which Limit covers.
	Renew(r storage.Reader, from *Origin, agentID string, auth tenancy.Auth) (tenancy.Auth, error)
}

// ErrGrantClosed says that a run may not continue until its grant is given back or its peering is
// resumed. Its worker has to release it, and it then waits for a slot.
var ErrGrantClosed = errors.New("run: the grant is withdrawn or suspended")

// startsWithin is how long a run may be queued before that counts as a wait.
const startsWithin = time.Second

// hasWaited reports whether the rights of the run's creator have to be looked up before it continues.
func hasWaited(st *State, now time.Time) bool {
	return st.HasWaited || st.HasCalls && st.Epoch > 1 ||
		st.StartedMS == 0 && now.Sub(TimeOf(st.CreatedMS)) > startsWithin
}

// Reauthorize returns the rights that the run's creator still has. The error is fault.Forbidden or
// ErrGrantClosed if the run may not continue.
func (s *Service) Reauthorize(ctx context.Context, a *Assignment) (tenancy.Auth, error) {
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
	if a.StartedRemotely { // its executor keeps the scopes that it was sent with
		needed = append(needed, tenancy.ToolsInvoke, tenancy.ModelsInvoke)
	}
	for _, scope := range needed {
		if a.Auth.Has(scope) && !auth.Has(scope) {
			lost := fault.New(fault.Forbidden, "%s has lost the scope %s while its run waited.", auth.Principal.ID, scope)
			return a.Auth, lost.With("scope", string(scope))
		}
	}
	return auth, nil
}

func (s *Service) reauthorizePeer(ctx context.Context, a *Assignment) (auth tenancy.Auth, err error) {
	auth = a.Auth
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := ReadState(r, KeysOf(a.TenantID, a.RunID))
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
		if g, err := ReadGrant(r, a.TenantID, &in.Origin); err != nil {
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
	return fault.New(fault.Forbidden, "The peering that the run came by was revoked.").With("reason", "peering_revoked")
}

// QueuedCall is a call that waits for a tool worker, as it was registered.
type QueuedCall struct {
	ToolID string
	Served
	Approved bool
}

// dropForbidden removes the calls from a fetch that waited for their tool worker while their runs
// lost the right to make them, and ends them with an error.
func (s *ToolqueueService) dropForbidden(ctx context.Context, tenantID string, got *Fetched) (err error) {
	got.Calls = slices.DeleteFunc(got.Calls, func(c FetchedCall) bool {
		if err != nil {
			return false
		}
		var why string
		if why, err = s.whyForbidden(ctx, KeysOf(tenantID, c.RunID), c.ID); why == "" || err != nil {
			return false
		}
		err = s.runs.RefuseCall(ctx, tenantID, c.RunID, c.ID, why)
		if fault.Is(err, fault.Conflict) || Unreadable(err) { // it has just ended
			err = nil
		}
		return true
	})
	return err
}

// whyForbidden returns why a call may no longer be given to a tool worker, or "" if it may.
func (s *ToolqueueService) whyForbidden(ctx context.Context, k Keys, callID string) (string, error) {
	var a Assignment
	var c *CallRecord
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := ReadState(r, k)
		if err == nil {
			a, err = ReadAssignment(r, st)
		}
		if err == nil {
			c, err = k.ReadCall(r, callID)
		}
		return err
	})
	if err == nil {
		a.Auth, err = s.runs.Reauthorize(ctx, &a)
	}
	switch {
	case fault.Is(err, fault.Forbidden), errors.Is(err, ErrGrantClosed), Unreadable(err),
		err == nil && !a.Auth.Has(tenancy.ToolsInvoke):
		return "The run lost the right to call tools while the call waited.", nil
	case err != nil || s.served == nil:
		return "", err
	}
	served, err := s.served(ctx, &a, QueuedCall{ToolID: c.ToolID, Served: c.Served, Approved: c.Approved != nil})
	if served || err != nil && !Unreadable(err) {
		return "", err
	}
	return "The call was not handed out, because its tool was withdrawn or changed while it waited.", nil
}
