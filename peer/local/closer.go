package local

import (
	"context"
	"time"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Ledgers signs closing statements. *ledger.Service implements it.
type Ledgers interface {
	CloseLocal(ctx context.Context, peeringID string) (done bool, err error)
}

// Closer ends the local peerings of tenants that are being deleted. All fields are required.
type Closer struct {
	Store    storage.Store
	Commands *registry.PeeringCommands
	Ledgers  Ledgers
	// EndRuns is that of tenancy.DeleterOptions for a tenant without local peerings.
	EndRuns func(ctx context.Context, tenantID string, since time.Time) (left int, err error)
}

// End ends a tenant's runs, has the statements of its local peerings signed, and revokes those, which
// deletes their offers. It returns how many runs or peerings it still waits for.
func (c Closer) End(ctx context.Context, tenantID string, since time.Time) (left int, err error) {
	if left, err = c.EndRuns(ctx, tenantID, since); err != nil || left > 0 {
		return left, err
	}
	var all []registry.Peering
	err = c.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		all, err = registry.LocalPeeringsOf(r, tenantID)
		return err
	})
	began := time.Now()
	for i := 0; i < len(all) && err == nil; i++ {
		if !all[i].Live() {
			continue
		}
		if time.Since(began) > time.Second { // other tenants' deletions wait for this step
			left++
			continue
		}
		var done bool
		if done, err = c.Ledgers.CloseLocal(ctx, all[i].ID); err != nil || !done {
			left++
			continue
		}
		_, _, err = c.Commands.SetState.Do(ctx, c.Store, "", registry.PeeringStateChange{
			ID: id.New(id.Command), PeeringID: all[i].ID, State: registry.PeeringRevoked,
			By: tenancy.By{Principal: tenancy.NodePrincipal},
		})
	}
	return left, err
}
