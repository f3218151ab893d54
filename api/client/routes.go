package client

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/strictjson"
)

// Route is a tenant's rule for where runs are placed. The node sets its tenant and its times. In a
// put, a protection with its zero value keeps the stored value or gets its default: see Explicit.
type Route struct {
	ID          string        `json:"route_id,omitempty"`
	TenantID    string        `json:"tenant_id,omitempty"`
	Match       RouteMatch    `json:"match"`
	Targets     []RouteTarget `json:"targets"`
	LostAfterMS int64         `json:"lost_after_ms"`
	OnLost      string        `json:"on_lost,omitempty"` // fail or replace
	CreatedAt   time.Time     `json:"created_at,omitzero"`
	UpdatedAt   time.Time     `json:"updated_at,omitzero"`
	// Redact is the id of the ruleset that redacts what is sent to another organisation, or "" for none.
	Redact string `json:"redact,omitempty"`
	// RequireReceipts keeps priced runs from peers that lack the feature receipts.
	RequireReceipts bool `json:"require_receipts,omitempty"`
	// NoClientTools withholds the client's tools, with their calls and results, from all targets
	// that aren't local.
	NoClientTools bool `json:"no_client_tools,omitempty"`
	// AdoptTimeout gives a run without a timeout the time limit of its executor's agent.
	AdoptTimeout bool `json:"adopt_timeout,omitempty"`
	// RestoreValues sends placeholders in place of redacted values, and restores them in the answers.
	RestoreValues bool `json:"restore_values,omitempty"`
	// MaxHoldMS is how long a run is held while no target can be reached; 0 holds it until its
	// deadline.
	MaxHoldMS int64 `json:"max_hold_ms,omitempty"`
	// OnFailure says what happens when a target fails runs: none, avoid or replace. A put that omits it,
	// SlowAfterMS or Sticky keeps the stored value.
	OnFailure string `json:"on_failure,omitempty"`
	// SlowAfterMS is the time after which a run counts as a failure of its target; 0 is no limit.
	SlowAfterMS *int64 `json:"slow_after_ms,omitempty"`
	// Sticky says which runs stay with one target: principal, session or user.
	Sticky string `json:"sticky,omitempty"`
	// ManagedBy is as in Agent.
	ManagedBy string `json:"managed_by,omitempty"`
	// Explicit names the fields whose zero value is sent, and turns them off. Reading a route sets it.
	Explicit RouteFields `json:"-"`
}

// RouteFields selects among the fields of a Route with the same names.
type RouteFields struct{ Redact, NoClientTools, AdoptTimeout, RestoreValues bool }

// plainRoute lacks the methods that encode and decode a Route.
type plainRoute Route

// MarshalJSON implements json.Marshaler.
func (r Route) MarshalJSON() ([]byte, error) { return encodeExplicit(plainRoute(r)) }

// UnmarshalJSON implements json.Unmarshaler. A class limit that is null or empty becomes restricted, which
// removes the limit in a put.
func (r *Route) UnmarshalJSON(text []byte) error {
	if err := decodeExplicit(text, (*plainRoute)(r)); err != nil {
		return err
	}

	var named struct {
		Targets []struct {
			MaxClass Opt[string] `json:"max_data_classification"`
		} `json:"targets"`
	}
	err := strictjson.Unmarshal(text, &named)
	for i, target := range named.Targets {
		if target.MaxClass == Some("") && !r.Targets[i].Local {
			r.Targets[i].MaxDataClassification = "restricted"
		}
	}
	return err
}

// RouteMatch says which runs a route applies to; a field that is left out matches every run. RequiredCapabilities are what each
// target has to offer.
type RouteMatch struct {
	AgentID              string            `json:"agent_id,omitempty"`
	Labels               map[string]string `json:"labels,omitempty"`
	ModelTier            string            `json:"model_tier,omitempty"`
	Region               string            `json:"region,omitempty"`
	DataClassification   string            `json:"data_classification,omitempty"`
	RequiredCapabilities []string          `json:"required_capabilities,omitempty"`
}

// RouteTarget is exactly one of a node, an organisation, or the cluster that is asked, with its share of the runs; a nil Weight
// means 1.
type RouteTarget struct {
	StackID      string `json:"stack_id,omitempty"`
	Organization string `json:"organization,omitempty"`
	Local        bool   `json:"local,omitempty"`
	Weight       *int   `json:"weight,omitempty"`
	// Terms are the accepted terms of the organisation's offer, and Pinned its details; UseOffer sets them.
	Terms  *Terms        `json:"terms,omitempty"`
	Pinned *OfferDetails `json:"pinned,omitempty"`
	ToolID string        `json:"tool_id,omitempty"` // the tool that UseOffer keeps up to date
	// BindsSchema makes the pinned output schema a term of all runs; UseOffer sets it, and a put keeps it.
	BindsSchema bool `json:"binds_schema,omitempty"`
	// SellerTenantID is set if the offer is that of another tenant of this cluster.
	SellerTenantID string `json:"seller_tenant_id,omitempty"`
	// Announced are terms that are accepted too, from their date on.
	Announced *AnnouncedTerms `json:"announced,omitempty"`
	// Redact, if set, replaces the route's ruleset for this target; "" is none.
	Redact *string `json:"redact,omitempty"`
	// MaxDataClassification is the highest class of data that is sent there; restricted sets no limit.
	// A put without it keeps the stored one, and gives a new peer internal.
	MaxDataClassification string `json:"max_data_classification,omitempty"`
}

// RedactionFor returns the ruleset that redacts what the route sends to an organisation, or "" for none.
func (r *Route) RedactionFor(organization string) string {
	for _, t := range r.Targets {
		if t.Organization == organization && t.Redact != nil {
			return *t.Redact
		}
	}
	return r.Redact
}

// MaxClassFor returns the highest data class that the route sends to an organisation, or "" without a limit.
func (r *Route) MaxClassFor(organization string) string {
	for _, t := range r.Targets {
		if t.Organization == organization && t.MaxDataClassification != "" {
			return t.MaxDataClassification
		}
	}
	return ""
}

// GetRoute returns one route.
func (c *Client) GetRoute(ctx context.Context, routeID string) (*Route, error) {
	return get[Route](ctx, c, "route", "/v1/federation/routes/{route_id}", routeID)
}

// Routes lists the tenant's routes by id.
func (c *Client) Routes() *List[Route] {
	return &List[Route]{c: c, path: "/v1/federation/routes", plural: "routes"}
}

// PutRoute creates a route, or replaces the one with this id.
func (c *Client) PutRoute(ctx context.Context, routeID string, r Route) (*Route, error) {
	return change[Route](ctx, c, http.MethodPut, "route", "/v1/federation/routes/{route_id}", map[string]Route{"route": r}, routeID)
}

// DeleteRoute removes a route; runs that it has already placed stay where they are.
func (c *Client) DeleteRoute(ctx context.Context, routeID string) error {
	return c.remove(ctx, "/v1/federation/routes/{route_id}", routeID)
}

// RouteExplain describes a run for ExplainRoute.
type RouteExplain struct {
	AgentID       string
	Context       *RunContext
	PolicyContext *PolicyContext
	// MaxCostUSD and MaxTokens are the run's limits, which another organisation has to support.
	MaxCostUSD *float64
	MaxTokens  *int64
	// Selector, if set, is the caller's own restriction on where the run may go.
	Selector *TargetSelector
	// MaxHops is the run's run_options.max_hops or, with CalledFor, that of the partner's run.
	MaxHops *int
	// CalledFor, if set, is the partner for which an agent of the tenant works when it calls the run.
	CalledFor string
}

// TargetSelector restricts where a run may go. Zero fields don't restrict.
type TargetSelector struct {
	StackID              string   `json:"stack_id,omitempty"`
	Region               string   `json:"region,omitempty"`
	Organization         string   `json:"organization,omitempty"`
	RequiredCapabilities []string `json:"required_capabilities,omitempty"`
	PreferredModelTier   string   `json:"preferred_model_tier,omitempty"`
}

// RouteExplanation says where a run would go, and why the other candidates were not chosen.
type RouteExplanation struct {
	Decision struct {
		Target  *string `json:"target"` // nil: nowhere
		RouteID *string `json:"route_id"`
	} `json:"decision"`
	// Redact is the ruleset that redacts what is sent to another organisation, or "" for none.
	Redact     string      `json:"redact,omitempty"`
	Candidates []Candidate `json:"candidates"`
	// OnLost is "replace" if the run would start again at the next target when its peer is lost.
	OnLost string `json:"on_lost,omitempty"`
	// OnFailure is "replace" if the run would start again at the next target when it fails at its peer.
	OnFailure string `json:"on_failure,omitempty"`
	// Shares are set if such a run is drawn by its own id, so that Decision is only one possible result.
	Shares []RouteShare `json:"shares,omitempty"`
	// Warnings say if the ruleset in Redact redacts nothing.
	Warnings []string `json:"warnings,omitempty"`
	// NonRedactingRulesets says the same to programs.
	NonRedactingRulesets NonRedactingRulesets `json:"non_redacting_rulesets,omitempty"`
}

// RouteShare is the part of the runs, from 0 to 1, that one of a route's targets gets.
type RouteShare struct {
	Target string  `json:"target"`
	Share  float64 `json:"share"`
}

// NonRedactingRulesets are the ids of rulesets that change nothing in what a route sends.
type NonRedactingRulesets []string

// Effective returns policyID, or "" if that ruleset redacts nothing.
func (n NonRedactingRulesets) Effective(policyID string) string {
	if slices.Contains(n, policyID) {
		return ""
	}
	return policyID
}

// NonRedactingRulesets returns the rulesets that redact nothing, among those in a response with routes,
// an explanation or a dry run.
func (a *Answer) NonRedactingRulesets() (rulesets NonRedactingRulesets) {
	a.optional("non_redacting_rulesets", &rulesets)
	return rulesets
}

// ExplainRoute returns where a run would go, without creating one.
func (c *Client) ExplainRoute(ctx context.Context, e RouteExplain) (*RouteExplanation, error) {
	run := map[string]any{"agent_id": e.AgentID}
	if e.Context != nil {
		run["context"] = e.Context
	}
	if e.PolicyContext != nil {
		run["policy_context"] = e.PolicyContext
	}
	if e.MaxHops != nil || e.MaxCostUSD != nil || e.MaxTokens != nil {
		run["run_options"] = RunOptions{MaxHops: e.MaxHops, MaxCostUSD: e.MaxCostUSD, MaxTokens: e.MaxTokens}
	}
	body := map[string]any{"run_request": run}
	if e.CalledFor != "" {
		body["called_for"] = e.CalledFor
	}
	if e.Selector != nil {
		body["target_selector"] = e.Selector
	}
	return whole[RouteExplanation](ctx, c, Request{Method: http.MethodPost, Path: "/v1/federation/routes:explain", Body: body})
}
