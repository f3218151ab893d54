package state

import (
	"encoding/json"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
)

// BuyerID returns the buyer of the peer's run that st is, or is below, or "".
func (st *State) BuyerID(r storage.Reader) (string, error) {
	_, in, err := st.InboundRoot(r)
	if Unreadable(err) {
		return "", nil
	}
	if err != nil || in == nil {
		return "", err
	}
	return in.BuyerID(), nil
}

// party returns for whom a stored run works. Damaged runs share the principal without an id.
func (st *State) party(r storage.Reader) (budget.Subject, error) {
	buyerID, err := st.BuyerID(r)
	if err != nil || buyerID != "" {
		return budget.Spender{BuyerID: buyerID}.Party(), err
	}

	// Only the principal is decoded: the input beside it may be large, and all writes wait.
	raw, err := r.Get(st.RecordKey())
	var principal tenancy.Principal
	_ = json.Unmarshal(JSONMember(JSONMember(raw, "auth"), "principal"), &principal)
	return budget.Spender{PrincipalID: principal.ID}.Party(), err
}

// PartySlots returns the slots of the run's party, or nil if no budget limits them.
func (st *State) PartySlots(r storage.Reader) (*budget.Slots, error) {
	if limited, err := budget.LimitsRuns(r, st.TenantID); err != nil || !limited {
		return nil, err
	}

	party, err := st.party(r)
	if err != nil {
		return nil, err
	}
	return budget.ReadSlots(r, st.TenantID, party)
}

// CountPartySlot counts the slot that a stored run has just got, unless it has none.
func (st *State) CountPartySlot(tx storage.Tx) error {
	if st.Slotless {
		return nil
	}

	slots, err := st.PartySlots(tx)
	if err != nil {
		return err
	}
	return slots.Acquire(tx, st.RunID)
}

// enqueue lets the run wait for a worker, in turn with the other parties of its tenant.
func (st *State) enqueue(tx storage.Tx) error {
	party, err := st.party(tx)
	if err != nil {
		return err
	}

	item := st.QueueItem()
	item.Party = party.Key()
	st.Place, err = queue.Push(tx, item, st.Weight)
	return err
}

// recordMove updates the state of a run that has given its place in the queue to another party's.
func recordMove(tx storage.Tx, tenantID string, moved queue.Move) error {
	if moved.RunID == "" {
		return nil
	}

	err := Update(tx, Keys{tenantID, moved.RunID}, func(st *State) error {
		st.Place = moved.Place
		return nil
	})
	if Unreadable(err) { // fill reports it when its turn comes
		return nil
	}
	return err
}
