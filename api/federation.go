package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/check"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/instance"
	"github.com/nexixai/agentos/peer/introduction"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/local"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// forwardBodySize is the maximum body size for a run that a peer forwards, in bytes: the create request, and the journal so far.
const forwardBodySize = 2 << 20

// Federation provides what the federation listener needs to know about other organisations, and what it reports to them.
type Federation struct {
	// Active returns the active peering with a trust domain, or an error that says why this domain isn't served now.
	Active func(ctx context.Context, trustDomain string) (registry.Peering, error)
	// Members returns the federation addresses (HOST:PORT) of this cluster's nodes.
	Members func() []string
	// Nodes returns the stack ids of this cluster's nodes.
	Nodes func() []string
	// CAs returns this organisation's CAs, which peers are told. It returns nil while this cluster couldn't follow a peer that replaces its own.
	// CAs may be nil.
	CAs func() *registry.PeerCAs
	// Load reports whether this node takes new runs, and how many it could start immediately.
	Load func() (ready bool, freeSlots int)
	// RecordMismatch is called for a node that is refused because of the cluster ids in its call; it may be nil.
	RecordMismatch func(peeringID string, v registry.PeerView, addresses []string)
	// Connected returns an error if this node has had no contact with its cluster for so long that what it knows about peerings and
	// tenants may be outdated. If Connected is nil, the node always counts as in contact.
	Connected func() error
	// RecordContact is called with the peering of a node that has just requested this node's info, and with the federation addresses
	// that it has named for its own cluster; it may be nil.
	RecordContact func(peeringID string, addresses ...string)
	// RecordActivity is called if that node has said that the peering isn't idle there; it may be nil.
	RecordActivity func(peeringID string)
	// InstanceID identifies this process, and Instances tells those of peers apart. Both are optional.
	InstanceID string
	Instances  Instances
}

// Instances tells apart processes with the same identity. *directory.Directory implements it.
type Instances interface {
	AdmitInstance(ctx context.Context, peeringID, stackID, instanceID string) error
	SeenDuplicates(p *registry.Peering) []string
}

// peerNode returns a route for every admitted peer.
func peerNode(path string, serve func(*call) error) Route {
	return Route{Method: "GET", Template: path, Node: true, serve: serve}
}

// federationRoutes are the routes of the federation listener, which only serves nodes of other organisations. An Open route
// needs no certificate, a Node route is for any admitted peer. Every other route acts on behalf of a tenant, and needs a forward
// token with the route's scope. Handlers find the calling node in c.peer, and the tenant, the principal and the rights in c.auth,
// as on the other listeners.
var federationRoutes = []Route{
	{Method: "POST", Template: "/v1/federation/runs:forward", Scope: tenancy.RunsCreate, MaxBody: forwardBodySize, takes: true, serve: (*call).acceptRun},
	{Method: "POST", Template: "/v1/federation/events:ingest", Scope: tenancy.EventsIngest, MaxBody: ingestBody, serve: (*call).ingestEvents},
	at("GET", "/v1/federation/runs/{run_id}", tenancy.RunsRead, (*call).forwardedRun),
	at("GET", "/v1/federation/runs/{run_id}/events", tenancy.RunsRead, (*call).forwardedEvents),
	at("POST", "/v1/federation/runs/{run_id}:cancel", tenancy.RunsCancel, (*call).cancelForwarded).waits(unlessDiskFull),
	at("POST", "/v1/federation/runs/{run_id}:conclude", tenancy.RunsRead, (*call).concludeForwarded),
	at("POST", "/v1/federation/runs/{run_id}/calls/{tool_call_id}:resolve", tenancy.RunsRead, (*call).resolveForwarded),
	{Method: "PUT", Template: "/v1/federation/runs/{run_id}/files/{file_id}", Scope: tenancy.RunsCreate, MaxBody: file.PieceBytes, serve: (*call).receivePiece},
	at("GET", "/v1/federation/runs/{run_id}/files/{file_id}", tenancy.RunsRead, (*call).sendResult),
	{Method: "POST", Template: "/v1/federation/runs:notify", Node: true, serve: (*call).notifyRuns},
	{Method: "POST", Template: ledger.SyncPath, Node: true, MaxBody: ledger.MaxRequest, serve: (*call).syncLedger},
	{Method: "POST", Template: check.WayBackPath, Node: true, wait: never, serve: (*call).probeWayBack},
	{Method: "GET", Template: "/v1/federation/health", Open: true, serve: (*call).federationHealth},
	{Method: "POST", Template: pairing.JoinPath, Open: true, MaxBody: pairing.MaxJoinBody, serve: (*call).joinPeering},
	{Method: "POST", Template: introduction.MessagePath, Node: true, MaxBody: introduction.MaxMessage, serve: (*call).takeIntroduction},
	peerNode(introduction.CardsPath, (*call).peerCards),
	peerNode(offer.Path, (*call).publishedOffers),
	peerNode("/v1/peer/info", (*call).peerInfo),
	peerNode("/v1/federation/peer", (*call).peerInfo),
	peerNode("/v1/peer/capabilities", (*call).peerCapabilities).waits(ifPossible),
	peerNode("/v1/federation/peer/capabilities", (*call).peerCapabilities).waits(ifPossible),
}

// FederationHandler serves the federation listener. It relies on TLS having verified every certificate that a client presents.
func (s *Server) FederationHandler() http.Handler { return s.handler(s.federation) }

// federationHealth responds with the listener's health, and tells peers which process answers.
func (c *call) federationHealth() error {
	if c.r.TLS != nil && len(c.r.TLS.PeerCertificates) > 0 {
		c.s.nameInstance(c.w.Header())
	}
	return health("federation")(c)
}

// nameInstance adds this process's instance id to the response. A node that has lost its cluster
// doesn't claim its identity, which the cluster may have given to another process.
func (s *Server) nameInstance(header http.Header) {
	if f := s.o.Federation; f != nil && f.InstanceID != "" && (f.Connected == nil || f.Connected() == nil) {
		header.Set(instance.Header, f.InstanceID)
	}
}

// callingPeer is a calling node of another organisation, authenticated by the certificate of its connection.
type callingPeer struct {
	id      trust.ID
	peering registry.Peering
	// tenantID is the tenant at the peer for which it calls; "" if that isn't known.
	tenantID string
	// claims are those of the forward token; nil if the route needs no token.
	claims *trust.ForwardClaims
	// scopes are those of the forward token.
	scopes []tenancy.Scope
	// local is set instead of a certificate and a token if the caller is a tenant of this cluster.
	local *local.Caller
}

// admitPeer authenticates the node that calls the federation listener, and determines on whose behalf it acts.
func (c *call) admitPeer() error {
	if c.route != nil && c.route.Open {
		return nil
	}
	if by := local.CallerOf(c.ctx()); by != nil {
		return c.admitLocal(by)
	}
	if c.r.TLS == nil || len(c.r.TLS.PeerCertificates) == 0 || c.s.o.Federation == nil {
		return fault.New(fault.Unauthorized, "This endpoint requires a TLS client certificate from a paired organisation.")
	}
	leaf := c.r.TLS.PeerCertificates[0]
	who, err := trust.IDOf(leaf)
	if err != nil || time.Now().After(leaf.NotAfter) { // it has expired since the connection was opened
		return fault.New(fault.Unauthorized, "The TLS client certificate is invalid or has expired.").Because(err)
	}
	p := &callingPeer{id: who}
	if p.peering, err = c.s.o.Federation.Active(c.ctx(), who.TrustDomain); err != nil {
		return err
	}
	c.peer = p
	if err := c.checkClusters(&p.peering); err != nil {
		return err
	}
	if c.route == nil {
		return nil
	}
	if connected := c.s.o.Federation.Connected; connected != nil {
		if err := connected(); err != nil {
			return err
		}
	}
	if err := c.admitInstance(p); err != nil || c.route.Node {
		return err
	}
	return c.actForTenant(p)
}

// admitInstance refuses a second process with the identity of a peer's node, and tells polling nodes of
// the duplicates that this node has seen.
func (c *call) admitInstance(p *callingPeer) error {
	instances := c.s.o.Federation.Instances
	if instances == nil {
		return nil
	}
	err := instances.AdmitInstance(c.ctx(), p.peering.ID, p.id.Name, c.r.Header.Get(instance.Header))
	if c.route.Node && c.r.Method == http.MethodGet {
		if seen := instances.SeenDuplicates(&p.peering); len(seen) > 0 {
			c.w.Header().Set(instance.DuplicatesHeader, strings.Join(seen, ", "))
		}
	}
	return err
}

// actForTenant verifies the forward token. The caller gets only those rights that its own side claims and this side grants.
func (c *call) actForTenant(p *callingPeer) error {
	if len(c.r.Header.Values("X-API-Key")) > 0 {
		return fault.Invalid("X-API-Key",
			"This endpoint is for peers and does not accept API keys; remove the X-API-Key header, or use the node's API address.")
	}
	token, err := credential(c.r.Header)
	if err != nil {
		return err
	}
	own := c.s.o.About.ClusterID
	verify := trust.VerifyForward
	if c.r.Method == http.MethodGet {
		verify = c.s.reads.Verify
	}
	p.claims, err = verify(token, c.r.TLS.PeerCertificates[0], own, time.Now())
	if err != nil {
		return err
	}
	if slices.Contains(p.claims.Via(), own) {
		return fault.New(fault.LoopDetected, "Forwarding loop detected: the request has already passed through this cluster.")
	}
	if via := p.claims.Via(); via[len(via)-1] != p.peering.ClusterID {
		return fault.New(fault.Forbidden,
			"Request refused: the calling cluster's id differs from the id recorded in the peering.").With("reason", registry.OtherCluster)
	}
	if want := c.r.Header.Values("X-Tenant-Id"); len(want) > 1 || len(want) == 1 && want[0] != p.claims.TenantID {
		return fault.New(fault.Forbidden, "The X-Tenant-Id header must match the tenant in the bearer token.").With("field", "X-Tenant-Id")
	}
	p.scopes = p.claims.Scopes
	tenantID, err := c.callerTenant(p)
	if err != nil {
		return err
	}
	return c.actAs(tenantID)
}

// callerTenant returns the tenant at the peer for which it calls. If its token doesn't name the tenant, it
// is found in what the call is about: a run that was forwarded before, or the runs that the peer executes for the token's tenant.
// It is "" if there is nothing to find it in, as for a run that is only just arriving.
func (c *call) callerTenant(p *callingPeer) (string, error) {
	ours := p.claims.TenantID
	if p.claims.CallerTenantID != "" {
		return p.claims.CallerTenantID, nil
	}
	if runID := c.params.ByName("run_id"); runID != "" {
		return c.s.o.Executor.Sender(c.ctx(), p.peering.ID, ours, runID)
	}
	if executor, ok := p.peering.Import(ours); ok && c.route.Scope == tenancy.EventsIngest {
		if grant, ok := p.peering.Export(executor.TenantID); ok && grant.LocalTenantID == ours {
			return grant.TenantID, nil
		}
	}
	return "", nil
}

// actAs gives the call the rights that the peer has when it calls for its tenant tenantID.
func (c *call) actAs(tenantID string) error {
	c.peer.tenantID = tenantID
	auth, err := c.s.authOf(c.ctx(), c.peer, c.route)
	if err != nil {
		return err
	}
	auth.Session = &tenancy.SessionInfo{IP: c.sourceIP(), UserAgent: c.source().UserAgent}
	c.auth = auth
	return nil
}

// bringsData reports whether a peer's call can carry a tenant's data. The others must work even after
// the grant's data class was lowered, or the runs that are open then would be lost.
func bringsData(r *Route) bool {
	return r.Method != "GET" && !strings.HasSuffix(r.Template, ":cancel") && !strings.HasSuffix(r.Template, ":conclude")
}

// authOf returns the current rights of a forwarded principal.
func (s *Server) authOf(ctx context.Context, p *callingPeer, route *Route) (*tenancy.Auth, error) {
	// A caller without a grant for the tenant must not learn whether the tenant exists.
	refused := fault.New(fault.Forbidden,
		"There is no grant for your organisation in the target tenant; ask the executor's administrator to create a grant.")
	grant, ok := p.peering.ExportInto(p.claims.TenantID, p.tenantID, route.Scope)
	if !ok {
		return nil, refused
	}
	t, err := s.o.Tenants.Tenant(ctx, grant.LocalTenantID)
	switch {
	case fault.Is(err, fault.NotFound), err == nil && t.Status != tenancy.Active:
		gone, err := s.o.Tenants.Deleted(ctx, grant.LocalTenantID)
		if err != nil {
			return nil, err
		}
		if gone { // the caller knows of the tenant by its grant
			refused = refused.With("reason", forward.TenantDeleted)
		}
		return nil, refused
	case err != nil:
		return nil, err
	}
	class, ok := tenancy.ClassRank(p.claims.PolicyContext.DataClassification)
	most, _ := tenancy.ClassRank(grant.MaxDataClassification)
	if !ok || grant.MaxDataClassification != "" && class > most && bringsData(route) {
		return nil, fault.New(fault.Forbidden, "The grant does not allow the run's data class; the highest class allowed is %s.",
			grant.MaxDataClassification).With("field", "policy_context.data_classification")
	}
	return &tenancy.Auth{
		TenantID: grant.LocalTenantID, HomeTenantID: grant.LocalTenantID,
		Principal: tenancy.Principal{ID: p.claims.Subject + "@" + p.id.TrustDomain, Type: tenancy.Service},
		Scopes:    grant.Rights(p.scopes), PolicyContext: p.claims.PolicyContext,
	}, nil
}

// recheckIfCurrent is again for a call that has nothing to deliver until the cluster has done something. It
// also fails while this node is behind.
func (c *call) recheckIfCurrent() (func(context.Context) error, error) {
	allowed, err := c.recheck()
	behind := c.s.o.Behind
	return func(ctx context.Context) error { return cmp.Or(allowed(ctx), behind()) }, cmp.Or(err, behind())
}

// recheck returns a function that checks the caller's rights again while a stream is open.
func (c *call) recheck() (func(context.Context) error, error) { return c.recheckScope(c.served.Scope) }

// recheckScope is like again, for another scope than the route's.
func (c *call) recheckScope(scope tenancy.Scope) (func(context.Context) error, error) {
	s, auth, source, route := c.s, c.auth, c.source(), c.route
	if p := c.peer; p != nil {
		opened := *p
		return func(ctx context.Context) error {
			now := opened
			var err error
			if now.local != nil {
				now.peering, err = now.local.Peering()
			} else {
				now.peering, err = s.o.Federation.Active(ctx, now.id.TrustDomain)
			}
			if err != nil {
				return err
			}
			if now.peering.ID != opened.peering.ID || now.peering.ClusterID != opened.peering.ClusterID {
				return errRevoked
			}
			rights, err := s.authOf(ctx, &now, route)
			if err == nil && !rights.Has(scope) {
				err = errRevoked
			}
			return err
		}, nil
	}
	secret, err := credential(c.r.Header)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		now, err := s.o.Tenants.Authenticate(ctx, secret, source)
		if err != nil {
			return err
		}
		if now.TenantID != auth.TenantID {
			if now, err = s.o.Tenants.ActFor(now, auth.TenantID); err != nil {
				return err
			}
		}
		if !now.Has(scope) || !ownership.Sees(now, auth.Owner()) {
			return errRevoked
		}
		return nil
	}, nil
}
