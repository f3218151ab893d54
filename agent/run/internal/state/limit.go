package state

import (
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A run with max_tokens or max_cost_usd has a counter, which binds it and all runs below it. Each
// of those runs has an account that lists the counters above it and what it has reserved in them:
// one model call or, if another organisation executes it, one slice (slice.go).

// billing is the part of a state that only runs with a limit or a price have.
type billing struct {
	HasAccount bool
	// Charged says that ChargeNUSD is the cost of the run and of those below it, whatever the journal
	// says: the run has a price, or its executor has reported more than its slice.
	Charged    bool
	ChargeNUSD int64
}

// Account is what one run has to do with limits and prices.
type Account struct {
	Shares []Share `json:"shares,omitempty"`
	// Held is what the run has reserved in each of the counters.
	Held allowance.Amount `json:"held,omitzero"`
	// Slice is set while another organisation has the run, or may have it.
	Slice *Slice `json:"slice,omitempty"`
	// Bought replaces Slice when a priced run with a receipt ends.
	Bought *PurchaseRecord `json:"bought,omitempty"`
	// Sale and Grant are set for a peer's run that has a price, and whose grant has a budget.
	Sale  *Sale                `json:"sale,omitempty"`
	Grant *allowance.GrantHold `json:"grant,omitempty"`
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
func (st *State) ReadCounters(r storage.Reader, a *Account) ([]*allowance.Counter, error) {
	counters := make([]*allowance.Counter, len(a.Shares))
	for i, s := range a.Shares {
		c, err := FindRecord[allowance.Counter](r, Keys{st.TenantID, s.RunID}.counter())
		if err != nil {
			return nil, err
		}
		if counters[i] = c; c == nil {
			counters[i] = &allowance.Counter{Limit: allowance.NoLimit(), Closed: true}
		}
	}
	return counters, nil
}

// AddLimit binds the run, which has spent nothing yet, and those below it to a limit. For a peer's
// run it is the host's limit; admitLimits has set the others.
func (st *State) AddLimit(tx storage.Tx, limit allowance.Amount) error {
	if limit == allowance.NoLimit() {
		return nil
	}
	c, err := FindRecord[allowance.Counter](tx, st.counter())
	if err != nil {
		return err
	}
	exists := c != nil
	if !exists {
		c = &allowance.Counter{Limit: allowance.NoLimit(), Inbound: st.Remote.FromPeer()}
	}
	by := allowance.ByRequest
	if c.Inbound {
		by = allowance.ByHost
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

// AddCounter stores the run's own counter, and a with a share in it.
func (st *State) AddCounter(tx storage.Tx, a *Account, c *allowance.Counter) error {
	a.Shares = append(a.Shares, Share{RunID: st.RunID, Ways: 1})
	if err := jsonkv.Set(tx, st.counter(), c); err != nil {
		return err
	}
	return st.SaveAccount(tx, a)
}

// InheritLimits binds a new child to its parent's limits and to its own. together is the number of
// the parent's children that may spend at the same time.
func (st *State) InheritLimits(tx storage.Tx, parent *State, together int, own allowance.Amount) error {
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

// Reserve reserves need, which has passed CheckFree, in all counters. It saves a.
func (st *State) Reserve(tx storage.Tx, a *Account, counters []*allowance.Counter, need allowance.Amount) error {
	for i, c := range counters {
		c.Reserved = allowance.Amount{c.Reserved[allowance.Tokens] + need[allowance.Tokens], c.Reserved[allowance.Cost] + need[allowance.Cost]}
		if err := jsonkv.Set(tx, Keys{st.TenantID, a.Shares[i].RunID}.counter(), c); err != nil {
			return err
		}
	}
	a.Held = need
	return st.SaveAccount(tx, a)
}

// Settle replaces what the run has reserved by what it has used. It saves a.
func (st *State) Settle(tx storage.Tx, a *Account, used allowance.Amount) error {
	for _, s := range a.Shares {
		key := Keys{st.TenantID, s.RunID}.counter()
		c, err := FindRecord[allowance.Counter](tx, key)
		if err != nil {
			return err
		}
		if c == nil {
			continue
		}
		for u := range used {
			c.Reserved[u] = max(c.Reserved[u]-a.Held[u], 0)
			c.Spent[u] += min(used[u], allowance.Unlimited-c.Spent[u])
		}
		if err := c.Grant.Settle(tx, st.TenantID, 0, used[allowance.Cost]-a.Held[allowance.Cost]); err != nil {
			return err
		}
		if err := jsonkv.Set(tx, key, c); err != nil {
			return err
		}
	}
	a.Held = allowance.Amount{}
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
	own, err := FindRecord[allowance.Counter](tx, st.counter())
	if err == nil {
		err = st.settleGrant(tx, a, own)
	}
	if err != nil || own == nil {
		return err
	}
	own.Closed = true
	return jsonkv.Set(tx, st.counter(), own)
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
		if err != nil || a.Held == (allowance.Amount{}) {
			return err
		}
		var used allowance.Amount
		switch {
		case s.Lost:
			r, err := quota.GetReservation(tx, st.TenantID, s.ReservationID)
			if err != nil {
				return err
			}
			if used = a.Held; r != nil {
				used = allowance.Amount{r.Tokens, r.CostNUSD}
			}
		case s.Usage != nil:
			used = allowance.AmountOf(run.Spend{InputTokens: s.Usage.InputTokens, OutputTokens: s.Usage.OutputTokens, CostNUSD: s.Usage.CostNUSD})
		}
		return st.Settle(tx, a, used)
	}
	return nil
}
