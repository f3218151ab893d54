package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/eligibility"
	"github.com/nexixai/agentos/peer/instance"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage/replica"
)

// requestTimeout limits one request between members, from dialling to the answer.
const requestTimeout = 3 * time.Second

// Request goes from one member to another. Exactly one field besides From is set. A field that the other member doesn't know is
// answered with an error, so that different versions can work together.
type Request struct {
	// From is the caller's process. The request is refused if another one holds the caller's identity.
	From *instance.Process `json:"from,omitempty"`
	// Claim asks for nothing but that check.
	Claim *struct{} `json:"claim,omitempty"`
	// Identify asks which process answers, and names one that claims the same identity.
	Identify *instance.Process `json:"identify,omitempty"`
	// Status asks for the other member's current state.
	Status *StatusRequest `json:"status,omitempty"`
	// Announce gives the caller's current address to the other member, which forwards it to the leader. It must be the caller's
	// own row.
	Announce *registry.Member `json:"announce,omitempty"`
	// Renew requests a new certificate for the key of the current one, with these host names.
	Renew *RenewRequest `json:"renew,omitempty"`
	// Members asks for the member list.
	Members *struct{} `json:"members,omitempty"`
	// Listed asks what the member list says about the caller. It and Renew are the only requests of the protocol Inquiry.
	Listed *struct{} `json:"listed,omitempty"`
	// ProbePeer asks the other member to test its path to another organisation. Package peer/check defines it, and Response.Probed.
	ProbePeer json.RawMessage `json:"probe_peer,omitempty"`
	// BackendOutcomes asks for the results of the other member's last model calls, in Response.Probed.
	BackendOutcomes *OutcomesRequest `json:"backend_outcomes,omitempty"`
	// Task asks the other member to poll or cancel the task of an outside agent that the caller can't reach.
	// Package node defines it, and Response.Probed.
	Task json.RawMessage `json:"task,omitempty"`
	// Limiter says that the caller wants or leaves a share of a limited model or grant.
	Limiter *limiter.Notice `json:"limiter,omitempty"`
	// RelayFor asks whether the other member can relay runs to the peer of this peering; see package handover.
	RelayFor string `json:"relay_for,omitempty"`
}

// timeout limits the request. A probe, a claim or a poll has to outlast the other member's attempt to connect.
func (q *Request) timeout() time.Duration {
	if q.ProbePeer != nil || q.Claim != nil || q.Task != nil {
		return 3 * requestTimeout
	}
	return requestTimeout
}

// StatusRequest asks for a member's Status.
type StatusRequest struct {
	// Address is set by a caller that is looking for the other members, and says where the caller can
	// be reached. The answer then contains Status.Addresses.
	Address string `json:"address,omitempty"`
	// Clock is the caller's time, by which the other member notices that one of the clocks has changed.
	Clock time.Time `json:"clock,omitzero"`
}

// OutcomesRequest says how much the answer may cost.
type OutcomesRequest struct {
	// Thorough asks to try again the backends that were unreachable.
	Thorough bool `json:"thorough,omitempty"`
}

// RenewRequest contains what a new certificate should have in addition to the name and key of the old one.
type RenewRequest struct {
	Hosts []string `json:"hosts"`
}

// Response is the answer to a Request. Either the matching field or Error is set.
type Response struct {
	Status      *Status `json:"status,omitempty"`
	Certificate string  `json:"certificate,omitempty"` // PEM
	// CABundle are the CAs by which nodes are verified, in PEM, if the caller of Inquiry has got a new certificate.
	CABundle string   `json:"ca_bundle,omitempty"`
	Listed   *Listing `json:"listed,omitempty"`
	// Members is the member list as it was read from more than half of the voters.
	Members []registry.Member `json:"members,omitempty"`
	Probed  json.RawMessage   `json:"probed,omitempty"`
	// SessionID answers RelayFor, and is "" if the member can't.
	SessionID string `json:"session_id,omitempty"`
	// Instance answers Identify. Holder refuses a request, and is the process that holds the caller's identity.
	Instance *instance.Process `json:"instance,omitempty"`
	Holder   *instance.Process `json:"holder,omitempty"`
	Error    *responseError    `json:"error,omitempty"`
}

type responseError struct {
	Code    fault.Code `json:"code"`
	Message string     `json:"message"`
}

// Status is the current state of a member.
type Status struct {
	StackID  string `json:"stack_id"`
	ServerID string `json:"server_id"`
	Version  string `json:"version"`
	// Leader is the server id of the leader as far as the member knows, or "" for none.
	Leader  string `json:"leader"`
	Term    uint64 `json:"term"`
	Applied uint64 `json:"applied"`
	// Hash is a running hash over all applied batches: equal Applied values mean equal hashes.
	Hash  uint64 `json:"hash,string"`
	Ready bool   `json:"ready"`
	// GossipKeys identifies the member's current gossip keys, in order, without revealing them (NameKeys).
	GossipKeys string `json:"gossip_keys"`
	// Addresses are where the member has found others that have moved.
	Addresses []string `json:"addresses,omitempty"`
	// DiskFreeBytes is the free space of the disk with the store; 0 means unknown.
	DiskFreeBytes uint64 `json:"disk_free_bytes,omitempty"`
	// DiskFull says that this space is below the member's floor.
	DiskFull bool `json:"disk_full,omitempty"`
	// Diverged says that the member has stopped serving, because its state differs from the cluster's.
	Diverged bool `json:"diverged,omitempty"`
	// DiskFloorBytes is the free space below which the member accepts nothing new.
	DiskFloorBytes int64 `json:"disk_floor_bytes,omitempty"`
	// Copies are the copies of the store that the member sends as the leader, by the receiver's server id.
	Copies map[string]*replica.CopyProgress `json:"copies,omitempty"`
	// CertificateExpiresAt is the end of the certificate with which the member answers. It is renewed long before.
	CertificateExpiresAt time.Time `json:"certificate_expires_at,omitzero"`
	// CAFingerprint is that of the CA that has signed this certificate.
	CAFingerprint string `json:"ca_fingerprint,omitempty"`
	// Clock is the member's time when it answered.
	Clock time.Time `json:"clock,omitzero"`
	// WrongClock says that most voters contradict that time, so the member does not serve.
	WrongClock bool `json:"wrong_clock,omitempty"`
	// Offer is what the member supports; nil while it starts.
	Offer *negotiation.Offer `json:"offer,omitempty"`
	// Unmet says what is wrong with each dependency of /readyz that fails.
	Unmet map[string]string `json:"unmet"`
	// Setup is the member's configuration; nil while it starts.
	Setup *eligibility.Setup `json:"setup,omitempty"`
	// Rekey says how far the member has prepared for a new seal key.
	Rekey RekeyStatus `json:"rekey,omitzero"`
	// Followers are the members that keep up with this one as the leader, by stack id, each with the
	// problem that it last reported or "".
	Followers map[string]string `json:"followers,omitempty"`
	// Warnings concern the whole cluster, but only this member knows of them, such as the leader's stalled tasks.
	Warnings []string `json:"warnings,omitempty"`
	// Postgres is nil if the member has no database.
	Postgres *feed.Report `json:"postgres,omitempty"`
}

// Call sends one request to the member want at address. If want is "", any member may answer. The response is nil if there is none;
// if the member refuses, there are a response and an error.
func (t *Transport) Call(ctx context.Context, address, want string, q Request) (*Response, error) {
	return t.callOn(ctx, Requests, address, want, q)
}

func (t *Transport) callOn(ctx context.Context, p Protocol, address, want string, q Request) (*Response, error) {
	ctx, cancel := context.WithTimeout(ctx, q.timeout())
	defer cancel()
	conn, err := t.Dial(ctx, address, want, p)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if p == Requests {
		q.From = t.process()
	}
	r, err := exchange(ctx, conn, q)
	switch {
	case r == nil:
		return nil, fmt.Errorf("cluster: request to node %s at TCP %s failed: %w", want, address, err)
	case r.Holder != nil && q.From != nil:
		t.o.Claims.Refused(want, *r.Holder)
		return nil, fmt.Errorf("cluster: request to node %s at TCP %s failed: %w", want, address, errNotHolder)
	}
	return r, err
}

// exchange sends one request on conn. Its results are those of Call.
func exchange(ctx context.Context, conn net.Conn, q Request) (*Response, error) {
	var r Response
	raw, err := json.Marshal(q)
	if err == nil {
		raw, err = roundTrip(ctx, conn, raw)
	}
	if err == nil {
		err = strictjson.DecodeTolerant(raw, &r)
	}
	if err != nil {
		return nil, err
	}
	if r.Error != nil {
		return &r, fault.New(r.Error.Code, "%s", r.Error.Message)
	}
	return &r, nil
}

// Handler answers a request. caller has been authenticated, and leaf is its certificate.
type Handler func(ctx context.Context, caller trust.ID, leaf *x509.Certificate, q Request) (*Response, error)

// ServeRequests answers other members' requests on the protocol p, which is Requests or Inquiry, until the listener closes. It
// returns when all connections have ended.
func (t *Transport) ServeRequests(p Protocol, handle Handler) {
	t.serve(p, func(ctx context.Context, conn *tls.Conn) {
		_ = conn.SetDeadline(time.Now().Add(2 * requestTimeout))
		if err := t.serveRequest(ctx, conn, p, handle); err != nil {
			t.log.Info("failed to respond to request from cluster member", zap.Stringer("remote", conn.RemoteAddr()), zap.Error(err))
		}
	})
}

func (t *Transport) serveRequest(ctx context.Context, conn *tls.Conn, p Protocol, handle Handler) error {
	raw, err := readFrame(conn)
	if err != nil {
		return err
	}
	var q Request
	if err := strictjson.DecodeTolerant(raw, &q); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, q.timeout())
	defer cancel()
	_ = conn.SetDeadline(time.Now().Add(q.timeout() + requestTimeout))
	leaf := conn.ConnectionState().PeerCertificates[0] // verified by the handshake
	who, err := trust.IDOf(leaf)
	if err != nil {
		return err
	}
	var r *Response
	if p == Requests {
		r, err = t.arbitrate(ctx, who.Name, &q)
	}
	if r == nil && err == nil {
		r, err = handle(ctx, who, leaf, q)
	}
	if err != nil {
		f := fault.Of(err)
		r = &Response{Error: &responseError{Code: f.Code, Message: f.Message}}
	}
	if raw, err = json.Marshal(r); err != nil {
		return err
	}
	return writeFrame(conn, raw)
}
