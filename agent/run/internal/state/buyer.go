package state

import (
	"encoding/json"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// LocalBuyer returns the tenant of this cluster that has bought the run or a run above it, or nobody.
func (st *State) LocalBuyer(r storage.Reader) (nobody tenancy.LocalBuyer, err error) {
	if st.ParentID == "" && !st.Remote.FromPeer() {
		return nobody, nil
	}

	var ofRoot tenancy.LocalBuyer
	_, in, err := st.InboundRoot(r)
	if err != nil && !Unreadable(err) {
		return nobody, err
	}
	if in != nil {
		ofRoot = tenancy.LocalBuyerOf(in.Name(), in.FirstOriginName())
	}
	if in != nil && st.ParentID == "" {
		return ofRoot, nil
	}

	// A child may outlast the runs above it, whose ids other runs can then have.
	recorded, err := st.RecordedBuyer(r)
	if recorded.Covers(ofRoot) {
		return ofRoot, err
	}
	return recorded, err
}

// RecordedBuyer is LocalBuyer according to the run's own keys. They have the first origin only for a
// child, and an old child lacks it too.
func (k Keys) RecordedBuyer(r storage.Reader) (tenancy.LocalBuyer, error) {
	raw, err := r.Get(k.RecordKey())

	var origin string
	_ = json.Unmarshal(JSONMember(raw, "origin"), &origin) // the tenant's own runs have none
	buyer := tenancy.LocalBuyerOf(origin, "")
	if err != nil || buyer.IsZero() {
		return buyer, err
	}

	firstOrigin, err := r.Get(k.firstOriginKey())
	buyer.FirstOrigin = string(firstOrigin)
	return buyer, err
}

// inheritFirstOrigin stores the first origin with a new child, so that an erasure finds the child
// after the runs above it have expired.
func (k Keys) inheritFirstOrigin(tx storage.Tx, parent *State) error {
	buyer, err := parent.LocalBuyer(tx)
	if err != nil {
		return err
	}

	if buyer.FirstOrigin != "" {
		tx.Set(k.firstOriginKey(), []byte(buyer.FirstOrigin))
	}
	return nil
}
