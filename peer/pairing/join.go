package pairing

import (
	"context"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

const (
	// JoinPath is the only path of the federation listener, apart from the health check, that needs no client certificate.
	JoinPath = "/v1/federation/peerings:join"
	// MaxJoinBody limits the body of an unauthenticated request to JoinPath, in bytes.
	MaxJoinBody = 64 << 10
)

// JoinRequest is what an accepter sends to the inviter: its own details and a proof that covers them. The invitation itself is
// never sent.
type JoinRequest struct {
	PeeringID    string   `json:"peering_id"`
	Organization string   `json:"organization"`
	TrustDomain  string   `json:"trust_domain"`
	ClusterID    string   `json:"cluster_id"`
	Fingerprint  string   `json:"fingerprint"`
	Bundle       string   `json:"bundle"` // the accepter's CA, PEM
	Addresses    []string `json:"addresses"`
	Nonce        string   `json:"nonce"`
	Proof        string   `json:"proof"`
	// Signature is that of registry.JoinStatement, which a bound invitation needs.
	Signature *trust.Signature `json:"signature,omitempty"`
}

// JoinResponse describes the new peering from the inviter's point of view.
type JoinResponse struct {
	PeeringID    string                `json:"peering_id"`
	State        registry.PeeringState `json:"state"`
	Organization string                `json:"organization"` // the inviter's, like the three fields below
	TrustDomain  string                `json:"trust_domain"`
	ClusterID    string                `json:"cluster_id"`
	Addresses    []string              `json:"addresses"`
	Fingerprints Pair                  `json:"fingerprints"`
	Bundles      Pair                  `json:"bundles"` // both CAs, PEM
	// Exports are what the accepter may do at the inviter, as the inviter stores them.
	Exports []registry.Grant `json:"exports"`
}

// Pair holds one value for each side.
type Pair struct {
	Inviter  string `json:"inviter"`
	Accepter string `json:"accepter"`
}

// notAccepted is the only error that a caller gets who can't prove an invitation, whatever the reason.
func notAccepted() error {
	return fault.New(fault.Forbidden,
		"The invitation is not valid; it may have expired or already been used. Ask the sender for a new invitation.")
}

// Join answers another cluster's request to pair. body has at most MaxJoinBody bytes and comes from an unauthenticated caller,
// whose address is source. Refusals are logged and audited here with the reason. If the invitation can't be proven, the returned
// error doesn't reveal why.
func (s *Service) Join(ctx context.Context, source, correlationID string, body []byte) (*JoinResponse, error) {
	var r JoinRequest
	if err := strictjson.Decode(body, &r); err != nil {
		return nil, s.refuse(source, correlationID, &r, err)
	}
	self, err := s.Self()
	if err != nil {
		return nil, err
	}
	j := registry.PeeringJoin{
		PeeringID: r.PeeringID, Bundle: []byte(r.Bundle), Nonce: r.Nonce, Proof: r.Proof, Signature: r.Signature,
		Accepter: trust.Party{Organization: r.Organization, TrustDomain: r.TrustDomain, ClusterID: r.ClusterID, CA: r.Fingerprint, Addresses: r.Addresses},
		By:       tenancy.By{Principal: "invitation/" + clip(r.PeeringID), CorrelationID: correlationID},
	}
	done, _, err := s.o.Commands.Join.Do(ctx, s.o.Store, "", j)
	if err != nil {
		return nil, s.refuse(source, correlationID, &r, err)
	}
	c, ca := s.o.Cluster(), done.Peering.Fingerprints.Ours // that of the invitation
	s.log.Info("peering invitation accepted by the other organisation",
		zap.String("peering_id", r.PeeringID), zap.String("organization", r.Organization),
		zap.String("trust_domain", r.TrustDomain), zap.String("cluster_id", r.ClusterID), zap.String("fingerprint", r.Fingerprint), zap.String("source", source))
	return &JoinResponse{
		PeeringID: done.Peering.ID, State: done.Peering.State, Organization: self.Organization, TrustDomain: self.TrustDomain, ClusterID: self.ClusterID,
		Addresses: self.Addresses, Fingerprints: Pair{ca, r.Fingerprint}, Bundles: Pair{string(c.TrustedCA(ca)), r.Bundle}, Exports: done.Peering.Exports,
	}, nil
}

// refuse logs and audits a refusal, and returns the error that the caller may see.
func (s *Service) refuse(source, correlationID string, r *JoinRequest, err error) error {
	f := fault.Of(err)
	switch f.Code {
	case fault.InvalidRequest, fault.Forbidden, fault.Conflict:
	default:
		return err // nothing was decided
	}
	s.log.Warn("pairing request rejected", zap.String("source", source), zap.String("peering_id", clip(r.PeeringID)),
		zap.String("correlation_id", correlationID), zap.String("reason", f.Message))
	s.audit(audit.Record{
		Principal: "invitation/" + clip(r.PeeringID), Action: "peering.join", Resource: "peering/" + clip(r.PeeringID), Outcome: string(f.Code), CorrelationID: correlationID,
		Peer: clip(r.TrustDomain), Details: map[string]any{"source": source, "reason": f.Message},
	})
	if f.Code == fault.Forbidden {
		return notAccepted()
	}
	if f.Details[registry.FormerPeeringDetail] != nil { // the reason names our tenants
		return fault.New(fault.Conflict,
			"The inviter had a peer with your name, but another CA. Ask its operator to read the reason in the audit log, and "+
				"to send an invitation from 'agentos peerings create --yes-really'.")
	}
	return err
}

func (s *Service) audit(r audit.Record) {
	if s.o.Denials != nil {
		s.o.Denials.Refused(r)
	}
}

// clip makes untrusted text safe for logs: it replaces everything but printable ASCII, and truncates the text.
func clip(s string) string {
	const most = 128
	out := make([]rune, 0, min(len(s), most))
	for _, c := range s {
		if len(out) == most {
			break
		}
		if c < ' ' || c > '~' {
			c = '?'
		}
		out = append(out, c)
	}
	return string(out)
}
