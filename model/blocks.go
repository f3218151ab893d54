package model

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

const (
	// busyCalls is the number of a tenant's calls within one second after which a block is opened.
	busyCalls = 100
	// renewCalls is the number of calls in a block from which it is followed by another one.
	renewCalls = 3
	// maxBlockItems limits the calls and the settlements of a block, and so the size of its command.
	maxBlockItems = 1000
)

// blocks reserves and settles the direct calls of busy tenants in memory, within blocks of budget.
// One command in each quota.BlockPeriod then replaces two for each call. A nil *blocks covers nothing.
type blocks struct {
	ledger *Ledger
	log    *zap.Logger
	stop   chan struct{}
	wg     sync.WaitGroup

	mu       sync.Mutex
	closed   bool
	since    time.Time      // when counts began
	counts   map[string]int // calls by tenant
	accounts map[string]*account
}

// account is the state of one tenant's current block. A goroutine owns it from the first block to the last.
type account struct {
	tenantID, blockID string
	early             chan struct{} // asks the owner to close the block now

	// blocks.mu guards the remaining fields.
	block       *quota.Block  // nil while a command is in progress
	renewed     chan struct{} // closed when the current or next command has ended
	until       time.Time     // the end of the block, or of waiting for the command
	used        quota.Amount  // by calls that have ended, and reserved by the others
	demand      quota.Amount  // the highest use, including calls that didn't fit
	running     map[string]quota.Reservation
	spent       map[quota.Usage]quota.Usage // sums, by usage without its numbers
	settlements []quota.Settlement          // of calls that have a reservation of their own
	deferred    quota.Amount                // the sum of those reservations
	allowances  allowances
}

func newBlocks(b Budget, log *zap.Logger) *blocks {
	l, ok := b.(*Ledger)
	if !ok {
		return nil
	}
	return &blocks{
		ledger: l, log: log, stop: make(chan struct{}), counts: map[string]int{}, accounts: map[string]*account{},
	}
}

// close closes all blocks, and waits for that.
func (b *blocks) close() {
	if b == nil {
		return
	}
	b.mu.Lock()
	if !b.closed {
		b.closed = true
		close(b.stop)
	}
	b.mu.Unlock()
	b.wg.Wait()
}

// usable reports whether calls of t may begin in the current block.
func (a *account) usable(t *tenancy.Tenant) bool {
	return a != nil && a.block != nil && a.block.Limits == quota.LimitsOf(t) && time.Now().Before(a.until)
}

// left returns what was left of a spender's budgets when the current block was granted, if it covers them.
func (b *blocks) left(t *tenancy.Tenant, by budget.Spender) (room, bool) {
	if b == nil {
		return room{}, false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if a := b.accounts[t.ID]; a.usable(t) {
		free, known := a.allowances.free(by)
		return room{a.block.Left.Tokens, min(a.block.Left.CostNUSD, free)}, known
	}
	return room{}, false
}

// awaitRenewal locks b.mu, and returns the tenant's account or nil. It first waits for a command in
// progress, which takes no longer than one of the caller's own would, unless that command is overdue.
func (b *blocks) awaitRenewal(ctx context.Context, tenantID string) *account {
	b.mu.Lock()
	a := b.accounts[tenantID]
	if a == nil || a.block != nil || !time.Now().Before(a.until) {
		return a
	}
	renewed, overdue := a.renewed, time.After(time.Until(a.until))
	b.mu.Unlock()
	select {
	case <-renewed:
	case <-overdue:
	case <-ctx.Done():
	}
	b.mu.Lock()
	return b.accounts[tenantID]
}

// reserve reports whether a block covers r. If not, the caller makes the reservation in the store.
func (b *blocks) reserve(ctx context.Context, t *tenancy.Tenant, r quota.Reservation) bool {
	if b == nil || r.Tokens < 0 || r.CostNUSD < 0 {
		return false
	}
	call := quota.Amount{Requests: 1, Tokens: r.Tokens, CostNUSD: r.CostNUSD}
	a := b.awaitRenewal(ctx, t.ID)
	defer b.mu.Unlock()
	if a == nil {
		b.count(t.ID, r.Spender(), call)
	}
	if !a.usable(t) || a.used.Requests >= maxBlockItems {
		return false
	}
	used := a.used.Plus(call)
	a.demand = quota.Amount{
		Requests: a.demand.Requests + 1,
		Tokens:   max(a.demand.Tokens, used.Tokens),
		CostNUSD: max(a.demand.CostNUSD, used.CostNUSD),
	}

	allowed := a.allowances.ask(&r, len(a.running))
	if !allowed || !used.Within(a.block.Size) {
		return false
	}

	a.allowances.reserve(&r)
	a.used, a.running[r.ID] = used, r
	return true
}

// count counts a call of a tenant without a block, and requests one if the tenant is busy.
func (b *blocks) count(tenantID string, by budget.Spender, call quota.Amount) {
	if now := time.Now(); now.Sub(b.since) >= time.Second {
		b.since = now
		clear(b.counts)
	}
	if b.counts[tenantID]++; b.counts[tenantID] != busyCalls || b.closed {
		return
	}
	a := &account{
		tenantID: tenantID, blockID: id.New(quota.BlockPrefix), early: make(chan struct{}, 1), renewed: make(chan struct{}),
	}
	b.accounts[tenantID] = a

	size := double(double(double(call)))
	b.wg.Go(func() { b.own(a, size, quota.Allowance{Spender: by, CostNUSD: size.CostNUSD}) })
}

func double(a quota.Amount) quota.Amount { return a.Plus(a) }

// settle reports whether s, which ends r, will be stored with a block. If not, the caller stores it.
func (b *blocks) settle(ctx context.Context, tenantID string, r quota.Reservation, s quota.Settlement) bool {
	if b == nil {
		return false
	}
	taken, wait := b.add(ctx, tenantID, r, s)
	if wait != nil {
		select {
		case <-wait:
		case <-ctx.Done():
		}
	}
	return taken
}

// add adds s to the tenant's open block, if possible. If wait is not nil, the caller has to wait for it.
func (b *blocks) add(
	ctx context.Context, tenantID string, r quota.Reservation, s quota.Settlement,
) (taken bool, wait <-chan struct{}) {
	a := b.awaitRenewal(ctx, tenantID)
	defer b.mu.Unlock()
	switch {
	case a == nil:
		return false, nil
	case a.block == nil:
		if _, covered := a.running[s.ReservationID]; covered { // the command in progress stores its reservation
			return false, a.renewed
		}
		return false, nil
	case !a.settle(r, s):
		return false, nil
	case amountOf(s.Usage).Within(a.block.Size) && !a.allowances.overdrawn(&r):
		return true, nil
	}
	// An answer that was far longer than reserved may have used up the budget.
	retry.Signal(a.early)
	return true, a.renewed
}

// flush closes the tenant's open block, and waits until its settlements are stored.
func (b *blocks) flush(ctx context.Context, tenantID string) {
	if b == nil {
		return
	}

	a := b.awaitRenewal(ctx, tenantID)
	if a == nil {
		b.mu.Unlock()
		return
	}
	renewed := a.renewed
	b.mu.Unlock()

	retry.Signal(a.early)
	select {
	case <-renewed:
	case <-ctx.Done():
	}
}

func amountOf(u *quota.Usage) quota.Amount {
	if u == nil {
		return quota.Amount{}
	}
	return quota.Amount{Tokens: satAdd(u.InputTokens, u.OutputTokens), CostNUSD: u.CostNUSD}
}

// settle adds s to the open block, unless it is invalid or the block is full.
func (a *account) settle(r quota.Reservation, s quota.Settlement) bool {
	if s.Usage != nil && s.Usage.Validate() != nil {
		return false
	}
	if _, covered := a.running[r.ID]; !covered {
		// Until the block is closed, r stays in the way of other calls, so that amount is limited too.
		deferred := a.deferred.Plus(quota.Amount{Tokens: r.Tokens, CostNUSD: r.CostNUSD})
		if len(a.settlements) >= maxBlockItems || !deferred.Within(a.block.Size) {
			return false
		}
		if !a.allowances.postpone(&r, amountOf(s.Usage).CostNUSD, len(a.settlements)) {
			return false
		}
		a.settlements, a.deferred = append(a.settlements, s), deferred
		return true
	}
	delete(a.running, r.ID)
	a.allowances.settle(&r, amountOf(s.Usage).CostNUSD)
	a.used.Tokens -= r.Tokens
	a.used.CostNUSD -= r.CostNUSD
	if u := s.Usage; u != nil {
		a.used = a.used.Plus(amountOf(u))
		row := *u
		row.Requests, row.InputTokens, row.OutputTokens, row.CostNUSD = 0, 0, 0, 0
		old, sum := a.spent[row], row
		sum.Requests, sum.CostNUSD = satAdd(old.Requests, u.Requests), satAdd(old.CostNUSD, u.CostNUSD)
		sum.InputTokens, sum.OutputTokens = satAdd(old.InputTokens, u.InputTokens), satAdd(old.OutputTokens, u.OutputTokens)
		a.spent[row] = sum
	}
	return true
}

// own opens a first block of the given size, and replaces it until the tenant is idle or near a limit.
func (b *blocks) own(a *account, size quota.Amount, first quota.Allowance) {
	args := blockArgs{TenantID: a.tenantID, BlockID: a.blockID, Open: &size, Allowances: []quota.Allowance{first}}
	for {
		sent := time.Now()
		block := b.send(args)
		b.mu.Lock()
		close(a.renewed)
		if block == nil {
			delete(b.accounts, a.tenantID)
			b.mu.Unlock()
			return
		}
		a.block, a.until, a.renewed = block, sent.Add(quota.BlockLife), make(chan struct{})
		a.used, a.demand, a.deferred, a.settlements = quota.Amount{}, quota.Amount{}, quota.Amount{}, nil
		a.running, a.spent = map[string]quota.Reservation{}, map[quota.Usage]quota.Usage{}
		a.allowances = allowancesOf(block)
		b.mu.Unlock()
		select {
		case <-time.After(quota.BlockPeriod):
		case <-a.early:
		case <-b.stop:
		}
		args = b.report(a)
	}
}

// report ends the use of the current block, and returns the command that closes it.
func (b *blocks) report(a *account) blockArgs {
	b.mu.Lock()
	defer b.mu.Unlock()
	args := blockArgs{TenantID: a.tenantID, BlockID: a.blockID, Settlements: a.settlements, Close: &quota.BlockReport{
		Block: *a.block, Requests: a.used.Requests,
		Spent: slices.Collect(maps.Values(a.spent)), Running: slices.Collect(maps.Values(a.running)),
	}}
	if a.demand.Requests >= renewCalls && !b.closed {
		args.Open = new(double(a.demand))
		args.Allowances = a.allowances.wanted()
	}
	a.block, a.until = nil, time.Now().Add(quota.BlockLife)
	return args
}

// send executes the command, and returns the next block if one was granted.
func (b *blocks) send(args blockArgs) *quota.Block {
	ctx, cancel := context.WithTimeout(context.Background(), settleGrace/2)
	defer cancel()
	store := b.ledger.store
	for commandID := id.New(id.Command); ; {
		got, _, err := b.ledger.commands.block.Do(ctx, store, commandID, args)
		if err == nil {
			return got.Block
		}
		if fault.Is(err, fault.Unavailable) {
			select {
			case <-time.After(quota.BlockPeriod):
				continue
			case <-ctx.Done():
			case <-b.stop:
			}
		}
		b.log.Warn("failed to record usage of a batch of model calls; charging the estimated cost to the budget",
			zap.String("tenant_id", args.TenantID), zap.String("reservation_id", args.BlockID), zap.Error(err))
		return nil
	}
}

// blockArgs closes a block, settles calls that have their own reservations, and opens the next block.
type blockArgs struct {
	TenantID    string             `json:"tenant_id"`
	BlockID     string             `json:"block_id"`
	Close       *quota.BlockReport `json:"close,omitempty"`
	Settlements []quota.Settlement `json:"settlements,omitempty"`
	Open        *quota.Amount      `json:"open,omitempty"`
	Allowances  []quota.Allowance  `json:"allowances,omitempty"` // wanted in the next block
}

type grantedBlock struct {
	Block *quota.Block `json:"block,omitempty"`
}

func renewBlock(tx storage.Tx, a blockArgs) (granted grantedBlock, err error) {
	if a.Close != nil {
		if err := quota.CloseBlock(tx, a.TenantID, a.Close); err != nil {
			return granted, err
		}
	}
	for _, s := range a.Settlements {
		if err := quota.Settle(tx, a.TenantID, s); err != nil {
			return granted, err
		}
	}
	if a.Open == nil {
		return granted, nil
	}
	t, err := tenancy.GetTenant(tx, a.TenantID)
	if fault.Is(err, fault.NotFound) {
		return granted, nil
	} else if err != nil {
		return granted, err
	}
	granted.Block, err = quota.OpenBlock(tx, t, a.BlockID, *a.Open, a.Allowances)
	return granted, err
}
