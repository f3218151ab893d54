package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Health is a service's response to a health check.
type Health struct {
	Status  string `json:"status"`
	Service string `json:"service"`
	Version string `json:"version"`
}

// Health checks the health of Stack A.
func (c *Client) Health(ctx context.Context) (*Health, error) { return c.health(ctx, "/v1/health") }

// HealthB checks the health of Stack B.
func (c *Client) HealthB(ctx context.Context) (*Health, error) {
	return c.health(ctx, "/stack-b/v1/health")
}

// HealthFederation checks the health of the federation.
func (c *Client) HealthFederation(ctx context.Context) (*Health, error) {
	return c.health(ctx, "/v1/federation/health")
}

func (c *Client) health(ctx context.Context, path string) (*Health, error) {
	return whole[Health](ctx, c, Request{Method: http.MethodGet, Path: path})
}

// Readiness says whether a node can take work, with the state of each dependency.
type Readiness struct {
	Status       string            `json:"status"`       // ready, drained (by an operator), not_ready, or draining (the node is stopping)
	Dependencies map[string]string `json:"dependencies"` // by name: "ok", or what is wrong
}

// Ready reports whether the node can take work.
func (r *Readiness) Ready() bool { return r.Status == "ready" }

// Drained reports whether the only reason why the node takes no work is that an operator has drained it.
func (r *Readiness) Drained() bool { return r.Status == "drained" }

// Ready asks whether the node can take work. A node that isn't ready is not an error. Ready never retries, whatever
// Options.Retries says.
func (c *Client) Ready(ctx context.Context) (*Readiness, error) {
	once := *c
	once.o.Retries = -1
	a, err := once.Do(ctx, Request{Method: http.MethodGet, Path: "/readyz"})
	if a == nil {
		return nil, err
	}
	r := new(Readiness)
	if json.Unmarshal(a.Body, r) == nil && r.Status != "" {
		return r, nil
	}
	return nil, err
}

// Peer is a node's description of itself.
type Peer struct {
	StackID     string   `json:"stack_id"`
	Environment string   `json:"environment"`
	Region      string   `json:"region"`
	APIVersions []string `json:"api_versions"`
	Endpoints   struct {
		StackA     string `json:"stack_a_base_url"`
		StackB     string `json:"stack_b_base_url"`
		Federation string `json:"federation_base_url"`
	} `json:"endpoints"`
	Build struct {
		Version   string `json:"version"`
		GitSHA    string `json:"git_sha"`
		Timestamp string `json:"timestamp"`
	} `json:"build"`
	Organization string `json:"organization"`
	TrustDomain  string `json:"trust_domain"`
	ClusterID    string `json:"cluster_id"`
	StoreEpoch   string `json:"store_epoch"`
}

// PeerInfo returns a node's description of itself.
func (c *Client) PeerInfo(ctx context.Context) (*Peer, error) {
	return get[Peer](ctx, c, "peer", "/v1/peer/info")
}

// Capabilities describe what a node offers the caller.
type Capabilities struct {
	// Supports may gain features; one that isn't listed is not supported.
	Supports map[string]bool  `json:"supports"`
	Limits   map[string]int64 `json:"limits"`
	Models   struct {
		Tiers            []string `json:"tiers"`
		Backends         []string `json:"backends"`
		MaxContextTokens int64    `json:"max_context_tokens"`
	} `json:"models"`
	Agents []struct {
		ID      string `json:"agent_id"`
		Version string `json:"version"`
	} `json:"agents"`
	Tools []struct {
		ID string `json:"tool_id"`
	} `json:"tools"`
	// Grants are what the caller's organisation may do there, in the form in which the other side defines them. They are only set
	// in a peer's capabilities.
	Grants []Grant `json:"grants"`
	// Offers are the peer's offers to the caller's tenant, or to all tenants for a platform administrator.
	Offers []OfferSummary `json:"offers,omitempty"`
	// MissingAgents are those that a peer's grant names, but whose runs the peer would refuse.
	MissingAgents []MissingAgent `json:"missing_agents,omitempty"`
	// Contract is the range of wire contract versions that the node supports.
	Contract struct {
		Min string `json:"min"`
		Max string `json:"max"`
	} `json:"contract"`
	// Digest is a hash of all other fields.
	Digest string `json:"digest"`
	// AgentsOmittedFor are our tenants whose agents are too many to be listed in Agents.
	AgentsOmittedFor []string `json:"agents_omitted_for,omitempty"`
	// RoutedAgents are further agents whose runs the node forwards; "*" stands for all others.
	RoutedAgents     []string          `json:"routed_agents,omitempty"`
	ExhaustedBudgets []ExhaustedBudget `json:"exhausted_budgets,omitempty"`
}

// ExhaustedBudget names a tenant whose grant admits no more runs until its budget is reset.
type ExhaustedBudget struct {
	TenantID string    `json:"tenant_id"`
	ResetsAt time.Time `json:"resets_at"`
}

// PeerCapabilities returns what a node offers.
func (c *Client) PeerCapabilities(ctx context.Context) (*Capabilities, error) {
	return get[Capabilities](ctx, c, "capabilities", "/v1/peer/capabilities")
}

// Backend is a model backend and its health.
type Backend struct {
	Name    string `json:"name"`
	Healthy bool   `json:"healthy"`
	Reason  string `json:"reason"`
	// Kind is the service or the software of its server, or "builtin".
	Kind string `json:"kind"`
}

// Backends lists the model backends.
func (c *Client) Backends() *List[Backend] {
	return &List[Backend]{c: c, path: "/v1/admin/backends", plural: "backends"}
}

// BriefBackends is Backends with the results of recent probes, for callers that poll.
func (c *Client) BriefBackends() *List[Backend] {
	list := c.Backends()
	list.query = url.Values{"brief": {"true"}}
	return list
}

// Usage returns a summary of what the tenant spent.
func (c *Client) Usage(ctx context.Context, u UsageQuery) (*Usage, error) {
	return request[Usage](ctx, c, Request{Method: http.MethodGet, Path: "/v1/usage", Query: u.values()}, "usage")
}

// UsageCSV returns the rows of Usage as CSV, with a line of column names.
func (c *Client) UsageCSV(ctx context.Context, u UsageQuery) ([]byte, error) {
	q := u.values()
	q.Set("format", "csv")
	a, err := c.Do(ctx, Request{Method: http.MethodGet, Path: "/v1/usage", Query: q})
	if err != nil {
		return nil, err
	}
	return a.Body, nil
}

func (u *UsageQuery) values() url.Values {
	q := url.Values{}
	set(q, "tenant_id", u.TenantID)
	set(q, "window", u.Window)
	set(q, "from", stamp(u.From))
	set(q, "to", stamp(u.To))
	set(q, "group_by", strings.Join(u.GroupBy, ","))
	return q
}

func stamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}

// AuditRecord is one action or refusal, linked into its tenant's hash chain.
type AuditRecord struct {
	ID            string         `json:"audit_id"`
	Sequence      uint64         `json:"sequence"`
	Time          time.Time      `json:"time"`
	TenantID      string         `json:"tenant_id"`
	Principal     string         `json:"principal"`
	Action        string         `json:"action"`
	Resource      string         `json:"resource"`
	Outcome       string         `json:"outcome"` // "ok", or an error code
	CorrelationID string         `json:"correlation_id"`
	Peer          string         `json:"peer"`
	Policy        string         `json:"policy"`
	Details       map[string]any `json:"details"`
	Count         int            `json:"count"` // above 1: the number of equal refusals that this record stands for
	PrevHash      string         `json:"prev_hash"`
	Hash          string         `json:"hash"`
}

// AuditHead is the newest link of a chain. Page.Beside returns it as "head".
type AuditHead struct {
	Sequence uint64 `json:"sequence"`
	Hash     string `json:"hash"`
}

// PlatformChain is the TenantID with which a platform admin requests the platform's own chain.
const PlatformChain = "platform"

// AuditFilter selects audit records; zero fields don't filter.
type AuditFilter struct {
	// TenantID selects the chain; "" means that of the key's own tenant.
	TenantID string
	Action   string
	From, To time.Time // From ≤ time < To
	// Newest lists the newest records first.
	Newest bool
	// PrincipalID is who has acted.
	PrincipalID string
	// Peer is another organisation. It selects the records of the runs that were offered to that
	// organisation, and of what it has done here.
	Peer string
}

// AuditRetention is how long the records of a chain are kept.
type AuditRetention struct {
	// Chain is a tenant's id, or PlatformChain.
	Chain string `json:"chain,omitempty"`
	// RetentionMS is the period in milliseconds; nil means for ever.
	RetentionMS *int64 `json:"retention_ms"`
}

// GetAuditRetention returns how long the records of a chain are kept. An empty tenantID stands for the key's own tenant.
func (c *Client) GetAuditRetention(ctx context.Context, tenantID string) (*AuditRetention, error) {
	return get[AuditRetention](ctx, c, "audit_retention", "/v1/admin/audit/retention"+chainQuery(tenantID))
}

// PutAuditRetention changes that. It requires a platform admin.
func (c *Client) PutAuditRetention(ctx context.Context, tenantID string, r AuditRetention) (*AuditRetention, error) {
	return change[AuditRetention](ctx, c, http.MethodPut, "audit_retention", "/v1/admin/audit/retention"+chainQuery(tenantID), map[string]any{"audit_retention": r})
}

func chainQuery(tenantID string) string {
	if tenantID == "" {
		return ""
	}
	return "?" + url.Values{"tenant_id": {tenantID}}.Encode()
}

// Audit lists the records of one chain, in its order.
func (c *Client) Audit(f AuditFilter) *List[AuditRecord] {
	q := url.Values{}
	set(q, "tenant_id", f.TenantID)
	set(q, "action", f.Action)
	set(q, "principal_id", f.PrincipalID)
	set(q, "peer", f.Peer)
	set(q, "from", stamp(f.From))
	set(q, "to", stamp(f.To))
	if f.Newest {
		q.Set("order", "desc")
	}
	return &List[AuditRecord]{c: c, path: "/v1/admin/audit", plural: "records", query: q}
}
