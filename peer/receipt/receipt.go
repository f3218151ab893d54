package receipt

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/negotiation"

	"github.com/nexixai/agentos/peer/trust"
)

// Receipt shows one line of a page, and nothing of the others.
type Receipt struct {
	// Summary and Signatures repeat for readers what Proof proves.
	Summary    Summary            `json:"receipt"`
	Signatures []SignatureSummary `json:"signatures"`
	Proof      Proof              `json:"proof"`
	Content    *Content           `json:"content,omitempty"`
}

// Summary is a line and its head in the API's usual form.
type Summary struct {
	ReceiptID   string             `json:"receipt_id"`
	RunID       string             `json:"run_id"`
	TenantID    string             `json:"tenant_id"` // at the origin
	Origin      string             `json:"origin"`    // a trust domain, like Executor
	Executor    string             `json:"executor"`
	AgentID     string             `json:"agent_id"`
	Input       Hash               `json:"input_sha256"`
	Output      Hash               `json:"output_sha256"`
	Events      Hash               `json:"events_sha256"`
	Usage       Usage              `json:"usage"`
	Cost        negotiation.Amount `json:"cost_usd"`
	StartedAt   time.Time          `json:"started_at"`
	CompletedAt time.Time          `json:"completed_at"`
	Status      string             `json:"status"`
	State       State              `json:"state"`
	Dispute     string             `json:"dispute,omitempty"` // the reason
	// Adjusted says that the cost is what both sides have agreed on after a dispute or a credit.
	Adjusted bool `json:"adjusted,omitempty"`
	// SingleSigner says that the seller's organisation has made both signatures.
	SingleSigner bool `json:"single_signer,omitempty"`
}

// Usage is the tokens of a run, and its charge.
type Usage struct {
	InputTokens  int64              `json:"input_tokens"`
	OutputTokens int64              `json:"output_tokens"`
	TotalTokens  int64              `json:"total_tokens"`
	Cost         negotiation.Amount `json:"cost_usd"`
}

// SignatureSummary says who made a signature.
type SignatureSummary struct {
	TrustDomain string `json:"trust_domain"`
	Node        string `json:"kid"`
	Algorithm   string `json:"alg"`
	Value       []byte `json:"sig"`
}

// Proof leads from a line to the signatures of its page.
type Proof struct {
	Line             string            `json:"line"`
	Position         int               `json:"position"`
	Path             []Hash            `json:"path"`
	Head             string            `json:"head"`
	Signature        Signature         `json:"signature"`
	Countersignature *Countersignature `json:"countersignature,omitempty"`
	Certificates
}

// Content is what a line's hashes of input and output are of. Only a run that is still kept has it.
// Each hash is SHA-256 of the salt, the word "input" or "output", a zero byte, and the text.
type Content struct {
	Salt []byte `json:"salt"`
	// Input is nil if it can't be rebuilt: earlier turns are deleted, or another release has redacted it.
	Input  *string `json:"input,omitempty"`
	Output string  `json:"output"`
}

// Receipts returns the receipts for lines of a signed page. certs must have the page's signers.
func (p *Page) Receipts(certs *Certificates, positions ...int) ([]Receipt, error) {
	if p.Signature == nil {
		return nil, errors.New("the receipt is not available: its ledger page is not signed yet")
	}
	shared := Proof{Head: p.Head, Signature: *p.Signature, Countersignature: p.Countersignature}
	shared.AddSigner(certs.Signer(p.Signature.Signer))
	if c := p.Countersignature; c != nil {
		shared.AddSigner(certs.Signer(c.Signer))
	}
	for _, der := range certs.Authorities {
		if !slices.ContainsFunc(shared.Signers, func(s Signer) bool { return bytes.Equal(s.CA, der) }) {
			shared.Authorities = append(shared.Authorities, der)
		}
	}
	t, receipts := p.tree(), make([]Receipt, len(positions))
	for i, at := range positions {
		if at < 0 || at >= len(p.Lines) {
			return nil, fmt.Errorf("the ledger page has no line at position %d", at)
		}
		r := &receipts[i]
		r.Proof = shared
		r.Proof.Line, r.Proof.Position, r.Proof.Path = p.Lines[at], at, t.prove(at)
		var err error
		if r.Summary, r.Signatures, err = r.Proof.summarize(); err != nil {
			return nil, err
		}
	}
	return receipts, nil
}

// Summarize returns the summary of a line of the ledger, without its state.
func (p Parties) Summarize(l *Line) Summary {
	cost := negotiation.Amount(l.Amount)
	return Summary{
		ReceiptID: p.ReceiptID(l.RunID), RunID: l.RunID, TenantID: l.OriginTenant, AgentID: l.AgentID,
		Origin: p.Origin.TrustDomain, Executor: p.Executor.TrustDomain, SingleSigner: p.SingleSigner(),
		Input: l.Input, Output: l.Output, Events: l.Events,
		Usage: Usage{l.InputTokens, l.OutputTokens, l.InputTokens + l.OutputTokens, cost}, Cost: cost,
		StartedAt: l.StartedAt, CompletedAt: l.CompletedAt, Status: l.Status, Adjusted: l.IsAdjustment(),
	}
}

// summarize returns the readable members that follow from p. It verifies nothing.
func (p *Proof) summarize() (Summary, []SignatureSummary, error) {
	h, err := DecodeHead(p.Head)
	if err != nil {
		return Summary{}, nil, err
	}
	l, err := DecodeLine(p.Line)
	if err != nil {
		return Summary{}, nil, err
	}
	s := h.Summarize(&l)
	s.State, s.Dispute = p.Countersignature.State(p.Position)
	signatures := []SignatureSummary{p.describe(p.Signature)}
	if c := p.Countersignature; c != nil {
		signatures = append(signatures, p.describe(c.Signature))
	}
	return s, signatures, nil
}

func (p *Proof) describe(sig Signature) SignatureSummary {
	signer := p.Signer(sig.Signer)
	node, algorithm := signer.node(), trust.Algorithm(signer.Certificate)
	return SignatureSummary{TrustDomain: node.TrustDomain, Node: node.Name, Algorithm: algorithm, Value: sig.Value}
}
