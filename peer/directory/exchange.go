package directory

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
)

const (
	// AddressesHeader is the header in which a node that polls another organisation's names the federation listeners of its own cluster,
	// separated by commas.
	AddressesHeader = "X-AgentOS-Federation-Addresses"
	// maxNamed limits the addresses in AddressesHeader, and renameEvery how often a peer can name others.
	maxNamed    = 16
	renameEvery = 10 * time.Second
	// exchangeTimeout limits one exchange with a peer's listener.
	exchangeTimeout = 5 * time.Second
	// recheckTimeout limits the exchange that tells a dead connection from a dead node. It is short,
	// because runs are still sent to the node meanwhile.
	recheckTimeout = 2 * time.Second
	maxAnswer      = registry.MaxReport
	// exchangeTries is how often an exchange begins anew because a load balancer has led its two requests to different nodes.
	exchangeTries = 3
	// searchesPerNode limits the connections that are opened to meet the other nodes behind a load balancer.
	searchesPerNode = 4
)

// exchange asks which node answers and what it can do.
func (p *poller) exchange(ctx context.Context, timeout time.Duration) (*answer, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for tries := 1; ; tries++ {
		a, err := p.identify(ctx)
		if err == nil {
			a, err = p.inquire(ctx)
		}
		if a != nil {
			p.recordDuplicates(a.head)
		}
		if errors.Is(err, errDuplicate) && p.d.o.Refused != nil {
			p.d.o.Refused()
		}
		if err == nil {
			err = p.admitAnswering(ctx, a)
		}
		switch {
		case !errors.Is(err, link.ErrOtherNode):
			return a, p.diagnose(err)
		case tries == exchangeTries:
			return nil, fault.New(fault.Unavailable, "The node at %s reports the name %.64q, which does not match its certificate.",
				carrier.Describe(p.address), p.stackID).Because(err)
		}
	}
}

// identify asks the listener which node it is. Any node of the peering's cluster will do.
func (p *poller) identify(ctx context.Context) (*answer, error) {
	var who struct {
		Peer registry.Info `json:"peer"`
	}
	head := http.Header{}
	p.d.mu.Lock()
	head.Set(IdleHeader, strconv.FormatBool(p.r.idleHere()))
	p.d.mu.Unlock()
	if ours := slices.Sorted(slices.Values(p.d.o.Addresses())); len(ours) > 0 { // every node names the same ones
		head.Set(AddressesHeader, strings.Join(ours[:min(len(ours), maxNamed)], ", "))
	}
	a, err := p.get(ctx, link.Request{Path: "/v1/peer/info", Header: head}, "", p.infoTag, &who)
	if err != nil || a.unchanged {
		return a, err
	}
	peering := p.peering.Load()
	switch i := &who.Peer; {
	case i.TrustDomain != peering.TrustDomain || i.ClusterID != peering.ClusterID || i.Organization != peering.Organization:
		other := fault.New(fault.Unavailable,
			"The node at %s belongs to the wrong cluster: got %.64q (organisation %.64q), expected %s (organisation %s).",
			carrier.Describe(p.address), i.ClusterID, i.Organization, peering.ClusterID, peering.Organization)
		if i.TrustDomain != peering.TrustDomain || i.Organization != peering.Organization {
			return nil, other // a restore changes neither
		}
		return nil, other.Because(otherCluster{registry.PeerView{ClusterID: i.ClusterID}})
	case !id.Valid(i.StackID):
		return nil, fault.New(fault.Unavailable, "The node at %s (organisation %s) reported an invalid name.",
			carrier.Describe(p.address), peering.Organization)
	}
	p.info, p.infoTag, p.stackID = who.Peer, a.tag, who.Peer.StackID
	return a, nil
}

// inquire asks the node that identify found what it can do. The certificate must be that node's, so the connection proves what the
// node reported about itself.
func (p *poller) inquire(ctx context.Context) (*answer, error) {
	var can struct {
		Capabilities registry.Reported `json:"capabilities"`
	}
	a, err := p.get(ctx, link.Request{Path: "/v1/peer/capabilities", Header: http.Header{}, Close: p.search()}, p.stackID, p.capsTag, &can)
	if err == nil && !a.unchanged {
		p.caps, _ = can.Capabilities.Usable() // a check of the peering names what is omitted
		p.capsTag = a.tag

		p.issuer = nil
		if authorities := announcedCAs(p.caps.CAs); len(authorities) > 0 {
			p.issuer = authorities[0].SubjectKeyId
		}
	}
	return a, err
}

// search reports whether the next poll should use another connection, because the cluster has nodes that have not been met. A load
// balancer may lead to one of them; over the same connection it would always lead to the same node.
func (p *poller) search() bool {
	unmet := slices.ContainsFunc(p.caps.Nodes, func(stackID string) bool {
		_, met := p.d.report(p.r, stackID)
		return !met
	})
	if !unmet {
		p.searches = 0
	} else if p.searches < searchesPerNode*len(p.caps.Nodes) {
		p.searches++
		return true
	}
	return false
}

// get makes a request to the node stackID, or to any if that is "". With a tag, the request is conditional.
func (p *poller) get(ctx context.Context, r link.Request, stackID, tag string, v any) (*answer, error) {
	if tag != "" {
		r.Header.Set("If-None-Match", tag)
	}
	return get(ctx, p.d.o.Links, link.Target{PeeringID: p.peering.Load().ID, Address: p.address, StackID: stackID}, r, v)
}

// need returns the features that a peer must have to be used at all, which no peer can negotiate
// away. Everything else that we support is requested as optional.
func need(ours negotiation.Offer) negotiation.Need {
	n := negotiation.Need{Required: []string{"tenant_isolation"}}
	for name, supported := range ours.Supports {
		if supported {
			n.Optional = append(n.Optional, name)
		}
	}
	return n
}

// store negotiates, and stores the peer's report if it has news. a is the answer that it came with.
func (p *poller) store(ctx context.Context, a *answer, writes *rate.Limiter) error {
	h := registry.Report{PeeringID: p.peering.Load().ID, StackID: p.stackID, Address: p.address, Info: p.info, Capabilities: p.caps}
	ours := p.d.o.Offer()
	h.Agreement = negotiation.Negotiate(ours, negotiation.Offer{
		APIVersions: p.info.APIVersions, Contract: p.caps.Contract, Supports: p.caps.Supports, Limits: p.caps.Limits,
	}, need(ours))
	if !p.d.hasNews(p.r, h, a.stale()) || !writes.Allow() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	if _, _, err := p.d.o.Commands.Put.Do(ctx, p.d.o.Store, "", h); err != nil {
		if fault.Is(err, fault.Unavailable) { // no leader at the moment: the next exchange tries again
			p.d.log.Debug("failed to store peer report; will retry", zap.Error(err))
			return nil
		}
		return fmt.Errorf("directory: failed to store the capabilities of peer node %s: %w", h.StackID, err)
	}
	p.awaitReport(ctx, func() bool {
		kept, _ := p.d.report(p.r, h.StackID)
		return kept.Same(&h)
	})
	return nil
}

// answer is the part of a response other than its body.
type answer struct {
	unchanged bool // not modified: the data we have is current
	tag       string
	head      http.Header
}

// load returns how busy the node is, according to the response headers. If they don't report free slots, the node is assumed to
// be idle.
func (a *answer) load(caps *registry.Capabilities) (ready bool, free int) {
	ready = a.head.Get("X-AgentOS-Ready") != "false"
	free, err := strconv.Atoi(a.head.Get("X-AgentOS-Free-Slots"))
	if err != nil && caps != nil {
		free = int(min(max(caps.Limits["max_concurrent_runs"], 1), 1<<20))
	}
	return ready, max(free, 0)
}

// stale reports whether the node says that its view of its cluster may be out of date.
func (a *answer) stale() bool { return a.head.Get("X-AgentOS-Stale") == "true" }

// get makes one GET request, which may be conditional, and decodes the answer into v. r has a Header.
// For an unexpected status, it returns both the answer and an error.
func get(ctx context.Context, links Links, to link.Target, r link.Request, v any) (*answer, error) {
	r.Method, r.MaxResponse = http.MethodGet, maxAnswer
	r.Header.Set("Accept", "application/json")
	resp, err := links.Do(ctx, to, r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	a := &answer{tag: resp.Header.Get("ETag"), head: resp.Header}
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, fault.New(fault.Unavailable, "The response from %s to GET %s was interrupted: %v.",
			carrier.Describe(to.Address), r.Path, err).Because(err)
	}
	switch resp.StatusCode {
	case http.StatusNotModified:
		if r.Header.Get("If-None-Match") == "" {
			return nil, errors.New("directory: unexpected HTTP 304 for an unconditional request")
		}
		a.unchanged = true
		return a, nil
	case http.StatusOK:
	default:
		return a, refusal(to.Address, r.Path, resp.StatusCode, body)
	}
	if err := strictjson.Decode(body, v); err != nil {
		return nil, fault.New(fault.Unavailable, "The response from %s to GET %s is invalid: %s",
			carrier.Describe(to.Address), r.Path, carrier.Printable(fault.Describe(err))).Because(err)
	}
	return a, nil
}

// refusal returns the error for an unexpected status, with the peer's own error message if it sent one.
func refusal(address, path string, status int, body []byte) error {
	var said struct {
		Error struct {
			Code    string `json:"code"`
			Message string `json:"message"`
			Details struct {
				Reason string `json:"reason"`
				registry.PeerView
			} `json:"details"`
		} `json:"error"`
	}
	_ = strictjson.Decode(body, &said)
	err := fault.New(fault.Unavailable, "The peer at %s returned %d for GET %s: %.64s %.200s",
		carrier.Describe(address), status, path, said.Error.Code, said.Error.Message)
	switch details := &said.Error.Details; details.Reason {
	case registry.OtherCluster:
		return err.Because(otherCluster{details.PeerView})
	case duplicateIdentity:
		return err.Because(errDuplicate)
	}
	if status == http.StatusUnauthorized {
		return err.Because(errRejected)
	}
	return err
}

var errRejected = errors.New("directory: the peer doesn't accept this node's certificate")

// isRejection reports whether a poll has failed because the peer refuses this node, on a new connection or an open one.
func isRejection(err error) bool {
	path, unconnected := errors.AsType[*carrier.Error](err)
	inHandshake := unconnected && path.Failed().Remedy == carrier.RefusedRemedy
	return inHandshake || errors.Is(err, errRejected)
}

// PingResult is the result of Ping.
type PingResult struct {
	// StackID is the node that answered. Behind a load balancer, that may be another one than the one that was asked for.
	StackID      string  `json:"stack_id"`
	Organization string  `json:"organization"`
	Address      string  `json:"address"`
	TookMS       float64 `json:"took_ms"`
	Ready        bool    `json:"ready"`
	FreeSlots    int     `json:"free_slots"`
}

// Ping asks a peer for its identity now, and returns how long the answer took. See Find for the name.
func (d *Directory) Ping(ctx context.Context, name string) (*PingResult, error) {
	p, namesakes, err := d.Find(name)
	if unmet, ok := d.Unmet(name); ok && fault.Is(err, fault.NotFound) {
		p, err = unmet, nil
	}
	switch {
	case err != nil:
		return nil, err
	case len(namesakes) > 0:
		return nil, fault.Invalid("stack_id",
			"Cannot ping %s: the name matches both a member of this cluster and a peer. To ping the peer, use %s.",
			name, fault.Enumerate(namesakes)).With("candidates", namesakes)
	case p.PeeringID == "":
		return nil, fault.Invalid("stack_id",
			"Cannot ping %s: it is a member of this cluster, not a peer; use 'agentos cluster status' to check its health.", p.StackID)
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	var body struct {
		Peer registry.Info `json:"peer"`
	}
	a, err := get(ctx, d.o.Links, link.Target{PeeringID: p.PeeringID, Address: p.Address}, link.Request{Path: "/v1/peer/info", Header: http.Header{}}, &body)
	if err != nil {
		return nil, err
	}
	took := time.Since(began)
	d.RecordCall(p.PeeringID)
	ready, free := a.load(p.Capabilities)
	return &PingResult{body.Peer.StackID, p.Organization, p.Address, float64(took.Microseconds()) / 1000, ready, free}, nil
}
