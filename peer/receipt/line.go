package receipt

import (
	"errors"
	"time"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
)

const (
	// MaxLineBytes limits the encoding of a line.
	MaxLineBytes = 2048
	// MaxTokens limits each token count of a line.
	MaxTokens = 1e15
	// MaxAmount limits the amount of a line and each price in its terms.
	MaxAmount = Nanos(negotiation.MaxAmount)
)

// Terms are the prices under which a run was executed. The zero value is a free run.
type Terms struct {
	Fee    Nanos `json:"per_run"`
	Input  Nanos `json:"per_million_input"`
	Output Nanos `json:"per_million_output"`
	Cap    Nanos `json:"cap"`
}

// TermsOf returns the prices of an offer's terms, which may be nil.
func TermsOf(t *negotiation.Terms) Terms {
	if t == nil {
		return Terms{}
	}
	return Terms{Fee: Nanos(t.Fee), Input: Nanos(t.Input), Output: Nanos(t.Output), Cap: Nanos(t.Cap)}
}

// Price describes t in words.
func (t Terms) Price() string {
	type amount = negotiation.Amount
	terms := negotiation.Terms{Fee: amount(t.Fee), Input: amount(t.Input), Output: amount(t.Output), Cap: amount(t.Cap)}
	return terms.Price()
}

func (t Terms) valid() bool {
	return min(t.Fee, t.Input, t.Output, t.Cap) >= 0 && max(t.Fee, t.Input, t.Output, t.Cap) <= MaxAmount
}

// Fee says whether the amount of a line includes the fee of its terms.
type Fee string

// The values of Line.Fee. It is empty for a free run, and for one without the feature settlement.
const (
	FeeDue    Fee = "due"
	FeeNotDue Fee = "not_due"
)

// Line is the record of one run that ended at the executor. It names no principal and holds no text.
type Line struct {
	RunID        string `json:"run_id"`
	Attempt      uint64 `json:"attempt"`
	OriginTenant string `json:"origin_tenant"`
	// ExecutorTenant may be empty in the origin's own line, if the origin doesn't know it.
	ExecutorTenant string    `json:"executor_tenant"`
	AgentID        string    `json:"agent_id"`
	Status         string    `json:"status"` // completed, failed or canceled
	StartedAt      time.Time `json:"started_at"`
	CompletedAt    time.Time `json:"completed_at"`
	InputTokens    int64     `json:"input_tokens"`
	OutputTokens   int64     `json:"output_tokens"`
	Terms          Terms     `json:"terms,omitzero"`
	Amount         Nanos     `json:"amount"`
	Fee            Fee       `json:"fee,omitempty"`
	// Capped says that the cap or the run's limit has cut the amount. It is set only with Fee.
	Capped bool `json:"capped,omitempty"`
	// Adjusts is the place and the amount of the disputed line that this one replaces.
	Adjusts Adjustment `json:"adjusts,omitzero"`
	// Credit says that the replaced line was agreed instead, and that its seller has lowered it.
	Credit bool `json:"credit,omitempty"`
	// Input, Output and Events are hashed with the run's salt; see Content.
	Input  Hash `json:"input_sha256"`
	Output Hash `json:"output_sha256"`
	Events Hash `json:"events_sha256"`
}

// Encode returns the bytes that stand on a page.
func (l Line) Encode() string {
	l.StartedAt, l.CompletedAt = l.StartedAt.UTC(), l.CompletedAt.UTC()
	return encode(&l)
}

// DecodeLine decodes and validates a line.
func DecodeLine(text string) (Line, error) {
	var l Line
	if err := decodeExact("ledger line", text, MaxLineBytes, &l); err != nil {
		return Line{}, err
	}
	switch {
	case !id.Valid(l.RunID) || !id.Valid(l.OriginTenant) || !id.Valid(l.AgentID) || !optionalID(l.ExecutorTenant):
		return Line{}, errors.New("the ledger line's run_id, origin_tenant, executor_tenant and agent_id must be valid ids")
	case l.Status != "completed" && l.Status != "failed" && l.Status != "canceled":
		return Line{}, errors.New("the ledger line's status must be completed, failed or canceled")
	case !validTime(l.StartedAt) || !validTime(l.CompletedAt):
		return Line{}, errors.New("the ledger line's started_at and completed_at must be in UTC, from 1970 on")
	case min(l.InputTokens, l.OutputTokens) < 0 || max(l.InputTokens, l.OutputTokens) > MaxTokens:
		return Line{}, errors.New("the ledger line's token counts are out of range")
	case !l.Terms.valid():
		return Line{}, errors.New("the ledger line has invalid pricing terms")
	case l.Amount > MaxAmount:
		return Line{}, errors.New("the ledger line's amount is out of range")
	case l.Credit && l.Amount >= l.Adjusts.Amount:
		return Line{}, errors.New("a credit's amount must be less than the amount that it adjusts")
	case l.Fee != FeeDue && l.Fee != FeeNotDue && (l.Fee != "" || l.Capped):
		return Line{}, errors.New("the ledger line's fee must be \"due\" or \"not_due\"")
	}
	return l, nil
}

func optionalID(s string) bool { return s == "" || id.Valid(s) }

// Diff returns the name of the first member in which the executor's line differs from l, the
// origin's own, or "" if they agree.
func (l Line) Diff(theirs Line) string {
	for _, member := range [...]struct {
		name string
		same bool
	}{
		{"run_id", l.RunID == theirs.RunID},
		{"attempt", l.Attempt == theirs.Attempt},
		{"origin_tenant", l.OriginTenant == theirs.OriginTenant},
		{"executor_tenant", l.ExecutorTenant == "" || l.ExecutorTenant == theirs.ExecutorTenant},
		{"agent_id", l.AgentID == theirs.AgentID},
		{"status", l.Status == theirs.Status},
		{"terms", l.Terms == theirs.Terms},
		{"input_tokens", l.InputTokens == theirs.InputTokens},
		{"output_tokens", l.OutputTokens == theirs.OutputTokens},
		{"amount", l.Amount == theirs.Amount},
		{"fee", l.Fee == theirs.Fee},
		{"capped", l.Capped == theirs.Capped},
		{"adjusts", l.Adjusts == theirs.Adjusts},
		{"credit", l.Credit == theirs.Credit},
		{"started_at", l.StartedAt.Equal(theirs.StartedAt)},
		{"completed_at", l.CompletedAt.Equal(theirs.CompletedAt)},
		{"input_sha256", l.Input == theirs.Input},
		{"output_sha256", l.Output == theirs.Output},
		{"events_sha256", l.Events == theirs.Events},
	} {
		if !member.same {
			return member.name
		}
	}
	return ""
}
