package run

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// TaskUpdates is what an append records about calls of outside agents, beside events and open calls.
type TaskUpdates struct {
	// Reserve is the price of the call that the events announce.
	Reserve *Charge `json:"reserve,omitempty"`
	// Settle says, by the ids of calls, whether their prices are due. A price is settled only once.
	Settle map[string]bool `json:"settle,omitempty"`
	// Contexts has what later turns of the run's conversation pass to the tools, by their ids.
	Contexts map[string]json.RawMessage `json:"contexts,omitempty"`
}

// Charge is the price of a call. It is reserved in the run's limits and the tenant's budget until it
// is known whether the agent got the message.
type Charge struct {
	CallID        string `json:"tool_call_id"`
	ToolID        string `json:"tool_id"`
	ReservationID string `json:"reservation_id"`
	CostNUSD      int64  `json:"cost_nusd"`
}

// maxContexts limits the outside agents whose contexts a conversation keeps.
const maxContexts = 128

// charges has a run's reserved prices, by the ids of their calls.
func (k keys) charges() string { return k.join("/runs/", "/charges") }

type charges = map[string]quota.Reservation

func (st *state) updateTasks(tx storage.Tx, u *TaskUpdates) error {
	if len(u.Settle) > 0 {
		if err := st.settleCharges(tx, u.Settle); err != nil {
			return err
		}
	}
	if u.Reserve != nil {
		if err := st.reserveCharge(tx, u.Reserve); err != nil {
			return err
		}
	}
	if len(u.Contexts) == 0 || st.ConversationID == "" {
		return nil
	}
	c, err := readConversation(tx, st.tenantID, st.ConversationID)
	if c == nil || c.LastRunID != st.runID {
		return err
	}
	if c.ToolContexts == nil {
		c.ToolContexts = make(map[string]json.RawMessage)
	}
	for _, toolID := range slices.Sorted(maps.Keys(u.Contexts)) {
		if c.ToolContexts[toolID] != nil || len(c.ToolContexts) < maxContexts {
			c.ToolContexts[toolID] = u.Contexts[toolID]
		}
	}
	return c.save(tx, st.tenantID, st.ConversationID)
}

// toolContexts returns the contexts of the run's conversation. It is nil for a run without one.
func (st *state) toolContexts(r storage.Reader) (map[string]json.RawMessage, error) {
	if st.ConversationID == "" {
		return nil, nil
	}
	contexts := make(map[string]json.RawMessage)
	c, err := readConversation(r, st.tenantID, st.ConversationID)
	if c != nil {
		maps.Copy(contexts, c.ToolContexts)
	}
	return contexts, err
}

// reserveCharge returns fault.QuotaExceeded if the price doesn't fit, and fault.RateLimited if other
// reservations are in the way.
func (st *state) reserveCharge(tx storage.Tx, charge *Charge) error {
	a, err := st.readAccount(tx)
	if err != nil {
		return err
	}
	counters, err := st.readCounters(tx, a)
	if err != nil {
		return err
	}
	need := amount{cost: charge.CostNUSD}
	for _, c := range counters {
		if c.Limit[cost] != unlimited && need[cost] > c.left(cost) {
			return c.exceeded(cost, "the price of the next tool call")
		}
	}
	if err := checkFree(counters, need); err != nil {
		return err
	}
	if err := st.holding(tx, a, need, func() error { return st.reserve(tx, a, counters, need) }); err != nil {
		return err
	}
	tenant, err := tenancy.GetTenant(tx, st.tenantID)
	if err != nil {
		return err
	}
	rec, err := readRecord(tx, st.keys)
	if err != nil {
		return err
	}
	r := quota.Reservation{
		ID: charge.ReservationID, CostNUSD: charge.CostNUSD, Expires: timeOf(st.hardDeadline()).Add(reservationGrace),
		PrincipalID: rec.Auth.Principal.ID, AgentID: st.AgentID, Model: "a2a/" + charge.ToolID,
	}
	if err := quota.Reserve(tx, tenant, r); err != nil {
		return err
	}
	held := charges{}
	if _, err := jsonkv.Get(tx, st.charges(), &held); err != nil {
		return err
	}
	held[charge.CallID] = r
	return jsonkv.Set(tx, st.charges(), held)
}

// holding calls do, which reserves or settles in the run's counters, as if the account held only n.
func (st *state) holding(tx storage.Tx, a *account, n amount, do func() error) error {
	if len(a.Shares) == 0 {
		return nil
	}
	former := a.Held
	a.Held = n
	if err := do(); err != nil {
		return err
	}
	a.Held = former
	return st.saveAccount(tx, a)
}

// settleCharges settles the prices of the calls in due. If due is nil, the run ends, and all count.
func (st *state) settleCharges(tx storage.Tx, due map[string]bool) error {
	if st.Summary.ToolCalls == 0 || st.Remote.out() {
		return nil
	}
	var held charges
	if found, err := jsonkv.Get(tx, st.charges(), &held); !found || err != nil {
		return err
	}
	a, err := st.readAccount(tx)
	if err != nil {
		return err
	}
	before := st.total()
	for _, callID := range slices.Sorted(maps.Keys(held)) {
		counts, named := due[callID]
		if !named && due != nil {
			continue
		}
		r, used := held[callID], amount{}
		settlement := quota.Settlement{ReservationID: r.ID}
		if counts || !named {
			used[cost], settlement.Usage = r.CostNUSD, &quota.Usage{
				PrincipalID: r.PrincipalID, AgentID: r.AgentID, RunID: st.runID, Model: r.Model, Operation: quota.BoughtRun,
				Requests: 1, CostNUSD: r.CostNUSD,
			}
			st.HasChildren = true // the price counts like the cost of a run below this one
			st.Below.CostNUSD += r.CostNUSD
		}
		if err := quota.Settle(tx, st.tenantID, settlement); err != nil {
			return err
		}
		if err := st.holding(tx, a, amount{cost: r.CostNUSD}, func() error { return st.settle(tx, a, used) }); err != nil {
			return err
		}
		delete(held, callID)
	}
	if len(held) == 0 {
		tx.Delete(st.charges())
	} else if err := jsonkv.Set(tx, st.charges(), held); err != nil {
		return err
	}
	return st.spendAbove(tx, before)
}
