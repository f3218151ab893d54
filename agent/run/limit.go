package run

import (
	"context"
	"math"
	"strconv"
	"time"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A run with max_tokens or max_cost_usd has a counter, which binds it and all runs below it. Each
// of those runs has an account that lists the counters above it and what it has reserved in them:
// one model call (limit_call.go) or, if another organisation executes it, one slice (limit_slice.go).

// runLimits is the feature of organisations that apply max_tokens and max_cost_usd.
const runLimits = "run_limits"

// unit indexes an amount.
type unit int

const (
	tokens unit = iota
	cost        // in nano-dollars
)

// amount has a number for each unit.
type amount [2]int64

// unlimited is the limit in a unit that has none.
const unlimited = math.MaxInt64

func noLimit() amount { return amount{unlimited, unlimited} }

func (s spent) amount() amount {
	return amount{max(s.TotalTokens, s.InputTokens+s.OutputTokens, 0), max(s.CostNUSD, 0)}
}

// limit returns the limits in the options.
func (o *RunOptions) limit() amount {
	limit := noLimit()
	if o.MaxTokens != nil {
		limit[tokens] = *o.MaxTokens
	}
	if o.MaxCostUSD != nil {
		limit[cost] = quota.NUSD(*o.MaxCostUSD)
	}
	return limit
}

// options returns a limit as the values of max_tokens and max_cost_usd.
func (a amount) options() (maxTokens *int64, maxCostUSD *float64) {
	if a[tokens] != unlimited {
		maxTokens = new(a[tokens])
	}
	if a[cost] != unlimited {
		maxCostUSD = new(quota.USD(a[cost]))
	}
	return maxTokens, maxCostUSD
}

// checkLimits refuses a request with limits while a member of the cluster would ignore them.
func (s *Service) checkLimits(ctx context.Context, r *Request) error {
	if r.Options.limit() == noLimit() {
		return nil
	}
	return feature.RunLimits.Check(ctx, s.store, storage.Read{})
}

// billing is the part of a state that only runs with a limit or a price have.
type billing struct {
	HasAccount bool
	// Charged says that ChargeNUSD is the cost of the run and of those below it, whatever the journal
	// says: the run has a price, or its executor has reported more than its slice.
	Charged    bool
	ChargeNUSD int64
}

// source says who has set a limit.
type source string

const (
	byRequest source = ""      // or by the agent's defaults, for a run of this organisation
	byGrant   source = "grant" // for a peer's run
	byOffer   source = "offer" // the cap of a peer's run
	byHost    source = "host"  // by the agent's defaults, for a peer's run
)

// counter is the state of one run's limits.
type counter struct {
	Limit    amount    `json:"limit"`
	Spent    amount    `json:"spent"`
	Reserved amount    `json:"reserved"`
	Source   [2]source `json:"source,omitzero"`
	// Inbound is set for a peer's run. Its errors must not show the cost, which is the host's own.
	Inbound bool `json:"inbound,omitempty"`
	// Closed is set once the run has ended. Runs below it may still settle, but not reserve.
	Closed bool `json:"closed,omitempty"`
	// Grant is the budget that was charged for Reserved when the run ended, and gets the rest back.
	Grant *grantHold `json:"grant,omitempty"`
}

// left returns what has not been spent, and free the part of it that isn't reserved.
func (c *counter) left(u unit) int64 { return max(c.Limit[u]-c.Spent[u], 0) }
func (c *counter) free(u unit) int64 { return max(c.left(u)-c.Reserved[u], 0) }

// account is what one run has to do with limits and prices.
type account struct {
	Shares []share `json:"shares,omitempty"`
	// Held is what the run has reserved in each of the counters.
	Held amount `json:"held,omitzero"`
	// Slice is set while another organisation has the run, or may have it.
	Slice *slice `json:"slice,omitempty"`
	// Bought replaces Slice when a priced run with a receipt ends.
	Bought *purchase `json:"bought,omitempty"`
	// Sale and Grant are set for a peer's run that has a price, and whose grant has a budget.
	Sale  *sale      `json:"sale,omitempty"`
	Grant *grantHold `json:"grant,omitempty"`
}

// share names a counter that binds a run. Ways is the number of equal parts into which the calls
// between the counter's run and this one divide it.
type share struct {
	RunID string `json:"run_id"`
	Ways  int64  `json:"ways"`
}

func (k keys) counter() string { return k.join("/runs/", "/limit") }
func (k keys) account() string { return k.join("/runs/", "/account") }

// readAccount returns the run's account, which is empty if it has none.
func (st *state) readAccount(r storage.Reader) (*account, error) {
	if !st.HasAccount {
		return new(account), nil
	}
	a, err := findRecord[account](r, st.account())
	if err == nil && a == nil {
		err = broken("account", st.keys, nil)
	}
	return a, err
}

func (st *state) saveAccount(tx storage.Tx, a *account) error {
	st.HasAccount = true
	return jsonkv.Set(tx, st.account(), a)
}

// readCounters returns the counters of a's shares, in their order. That of a run which has been
// deleted is closed.
func (st *state) readCounters(r storage.Reader, a *account) ([]*counter, error) {
	counters := make([]*counter, len(a.Shares))
	for i, s := range a.Shares {
		c, err := findRecord[counter](r, keys{st.tenantID, s.RunID}.counter())
		if err != nil {
			return nil, err
		}
		if counters[i] = c; c == nil {
			counters[i] = &counter{Limit: noLimit(), Closed: true}
		}
	}
	return counters, nil
}

// addLimit binds the run, which has spent nothing yet, and those below it to a limit. For a peer's
// run it is the host's limit; admitLimits has set the others.
func (st *state) addLimit(tx storage.Tx, limit amount) error {
	if limit == noLimit() {
		return nil
	}
	c, err := findRecord[counter](tx, st.counter())
	if err != nil {
		return err
	}
	exists := c != nil
	if !exists {
		c = &counter{Limit: noLimit(), Inbound: st.Remote.in()}
	}
	by := byRequest
	if c.Inbound {
		by = byHost
	}
	c.lower(limit, by)
	if exists {
		return jsonkv.Set(tx, st.counter(), c)
	}
	a, err := st.readAccount(tx)
	if err != nil {
		return err
	}
	return st.addCounter(tx, a, c)
}

// lower applies those parts of limit that are below the counter's.
func (c *counter) lower(limit amount, by source) {
	for u := range limit {
		if limit[u] < c.Limit[u] {
			c.Limit[u], c.Source[u] = limit[u], by
		}
	}
}

// agentLimit returns the limits in the defaults of a run's agent, whatever the run's own are.
func (c *Commands) agentLimit(r storage.Reader, a createArgs) (amount, error) {
	a.Options.MaxTokens, a.Options.MaxCostUSD = nil, nil
	defaults, err := c.admissible(r, &a)
	return defaults.limit(), err
}

// addCounter stores the run's own counter, and a with a share in it.
func (st *state) addCounter(tx storage.Tx, a *account, c *counter) error {
	a.Shares = append(a.Shares, share{RunID: st.runID, Ways: 1})
	if err := jsonkv.Set(tx, st.counter(), c); err != nil {
		return err
	}
	return st.saveAccount(tx, a)
}

// inheritLimits binds a new child to its parent's limits and to its own. together is the number of
// the parent's children that may spend at the same time.
func (st *state) inheritLimits(tx storage.Tx, parent *state, together int, own amount) error {
	above, err := parent.readAccount(tx)
	if err != nil {
		return err
	}
	for i := range above.Shares {
		above.Shares[i].Ways *= int64(max(together, 1))
	}
	if len(above.Shares) > 0 {
		if err := st.saveAccount(tx, &account{Shares: above.Shares}); err != nil {
			return err
		}
	}
	return st.addLimit(tx, own)
}

// checkFree returns fault.RateLimited unless need is free in all counters. A run below a closed
// counter waits too: it is about to be canceled.
func checkFree(counters []*counter, need amount) error {
	for _, c := range counters {
		for u := range cost + 1 {
			if c.Closed || c.Limit[u] != unlimited && need[u] > c.free(u) {
				return fault.New(fault.RateLimited, "Other runs have reserved the rest of the run's limit.").
					With("limit", u.option()).After(LimitRetry)
			}
		}
	}
	return nil
}

// reserve reserves need, which has passed checkFree, in all counters. It saves a.
func (st *state) reserve(tx storage.Tx, a *account, counters []*counter, need amount) error {
	for i, c := range counters {
		c.Reserved = amount{c.Reserved[tokens] + need[tokens], c.Reserved[cost] + need[cost]}
		if err := jsonkv.Set(tx, keys{st.tenantID, a.Shares[i].RunID}.counter(), c); err != nil {
			return err
		}
	}
	a.Held = need
	return st.saveAccount(tx, a)
}

// settle replaces what the run has reserved by what it has used. It saves a.
func (st *state) settle(tx storage.Tx, a *account, used amount) error {
	for _, s := range a.Shares {
		key := keys{st.tenantID, s.RunID}.counter()
		c, err := findRecord[counter](tx, key)
		if err != nil {
			return err
		}
		if c == nil {
			continue
		}
		for u := range used {
			c.Reserved[u] = max(c.Reserved[u]-a.Held[u], 0)
			c.Spent[u] += min(used[u], unlimited-c.Spent[u])
		}
		if err := c.Grant.settle(tx, st.tenantID, 0, used[cost]-a.Held[cost]); err != nil {
			return err
		}
		if err := jsonkv.Set(tx, key, c); err != nil {
			return err
		}
	}
	a.Held = amount{}
	return st.saveAccount(tx, a)
}

// abandonAccount settles what a run has reserved that is about to be ended by somebody other than its
// worker or its executor, so that its final event can report it.
func (st *state) abandonAccount(tx storage.Tx) error {
	if !st.HasAccount {
		return nil
	}
	if err := st.forfeit(tx); err != nil {
		return err
	}
	return st.abandonSlice(tx)
}

// closeAccount settles the account of a run that has ended, and closes its counter.
func (st *state) closeAccount(tx storage.Tx) error {
	if !st.HasAccount {
		return nil
	}
	a, err := st.readAccount(tx)
	if err == nil {
		err = st.settleSlice(tx, a, false)
	}
	if err != nil {
		return err
	}
	own, err := findRecord[counter](tx, st.counter())
	if err == nil {
		err = st.settleGrant(tx, a, own)
	}
	if err != nil || own == nil {
		return err
	}
	own.Closed = true
	return jsonkv.Set(tx, st.counter(), own)
}

// LimitRetry is how long a run waits for the reservations of other runs before it tries again.
const LimitRetry = 200 * time.Millisecond

func (u unit) option() string { return [...]string{quota.MaxTokens, quota.MaxCost}[u] }

// text returns n with its unit, for a message.
func (u unit) text(n int64) string {
	if u == cost {
		return quota.FormatUSD(n) + " USD"
	}
	return strconv.FormatInt(n, 10) + " tokens"
}

// number returns n as the API shows it.
func (u unit) number(n int64) any {
	if u == cost {
		return quota.USD(n)
	}
	return n
}

// exceeded returns the error for something that doesn't fit into what is left of the limit in u.
func (c *counter) exceeded(u unit, what string) *fault.Error {
	whose, advice := "The run's limit", "allow more with run_options."+u.option()
	switch c.Source[u] {
	case byGrant:
		whose, advice = "The grant's limit", "the host can allow more with --max-run-cost"
	case byOffer:
		whose, advice = "The offer's cap", "ask for less at once"
	case byHost:
		whose, advice = "The agent's limit", "allow more with run_defaults."+u.option()
	}
	used := ", of which " + u.text(c.Spent[u]) + " are spent,"
	hidden := c.Inbound && u == cost
	if hidden || c.Spent[u] == 0 {
		used = ""
	}
	err := fault.New(fault.QuotaExceeded, "%s of %s%s has no room for %s; %s.", whose, u.text(c.Limit[u]), used, what, advice).
		With("quota", u.option()).With("limit", u.number(c.Limit[u]))
	if !hidden {
		err = err.With("used", u.number(c.Spent[u])).With("reserved", u.number(c.Reserved[u]))
	}
	if c.Source[u] == byHost { // without the reason, the peer learns only that there is a limit
		return err
	}
	return err.With("reason", quota.ReasonRunLimit)
}
