package run

import (
	"time"

	"github.com/nexixai/agentos/agent/bill"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/tenancy/quota"
)

// MarkerKeys is the prefix of all markers: receipt-due/{tenant}/{run}/{side}.
const MarkerKeys = "receipt-due/"

// Side is this cluster's role in a crossing. A cluster in the middle of a chain has both.
type Side string

// The sides of a crossing.
const (
	AsOrigin   Side = "origin"
	AsExecutor Side = "executor"
)

// SentOffer is the origin's record of an offer to a peer with receipts.
type SentOffer struct {
	Attempt uint64 `json:"attempt"`
	// Input is nil until the relay that sent the run appends its first event. It stays nil if the
	// executor has the run from another relay, whose input may have differed.
	Input *InputDigest `json:"input,omitempty"`
}

// Estimate is a charge that the line of an executor without the feature settlement may lower. A lost
// run was charged its whole slice. A run that both sides canceled at once was charged the fee, which is
// due only if the buyer was first.
type Estimate struct {
	Charge quota.Charge `json:"charge"`
	// WithoutFee is set for a canceled run.
	WithoutFee *negotiation.Amount `json:"without_fee,omitempty"`
}

// Covers reports whether an honest executor may have this amount instead of the origin's. e may be nil.
func (e *Estimate) Covers(amount negotiation.Amount) bool {
	return e != nil && e.WithoutFee != nil && *e.WithoutFee == amount
}

// InputDigest is the hash of a run's input as it crossed. It is taken at that moment, because the
// earlier turns and the files in it may be deleted before the run is.
type InputDigest struct {
	SHA256 string `json:"sha256"`
	// Files are the hashes of the input's files, in the order in which it first names them.
	Files []string `json:"files,omitempty"`
}

// Ending says what is owed for a run that its origin has ended without the executor's final event.
// It is empty if the executor's line is to be disputed: the executor lacks the feature settlement or
// has sent invalid events, or one of the two clusters was restored.
type Ending string

// The endings of a run at its origin.
const (
	EndedByBuyer Ending = "canceled"      // the executor's line has the amount
	EndedVoid    Ending = "void"          // the executor was lost, and nothing is owed
	NeverArrived Ending = "never_arrived" // the executor has said so, and has no line
)

// Purchase is a priced run in its buyer's usage and budget.
type Purchase struct {
	TenantID    string            `json:"tenant_id"`
	RunID       string            `json:"run_id"`
	Reservation quota.Reservation `json:"reservation"`
	bill.Price
	MaxTokens int64 `json:"max_tokens"`
}

// Owed is what an executor has reported for a run.
type Owed struct {
	InputTokens  int64              `json:"input_tokens"`
	OutputTokens int64              `json:"output_tokens"`
	Amount       negotiation.Amount `json:"amount"`
	CompletedAt  time.Time          `json:"completed_at"`
}

// Usage returns the usage record for what the buyer owes.
func (p *Purchase) Usage(o Owed) *quota.Usage {
	r, input := &p.Reservation, min(max(o.InputTokens, 0), p.MaxTokens)
	return &quota.Usage{
		PrincipalID: r.PrincipalID, AgentID: r.AgentID, RunID: p.RunID, Model: r.Model, Operation: quota.BoughtRun,
		Requests: 1, InputTokens: input, OutputTokens: min(max(o.OutputTokens, 0), p.MaxTokens-input),
		CostNUSD: int64(o.Amount),
	}
}
