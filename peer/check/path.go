package check

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

const (
	clusterStep = "cluster"
	// maxAddresses limits how many addresses of a peer each member probes.
	maxAddresses = 16
	// maxClockOffset leaves a margin before the peer rejects forward tokens.
	maxClockOffset = trust.ForwardTokenLeeway / 2
)

// ProbeRequest asks a member to test its path to a peer.
type ProbeRequest struct {
	PeeringID string   `json:"peering_id"`
	Addresses []string `json:"addresses"`
}

// reached reports whether s proves that the peer's cluster answers at s.Address.
func (s *Step) reached() bool { return s.Name == clusterStep && s.Status == OK }

// chooseTarget returns the index of a step in which this node has reached the peer, or -1. Like a real
// run, it prefers a node that is ready.
func (k *check) chooseTarget(path []Step) int {
	nodes := k.o.Nodes(k.peering.ID)
	reached := func(s Step) bool { return s.Member == k.o.Self.StackID && s.reached() }
	ready := func(s Step) bool {
		return reached(s) && slices.ContainsFunc(nodes, func(n registry.Peer) bool { return n.Ready && n.Address == s.Address })
	}

	if i := slices.IndexFunc(path, ready); i >= 0 {
		return i
	}
	return slices.IndexFunc(path, reached)
}

// unreachableReason says why a node without a path to the peer tests nothing else.
func (k *check) unreachableReason(path []Step) string {
	reason := k.o.Self.StackID + " can't reach " + k.peering.Organization
	if i := slices.IndexFunc(path, func(s Step) bool { return s.reached() }); i >= 0 {
		reason += fmt.Sprintf("; runs go through %s, so repeat the check there", path[i].Member)
	}
	return reason
}

// probeRequest selects the addresses to test: that of the node stackID, or else those of the peering
// and those at which its nodes answer. The other addresses that a peer names are often internal.
func (c *Checker) probeRequest(p *registry.Peering, stackID string) (ProbeRequest, error) {
	addresses := slices.Clone(p.Addresses)
	for _, node := range c.o.Nodes(p.ID) {
		if node.StackID == stackID {
			return ProbeRequest{p.ID, []string{node.Address}}, nil
		}
		if node.Reachable && !slices.Contains(addresses, node.Address) {
			addresses = append(addresses, node.Address)
		}
	}
	if stackID != "" {
		return ProbeRequest{}, fault.New(fault.NotFound,
			"Node %q was not found in organisation %s; omit the node name to check the whole organisation.", stackID, p.Organization)
	}
	return ProbeRequest{p.ID, addresses[:min(len(addresses), maxAddresses)]}, nil
}

// concurrently returns the steps for all items, in the order of the items.
func concurrently(items []string, steps func(item string) []Step) []Step {
	results := make([][]Step, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { results[i] = steps(item) })
	}
	wg.Wait()
	return slices.Concat(results...)
}

// probeAll tests the path from every member of this cluster.
func (c *Checker) probeAll(ctx context.Context, r ProbeRequest) []Step {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout)
	defer cancel()
	steps := concurrently(c.o.Members.Names(), func(member string) []Step {
		if member == c.o.Self.StackID {
			return c.Probe(ctx, r)
		}
		steps, err := c.o.Members.Probe(ctx, member, r)
		if err == nil {
			return steps
		}
		step := failed("member", "start the member, or remove it: agentos cluster remove "+member+" --yes-really",
			"failed to query the member: %s", carrier.Reason(err))
		step.Member = member
		return []Step{step}
	})
	for i := range steps {
		s := &steps[i]
		other := slices.IndexFunc(steps, func(o Step) bool { return o.reached() && o.Address == s.Address })
		if s.Status == Failed && s.Name == string(carrier.TCP) && other >= 0 {
			s.Remedy = fmt.Sprintf("%s can reach this address: give %s the same network routes, firewall rules and --federation-proxy",
				steps[other].Member, s.Member)
		}
	}
	return steps
}

// Probe tests the path from this node to each address, over new connections.
func (c *Checker) Probe(ctx context.Context, r ProbeRequest) []Step {
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout-time.Second)
	defer cancel()
	peering, _ := c.o.Peering(ctx, r.PeeringID) // if it is unknown here, the link says so
	k := &check{Checker: c, peering: peering}
	return concurrently(r.Addresses, func(address string) []Step {
		steps := k.probe(ctx, link.Target{PeeringID: r.PeeringID, Address: address})
		for i := range steps {
			s := &steps[i]
			if s.Member, s.Protocol = c.o.Self.StackID, protocol(address); s.Address == "" {
				s.Address = address
			}
		}
		return steps
	})
}

func protocol(address string) string {
	switch {
	case address == trust.TunnelAddress:
		return "tunnel"
	case trust.IsURL(address):
		return "websocket"
	}
	return "tcp"
}

// probe tests one address, and stops at the first step that breaks the connection.
func (k *check) probe(ctx context.Context, to link.Target) (steps []Step) {
	taken, shown, err := k.o.Links.Probe(ctx, to)
	for _, s := range taken {
		step := Step{Name: string(s.Name), Status: OK, Address: s.Address, TookMS: milliseconds(s.Took)}
		if s.Reason != "" {
			step.Status, step.Reason, step.Remedy = Failed, s.Reason, k.pathRemedy(s)
			return append(steps, step)
		}
		steps = append(steps, step)
	}
	if err != nil {
		return append(steps, failed("member", "agentos cluster status", "%s", carrier.Reason(err)))
	}
	steps = append(steps, k.expiry(shown[0], time.Now()))

	var body struct {
		Peer registry.Info `json:"peer"`
	}
	sent := time.Now()
	header, err := k.call(ctx, to, link.Request{Method: http.MethodGet, Path: "/v1/peer/info"}, &body)
	received := time.Now()
	switch no, refused := errors.AsType[*refusal](err); {
	case refused && no.Details.Reason == registry.OtherCluster:
		return append(steps, k.otherCluster(no.Details.PeerView))
	case err != nil:
		return append(steps, failed(clusterStep, k.askPeer(), "%s", carrier.Reason(err)))
	case body.Peer.ClusterID != k.peering.ClusterID:
		return append(steps, k.otherCluster(registry.PeerView{ClusterID: body.Peer.ClusterID}))
	}
	cluster := passed(clusterStep, "%.128s of %s responded", body.Peer.StackID, k.peering.ClusterID)
	cluster.TookMS = milliseconds(received.Sub(sent))
	return append(steps, cluster, clock(header.Get("Date"), sent, received))
}

func (k *check) addressCommand() string {
	return "agentos peerings addresses " + k.peering.Organization + " ADDRESS"
}

// pathRemedy completes a carrier's remedy with the commands for this peering.
func (k *check) pathRemedy(s carrier.Step) string {
	switch {
	case s.Remedy == carrier.RefusedRemedy:
		return k.atPeer("agentos peerings resume %s; if the peer revoked the peering, pair again; if this cluster was "+
			"restored with an earlier CA: agentos peerings trust %[1]s --ca FILE", k.o.Self.Organization)
	case s.Remedy == carrier.OtherCARemedy:
		return fmt.Sprintf("%s; if %s has a new CA, or was restored with an earlier one: agentos peerings trust %[2]s --ca FILE; "+
			"if it was reinstalled: agentos peerings delete %[2]s --yes-really, and pair again",
			k.addressCommand(), k.peering.Organization)
	case s.Remedy == carrier.TerminatedRemedy:
		atIngress := k.atPeer("pass TCP through to the federation listeners; or start the nodes with --federation-web-listen "+
			"behind the ingress, and then here: agentos peerings addresses %s URL", k.peering.Organization)
		return "for the API's port: " + k.addressCommand() + "; for an ingress, " + atIngress
	case s.Name == carrier.Tunnel:
		return "the peer must open the tunnel, so check from its side; " + k.atPeer("agentos peers check %s", k.o.Self.Organization)
	}
	return s.Remedy + "; to correct the address: " + k.addressCommand()
}

// expiry tests the certificate of a peer's node, and the peer's CA. Nodes renew their certificates
// long before the last tenth of their lifetime.
func (k *check) expiry(leaf *x509.Certificate, now time.Time) Step {
	const name = "expiry"
	ending := func(c *x509.Certificate) bool { return c.NotAfter.Sub(now) < c.NotAfter.Sub(c.NotBefore)/10 }
	end := func(c *x509.Certificate) string { return c.NotAfter.UTC().Format(time.RFC3339) }
	if authorities, _, err := trust.ParseBundle(k.peering.Bundle); err == nil && ending(authorities[0]) {
		return failed(name, k.atPeer("agentos cluster rotate-ca"), "the peer's CA expires at %s", end(authorities[0]))
	}
	if ending(leaf) {
		return failed(name, k.askPeer(), "the node's certificate expires at %s, and has not been renewed", end(leaf))
	}
	return passed(name, "valid until %s", end(leaf))
}

// clock compares the Date header of an answer, which has whole seconds, with the times of the call.
func clock(date string, sent, received time.Time) Step {
	const name = "clock"
	theirs, err := http.ParseTime(date)
	if err != nil {
		return skipped("the peer does not report its time", name)[0]
	}
	ahead, behind := theirs.Sub(received), sent.Sub(theirs.Add(time.Second))
	offset, direction := max(ahead, behind, 0), "ahead of"
	if behind > ahead {
		direction = "behind"
	}
	if offset <= maxClockOffset {
		return passed(name, "within %v", offset.Truncate(time.Second)+time.Second)
	}
	return failed(name, "synchronise the clocks of both machines: timedatectl set-ntp true",
		"the peer's clock is %v %s this member's; runs may be rejected if the skew exceeds %v",
		offset.Round(time.Second), direction, trust.ForwardTokenLeeway)
}
