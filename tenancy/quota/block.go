package quota

import (
	"bytes"
	"context"
	"maps"
	"math"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
)

// A block is one reservation that covers the calls which a node admits in a short period. See
// "Blocks" in tenancy/DESIGN.md.
const (
	// BlockPrefix begins the reservation id of a block.
	BlockPrefix id.Prefix = "blk_"
	// BlockPeriod is how long a node uses a block before it closes it.
	BlockPeriod = 50 * time.Millisecond
	// BlockLife is the time after which no call may begin in a block, even if it wasn't closed. It
	// is measured from before the block was requested.
	BlockLife = 500 * time.Millisecond

	// blockExpiry is the time after which a block that wasn't closed is charged in full.
	blockExpiry = 2 * time.Minute
	// blockShare limits a block to this fraction of what is left of each limit.
	blockShare = 64
	// blockWait limits AwaitBlocks, because the block of a lost node stays until it expires.
	blockWait = time.Second
)

// Amount is a quantity of each of the limits on model calls.
type Amount struct {
	Requests int64 `json:"requests"`
	Tokens   int64 `json:"tokens"`
	CostNUSD int64 `json:"cost_nusd"`
}

// Plus returns a + b, saturated. Neither may be negative.
func (a Amount) Plus(b Amount) Amount {
	return Amount{add(a.Requests, b.Requests), add(a.Tokens, b.Tokens), add(a.CostNUSD, b.CostNUSD)}
}

// Within reports whether no quantity of a exceeds that of b.
func (a Amount) Within(b Amount) bool {
	return a.Requests <= b.Requests && a.Tokens <= b.Tokens && a.CostNUSD <= b.CostNUSD
}

// Limits are a tenant's limits on model calls in comparable form; math.MaxInt64 means no limit.
type Limits struct {
	Window string `json:"window"`
	Max    Amount `json:"max"`
}

// LimitsOf returns the limits of t.
func LimitsOf(t *tenancy.Tenant) Limits {
	l := Limits{Max: Amount{math.MaxInt64, math.MaxInt64, math.MaxInt64}}
	if most := t.Quotas.Models.MaxRequestsPerMinute; most != nil {
		l.Max.Requests = *most
	}
	if b := t.Quotas.Models.TokenBudget; b != nil {
		l.Window = b.Window
		if b.MaxTokens != nil {
			l.Max.Tokens = *b.MaxTokens
		}
		if b.MaxCostUSD != nil {
			l.Max.CostNUSD = NUSD(*b.MaxCostUSD)
		}
	}
	return l
}

// Block is a block that has been granted.
type Block struct {
	ID   string `json:"id"`
	Size Amount `json:"size"`
	// Limits are those under which it was granted. It must not be used once they have changed.
	Limits Limits `json:"limits"`
	// Left is what was left of the limits before it was granted.
	Left Amount `json:"left"`
	// Allowances are set if the tenant has budgets of package budget. Only their spenders may use the block.
	Allowances []Allowance `json:"allowances,omitempty"`
}

// OpenBlock reserves a block. It returns nil if the tenant is near a limit, if a window is about to
// end, or if the tenant has budgets of package budget and none of the wanted allowances can be
// granted: calls then have to reserve one by one.
func OpenBlock(tx storage.Tx, t *tenancy.Tenant, blockID string, size Amount, wanted []Allowance) (*Block, error) {
	budgeted, err := budget.Any(tx, t.ID)
	if err != nil {
		return nil, err
	}

	b := &Block{ID: blockID, Size: size, Limits: LimitsOf(t)}
	now := tx.Now()
	if end := now.Add(BlockLife); !end.Before(windowAt(b.Limits.Window, now).end) || !end.Before(windowAt("day", now).end) {
		return nil, nil
	}
	b.Left = b.Limits.Max
	budgets, err := Budgets(tx, t, now)
	if err != nil {
		return nil, err
	}
	for _, budget := range budgets {
		if budget.Unit == "usd" {
			b.Left.CostNUSD -= NUSD(budget.Spent + budget.Reserved)
		} else {
			b.Left.Tokens -= int64(min(budget.Spent+budget.Reserved, math.MaxInt64/2))
		}
	}
	requests, err := readMinute(tx, modelMinuteKey(t.ID))
	if err != nil {
		return nil, err
	}
	limited := t.Quotas.Models.MaxRequestsPerMinute != nil
	if limited {
		requests.advance(b.Limits.Max.Requests, now)
		b.Left.Requests -= requests.sum()
	}
	share := Amount{b.Left.Requests / blockShare, b.Left.Tokens / blockShare, b.Left.CostNUSD / blockShare}
	if share.Tokens <= 0 || !size.Within(share) || limited && requests.head != now.Unix() {
		return nil, nil
	}

	if budgeted {
		if err := b.grantAllowances(tx, t.ID, wanted); err != nil || len(b.Allowances) == 0 {
			return nil, err
		}
	}

	if limited {
		requests.add(0, size.Requests)
		requests.write(tx, modelMinuteKey(t.ID))
	}
	r := Reservation{ID: blockID, Tokens: size.Tokens, CostNUSD: size.CostNUSD, Expires: now.Add(blockExpiry)}
	if err := Reserve(tx, t, r); err != nil {
		return nil, err
	}
	return b, b.attachAllowances(tx, t.ID)
}

func modelMinuteKey(tenantID string) string { return tenancy.TenantKey(tenantID, "quota", "models") }

// BlockReport says what became of a block.
type BlockReport struct {
	Block Block `json:"block"`
	// Requests is the number of calls that began in the block.
	Requests int64 `json:"requests"`
	// Spent is the usage of those that have ended, and Running has the reservations of the others.
	Spent   []Usage       `json:"spent,omitempty"`
	Running []Reservation `json:"running,omitempty"`
}

// CloseBlock replaces a block by what its calls would have stored one by one. It does nothing if the
// block has expired. The command that calls it needs an id, because a block's id may be used again.
func CloseBlock(tx storage.Tx, tenantID string, r *BlockReport) error {
	block, ok, err := readHeld(tx, tenantID, r.Block.ID)
	if err != nil || !ok {
		return err
	}
	if err := end(tx, tenantID, block, nil); err != nil {
		return err
	}
	if err := r.chargeAllowances(tx, tenantID); err != nil {
		return err
	}
	for i := range r.Spent {
		if err := charge(tx, tenantID, held{made: block.made, window: block.window}, &r.Spent[i]); err != nil {
			return err
		}
	}
	for _, call := range r.Running {
		h := held{Reservation: call, made: block.made, window: block.window}
		if err := h.change(tx, tenantID, func(s *spend) { s.hold(&h) }); err != nil {
			return err
		}
		h.write(tx, tenantID)
	}
	if r.Block.Limits.Max.Requests == math.MaxInt64 {
		return nil
	}
	// The calls count from now. Counted from the block's second, they would leave the minute too early.
	requests, err := readMinute(tx, modelMinuteKey(tenantID))
	if err != nil {
		return err
	}
	requests.add(requests.head-block.made.Unix(), -r.Block.Size.Requests)
	requests.advance(r.Block.Limits.Max.Requests, tx.Now())
	requests.add(0, r.Requests)
	requests.write(tx, modelMinuteKey(tenantID))
	return nil
}

// AwaitBlocks waits until the store has the usage of the tenant's calls that have been answered. It
// returns at once unless a block is open, and gives up after a second.
func AwaitBlocks(ctx context.Context, store storage.Store, read storage.Read, tenantID string) error {
	open, err := openBlocks(ctx, store, read, tenantID)
	if err != nil || len(open) == 0 {
		return err
	}
	poll := time.NewTicker(BlockPeriod / 5)
	defer poll.Stop()
	// After the last call, its block is followed by an unused one, which would show as reserved.
	for deadline, round := time.Now().Add(blockWait), 0; round < 2 && time.Now().Before(deadline); {
		select {
		case <-ctx.Done():
			return fault.New(fault.Timeout, "Timed out waiting for the nodes to report their latest usage; retry the request.").Because(ctx.Err())
		case <-poll.C:
		}
		now, err := openBlocks(ctx, store, storage.Read{}, tenantID)
		if err != nil || len(now) == 0 {
			return err
		}
		maps.DeleteFunc(open, func(key string, was []byte) bool { return !bytes.Equal(was, now[key]) })
		if len(open) == 0 {
			open, round = now, round+1
		}
	}
	return nil
}

// openBlocks returns the stored records of a tenant's blocks, by key.
func openBlocks(ctx context.Context, store storage.Store, read storage.Read, tenantID string) (map[string][]byte, error) {
	blocks := map[string][]byte{}
	err := store.View(ctx, read, func(s storage.Snapshot) error {
		return s.Scan(storage.Prefix(reservationKey(tenantID, string(BlockPrefix))), func(key string, raw []byte) bool {
			blocks[strings.Clone(key)] = bytes.Clone(raw)
			return true
		})
	})
	return blocks, err
}
