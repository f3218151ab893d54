package directory

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/instance"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

// identifyTries limits the connections that are opened to meet one node behind a load balancer.
const identifyTries = 8

// duplicateIdentity is the reason with which a second process is refused.
const duplicateIdentity = "duplicate_identity"

// errDuplicate is the cause of a poll's error if the peer refuses this process for that reason.
var errDuplicate = errors.New("directory: another process is already running with this node's id")

// AdmitInstance returns an error if another process than the one with this instance id holds the
// identity of a peer's node. The caller must have authenticated the node by a certificate, whose
// authority key id is issuer. A peer that sends no instance id is admitted.
func (d *Directory) AdmitInstance(ctx context.Context, peeringID, stackID, instanceID string, issuer []byte) error {
	return d.admit(ctx, peeringID, stackID, instance.Process{ID: instanceID}, issuer)
}

// admit is AdmitInstance for a process that may have answered at an address.
func (d *Directory) admit(ctx context.Context, peeringID, stackID string, claimant instance.Process, issuer []byte) error {
	d.mu.Lock()
	r := d.relations[peeringID]
	d.mu.Unlock()
	if r == nil || !id.Valid(claimant.ID) {
		return nil
	}
	var node registry.Peer
	holder, err := r.holders.Claim(ctx, stackID, claimant, func(ctx context.Context, _ instance.Process) instance.Process {
		switch node = d.node(peeringID, stackID); node.Address {
		case "": // the node is new
			return instance.Process{}
		case claimant.Address:
			return claimant
		}
		answering := d.identify(ctx, link.Target{PeeringID: peeringID, Address: node.Address, StackID: stackID})
		if !instance.SameDirectory(answering, claimant) {
			return instance.Process{}
		}
		return answering
	})
	if err != nil || holder.ID == claimant.ID {
		return err
	}
	duplicate := instance.Duplicate{Organization: node.Organization, ClusterID: node.ClusterID, StackID: stackID}
	d.o.Duplicates.Record(duplicate, claimant.Address)
	if d.isNewCA(r, stackID, issuer) {
		return nil
	}
	return fault.New(fault.Unavailable,
		"Two processes are running as node %s. If you moved the node, stop the old process and restart the new process.",
		stackID).With("service", "federation").With("reason", duplicateIdentity)
}

// isNewCA reports whether a node's stored report doesn't announce the CA with this key id. The holder
// of the node's identity is then from before that CA, like the copy of a cluster that has replaced its
// keys after a leak, and must not keep the announcement of that CA out.
func (d *Directory) isNewCA(r *relation, stackID string, keyID []byte) bool {
	report, _ := d.report(r, stackID)
	known := announcedCAs(report.Capabilities.CAs)
	hasKey := func(ca *x509.Certificate) bool { return bytes.Equal(ca.SubjectKeyId, keyID) }

	return len(keyID) > 0 && len(known) > 0 && !slices.ContainsFunc(known, hasKey)
}

// announcedCAs returns the certificates of an announcement, which may be nil. The first one signs.
func announcedCAs(announcement *registry.PeerCAs) []*x509.Certificate {
	if announcement == nil {
		return nil
	}

	authorities, _, _ := trust.ParseBundle([]byte(announcement.Bundle)) // an invalid bundle announces none
	return authorities
}

// admitAnswering is admit for the process that has answered a poll.
func (p *poller) admitAnswering(ctx context.Context, a *answer) error {
	claimant := instance.Process{ID: a.head.Get(instance.Header), Address: p.address}
	return p.d.admit(ctx, p.r.id, p.stackID, claimant, p.issuer)
}

// node returns a known node of a peering, or the zero Peer.
func (d *Directory) node(peeringID, stackID string) registry.Peer {
	nodes := d.Nodes(peeringID)
	if i := slices.IndexFunc(nodes, func(p registry.Peer) bool { return p.StackID == stackID }); i >= 0 {
		return nodes[i]
	}
	return registry.Peer{}
}

// identify returns the process that answers for a node, or the zero Process. It asks for the health,
// which admits every process: otherwise two sides that have both restarted would wait for each other.
func (d *Directory) identify(ctx context.Context, to link.Target) instance.Process {
	ctx, cancel := context.WithTimeout(ctx, instance.ProbeTimeout)
	defer cancel()
	for range identifyTries {
		a, err := get(ctx, d.o.Links, to, link.Request{Path: "/v1/federation/health", Header: http.Header{}}, &struct{}{})
		if a != nil && id.Valid(a.head.Get(instance.Header)) {
			return instance.Process{ID: a.head.Get(instance.Header), Address: to.Address}
		}
		if !errors.Is(err, link.ErrOtherNode) {
			break
		}
	}
	return instance.Process{}
}

// SeenDuplicates returns the entries of instance.DuplicatesHeader for a peer. They are only what this
// node has seen itself, or the two sides would keep each other's warnings alive.
func (d *Directory) SeenDuplicates(peering *registry.Peering) (entries []string) {
	for _, one := range d.o.Duplicates.Recent() {
		ours := one.Organization == d.o.Self.Organization && one.ClusterID == d.o.Self.ClusterID
		theirs := one.Organization == peering.Organization && one.ClusterID == peering.ClusterID
		if one.ReportedBy == "" && (ours || theirs) {
			entries = append(entries, one.ClusterID+"/"+one.StackID)
		}
	}
	return entries
}

// recordDuplicates records the duplicates that a peer's response lists, if they are known nodes of
// either side.
func (p *poller) recordDuplicates(head http.Header) {
	listed := strings.Split(strings.ReplaceAll(head.Get(instance.DuplicatesHeader), " ", ""), ",")
	if listed[0] == "" {
		return
	}
	peering := p.peering.Load()
	for _, node := range slices.Concat(p.d.o.Members(), p.d.Nodes(peering.ID)) {
		if slices.Contains(listed, node.ClusterID+"/"+node.StackID) {
			p.d.o.Duplicates.Record(instance.Duplicate{
				Organization: node.Organization, ClusterID: node.ClusterID, StackID: node.StackID, ReportedBy: peering.Organization,
			}, "")
		}
	}
}
