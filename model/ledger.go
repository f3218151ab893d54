package model

import (
	"context"
	"time"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Commands are the commands with which direct calls change the store.
type Commands struct {
	reserve storage.Call[reserveArgs, reserved]
	settle  storage.Call[settleArgs, struct{}]
	block   storage.Call[blockArgs, grantedBlock]
}

type reserveArgs struct {
	TenantID    string            `json:"tenant_id"`
	Reservation quota.Reservation `json:"reservation"`
	// Surcharge says that the reservation adds to a call that has been counted, and may be granted in part.
	Surcharge bool `json:"surcharge,omitempty"`
}

type reserved struct {
	// ShortfallNUSD is the part of a surcharge that was not reserved.
	ShortfallNUSD int64 `json:"shortfall_nusd,omitempty"`
}

type settleArgs struct {
	TenantID   string           `json:"tenant_id"`
	Settlement quota.Settlement `json:"settlement"`
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	quota.DeclareKinds(reg)
	tenancy.Derived.Declare(reg, "tenant/{tenant}/billed/id/{id...}", "tenant/{tenant}/billed/until/{second}/{id...}")
	return &Commands{
		reserve: storage.Define(reg, "model.reserve", reserve),
		settle:  storage.Define(reg, "model.settle", settle),
		block:   storage.Define(reg, "model.block", renewBlock),
	}
}

func reserve(tx storage.Tx, a reserveArgs) (reserved, error) {
	t, err := tenancy.GetTenant(tx, a.TenantID)
	if err != nil {
		return reserved{}, err
	}
	if a.Surcharge {
		return reserveAvailable(tx, t, a.Reservation)
	}

	if err := quota.CountModelRequest(tx, t); err != nil {
		return reserved{}, err
	}
	return reserved{}, quota.Reserve(tx, t, a.Reservation)
}

// settle records the usage of a call.
func settle(tx storage.Tx, a settleArgs) (struct{}, error) {
	return struct{}{}, quota.Settle(tx, a.TenantID, a.Settlement)
}

// DropBillingIDs deletes the records with which old stores have recognised repeated calls. Nothing
// reads them, so those that the command has no room for may stay.
func DropBillingIDs(tx storage.Tx) error {
	tenantIDs, err := tenancy.TenantIDs(tx)

	leader.Batch(tx, len(tenantIDs), func(i int) error {
		span := storage.Prefix(tenancy.TenantKey(tenantIDs[i], "billed", ""))

		var found bool
		err := tx.Scan(span, func(string, []byte) bool {
			found = true
			return false
		})
		if found {
			tx.DeleteRange(span)
		}
		return err
	})
	return err
}

// Ledger makes and settles the reservations of direct calls in the store. It implements Budget.
type Ledger struct {
	store    storage.Store
	commands *Commands
}

var (
	_ Budget    = (*Ledger)(nil)
	_ Remaining = (*Ledger)(nil)
)

// NewLedger returns a Ledger over s.
func NewLedger(s storage.Store, c *Commands) *Ledger { return &Ledger{store: s, commands: c} }

// Reserve implements Budget.
func (l *Ledger) Reserve(ctx context.Context, tenantID string, r quota.Reservation) error {
	// The command has an id, so that a retry counts as the same request.
	_, _, err := l.commands.reserve.Do(ctx, l.store, id.New(id.Command), reserveArgs{TenantID: tenantID, Reservation: r})
	return err
}

// Settle implements Budget. Settling is idempotent, so the command needs no id.
func (l *Ledger) Settle(ctx context.Context, tenantID string, s quota.Settlement) error {
	_, _, err := l.commands.settle.Do(ctx, l.store, "", settleArgs{TenantID: tenantID, Settlement: s})
	return err
}

// Remaining implements Remaining, from this node's copy of the store.
func (l *Ledger) Remaining(ctx context.Context, t *tenancy.Tenant) (tokens, nusd int64, err error) {
	left, err := l.left(ctx, t, budget.Spender{})
	return left.FreeTokens, left.Cost.Free, err
}

// left returns the least that is left of the tenant's budget and of the spender's.
func (l *Ledger) left(ctx context.Context, t *tenancy.Tenant, by budget.Spender) (left quota.Left, err error) {
	err = l.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		left, err = quota.ReadLeft(r, t, by, time.Now())
		return err
	})
	return left, err
}
