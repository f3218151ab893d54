package check

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
)

// Feature is the negotiated feature of peers that have the check agent, and probe the way back.
const Feature = "check"

const (
	// checkTimeout limits a whole check, and leaves time to answer within 30 s.
	checkTimeout = 28 * time.Second
	// ProbeTimeout limits one member's probe of a peer, including the request to that member.
	ProbeTimeout = 9 * time.Second
)

// Links connects to peers. *link.Links implements it.
type Links interface {
	Do(ctx context.Context, to link.Target, r link.Request) (*http.Response, error)
	Probe(ctx context.Context, to link.Target) ([]carrier.Step, []*x509.Certificate, error)
}

// Members reaches the members of this cluster.
type Members interface {
	// Names lists the members, including this node.
	Names() []string
	// Probe calls Checker.Probe at another member.
	Probe(ctx context.Context, member string, r ProbeRequest) ([]Step, error)
}

// Options configure a Checker. All fields but Ledgers are required.
type Options struct {
	// Self describes this node.
	Self    registry.Info
	Links   Links
	Members Members
	// Peering returns the latest state of a peering.
	Peering func(ctx context.Context, peeringID string) (registry.Peering, bool)
	// Nodes lists the known nodes of a peering.
	Nodes func(peeringID string) []registry.Peer
	// Routes lists the routes of all tenants.
	Routes func() []*placement.Route
	// LacksTenant reports whether this cluster is known not to have a tenant.
	LacksTenant func(ctx context.Context, tenantID string) bool
	// Offer returns what this node supports.
	Offer func() negotiation.Offer
	// Ledgers may be nil for a cluster without any.
	Ledgers Ledgers
	// Detachment says what this node has seen of a restore of either side; it may be nil.
	Detachment func(peeringID string) registry.Detachment
	// RecordMismatch is told when a probe finds other cluster ids than the peering's; it may be nil.
	RecordMismatch func(peeringID string, v registry.PeerView, addresses []string)
}

// Checker checks peerings, and takes part in the checks of peers. It is safe for concurrent use.
type Checker struct {
	o Options

	mu     sync.Mutex
	limits map[string]*rate.Limiter // by kind of request and peering
}

// New returns a Checker.
func New(o Options) *Checker { return &Checker{o: o, limits: make(map[string]*rate.Limiter)} }

// Request says what to check. Only the first two fields are required.
type Request struct {
	PeeringID string `json:"-"`
	// Principal is who asks for the check. The peer sees it as the creator of the check's runs.
	Principal string `json:"-"`
	// StackID restricts the check to the address of one of the peer's nodes.
	StackID string `json:"stack_id"`
	// AgentID is an agent of the peer to run, too.
	AgentID string `json:"agent_id"`
	// TenantID is our tenant whose grant the runs use; "" selects any suitable grant.
	TenantID string `json:"local_tenant_id"`
}

// check is one check in progress.
type check struct {
	*Checker
	req     Request
	peering registry.Peering
	// target is a listener that this node has reached, and caps are what it has answered.
	target link.Target
	info   registry.Info
	caps   registry.Capabilities
	// omitted are the invalid grants and offers, which caps lacks.
	omitted registry.Omitted
}

// Check tests a peering. What is wrong with the peer is reported in steps; an error means that the
// request is invalid.
func (c *Checker) Check(ctx context.Context, req Request) (*Result, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	k := &check{Checker: c, req: req}
	var known bool
	if k.peering, known = c.o.Peering(ctx, req.PeeringID); !known {
		return nil, fault.New(fault.NotFound, "There is no peering %q.", req.PeeringID)
	}
	probe, err := c.probeRequest(&k.peering, req.StackID)
	if err != nil {
		return nil, err
	}
	result := &Result{PeeringID: k.peering.ID, Organization: k.peering.Organization}
	k.run(ctx, probe, result)
	result.TookMS = milliseconds(time.Since(began))
	return result, nil
}

func (k *check) run(ctx context.Context, probe ProbeRequest, result *Result) {
	skipRest := func(reason string, agreement ...Step) {
		result.add(pathGroup, skipped(reason, wayBackStep)...)
		if agreement == nil {
			agreement = skipped(reason, versionStep)
		}
		result.add(agreementGroup, append(agreement, skipped(reason, featuresStep, routesStep, grantsStep, termsStep, ledgerStep)...)...)
		result.add(behaviorGroup, skipped(reason, k.behaviorSteps()...)...)
	}
	state := k.state()
	if result.add(pathGroup, state); state.Status != OK {
		skipRest("the peering is not active")
		return
	}
	path := k.probeAll(ctx, probe)
	result.add(pathGroup, path...)
	reached := k.chooseTarget(path)
	if reached < 0 {
		k.markDetached(result)
		result.add(pathGroup, k.detachment(path)...)
		skipRest(k.unreachableReason(path))
		return
	}
	k.target = link.Target{PeeringID: k.peering.ID, Address: path[reached].Address}
	if err := k.describe(ctx); err != nil {
		skipRest("the peer's capabilities are unknown", failed(versionStep, k.askPeer(), "%s", carrier.Reason(err)))
		return
	}
	if detached := k.detachment(path); detached != nil && !k.caps.Supports[registry.ReattachFeature] {
		k.markDetached(result)
		result.add(pathGroup, detached...) // such a peer answers any cluster, and refuses only its runs
		skipRest("the peering is detached")
		return
	}
	var wayBack []Step
	var wg sync.WaitGroup
	wg.Go(func() { wayBack = k.wayBack(ctx) })
	agreement, usable := k.agreement(ctx)
	behavior := skipped("run forwarding could not be negotiated", k.behaviorSteps()...)
	if usable {
		behavior = k.behavior(ctx)
	}
	wg.Wait()
	result.add(pathGroup, wayBack...)
	result.add(agreementGroup, agreement...)
	result.add(behaviorGroup, behavior...)
}

// state tests that the peering is active at this side.
func (k *check) state() Step {
	const name = "peering"
	switch p := &k.peering; p.State {
	case registry.PeeringActive:
		return passed(name, "%s is active", p.ID)
	case registry.PeeringSuspended:
		return failed(name, "agentos peerings resume "+p.Organization, "the peering is suspended on this cluster")
	case registry.PeeringInvited:
		return failed(name, "at the other organisation: agentos peerings accept --token-file FILE",
			"the invitation has not been accepted")
	}
	return failed(name, "delete the peering on the other side too, then pair again: agentos peerings create",
		"the peering is revoked")
}

// describe asks the peer what it is and what it can do. Stored reports may be outdated.
func (k *check) describe(ctx context.Context) error {
	var body struct {
		Peer         *registry.Info     `json:"peer"`
		Capabilities *registry.Reported `json:"capabilities"`
	}
	for _, path := range []string{"/v1/peer/info", "/v1/peer/capabilities"} {
		if _, err := k.call(ctx, k.target, link.Request{Method: http.MethodGet, Path: path}, &body); err != nil {
			return err
		}
	}
	if body.Peer == nil || body.Capabilities == nil {
		return fault.New(fault.Unavailable, "the peer did not return its node info or capabilities")
	}
	k.info = *body.Peer
	k.caps, k.omitted = body.Capabilities.Usable()
	return nil
}

// atPeer returns a remedy that the other organisation has to apply.
func (k *check) atPeer(format string, args ...any) string {
	return "at " + k.peering.Organization + ": " + fmt.Sprintf(format, args...)
}

// askPeer is the remedy for a failure whose cause only the peer can see.
func (k *check) askPeer() string {
	return k.atPeer("agentos cluster status; the node logs show the cause")
}

// seeAppendix is the remedy for a response that violates the protocol.
func (k *check) seeAppendix(section string) string {
	return k.atPeer("correct the implementation; see the section %q of the Schemas Appendix", section)
}

// refusal is a peer's error response.
type refusal struct {
	status  int
	Code    fault.Code `json:"code"`
	Message string     `json:"message"`
	Details struct {
		Reason string `json:"reason"`
		Limit  any    `json:"limit"` // a name, or the figure of a budget
		registry.PeerView
	} `json:"details"`
}

func (r *refusal) Error() string {
	return fmt.Sprintf("the peer returned %d %.64s: %.300s", r.status, r.Code, r.Message)
}

// open makes a call, and returns a *refusal unless the status is 2xx. The caller must close the body.
func (c *Checker) open(ctx context.Context, to link.Target, r link.Request) (*http.Response, error) {
	r.MaxResponse = cmp.Or(r.MaxResponse, registry.MaxReport)
	resp, err := c.o.Links.Do(ctx, to, r)
	if err != nil || resp.StatusCode/100 == 2 {
		return resp, err
	}
	defer resp.Body.Close()
	var body struct {
		Error refusal `json:"error"`
	}
	if raw, err := io.ReadAll(resp.Body); err == nil {
		_ = strictjson.Decode(raw, &body) // the status alone will do
	}
	body.Error.status = resp.StatusCode
	return nil, &body.Error
}

// call makes a call, and decodes the answer into v.
func (c *Checker) call(ctx context.Context, to link.Target, r link.Request, v any) (http.Header, error) {
	resp, err := c.open(ctx, to, r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	if err == nil {
		err = strictjson.Decode(raw, v)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read the response to %s %s: %s", r.Method, r.Path, carrier.Reason(err))
	}
	return resp.Header, nil
}
