package state

import (
	"math"
	"strconv"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A run with max_tokens or max_cost_usd has a counter, which binds it and all runs below it. Each
// of those runs has an account that lists the counters above it and what it has reserved in them:
// one model call or, if another organisation executes it, one slice (slice.go).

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

// billing is the part of a state that only runs with a limit or a price have.
type billing struct {
	HasAccount bool
	// Charged says that ChargeNUSD is the cost of the run and of those below it, whatever the journal
	// says: the run has a price, or its executor has reported more than its slice.
	Charged    bool
	ChargeNUSD int64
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

// Account is what one run has to do with limits and prices.
type Account struct {
	Shares []Share `json:"shares,omitempty"`
	// Held is what the run has reserved in each of the counters.
	Held Amount `json:"held,omitzero"`
	// Slice is set while another organisation has the run, or may have it.
	Slice *Slice `json:"slice,omitempty"`
	// Bought replaces Slice when a priced run with a receipt ends.
	Bought *PurchaseRecord `json:"bought,omitempty"`
	// Sale and Grant are set for a peer's run that has a price, and whose grant has a budget.
	Sale  *Sale      `json:"sale,omitempty"`
	Grant *GrantHold `json:"grant,omitempty"`
}

// Share names a counter that binds a run. Ways is the number of equal parts into which the calls
// between the counter's run and this one divide it.
type Share struct {
	RunID string `json:"run_id"`
	Ways  int64  `json:"ways"`
}

func (k Keys) counter() string { return k.join("/runs/", "/limit") }

func (k Keys) accountKey() string { return k.join("/runs/", "/account") }

// ReadAccount returns the run's account, which is empty if it has none.
func (st *State) ReadAccount(r storage.Reader) (*Account, error) {
	if !st.HasAccount {
		return new(Account), nil
	}
	a, err := FindRecord[Account](r, st.accountKey())
	if err == nil && a == nil {
		err = ErrDamaged("account", st.Keys, nil)
	}
	return a, err
}

// SaveAccount stores the run's account.
func (st *State) SaveAccount(tx storage.Tx, a *Account) error {
	st.HasAccount = true
	return jsonkv.Set(tx, st.accountKey(), a)
}

// ReadCounters returns the counters of a's shares, in their order. That of a run which has been
// deleted is closed.
func (st *State) ReadCounters(r storage.Reader, a *Account) ([]*Counter, error) {
	counters := make([]*Counter, len(a.Shares))
	for i, s := range a.Shares {
		c, err := FindRecord[Counter](r, Keys{st.TenantID, s.RunID}.counter())
		if err != nil {
			return nil, err
		}
		if counters[i] = c; c == nil {
			counters[i] = &Counter{Limit: NoLimit(), Closed: true}
		}
	}
	return counters, nil
}

// AddLimit binds the run, which has spent nothing yet, and those below it to a limit. For a peer's
// run it is the host's limit; admitLimits has set the others.
func (st *State) AddLimit(tx storage.Tx, limit Amount) error {
	if limit == NoLimit() {
		return nil
	}
	c, err := FindRecord[Counter](tx, st.counter())
	if err != nil {
		return err
	}
	exists := c != nil
	if !exists {
		c = &Counter{Limit: NoLimit(), Inbound: st.Remote.FromPeer()}
	}
	by := ByRequest
	if c.Inbound {
		by = ByHost
	}
	c.Lower(limit, by)
	if exists {
		return jsonkv.Set(tx, st.counter(), c)
	}
	a, err := st.ReadAccount(tx)
	if err != nil {
		return err
	}
	return st.AddCounter(tx, a, c)
}

// Lower applies those parts of limit that are below the counter's.
func (c *Counter) Lower(limit Amount, by Source) {
	for u := range limit {
		if limit[u] < c.Limit[u] {
			c.Limit[u], c.Source[u] = limit[u], by
		}
	}
}

// AddCounter stores the run's own counter, and a with a share in it.
func (st *State) AddCounter(tx storage.Tx, a *Account, c *Counter) error {
	a.Shares = append(a.Shares, Share{RunID: st.RunID, Ways: 1})
	if err := jsonkv.Set(tx, st.counter(), c); err != nil {
		return err
	}
	return st.SaveAccount(tx, a)
}

// InheritLimits binds a new child to its parent's limits and to its own. together is the number of
// the parent's children that may spend at the same time.
func (st *State) InheritLimits(tx storage.Tx, parent *State, together int, own Amount) error {
	above, err := parent.ReadAccount(tx)
	if err != nil {
		return err
	}
	for i := range above.Shares {
		above.Shares[i].Ways *= int64(max(together, 1))
	}
	if len(above.Shares) > 0 {
		if err := st.SaveAccount(tx, &Account{Shares: above.Shares}); err != nil {
			return err
		}
	}
	return st.AddLimit(tx, own)
}

// CheckFree returns fault.RateLimited unless need is free in all counters. A run below a closed
// counter waits too: it is about to be canceled.
func CheckFree(counters []*Counter, need Amount) error {
	for _, c := range counters {
		for u := range Cost + 1 {
			if c.Closed || c.Limit[u] != Unlimited && need[u] > c.Free(u) {
				return fault.New(fault.RateLimited,
					"The run shares a budget with other runs, which have temporarily reserved the remaining amount; retry later.").
					With("limit", u.option()).After(run.LimitRetry)
			}
		}
	}
	return nil
}

// Reserve reserves need, which has passed CheckFree, in all counters. It saves a.
func (st *State) Reserve(tx storage.Tx, a *Account, counters []*Counter, need Amount) error {
	for i, c := range counters {
		c.Reserved = Amount{c.Reserved[Tokens] + need[Tokens], c.Reserved[Cost] + need[Cost]}
		if err := jsonkv.Set(tx, Keys{st.TenantID, a.Shares[i].RunID}.counter(), c); err != nil {
			return err
		}
	}
	a.Held = need
	return st.SaveAccount(tx, a)
}

// Settle replaces what the run has reserved by what it has used. It saves a.
func (st *State) Settle(tx storage.Tx, a *Account, used Amount) error {
	for _, s := range a.Shares {
		key := Keys{st.TenantID, s.RunID}.counter()
		c, err := FindRecord[Counter](tx, key)
		if err != nil {
			return err
		}
		if c == nil {
			continue
		}
		for u := range used {
			c.Reserved[u] = max(c.Reserved[u]-a.Held[u], 0)
			c.Spent[u] += min(used[u], Unlimited-c.Spent[u])
		}
		if err := c.Grant.settle(tx, st.TenantID, 0, used[Cost]-a.Held[Cost]); err != nil {
			return err
		}
		if err := jsonkv.Set(tx, key, c); err != nil {
			return err
		}
	}
	a.Held = Amount{}
	return st.SaveAccount(tx, a)
}

// AbandonAccount settles what a run has reserved that is about to be ended by somebody other than its
// worker or its executor, so that its final event can report it.
func (st *State) AbandonAccount(tx storage.Tx) error {
	if !st.HasAccount {
		return nil
	}
	if err := st.ForfeitReservation(tx); err != nil {
		return err
	}
	return st.abandonSlice(tx)
}

// closeAccount settles the account of a run that has ended, and closes its counter.
func (st *State) closeAccount(tx storage.Tx) error {
	if !st.HasAccount {
		return nil
	}
	a, err := st.ReadAccount(tx)
	if err == nil {
		err = st.settleSlice(tx, a, false)
	}
	if err != nil {
		return err
	}
	own, err := FindRecord[Counter](tx, st.counter())
	if err == nil {
		err = st.settleGrant(tx, a, own)
	}
	if err != nil || own == nil {
		return err
	}
	own.Closed = true
	return jsonkv.Set(tx, st.counter(), own)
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

// SettleCall settles the run's open model call in its counters, if it is among the settlements. A
// lost call counts as in the tenant's budget, so this must precede its quota.Settle.
func (st *State) SettleCall(tx storage.Tx, settlements ...quota.Settlement) error {
	if !st.HasAccount {
		return nil
	}
	for _, s := range settlements {
		if s.ReservationID != st.Reserved {
			continue
		}
		a, err := st.ReadAccount(tx)
		if err == nil && a.Sale != nil && a.Grant != nil && s.Usage != nil && s.Usage.Estimated {
			a.Sale.Estimated.Input += s.Usage.InputTokens
			a.Sale.Estimated.Output += s.Usage.OutputTokens
			err = st.SaveAccount(tx, a)
		}
		if err != nil || a.Held == (Amount{}) {
			return err
		}
		var used Amount
		switch {
		case s.Lost:
			r, err := quota.GetReservation(tx, st.TenantID, s.ReservationID)
			if err != nil {
				return err
			}
			if used = a.Held; r != nil {
				used = Amount{r.Tokens, r.CostNUSD}
			}
		case s.Usage != nil:
			used = AmountOf(run.Spend{InputTokens: s.Usage.InputTokens, OutputTokens: s.Usage.OutputTokens, CostNUSD: s.Usage.CostNUSD})
		}
		return st.Settle(tx, a, used)
	}
	return nil
}
