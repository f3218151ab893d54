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

// ChargesKey has a run's reserved prices, by the ids of their calls.
func (k Keys) ChargesKey() string { return k.join("/runs/", "/charges") }

// Charges are a run's reserved prices, by the ids of their calls.
type Charges = map[string]quota.Reservation

func updateTasks(tx storage.Tx, st *State, u *TaskUpdates) error {
	if len(u.Settle) > 0 {
		if err := st.SettleCharges(tx, u.Settle); err != nil {
			return err
		}
	}
	if u.Reserve != nil {
		if err := reserveCharge(tx, st, u.Reserve); err != nil {
			return err
		}
	}
	if len(u.Contexts) == 0 || st.ConversationID == "" {
		return nil
	}
	c, err := ReadConversation(tx, st.TenantID, st.ConversationID)
	if c == nil || c.LastRunID != st.RunID {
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
	return c.Save(tx, st.TenantID, st.ConversationID)
}

// toolContexts returns the contexts of the run's conversation. It is nil for a run without one.
func toolContexts(r storage.Reader, st *State) (map[string]json.RawMessage, error) {
	if st.ConversationID == "" {
		return nil, nil
	}
	contexts := make(map[string]json.RawMessage)
	c, err := ReadConversation(r, st.TenantID, st.ConversationID)
	if c != nil {
		maps.Copy(contexts, c.ToolContexts)
	}
	return contexts, err
}

// reserveCharge returns fault.QuotaExceeded if the price doesn't fit, and fault.RateLimited if other
// reservations are in the way.
func reserveCharge(tx storage.Tx, st *State, charge *Charge) error {
	a, err := st.ReadAccount(tx)
	if err != nil {
		return err
	}
	counters, err := st.ReadCounters(tx, a)
	if err != nil {
		return err
	}
	need := Amount{Cost: charge.CostNUSD}
	for _, c := range counters {
		if c.Limit[Cost] != Unlimited && need[Cost] > c.Left(Cost) {
			return c.Exceeded(Cost, "the price of the next tool call")
		}
	}
	if err := CheckFree(counters, need); err != nil {
		return err
	}
	if err := st.WithCharge(tx, a, need, func() error { return st.Reserve(tx, a, counters, need) }); err != nil {
		return err
	}
	tenant, err := tenancy.GetTenant(tx, st.TenantID)
	if err != nil {
		return err
	}
	rec, err := ReadRecord(tx, st.Keys)
	if err != nil {
		return err
	}
	r := quota.Reservation{
		ID: charge.ReservationID, CostNUSD: charge.CostNUSD, Expires: TimeOf(st.HardDeadline()).Add(ReservationGrace),
		PrincipalID: rec.Auth.Principal.ID, AgentID: st.AgentID, Model: "a2a/" + charge.ToolID,
	}
	if err := quota.Reserve(tx, tenant, r); err != nil {
		return err
	}
	held := Charges{}
	if _, err := jsonkv.Get(tx, st.ChargesKey(), &held); err != nil {
		return err
	}
	held[charge.CallID] = r
	return jsonkv.Set(tx, st.ChargesKey(), held)
}

// WithCharge calls do, which reserves or settles in the run's counters, as if the account held only n.
func (st *State) WithCharge(tx storage.Tx, a *Account, n Amount, do func() error) error {
	if len(a.Shares) == 0 {
		return nil
	}
	former := a.Held
	a.Held = n
	if err := do(); err != nil {
		return err
	}
	a.Held = former
	return st.SaveAccount(tx, a)
}

// SettleCharges settles the prices of the calls in due. If due is nil, the run ends, and all count.
func (st *State) SettleCharges(tx storage.Tx, due map[string]bool) error {
	if st.Summary.ToolCalls == 0 || st.Remote.ToPeer() {
		return nil
	}
	var held Charges
	if found, err := jsonkv.Get(tx, st.ChargesKey(), &held); !found || err != nil {
		return err
	}
	a, err := st.ReadAccount(tx)
	if err != nil {
		return err
	}
	before := st.TotalSpend()
	for _, callID := range slices.Sorted(maps.Keys(held)) {
		counts, named := due[callID]
		if !named && due != nil {
			continue
		}
		r, used := held[callID], Amount{}
		settlement := quota.Settlement{ReservationID: r.ID}
		if counts || !named {
			used[Cost], settlement.Usage = r.CostNUSD, &quota.Usage{
				PrincipalID: r.PrincipalID, AgentID: r.AgentID, RunID: st.RunID, Model: r.Model, Operation: quota.BoughtRun,
				Requests: 1, CostNUSD: r.CostNUSD,
			}
			st.HasChildren = true // the price counts like the cost of a run below this one
			st.Below.CostNUSD += r.CostNUSD
		}
		if err := quota.Settle(tx, st.TenantID, settlement); err != nil {
			return err
		}
		if err := st.WithCharge(tx, a, Amount{Cost: r.CostNUSD}, func() error { return st.Settle(tx, a, used) }); err != nil {
			return err
		}
		delete(held, callID)
	}
	if len(held) == 0 {
		tx.Delete(st.ChargesKey())
	} else if err := jsonkv.Set(tx, st.ChargesKey(), held); err != nil {
		return err
	}
	return st.AddSpendToAncestors(tx, before)
}
