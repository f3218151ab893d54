package model

import (
	"context"
	"math"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A call is admitted at its model's price, or the default one, but its response may name a higher cost.
// The surcharge is reserved in the store before it is charged, so that concurrent calls at any node
// can't spend the same remainder of a budget.

// funds is what one call may spend.
type funds struct {
	caller      Caller
	reservation quota.Reservation
	maxNUSD     int64 // the limit of the run and the request

	surchargeNUSD int64              // reserved in addition
	releases      []quota.Settlement // end the additional reservations
}

// withinLimits lowers the cost of an attempt where its response's price would break the caller's
// limits. spent is the usage of earlier attempts.
func (g *Gateway) withinLimits(f *funds, m Info, u, spent Usage) Usage {
	total := satAdd(spent.CostNUSD, u.CostNUSD)
	allowed := min(total, f.maxNUSD)
	reserved := satAdd(f.reservation.CostNUSD, f.surchargeNUSD)
	if total <= min(allowed, reserved) {
		return u
	}

	admitted, _ := g.o.Meter.Cost(m.Backend, m.Model, u)
	if u.CostNUSD <= admitted {
		return u
	}

	if allowed > reserved {
		granted := g.reserveSurcharge(f, allowed-reserved)
		f.surchargeNUSD += granted
		allowed = reserved + granted
	}
	if allowed == total {
		return u
	}

	charged := max(allowed-spent.CostNUSD, admitted)
	g.log.Warn("a model call cost more than its limits allowed; set the model's price with 'agentos models prices'",
		zap.String("backend", m.Backend), zap.String("model", m.Model),
		zap.Float64("cost_usd", money.USD(u.CostNUSD)), zap.Float64("charged_usd", money.USD(charged)))

	u.CostNUSD = charged
	u.Estimated = true
	return u
}

// reserveSurcharge returns how much of nusd the caller's budgets cover. It doesn't take the call's
// context, because a caller that has left must pay too.
func (g *Gateway) reserveSurcharge(f *funds, nusd int64) int64 {
	ctx, cancel := context.WithTimeout(context.Background(), settleGrace/4)
	defer cancel()

	left := g.left(ctx, f.caller)
	if left.unspent.nusd == math.MaxInt64 {
		return nusd
	}

	l, ok := g.o.Budget.(*Ledger)
	if !ok { // a program's own Budget can't grant a part of a reservation
		return min(nusd, max(left.free.nusd-f.reservation.CostNUSD-f.surchargeNUSD, 0))
	}

	r := f.reservation
	r.ID = id.New(id.Reservation)
	r.Tokens = 0
	r.CostNUSD = nusd
	f.releases = append(f.releases, quota.Settlement{ReservationID: r.ID}) // a command that times out may still be applied

	args := reserveArgs{TenantID: f.caller.Tenant.ID, Reservation: r, Surcharge: true}
	got, _, err := l.commands.reserve.Do(ctx, l.store, id.New(id.Command), args)
	if err != nil {
		g.log.Warn("failed to reserve a model call's cost above its reservation",
			zap.String("tenant_id", args.TenantID), zap.Error(err))
		return 0
	}
	return nusd - got.ShortfallNUSD
}

// reserveAvailable reserves as much of r's cost as the budgets have free.
func reserveAvailable(tx storage.Tx, t *tenancy.Tenant, r quota.Reservation) (reserved, error) {
	left, err := quota.ReadLeft(tx, t, r.Spender(), tx.Now())
	if err != nil {
		return reserved{}, err
	}

	wanted := r.CostNUSD
	r.CostNUSD = min(wanted, left.Cost.Free)
	if r.CostNUSD <= 0 {
		return reserved{ShortfallNUSD: wanted}, nil
	}
	return reserved{ShortfallNUSD: wanted - r.CostNUSD}, quota.Reserve(tx, t, r)
}

// releaseSurcharges ends the additional reservations of a direct call that has been settled.
func (g *Gateway) releaseSurcharges(ctx context.Context, f *funds) {
	if len(f.releases) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), settleGrace/2)
	defer cancel()

	tenantID := f.caller.Tenant.ID
	g.blocks.flush(ctx, tenantID) // the cost must be in the store before its reservation ends

	for _, s := range f.releases {
		if err := g.o.Budget.Settle(ctx, tenantID, s); err != nil {
			g.log.Warn("failed to release a model call's additional reservation; it will count as spent",
				zap.String("tenant_id", tenantID), zap.String("reservation_id", s.ReservationID), zap.Error(err))
		}
	}
}
