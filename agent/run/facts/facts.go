package facts

import (
	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Facts are what one side knows of a run that has crossed between two clusters and ended. Honest
// sides have the same values from ReceiptID to EventsSHA256, except for PeeringID, unless the origin's
// Superseded or InputUnknown is set, or its Estimate covers the executor's amount.
type Facts struct {
	Marker
	ReceiptID string `json:"receipt_id"`
	PeeringID string `json:"peering_id"`
	// The ids of the clusters are those of the time when the run crossed.
	OriginClusterID   string     `json:"origin_cluster_id"`
	ExecutorClusterID string     `json:"executor_cluster_id"`
	OriginTenantID    string     `json:"origin_tenant_id"`
	ExecutorTenantID  string     `json:"executor_tenant_id"`
	AgentID           string     `json:"agent_id"`
	Attempt           uint64     `json:"attempt"`
	Status            run.Status `json:"status"`
	// StartedMS is 0 for a run that never started.
	StartedMS    int64 `json:"started_ms"`
	CompletedMS  int64 `json:"completed_ms"`
	InputTokens  int64 `json:"input_tokens"`
	OutputTokens int64 `json:"output_tokens"`
	TotalTokens  int64 `json:"total_tokens"`
	// Terms are nil for a free run, and for one that never started: run.started names them.
	Terms  *negotiation.Terms `json:"terms,omitempty"`
	Amount negotiation.Amount `json:"amount"`
	// Charge has the parts of Amount, if both sides compute it under the feature settlement.
	Charge       *bill.Charge `json:"charge,omitempty"`
	InputSHA256  string       `json:"input_sha256"`
	OutputSHA256 string       `json:"output_sha256"`
	EventsSHA256 string       `json:"events_sha256"`

	// Repeated says that the executor's line was taken before the run was concluded. These facts only
	// report the conclusion, and must not become a second line.
	Repeated bool `json:"repeated,omitempty"`
	// Superseded says that the origin has ended the run without the executor's final event.
	Superseded bool `json:"superseded,omitempty"`
	// Lost says that the origin has given up the executor as lost. Unconfirmed says that no event has
	// come from there, so that the executor may never have had the run.
	Lost        bool `json:"lost,omitempty"`
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// InputUnknown says that the member that redacted and sent the input stopped before it stored the
	// hash. Its detectors may have differed from those that InputSHA256 is computed with.
	InputUnknown bool `json:"input_unknown,omitempty"`
	// Estimate is set at the origin if only the executor knows the exact amount.
	Estimate *run.Estimate `json:"estimate,omitempty"`
	// Ending says what is owed for a run that is Superseded at its origin. Purchase is set if it has a
	// price, and only the executor's line can tell the amount.
	Ending   run.Ending    `json:"ending,omitempty"`
	Purchase *run.Purchase `json:"purchase,omitempty"`
	// Damaged says that the run can't be read. Only Marker is set then.
	Damaged bool `json:"damaged,omitempty"`
}

// Crossings returns the hops of a run that get a receipt, first the one that this cluster is the
// origin of. The error is fault.NotFound if there is no such run.
func Crossings(r storage.Reader, tenantID, runID string) (all []query.Crossing, err error) {
	if !id.Valid(runID) {
		return nil, state.ErrNoRun()
	}
	st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
	if err != nil {
		return nil, err
	}
	if st.Remote.ReceiptOut() {
		f, err := readSent(r, st.Keys)
		if err != nil {
			return nil, err
		}
		all = append(all, query.OutboundCrossing(f, runID))
	}
	if st.Remote.ReceiptIn() {
		in, err := readReceived(r, st.Keys)
		if err != nil {
			return nil, err
		}
		all = append(all, query.InboundCrossing(in, runID))
	}
	return all, nil
}

// readSent is ReadForwarding for a run whose Sent must be set.
func readSent(r storage.Reader, k state.Keys) (*run.Forwarding, error) {
	f, err := state.ReadForwarding(r, k)
	if err == nil && f.Sent == nil {
		err = state.ErrDamaged("forward", k, nil)
	}
	return f, err
}

// readReceived is ReadInbound for a run whose Receipt must be set.
func readReceived(r storage.Reader, k state.Keys) (*state.InboundRecord, error) {
	in, err := state.ReadInbound(r, k)
	if err == nil && in.Receipt == nil {
		err = state.ErrDamaged("origin", k, nil)
	}
	return in, err
}

// read completes the facts of a marker.
func (f *Facts) read(r storage.Reader) error {
	st, err := state.ReadState(r, state.KeysOf(f.TenantID, f.RunID))
	if err != nil {
		return err
	}
	a, err := st.ReadAccount(r)
	if err != nil {
		return err
	}
	f.AgentID, f.Status, f.StartedMS, f.CompletedMS = st.AgentID, st.Status, st.StartedMS, st.CompletedMS
	f.InputTokens, f.OutputTokens, f.TotalTokens = st.InputTokens, st.OutputTokens, st.TotalTokens
	if f.Side == run.AsOrigin {
		err = f.readOrigin(r, st, a.Bought)
	} else {
		err = f.readExecutor(r, st, a.Sale)
	}
	if !f.Terms.Priced() || st.StartedMS == 0 {
		f.Terms, f.Charge = nil, nil
	}
	return err
}

func (f *Facts) setCrossing(c query.Crossing) {
	f.ReceiptID, f.PeeringID, f.OriginClusterID, f.ExecutorClusterID = c.ReceiptID, c.PeeringID, c.OriginClusterID, c.ExecutorClusterID
}

func (f *Facts) readOrigin(r storage.Reader, st *state.State, b *state.PurchaseRecord) error {
	fwd, err := readSent(r, st.Keys)
	if err != nil {
		return err
	}
	f.setCrossing(query.OutboundCrossing(fwd, st.RunID))
	f.OriginTenantID, f.ExecutorTenantID, f.Attempt = st.TenantID, fwd.Target().TenantID, fwd.Sent.Attempt
	f.Lost, f.Unconfirmed, f.Ending = fwd.Lost, fwd.Phase != run.Accepted, fwd.Ending
	if b != nil {
		f.Terms, f.Amount, f.Estimate = &b.Terms, negotiation.Amount(st.ChargeNUSD), b.Estimate
		f.Charge, f.Purchase = b.Charge, b.Open
	}
	if digest := fwd.Sent.Input; digest != nil {
		f.InputSHA256 = digest.SHA256
	} else if input, err := rebuildInput(r, st, fwd); err != nil {
		return err
	} else {
		f.InputSHA256 = outbound.SaltedHash(fwd.Salt, outbound.InputLabel, input)

		relayed := fwd.Phase == run.Accepted && fwd.Pushed == 0 // the executor decides whether it pushes
		f.InputUnknown = relayed && fwd.Redaction != nil
	}
	f.EventsSHA256, f.OutputSHA256, err = hashJournal(r, st, run.AsOrigin, fwd.Salt)
	return err
}

func (f *Facts) readExecutor(r storage.Reader, st *state.State, s *state.Sale) error {
	in, err := readReceived(r, st.Keys)
	if err != nil {
		return err
	}
	f.setCrossing(query.InboundCrossing(in, st.RunID))
	f.OriginTenantID, f.ExecutorTenantID, f.Attempt = in.TenantID, st.TenantID, in.Receipt.Attempt
	f.Terms, f.InputSHA256, f.Superseded = in.Terms, in.Receipt.Input.SHA256, in.Superseded
	if s != nil {
		charge, err := st.SaleCharge(r, s)
		if err != nil {
			return err
		}
		if f.Amount = charge.Amount; s.Settlement {
			f.Charge = &charge
		}
	}
	f.EventsSHA256, f.OutputSHA256, err = hashJournal(r, st, run.AsExecutor, in.Receipt.Salt)
	return err
}

// CorrectCharge lowers an estimated charge to the amount of the executor's line, in the buyer's usage
// and budget. It must be called at most once for e, which may be nil. The run keeps the cost that it
// ended with, which is what counted against its limits.
func CorrectCharge(tx storage.Tx, e *run.Estimate, amount negotiation.Amount) error {
	if e == nil {
		return nil
	}
	return e.Charge.Lower(tx, int64(amount))
}

// ReleasePurchase ends a purchase's reservation unspent. p may be nil, and may still be settled later.
func ReleasePurchase(tx storage.Tx, p *run.Purchase) error { return state.ReleaseReservation(tx, p) }

// SettlePurchase books the amount of a run that its buyer has ended, and makes it the run's cost. It must be
// called at most once.
func SettlePurchase(tx storage.Tx, p *run.Purchase, o run.Owed) error {
	if deleted, err := tenancy.Deleting(tx, p.TenantID); deleted || err != nil {
		return err
	}
	if _, err := quota.SettleRun(tx, p.TenantID, p.Reservation, p.Usage(o), o.CompletedAt); err != nil {
		return err
	}
	err := state.Update(tx, state.KeysOf(p.TenantID, p.RunID), func(st *state.State) error { return st.SetCharge(tx, int64(o.Amount)) })
	if state.Unreadable(err) { // retention may have deleted it
		return nil
	}
	return err
}

// Spender returns on whose behalf a run has spent. It is zero if the run is gone or unreadable.
func Spender(r storage.Reader, tenantID, runID string) (by budget.Spender) {
	if st, err := state.ReadState(r, state.KeysOf(tenantID, runID)); err == nil {
		by, _ = st.Spender(r)
	}
	return by
}
