package cluster

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
)

// Listing is what the member list says about a node. It was read from more than half of the voters.
type Listing struct {
	ClusterID string `json:"cluster_id"`
	// ServerID is the server that has the node's stack id now.
	ServerID string               `json:"server_id"`
	State    registry.MemberState `json:"state"`
}

// ReportAddress asks every other member in turn to forward this node's current address. It is for a node that the leader can't reach
// because its address has changed. fault.Forbidden means that the node no longer belongs to the cluster, according to the member
// list as the cluster's majority has it. fault.UnsupportedCapability means that the cluster's store version is higher than the node's
// binary supports. No other error has one of these codes.
func (m *Membership) ReportAddress(ctx context.Context) error {
	self := m.o.Self()
	var refused []string
	var err error
	for _, other := range m.others() {
		var r *Response
		r, err = m.o.Transport.Call(ctx, other.ClusterAddr, other.StackID, Request{Announce: &self})
		if err == nil || r != nil && (fault.Is(err, fault.Forbidden) || fault.Is(err, fault.UnsupportedCapability)) {
			return err
		}
		if refusedCertificate(err) {
			refused = append(refused, other.StackID)
		}
	}
	switch {
	case err == nil: // there are no others
		return nil
	case len(refused) == 0:
		return fault.New(fault.Unavailable, "Failed to report this node's address to the cluster: %v.", err)
	}
	if err := m.confirmRemoval(ctx); err != nil {
		return err
	}
	why := "Check the machines' clocks. A member that was offline for a long time may also have an outdated member list."
	if end := m.o.Transport.o.Credentials.Leaf().NotAfter; time.Now().After(end) {
		why = "According to this machine's clock, the certificate expired at " + end.Format(time.RFC3339) + "."
	}
	return fault.New(fault.Unavailable,
		"Cannot connect to the cluster: %s rejected this node's certificate. %s Keep the data directory, because this node "+
			"may still be a member.",
		strings.Join(refused, ", "), why).With(refusedCertificateOf, m.o.Self().StackID)
}

// refusedCertificateOf is the detail that marks an error as the others' refusal of this node's certificate.
const refusedCertificateOf = "refused_certificate_of"

// Refused reports whether err, from ReportAddress, means that others refuse this node's certificate, though it is still a member.
func Refused(err error) bool {
	f := fault.Of(err)
	return f != nil && f.Details[refusedCertificateOf] != nil
}

// CurrentMembers asks the other members for the member list, for a node whose own copy is out of date. The copy may contain former
// keys of members that have joined anew since; as long as the node refuses their certificates, it can't catch up with a leader among
// them.
func (m *Membership) CurrentMembers(ctx context.Context) ([]registry.Member, error) {
	err := error(fault.New(fault.Unavailable, "Failed to refresh the member list: this node knows no other members."))
	for _, other := range m.others() {
		var r *Response
		if r, err = m.o.Transport.Call(ctx, other.ClusterAddr, other.StackID, Request{Members: &struct{}{}}); err == nil && len(r.Members) > 0 {
			return r.Members, nil
		}
	}
	return nil, err
}

// others returns the other members, except removed ones.
func (m *Membership) others() []registry.Member {
	var out []registry.Member
	self := m.o.Self().StackID
	for _, other := range m.o.Members.Members() {
		if other.StackID != self && other.State != registry.Removed {
			out = append(out, other)
		}
	}
	return out
}

// refusedCertificate reports whether another member has refused this node's certificate (RFC 8446, section 6.2: bad_certificate).
// That alone says little: the other's clock may be wrong, or its member list out of date.
func refusedCertificate(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error" && strings.Contains(op.Error(), "bad certificate")
}

// confirmRemoval asks all other members what the member list says about this node. It returns fault.Forbidden if the node was removed or
// replaced, and nil if at least one answer disagrees or if there is none.
func (m *Membership) confirmRemoval(ctx context.Context) error {
	self, clusterID := m.o.Self(), m.o.Members.Cluster().ID
	others := m.others()
	answers := make([]*Listing, len(others))
	var wg sync.WaitGroup
	for i, other := range others {
		wg.Go(func() {
			if r, err := m.o.Transport.callOn(ctx, Inquiry, other.ClusterAddr, other.StackID, Request{Listed: &struct{}{}}); err == nil {
				answers[i] = r.Listed
			}
		})
	}
	wg.Wait()
	var gone error
	for i, l := range answers {
		switch {
		case l == nil || l.ClusterID != clusterID:
		case l.State == registry.Removed:
			gone = fault.New(fault.Forbidden,
				"This node was removed from its cluster (confirmed by member %s). Empty the data directory and join again.",
				others[i].StackID)
		case l.ServerID != self.ServerID:
			gone = fault.New(fault.Forbidden,
				"Another machine has replaced node %s (confirmed by member %s). Empty the data directory and join with a "+
					"different --stack-id.", self.StackID, others[i].StackID)
		default:
			return nil
		}
	}
	return gone
}

// HandleInquiry answers the requests of the protocol Inquiry.
func (m *Membership) HandleInquiry(ctx context.Context, caller trust.ID, leaf *x509.Certificate, q Request) (*Response, error) {
	if q.Listed == nil && q.Renew == nil {
		return nil, fault.New(fault.Forbidden,
			"Unsupported request: this connection accepts only membership checks and certificate renewals.")
	}
	var c registry.Cluster
	var row registry.Member
	read := func(ctx context.Context, how storage.Consistency) error {
		return m.o.Store.View(ctx, storage.Read{Consistency: how}, func(s storage.Snapshot) (err error) {
			if c, err = registry.GetCluster(s); err == nil {
				row, err = registry.GetMember(s, caller.Name)
			}
			return err
		})
	}
	soon, cancel := context.WithTimeout(ctx, requestTimeout/2)
	defer cancel()
	err := read(soon, storage.Linearizable)
	if err != nil && q.Renew != nil { // there may be no leader until this member can vote again
		err = read(ctx, storage.Stale)
	}
	if err != nil {
		return nil, err
	}
	if q.Renew != nil {
		return m.readmit(&c, row, leaf, q.Renew.Hosts)
	}
	return &Response{Listed: &Listing{ClusterID: c.ID, ServerID: row.ServerID, State: row.State}}, nil
}
