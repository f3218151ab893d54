package run

// Verdict says whether a run would get through to a target now. Recent failures are no part of it.
type Verdict struct {
	Code VerdictCode `json:"code"`
	// Message is one sentence for people.
	Message string `json:"message"`
	// Remedy is the command that helps, or "" if there is none.
	Remedy string `json:"remedy,omitempty"`
}

// OK reports whether the target can take runs.
func (v *Verdict) OK() bool { return v.Code == VerdictOK }

// VerdictCode is VerdictOK, or the reason why a target can't take a run.
type VerdictCode string

// NeedsConsent reports whether the code says that the buyer has to accept the offer again.
func (c VerdictCode) NeedsConsent() bool {
	return c == VerdictPriceChanged || c == VerdictSchemaChanged || c == VerdictTermsNotAccepted
}

// The codes of a verdict.
const (
	VerdictOK VerdictCode = "ok"

	// Such a target is never sent the run.
	VerdictNotPaired     VerdictCode = "not_paired"
	VerdictUnknownNode   VerdictCode = "unknown_node"
	VerdictSuspended     VerdictCode = "suspended"
	VerdictIncompatible  VerdictCode = "incompatible"
	VerdictNoGrant       VerdictCode = "no_grant"
	VerdictAgentMissing  VerdictCode = "agent_missing"
	VerdictLedgerStopped VerdictCode = "ledger_stopped"
	VerdictDataClass     VerdictCode = "data_class"
	VerdictRegion        VerdictCode = "region"
	VerdictRunOptions    VerdictCode = "run_options"

	// A run waits for such a target if no other one takes it.
	VerdictUnreachable VerdictCode = "unreachable"
	VerdictRejected    VerdictCode = "rejected"
	VerdictNotReady    VerdictCode = "not_ready"

	// Such a target would refuse the run, according to its last report. It is ranked last, with an Objection.
	VerdictTermsNotAccepted VerdictCode = "terms_not_accepted"
	VerdictPriceChanged     VerdictCode = "price_changed"
	VerdictSchemaChanged    VerdictCode = "schema_changed"
	VerdictOfferWithdrawn   VerdictCode = "offer_withdrawn"
	VerdictBudgetExhausted  VerdictCode = "budget_exhausted"
	VerdictGrantLimit       VerdictCode = "grant_limit"
)

// The reasons for passing over or leaving a target that can take runs. Only a PassedTarget has them.
const (
	PassedAvoided VerdictCode = "avoided"
	PassedBusy    VerdictCode = "busy"
	PassedMoved   VerdictCode = "conversation_moved"
	PassedLost    VerdictCode = "lost"
	PassedFailed  VerdictCode = "failed"
)
