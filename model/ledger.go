package model

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// BilledOnce is the period within which the same request with the same request_id is billed only once.
const BilledOnce = 10 * time.Minute

// Commands are the commands with which direct calls change the store.
type Commands struct {
	reserve storage.Call[reserveArgs, reserved]
	settle  storage.Call[settleArgs, struct{}]
	block   storage.Call[blockArgs, grantedBlock]
}

type reserveArgs struct {
	TenantID    string            `json:"tenant_id"`
	BillingID   string            `json:"billing_id,omitempty"`
	Reservation quota.Reservation `json:"reservation"`
	// Surcharge says that the reservation adds to a call that has been counted, and may be granted in part.
	Surcharge bool `json:"surcharge,omitempty"`
}

type reserved struct {
	Free bool `json:"free,omitempty"`
	// ShortfallNUSD is the part of a surcharge that was not reserved.
	ShortfallNUSD int64 `json:"shortfall_nusd,omitempty"`
}

type settleArgs struct {
	TenantID   string           `json:"tenant_id"`
	BillingID  string           `json:"billing_id,omitempty"`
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
	if billsOnce(tx, a.TenantID, a.BillingID) {
		billed, err := tx.Get(billedKey(a.TenantID, a.BillingID))
		if err != nil {
			return reserved{}, err
		}
		if billed != nil && tx.Now().Unix() < billedUntil(billed) {
			return reserved{Free: true}, nil
		}
	}
	return reserved{}, quota.Reserve(tx, t, a.Reservation)
}

// settle records the usage of a call. If two calls with the same billing id ran concurrently, the first to end is billed.
func settle(tx storage.Tx, a settleArgs) (struct{}, error) {
	s := a.Settlement
	if billsOnce(tx, a.TenantID, a.BillingID) {
		if err := sweepBilled(tx, a.TenantID); err != nil {
			return struct{}{}, err
		}
		key := billedKey(a.TenantID, a.BillingID)
		billed, err := tx.Get(key)
		if err != nil {
			return struct{}{}, err
		}
		switch {
		case billed != nil && tx.Now().Unix() < billedUntil(billed):
			s.Usage = nil
		case s.Usage != nil:
			until := tx.Now().Add(BilledOnce).Unix()
			tx.Set(key, binary.AppendVarint(nil, until))
			tx.Set(billedOrderKey(a.TenantID, until, a.BillingID), nil)
		}
	}
	return struct{}{}, quota.Settle(tx, a.TenantID, s)
}

// billsOnce reports whether the repeats of a call are free. Each of them reaches the provider, so
// they must count where budgets limit what one caller may spend.
func billsOnce(r storage.Reader, tenantID, billingID string) bool {
	if billingID == "" {
		return false
	}
	budgeted, err := budget.Any(r, tenantID)
	return !budgeted && err == nil
}

func billedKey(tenantID, billingID string) string {
	return tenancy.TenantKey(tenantID, "billed", "id", billingID)
}

const billedSecond = 12 // digits of a Unix second in a key

func billedOrderKey(tenantID string, until int64, billingID string) string {
	return tenancy.TenantKey(tenantID, "billed", "until", fmt.Sprintf("%0*d", billedSecond, until), billingID)
}

func billedUntil(raw []byte) int64 {
	until, n := binary.Varint(raw)
	if n <= 0 {
		return 0
	}
	return until
}

// sweepBilled removes a few expired records. Each settlement that adds one removes up to four, so they can't accumulate.
func sweepBilled(tx storage.Tx, tenantID string) error {
	const most = 4
	prefix := tenancy.TenantKey(tenantID, "billed", "until") + "/"
	var old []string
	err := tx.Scan(storage.Range{From: prefix, To: prefix + fmt.Sprintf("%0*d", billedSecond, tx.Now().Unix())}, func(key string, _ []byte) bool {
		old = append(old, key)
		return len(old) < most
	})
	if err != nil {
		return fmt.Errorf("model: failed to read billing records: %w", err)
	}
	for _, key := range old {
		tx.Delete(key)
		billing := key[len(prefix)+billedSecond+1:]
		// If a later call has been billed under the same id, that call's own entry will remove the record.
		if raw, err := tx.Get(billedKey(tenantID, billing)); err != nil {
			return err
		} else if raw != nil && billedUntil(raw) <= tx.Now().Unix() {
			tx.Delete(billedKey(tenantID, billing))
		}
	}
	return nil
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
func (l *Ledger) Reserve(ctx context.Context, tenantID, billingID string, r quota.Reservation) (bool, error) {
	// The command has an id, so that a retry counts as the same request.
	got, _, err := l.commands.reserve.Do(ctx, l.store, id.New(id.Command), reserveArgs{TenantID: tenantID, BillingID: billingID, Reservation: r})
	return got.Free, err
}

// Settle implements Budget. Settling is idempotent, so the command needs no id.
func (l *Ledger) Settle(ctx context.Context, tenantID, billingID string, s quota.Settlement) error {
	_, _, err := l.commands.settle.Do(ctx, l.store, "", settleArgs{TenantID: tenantID, BillingID: billingID, Settlement: s})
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
