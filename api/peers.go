package api

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/directory"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/instance"
	"github.com/nexixai/agentos/peer/local"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy"
)

// Federation provides what the federation listener needs to know about other organisations, and what it reports to them.
type Federation struct {
	// Active returns the active peering with a trust domain, or an error that says why this domain isn't served now.
	Active func(ctx context.Context, trustDomain string) (registry.Peering, error)
	// Members returns the federation addresses (HOST:PORT) of this cluster's nodes.
	Members func() []string
	// Nodes returns the stack ids of this cluster's nodes.
	Nodes func() []string
	// CAs returns this organisation's CAs, which peers are told. It returns nil while this cluster couldn't
	// follow a peer that replaces its own CA. CAs may be nil.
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
	AdmitInstance(ctx context.Context, peeringID, stackID, instanceID string, issuer []byte) error
	SeenDuplicates(p *registry.Peering) []string
}

// nameInstance adds this process's instance id to the response. A node that has lost its cluster
// doesn't claim its identity, which the cluster may have given to another process.
func (s *Server) nameInstance(header http.Header) {
	if f := s.o.Federation; f != nil && f.InstanceID != "" && (f.Connected == nil || f.Connected() == nil) {
		header.Set(instance.Header, f.InstanceID)
	}
}

// admitPeer authenticates the node that calls the federation listener, and determines on whose behalf it acts.
func (c *call) admitPeer() error {
	if c.route != nil && c.route.Open {
		return nil
	}
	if by := local.CallerOf(c.Context()); by != nil {
		return c.admitLocal(by)
	}
	if c.Request.TLS == nil || len(c.Request.TLS.PeerCertificates) == 0 || c.s.o.Federation == nil {
		return fault.New(fault.Unauthorized, "This endpoint requires a TLS client certificate from a paired organisation.")
	}
	leaf := c.Request.TLS.PeerCertificates[0]
	who, err := trust.IDOf(leaf)
	if err != nil || time.Now().After(leaf.NotAfter) { // it has expired since the connection was opened
		return fault.New(fault.Unauthorized, "The TLS client certificate is invalid or has expired.").Because(err)
	}
	p := &request.CallingPeer{ID: who}
	if p.Peering, err = c.s.o.Federation.Active(c.Context(), who.TrustDomain); err != nil {
		return err
	}
	c.Peer = p
	if err := c.checkClusters(&p.Peering); err != nil {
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
func (c *call) admitInstance(p *request.CallingPeer) error {
	instances := c.s.o.Federation.Instances
	if instances == nil {
		return nil
	}

	issuer := c.Request.TLS.PeerCertificates[0].AuthorityKeyId
	err := instances.AdmitInstance(c.Context(), p.Peering.ID, p.ID.Name, c.Request.Header.Get(instance.Header), issuer)
	if c.route.Node && c.Request.Method == http.MethodGet {
		if seen := instances.SeenDuplicates(&p.Peering); len(seen) > 0 {
			c.Writer.Header().Set(instance.DuplicatesHeader, strings.Join(seen, ", "))
		}
	}
	return err
}

// actForTenant verifies the forward token. The caller gets only those rights that its own side claims and this side grants.
func (c *call) actForTenant(p *request.CallingPeer) error {
	if len(c.Request.Header.Values("X-API-Key")) > 0 {
		return fault.Invalid("X-API-Key",
			"This endpoint is for peers and does not accept API keys; remove the X-API-Key header, or use the node's API address.")
	}
	token, err := credential(c.Request.Header)
	if err != nil {
		return err
	}
	own := c.s.o.About.ClusterID
	verify := trust.VerifyForward
	if c.Request.Method == http.MethodGet {
		verify = c.s.reads.Verify
	}
	p.Claims, err = verify(token, c.Request.TLS.PeerCertificates[0], own, time.Now())
	if err != nil {
		return err
	}
	if slices.Contains(p.Claims.Via(), own) {
		return fault.New(fault.LoopDetected, "Forwarding loop detected: the request has already passed through this cluster.")
	}
	if via := p.Claims.Via(); via[len(via)-1] != p.Peering.ClusterID {
		return fault.New(fault.Forbidden,
			"Request refused: the calling cluster's id differs from the id recorded in the peering.").With("reason", registry.OtherCluster)
	}
	if want := c.Request.Header.Values("X-Tenant-Id"); len(want) > 1 || len(want) == 1 && want[0] != p.Claims.TenantID {
		return fault.New(fault.Forbidden, "The X-Tenant-Id header must match the tenant in the bearer token.").With("field", "X-Tenant-Id")
	}
	p.Scopes = p.Claims.Scopes
	tenantID, err := c.callerTenant(p)
	if err != nil {
		return err
	}
	return c.ActAs(tenantID)
}

// callerTenant returns the tenant at the peer for which it calls. If its token doesn't name the tenant, it
// is found in what the call is about: a run that was forwarded before, or the runs that the peer executes for the token's tenant.
// It is "" if there is nothing to find it in, as for a run that is only just arriving.
func (c *call) callerTenant(p *request.CallingPeer) (string, error) {
	ours := p.Claims.TenantID
	if p.Claims.CallerTenantID != "" {
		return p.Claims.CallerTenantID, nil
	}
	if runID := c.Params.ByName("run_id"); runID != "" {
		return c.s.o.Executor.Sender(c.Context(), p.Peering.ID, ours, runID)
	}
	if executor, ok := p.Peering.Import(ours); ok && c.route.Scope == tenancy.EventsIngest {
		if grant, ok := p.Peering.Export(executor.TenantID); ok && grant.LocalTenantID == ours {
			return grant.TenantID, nil
		}
	}
	return "", nil
}

// ActAs gives the call the rights that the peer has when it calls for its tenant tenantID.
func (c *call) ActAs(tenantID string) error {
	c.Peer.TenantID = tenantID
	auth, err := c.s.authOf(c.Context(), c.Peer, c.route)
	if err != nil {
		return err
	}
	auth.Session = &tenancy.SessionInfo{IP: c.SourceIP(), UserAgent: c.source().UserAgent}
	c.Auth = auth
	return nil
}

// bringsData reports whether a peer's call can carry a tenant's data. The others must work even after
// the grant's data class was lowered, or the runs that are open then would be lost.
func bringsData(r *Route) bool {
	return r.Method != "GET" && !strings.HasSuffix(r.Template, ":cancel") && !strings.HasSuffix(r.Template, ":conclude")
}

// authOf returns the current rights of a forwarded principal.
func (s *Server) authOf(ctx context.Context, p *request.CallingPeer, route *Route) (*tenancy.Auth, error) {
	// A caller without a grant for the tenant must not learn whether the tenant exists.
	refused := fault.New(fault.Forbidden,
		"There is no grant for your organisation in the target tenant; ask the executor's administrator to create a grant.")
	grant, ok := p.Peering.ExportInto(p.Claims.TenantID, p.TenantID, route.Scope)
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
	class, ok := tenancy.ClassRank(p.Claims.PolicyContext.DataClassification)
	most, _ := tenancy.ClassRank(grant.MaxDataClassification)
	if !ok || grant.MaxDataClassification != "" && class > most && bringsData(route) {
		return nil, fault.New(fault.Forbidden, "The grant does not allow the run's data class; the highest class allowed is %s.",
			grant.MaxDataClassification).With("field", "policy_context.data_classification")
	}
	return &tenancy.Auth{
		TenantID: grant.LocalTenantID, HomeTenantID: grant.LocalTenantID,
		Principal: tenancy.Principal{ID: p.Claims.Subject + "@" + p.ID.TrustDomain, Type: tenancy.Service},
		Scopes:    grant.Rights(p.Scopes), PolicyContext: p.Claims.PolicyContext,
	}, nil
}

// admitLocal is admitPeer for a call between two tenants of this cluster.
func (c *call) admitLocal(by *local.Caller) (err error) {
	p := &request.CallingPeer{ID: by.ID, Claims: by.Claims, Local: by}
	if p.Peering, err = by.Peering(); err != nil {
		return err
	}
	if c.Peer = p; c.route == nil || c.route.Node {
		return nil
	}
	p.Scopes = p.Claims.Scopes
	return c.ActAs(p.Claims.CallerTenantID)
}

// checkClusters refuses a peer's call from or to another cluster than those of the peering.
// The headers are optional, because tokens name the clusters too.
func (c *call) checkClusters(p *registry.Peering) error {
	own, f := c.s.o.About.ClusterID, c.s.o.Federation
	from, to := c.Request.Header.Get(registry.FromClusterHeader), c.Request.Header.Get(registry.ToClusterHeader)
	if from == "" && to == "" || from == p.ClusterID && to == own {
		return nil
	}
	addresses := request.CommaList(c.Request.Header.Values(directory.AddressesHeader))
	if f.RecordMismatch != nil {
		f.RecordMismatch(p.ID, registry.PeerView{ClusterID: from, PairedWith: to}, addresses)
	}
	c.Writer.Header().Set("Connection", "close") // behind a load balancer, the next call then tells another node
	return fault.New(fault.Unauthorized,
		"Cluster id mismatch: this peering only accepts requests from cluster %s to cluster %s.",
		p.ClusterID, own).
		With("reason", registry.OtherCluster).With("cluster_id", own).With("paired_with", p.ClusterID).
		With("replaced", p.Replaced(from))
}
