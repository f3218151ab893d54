package allowance

import (
	"math"
	"strconv"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Unit indexes an Amount.
type Unit int

// The units of a limit.
const (
	Tokens Unit = iota
	Cost        // in nano-dollars
)

// Amount has a number for each unit.
type Amount [2]int64

// Unlimited is the limit in a unit that has none.
const Unlimited = math.MaxInt64

// NoLimit returns the amount that limits nothing.
func NoLimit() Amount { return Amount{Unlimited, Unlimited} }

// AmountOf returns the tokens and the cost of s.
func AmountOf(s run.Spend) Amount {
	return Amount{max(s.TotalTokens, s.InputTokens+s.OutputTokens, 0), max(s.CostNUSD, 0)}
}

// LimitOf returns the limits in the options.
func LimitOf(o *run.RunOptions) Amount {
	limit := NoLimit()
	if o.MaxTokens != nil {
		limit[Tokens] = *o.MaxTokens
	}
	if o.MaxCostUSD != nil {
		limit[Cost] = quota.NUSD(*o.MaxCostUSD)
	}
	return limit
}

// Options returns a limit as the values of max_tokens and max_cost_usd.
func (a Amount) Options() (maxTokens *int64, maxCostUSD *float64) {
	if a[Tokens] != Unlimited {
		maxTokens = new(a[Tokens])
	}
	if a[Cost] != Unlimited {
		maxCostUSD = new(quota.USD(a[Cost]))
	}
	return maxTokens, maxCostUSD
}

// Source says who has set a limit.
type Source string

// The sources of a limit.
const (
	ByRequest Source = ""      // or by the agent's defaults, for a run of this organisation
	ByGrant   Source = "grant" // for a peer's run
	ByOffer   Source = "offer" // the cap of a peer's run
	ByHost    Source = "host"  // by the agent's defaults, for a peer's run
)

// Counter is the state of one run's limits.
type Counter struct {
	Limit    Amount    `json:"limit"`
	Spent    Amount    `json:"spent"`
	Reserved Amount    `json:"reserved"`
	Source   [2]Source `json:"source,omitzero"`
	// Inbound is set for a peer's run. Its errors must not show the cost, which is the host's own.
	Inbound bool `json:"inbound,omitempty"`
	// Closed is set once the run has ended. Runs below it may still settle, but not reserve.
	Closed bool `json:"closed,omitempty"`
	// Grant is the budget that was charged for Reserved when the run ended, and gets the rest back.
	Grant *GrantHold `json:"grant,omitempty"`
}

// Left returns what has not been spent.
func (c *Counter) Left(u Unit) int64 { return max(c.Limit[u]-c.Spent[u], 0) }

// Free returns what is neither spent nor reserved.
func (c *Counter) Free(u Unit) int64 { return max(c.Left(u)-c.Reserved[u], 0) }

// Lower applies those parts of limit that are below the counter's.
func (c *Counter) Lower(limit Amount, by Source) {
	for u := range limit {
		if limit[u] < c.Limit[u] {
			c.Limit[u], c.Source[u] = limit[u], by
		}
	}
}

// CheckFree returns fault.RateLimited unless need is free in all counters. A run below a closed
// counter waits too: it is about to be canceled.
func CheckFree(counters []*Counter, need Amount) error {
	for _, c := range counters {
		for u := range Cost + 1 {
			lacksRoom := c.Limit[u] != Unlimited && need[u] > c.Free(u)
			if c.Closed || lacksRoom {
				return fault.New(fault.RateLimited,
					"The run shares a budget with other runs, which have temporarily reserved the remaining amount; retry later.").
					With("limit", u.option()).After(run.LimitRetry)
			}
		}
	}
	return nil
}

func (u Unit) option() string { return [...]string{quota.MaxTokens, quota.MaxCost}[u] }

// Format returns n with its unit, for a message.
func (u Unit) Format(n int64) string {
	if u == Cost {
		return quota.FormatUSD(n) + " USD"
	}
	return strconv.FormatInt(n, 10) + " tokens"
}

// number returns n as the API shows it.
func (u Unit) number(n int64) any {
	if u == Cost {
		return quota.USD(n)
	}
	return n
}

// Exceeded returns the error for something that doesn't fit into what is left of the limit in u.
func (c *Counter) Exceeded(u Unit, what string) *fault.Error {
	whose, advice := "The run's limit", "increase run_options."+u.option()
	switch c.Source[u] {
	case ByRequest:
		if !c.Inbound {
			advice += ", or the agent's run_defaults." + u.option() + " if the request sets no limit"
		}
	case ByGrant:
		whose, advice = "The grant's limit", "the executing organisation can increase it with --max-run-cost"
	case ByOffer:
		whose, advice = "The offer's cap", "split the work into smaller runs"
	case ByHost:
		whose, advice = "The agent's limit", "only the seller can increase run_defaults."+u.option()
	}
	used := " (" + u.Format(c.Spent[u]) + " already spent)"
	hidden := c.Inbound && u == Cost
	if hidden || c.Spent[u] == 0 {
		used = ""
	}
	err := fault.New(fault.QuotaExceeded, "%s of %s%s would be exceeded by %s; %s.",
		whose, u.Format(c.Limit[u]), used, what, advice).
		With("quota", u.option()).With("limit", u.number(c.Limit[u]))
	if !hidden {
		err = err.With("used", u.number(c.Spent[u])).With("reserved", u.number(c.Reserved[u]))
	}
	if c.Source[u] == ByHost { // without the reason, the peer learns only that there is a limit
		return err
	}
	return err.With("reason", quota.ReasonRunLimit)
}

// GrantHold is the reservation of a peer's run in its grant's budget.
type GrantHold struct {
	PeeringID string    `json:"peering_id"`
	TenantID  string    `json:"tenant_id"` // the peer's
	Made      time.Time `json:"made"`
	CostNUSD  int64     `json:"cost_nusd"`
}

// Settle releases an amount in the grant's budget, and adds one that may be negative to its spending.
// h may be nil.
func (h *GrantHold) Settle(tx storage.Tx, tenantID string, released, spent int64) error {
	if h == nil {
		return nil
	}
	spend, err := quota.ReadGrantSpend(tx, tenantID, h.PeeringID, h.TenantID, tx.Now())
	if err == nil {
		spend.Settle(tx, h.Made, released, spent)
	}
	return err
}
