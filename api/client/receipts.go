package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Receipt is the signed record of a run between two organisations. Encoded as JSON, it is a file
// that "agentos receipts verify" accepts; this package verifies nothing.
type Receipt struct {
	Summary    ReceiptSummary     `json:"receipt"`
	Signatures []ReceiptSignature `json:"signatures"` // the executor's, then the origin's if it has signed
	Proof      json.RawMessage    `json:"proof"`
	Content    *ReceiptContent    `json:"content,omitempty"`
}

// ReceiptSummary is the readable part of a Receipt.
type ReceiptSummary struct {
	ID           string       `json:"receipt_id"`
	RunID        string       `json:"run_id"`
	TenantID     string       `json:"tenant_id"` // at the origin
	Origin       string       `json:"origin"`    // a trust domain, like Executor
	Executor     string       `json:"executor"`
	AgentID      string       `json:"agent_id"`
	InputSHA256  string       `json:"input_sha256"`
	OutputSHA256 string       `json:"output_sha256"`
	EventsSHA256 string       `json:"events_sha256"`
	Usage        ReceiptUsage `json:"usage"`
	CostUSD      float64      `json:"cost_usd"`
	StartedAt    time.Time    `json:"started_at"`
	CompletedAt  time.Time    `json:"completed_at"`
	Status       string       `json:"status"`
	State        string       `json:"state"`             // agreed, disputed, void, missing or unsettled
	Dispute      string       `json:"dispute,omitempty"` // the reason
	// Adjusted says that the cost is what both sides have agreed on after a dispute or a credit.
	Adjusted bool `json:"adjusted,omitempty"`
	// SingleSigner says that the seller's organisation has made both signatures.
	SingleSigner bool `json:"single_signer,omitempty"`
}

// ReceiptUsage is the tokens of a receipt's run, and its charge.
type ReceiptUsage struct {
	InputTokens  int64   `json:"input_tokens"`
	OutputTokens int64   `json:"output_tokens"`
	TotalTokens  int64   `json:"total_tokens"`
	CostUSD      float64 `json:"cost_usd"`
}

// ReceiptSignature says which node has signed a receipt's page.
type ReceiptSignature struct {
	TrustDomain string `json:"trust_domain"`
	StackID     string `json:"kid"`
	Algorithm   string `json:"alg"`
	Value       []byte `json:"sig"`
}

// ReceiptContent is what a receipt's hashes are of. Input is nil if the origin can't rebuild it.
type ReceiptContent struct {
	Salt   []byte  `json:"salt"`
	Input  *string `json:"input,omitempty"`
	Output string  `json:"output"`
}

// ReceiptQuery selects what GetReceipt returns.
type ReceiptQuery struct {
	// Content adds the salt, input and output, which exist only as long as the run does.
	Content bool
	// Role is "origin" or "executor". It chooses the hop of a run that was received and sent on.
	Role string
}

// GetReceipt returns the receipt of a run. If there is none, the error's detail "reason" says why.
func (c *Client) GetReceipt(ctx context.Context, runID string, q ReceiptQuery) (*Receipt, error) {
	query := url.Values{}
	set(query, "role", q.Role)
	if q.Content {
		query.Set("content", "true")
	}
	return getWhole[Receipt](ctx, c, "/v1/runs/{run_id}/receipt", runID, query)
}

// ReceiptFilter selects receipts. A field that is "" selects all.
type ReceiptFilter struct {
	// TenantID is the caller's own tenant if it is "". A platform administrator may name any.
	TenantID string
	// Organization is the partner.
	Organization string
	AgentID      string
	// Month is that in which the run completed, such as "2026-12".
	Month string
	State string
	// Role is "origin" for runs that were sent, and "executor" for those that were received.
	Role string
}

// FindReceipts lists the receipts that f selects, newest first. Lines that are on no signed page have no
// receipt: each page has them as ReceiptSummary values in "unsigned_lines"; see Page.Beside.
func (c *Client) FindReceipts(f ReceiptFilter) *List[Receipt] {
	query := url.Values{}
	set(query, "tenant_id", f.TenantID)
	set(query, "organization", f.Organization)
	set(query, "agent_id", f.AgentID)
	set(query, "month", f.Month)
	set(query, "state", f.State)
	set(query, "role", f.Role)
	return &List[Receipt]{c: c, path: "/v1/federation/receipts", plural: "receipts", query: query}
}

// Statements are the statements for a month, with one partner or with all.
type Statements struct {
	Month      string      `json:"month"`
	Statements []Statement `json:"statements"` // one for each ledger
	// Manifest is the signed manifest of an export, if it was asked for and there are statements.
	Manifest json.RawMessage `json:"manifest,omitempty"`
	// Warnings name the sellers whose priced runs get no receipts.
	Warnings []string `json:"warnings,omitempty"`
}

// Statement is the sums of one ledger for a month, and what this side knows about them.
type Statement struct {
	PeeringID string `json:"peering_id"`
	Role      string `json:"role"`  // origin if this cluster has sent the runs, else executor
	State     string `json:"state"` // provisional, unsettled, agreed or disputed
	SHA256    string `json:"sha256"`
	// Totals has the sums of the rows by state.
	Totals   map[string]StatementTotal `json:"totals"`
	Problems []string                  `json:"problems"`
	Sums     StatementSums             `json:"statement"`
	// Proposals are this side's adjustments in the ledger that wait for the partner, of any month.
	Proposals []Proposal `json:"proposals,omitempty"`
	// SingleSigner says that the seller's organisation has made both signatures.
	SingleSigner bool `json:"single_signer,omitempty"`
}

// Adjustment is the place of a disputed line in its ledger, and the amount that ends the dispute.
type Adjustment struct {
	Page       int64 `json:"page"`
	Position   int   `json:"position"`
	AmountNUSD int64 `json:"amount,string"` // in nano-dollars
}

// Proposal is an Adjustment that only this side has proposed.
type Proposal struct {
	Adjustment
	RunID     string    `json:"run_id"`
	ExpiresAt time.Time `json:"expires_at"`
}

// ProposeAdjustment states the amount that this side accepts for a disputed line. Both sides sign the
// adjustment once the partner has proposed the same. With a buyer in the same cluster, it can also lower
// an agreed line, and needs no second proposal.
func (c *Client) ProposeAdjustment(ctx context.Context, peering, ledgerID string, a Adjustment) (*Adjustment, error) {
	body := struct {
		LedgerID string `json:"ledger_id"`
		Adjustment
	}{ledgerID, a}
	const path = "/v1/federation/peerings/{peering_id}/adjustments"
	return change[Adjustment](ctx, c, http.MethodPut, "adjustment", path, body, peering)
}

// StatementSums is the part of a Statement that both sides sign.
type StatementSums struct {
	Ledger        string         `json:"ledger"`
	Origin        LedgerParty    `json:"origin"`
	Executor      LedgerParty    `json:"executor"`
	Month         string         `json:"month"`
	FirstPage     int64          `json:"first_page"`
	LastPage      int64          `json:"last_page"`
	Previous      int64          `json:"previous_statement"`
	Countersigned int64          `json:"countersigned"`
	Rows          []StatementRow `json:"rows"`
}

// LedgerParty is one of a ledger's two organisations.
type LedgerParty struct {
	Organization string `json:"organization"`
	TrustDomain  string `json:"trust_domain"`
	ClusterID    string `json:"cluster_id"`
	// TenantID is set if both parties are tenants of one cluster.
	TenantID string `json:"tenant_id,omitempty"`
}

// StatementRow is one sum. It is a correction if its Month is before the statement's.
type StatementRow struct {
	State          string         `json:"state"`
	Month          string         `json:"month"`
	OriginTenant   string         `json:"origin_tenant"`
	ExecutorTenant string         `json:"executor_tenant"`
	AgentID        string         `json:"agent_id"`
	Terms          StatementTerms `json:"terms,omitzero"`
	// Basis is without_fee, capped or adjustment if Terms are not the offer's, but those that were applied.
	Basis string `json:"basis,omitempty"`
	StatementTotal
}

// StatementTerms are the prices of a row, in nano-dollars.
type StatementTerms struct {
	PerRun           int64 `json:"per_run,string"`
	PerMillionInput  int64 `json:"per_million_input,string"`
	PerMillionOutput int64 `json:"per_million_output,string"`
	Cap              int64 `json:"cap,string"`
}

// StatementTotal is the sum of some runs.
type StatementTotal struct {
	Runs         int64 `json:"runs"`
	InputTokens  int64 `json:"input_tokens"`
	OutputTokens int64 `json:"output_tokens"`
	AmountNUSD   int64 `json:"amount,string"` // in nano-dollars
}

// StatementQuery selects what GetStatements returns.
type StatementQuery struct {
	// Month is such as "2026-12"; "" is the current month in UTC.
	Month string
	// Manifest adds the manifest for an export.
	Manifest bool
}

const statementsPath = "/v1/federation/peerings/{peering_id}/statements"

// GetStatements returns the statements of a peering, or of all peerings with an organisation.
func (c *Client) GetStatements(ctx context.Context, peering string, q StatementQuery) (*Statements, error) {
	query := url.Values{}
	set(query, "month", q.Month)
	if q.Manifest {
		query.Set("manifest", "true")
	}
	return getWhole[Statements](ctx, c, statementsPath, peering, query)
}

// GetAllStatements returns the statements with all partners for a month; "" is the current month in UTC.
func (c *Client) GetAllStatements(ctx context.Context, month string) (*Statements, error) {
	query := url.Values{}
	set(query, "month", month)
	a, err := c.Do(ctx, Request{Method: http.MethodGet, Path: "/v1/federation/statements", Query: query})
	if err != nil {
		return nil, err
	}
	all := &Statements{Warnings: a.Warnings()}
	return all, errors.Join(a.member("month", &all.Month), a.member("statements", &all.Statements))
}

// StatementsCSV returns the rows of GetStatements as CSV in the columns of FOCUS 1.2.
func (c *Client) StatementsCSV(ctx context.Context, peering, month string) ([]byte, error) {
	query := url.Values{"format": {"csv"}}
	set(query, "month", month)
	a, err := c.getWith(ctx, statementsPath, peering, query)
	if err != nil {
		return nil, err
	}
	return a.Body, nil
}

// LedgerPages are consecutive pages of a ledger, and the certificates of their signers.
type LedgerPages struct {
	Pages   []json.RawMessage `json:"pages"`
	Signers []json.RawMessage `json:"signers"`
}

// GetLedgerPages returns some of the pages after a page number, and none after the last.
func (c *Client) GetLedgerPages(ctx context.Context, peering, ledgerID string, after int64) (*LedgerPages, error) {
	query := url.Values{"ledger_id": {ledgerID}, "after": {strconv.FormatInt(after, 10)}, "limit": {strconv.Itoa(MaxLimit)}}
	return getWhole[LedgerPages](ctx, c, "/v1/federation/peerings/{peering_id}/pages", peering, query)
}

func (c *Client) getWith(ctx context.Context, template, id string, query url.Values) (*Answer, error) {
	r, err := at(http.MethodGet, template, nil, id)
	if err != nil {
		return nil, err
	}
	r.Query = query
	return c.Do(ctx, r)
}

// getWhole decodes a whole response, rather than one of its members.
func getWhole[T any](ctx context.Context, c *Client, template, id string, query url.Values) (*T, error) {
	a, err := c.getWith(ctx, template, id, query)
	if err != nil {
		return nil, err
	}
	v := new(T)
	if err := json.Unmarshal(a.Body, v); err != nil {
		return nil, fmt.Errorf("GET %s: failed to decode the response: %w", template, err)
	}
	return v, nil
}
