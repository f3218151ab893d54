package client

import (
	"context"
	"net/http"
	"time"
)

// Peering is the relationship with a cluster of another organisation.
type Peering struct {
	ID           string `json:"peering_id"`
	Organization string `json:"organization"` // theirs; "" until the invitation is accepted, like the next two
	TrustDomain  string `json:"trust_domain"`
	ClusterID    string `json:"cluster_id"`
	State        string `json:"state"` // invited, active, suspended or revoked
	// Fingerprints are the SHA-256 hashes of both sides' CA certificates, for people to compare.
	Fingerprints struct {
		Ours   string `json:"ours"`
		Theirs string `json:"theirs"`
	} `json:"fingerprints"`
	// OurCARetired says that Fingerprints.Ours is that of a retired CA, which the other side still accepts.
	OurCARetired bool `json:"our_ca_retired,omitempty"`

	Exports   []Grant   `json:"exports"` // what they may do here
	Imports   []Grant   `json:"imports"` // what we may do there
	Addresses []string  `json:"addresses"`
	Gossip    bool      `json:"gossip"`
	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`
	// InvitationExpiresAt is nil once the invitation has been accepted or withdrawn.
	InvitationExpiresAt *time.Time `json:"invitation_expires_at"`
	// Introduce is this side's consent to introductions.
	Introduce Consent `json:"introduce,omitzero"`
	// Introduction is set if this side has made an invitation that is bound to one organisation.
	Introduction *Introduction `json:"introduction,omitempty"`
	// FormerClusterIDs are their clusters that ReattachPeering has replaced, the latest first.
	FormerClusterIDs []string `json:"former_cluster_ids,omitempty"`
	// Local is set if both sides are tenants of this cluster.
	Local *LocalParties `json:"local,omitempty"`
	// Pseudonymous says that the seller's suppliers get pseudonyms for the buyer of a local peering.
	Pseudonymous bool `json:"pseudonymous,omitempty"`
	// Detached says why the two sides don't accept each other's cluster, and what to do; "" if they do.
	Detached string `json:"detached,omitempty"`
	// Budgets says how much of the exports' budgets is in use. Only GetPeering sets it.
	Budgets []GrantBudgetStatus `json:"budgets,omitempty"`
}

// Grant is what one side lets the other do for one tenant.
// PutExports keeps the stored value of each field that is zero, unless Explicit names the field.
type Grant struct {
	TenantID      string `json:"tenant_id"`       // theirs
	LocalTenantID string `json:"local_tenant_id"` // ours
	// Scopes are by default runs:create, runs:read, runs:cancel and tools:invoke.
	Scopes []string     `json:"scopes,omitzero"`
	Quotas *GrantQuotas `json:"quotas,omitempty"`
	// Agents restricts the agents that may be run; an empty list allows none. A new grant must name
	// them. "*" lifts the restriction, and is read back as nil.
	Agents                []string `json:"agents,omitzero"`
	MaxDataClassification string   `json:"max_data_classification,omitempty"`
	// Journal says what the caller sees of its runs: "withheld" for results only, or "full". A new
	// grant withholds by default. In a grant that was read, "" means "full".
	Journal string `json:"journal,omitempty"`
	// DeleteOnRequest promises to carry out the buyer's deletion requests without an administrator's decision.
	DeleteOnRequest bool `json:"delete_on_request,omitempty"`
	// Explicit names the fields whose zero value is sent. Reading a grant sets it.
	Explicit GrantFields `json:"-"`
}

// GrantQuotas limit what the other side may use under one grant; nil means unlimited, 0 means none.
// A put keeps the stored limit for nil, unless Explicit names the field.
type GrantQuotas struct {
	MaxConcurrentRuns *int64 `json:"max_concurrent_runs,omitempty"`
	// Budget limits what all runs may cost per window. MaxRunCostUSD limits what one run may cost; with
	// a budget, nil means the offer's cap or a hundredth of the budget.
	Budget        *GrantBudget `json:"budget,omitempty"`
	MaxRunCostUSD *float64     `json:"max_run_cost_usd,omitempty"`
	// Explicit names the fields whose zero value is sent. Reading the quotas sets it.
	Explicit GrantQuotaFields `json:"-"`
}

// GrantBudget is an amount per calendar window, in UTC.
type GrantBudget struct {
	MaxCostUSD float64 `json:"max_cost_usd"`
	Window     string  `json:"window"` // minute, hour, day or month
	// LowerCap lowers the cap of a priced run to the rest of the budget, instead of refusing the run.
	// False leaves that to the node, whose default is true, unless Explicit names the field.
	LowerCap bool `json:"lower_cap,omitempty"`
	// Explicit names the fields whose zero value is sent. Reading a budget sets it.
	Explicit BudgetFields `json:"-"`
}

// GrantBudgetStatus is the budget of one exported grant in its current window.
type GrantBudgetStatus struct {
	TenantID string `json:"tenant_id"` // theirs
	Budget
}

// Invitation lets one other cluster pair with this one. Token is only returned on creation.
type Invitation struct {
	Peering   Peering   `json:"peering"`
	Token     string    `json:"token"`
	ExpiresAt time.Time `json:"expires_at"`
	// Warnings name addresses of this cluster that the other side probably can't dial.
	Warnings []string `json:"warnings,omitempty"`
}

// InvitePeer creates an invitation that is valid for ttl; 0 means a day. peeringID may be "".
func (c *Client) InvitePeer(ctx context.Context, peeringID string, ttl time.Duration) (*Invitation, error) {
	return c.InvitePeerAt(ctx, peeringID, ttl, "")
}

// InvitePeerAt is like InvitePeer for a cluster behind an ingress: the other side connects to url,
// unless that is "".
func (c *Client) InvitePeerAt(ctx context.Context, peeringID string, ttl time.Duration, url string) (*Invitation, error) {
	return c.CreateInvitation(ctx, NewPeering{PeeringID: peeringID, TTLSeconds: ttlSeconds(ttl), URL: url})
}

// AcceptPeer accepts another cluster's invitation. If fingerprint isn't "", the inviter's CA certificate must match it.
func (c *Client) AcceptPeer(ctx context.Context, token, fingerprint string) (*Peering, error) {
	return c.AcceptPeerAt(ctx, token, fingerprint, "")
}

// AcceptPeerAt is like AcceptPeer, but connects to url, unless that is "", instead of what the
// invitation names.
func (c *Client) AcceptPeerAt(ctx context.Context, token, fingerprint, url string) (*Peering, error) {
	return c.AcceptInvitation(ctx, NewPeering{Token: token, ExpectFingerprint: fingerprint, URL: url})
}

// NewPeering has all parameters of an invitation, or of its acceptance.
type NewPeering struct {
	// PeeringID and TTLSeconds are for CreateInvitation.
	PeeringID  string `json:"peering_id,omitempty"`
	TTLSeconds int64  `json:"ttl_seconds,omitempty"`
	// Token and ExpectFingerprint are for AcceptInvitation.
	Token             string `json:"token,omitempty"`
	ExpectFingerprint string `json:"expect_fingerprint,omitempty"`
	// URL, unless "", is that of the inviter's ingress.
	URL string `json:"url,omitempty"`
	// AllowFormerName allows an organisation that has a former peer's name, but another CA. It can then
	// read that peer's private memory.
	AllowFormerName bool `json:"allow_former_name,omitempty"`
}

// CreateInvitation is InvitePeer with all parameters.
func (c *Client) CreateInvitation(ctx context.Context, p NewPeering) (*Invitation, error) {
	return whole[Invitation](ctx, c, Request{Method: http.MethodPost, Path: "/v1/federation/peerings", Body: p})
}

// AcceptInvitation is AcceptPeer with all parameters.
func (c *Client) AcceptInvitation(ctx context.Context, p NewPeering) (*Peering, error) {
	return request[Peering](ctx, c, Request{Method: http.MethodPost, Path: "/v1/federation/peerings", Body: p, Slow: true}, "peering")
}

// Peerings lists the peerings in all states.
func (c *Client) Peerings() *List[Peering] {
	return &List[Peering]{c: c, path: "/v1/federation/peerings", plural: "peerings"}
}

// GetPeering returns one peering. Here and in the other methods, the other organisation's name may
// take the place of the peering's id.
func (c *Client) GetPeering(ctx context.Context, peeringID string) (*Peering, error) {
	return get[Peering](ctx, c, "peering", "/v1/federation/peerings/{peering_id}", peeringID)
}

// PutExports replaces the grants for the other side; an empty list grants nothing.
func (c *Client) PutExports(ctx context.Context, peeringID string, exports []Grant) (*Peering, error) {
	sent := make([]sentGrant, len(exports))
	for i := range exports {
		sent[i] = sentGrant(exports[i])
	}

	body := map[string][]sentGrant{"exports": sent}
	return change[Peering](ctx, c, http.MethodPut, "peering", "/v1/federation/peerings/{peering_id}/exports", body, peeringID)
}

// PutAddresses replaces the addresses (HOST:PORT or URL) at which the other side's federation listeners are expected.
func (c *Client) PutAddresses(ctx context.Context, peeringID string, addresses []string) (*Peering, error) {
	return change[Peering](ctx, c, http.MethodPut, "peering", "/v1/federation/peerings/{peering_id}/addresses", map[string]any{"addresses": addresses}, peeringID)
}

// PutPeeringCA replaces the CA certificates (PEM, the one that signs first) by which the other side's nodes are verified. When the other
// organisation replaces its CA, this happens by itself.
func (c *Client) PutPeeringCA(ctx context.Context, peeringID, bundle string) (*Peering, error) {
	return change[Peering](ctx, c, http.MethodPut, "peering", "/v1/federation/peerings/{peering_id}/ca", map[string]any{"bundle": bundle}, peeringID)
}

// SuspendPeering blocks all traffic in both directions until ResumePeering.
func (c *Client) SuspendPeering(ctx context.Context, peeringID string) (*Peering, error) {
	return change[Peering](ctx, c, http.MethodPost, "peering", "/v1/federation/peerings/{peering_id}:suspend", nil, peeringID)
}

// ResumePeering reactivates a suspended peering.
func (c *Client) ResumePeering(ctx context.Context, peeringID string) (*Peering, error) {
	return change[Peering](ctx, c, http.MethodPost, "peering", "/v1/federation/peerings/{peering_id}:resume", nil, peeringID)
}

// RevokePeering ends a peering permanently, or withdraws an invitation.
func (c *Client) RevokePeering(ctx context.Context, peeringID string) error {
	return c.remove(ctx, "/v1/federation/peerings/{peering_id}", peeringID)
}

// Reattachment names the cluster that ReattachPeering confirms.
type Reattachment struct {
	ClusterID string `json:"cluster_id"`
	// Unseen accepts an id that the other organisation hasn't shown to the server.
	Unseen bool `json:"unseen,omitempty"`
}

// ReattachPeering confirms the cluster that the other organisation has after a restore. Grants,
// offers and routes stay; open runs between the two fail. With the present cluster id, it only
// begins new ledgers in place of stopped ones.
func (c *Client) ReattachPeering(ctx context.Context, peeringID string, r Reattachment) (*Peering, error) {
	const path = "/v1/federation/peerings/{peering_id}:reattach"
	return change[Peering](ctx, c, http.MethodPost, "peering", path, r, peeringID)
}

// CheckOptions say what CheckPeering tests. The zero value tests the whole peering.
type CheckOptions struct {
	// StackID restricts the check to the address of one of the peer's nodes.
	StackID string `json:"stack_id,omitempty"`
	// AgentID is an agent of the peer to run, too.
	AgentID string `json:"agent_id,omitempty"`
	// LocalTenantID is our tenant whose grant the check's runs use.
	LocalTenantID string `json:"local_tenant_id,omitempty"`
}

// PeeringCheck is the result of CheckPeering. A skipped step counts neither as passed nor as failed.
type PeeringCheck struct {
	PeeringID    string      `json:"peering_id"`
	Organization string      `json:"organization"`
	Passed       int         `json:"passed"`
	Failed       int         `json:"failed"`
	Skipped      int         `json:"skipped"`
	TookMS       float64     `json:"took_ms"`
	Steps        []CheckStep `json:"steps"`
}

// CheckStep is one test of a PeeringCheck. Reason and Address may contain a peer's text.
type CheckStep struct {
	Group    string  `json:"group"` // path, agreement or behavior
	Name     string  `json:"name"`
	Status   string  `json:"status"`   // ok, failed or skipped
	Member   string  `json:"member"`   // the node that made the test
	Protocol string  `json:"protocol"` // tcp, websocket or tunnel
	Address  string  `json:"address"`
	TookMS   float64 `json:"took_ms"`
	Reason   string  `json:"reason"`
	Remedy   string  `json:"remedy"` // set if the step failed or warns
	Warning  bool    `json:"warning,omitempty"`
}

// CheckPeering lets the cluster test a peering, which takes up to 30 seconds. peering is its id, or
// the other organisation's name. Failed steps are part of the result, not an error.
func (c *Client) CheckPeering(ctx context.Context, peering string, o CheckOptions) (*PeeringCheck, error) {
	r, err := at(http.MethodPost, "/v1/federation/peerings/{peering_id}:check", o, peering)
	if err != nil {
		return nil, err
	}
	r.Slow = true
	return request[PeeringCheck](ctx, c, r, "check")
}

// LocalParties are the two tenants of a local peering.
type LocalParties struct {
	SellerTenantID string `json:"seller_tenant_id"`
	BuyerTenantID  string `json:"buyer_tenant_id"`
	// Customer says that an offer has created the buyer.
	Customer bool `json:"customer,omitempty"`
}
