package pairing

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/netscope"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

const (
	// maxJoinResponse limits the inviter's answer, in bytes. It leaves room to spare beyond the largest possible list of grants.
	maxJoinResponse = 4 << 20
	dialTimeout     = 5 * time.Second
	callTimeout     = 15 * time.Second
)

// AcceptRequest contains the parameters for accepting an invitation.
type AcceptRequest struct {
	Token string
	// Fingerprint, unless "", is the expected one of the inviter's CA, obtained through another channel.
	Fingerprint string
	// URL, unless "", is that of the inviter's web listener, and replaces what the invitation names.
	URL string
	// AllowFormerName allows an organisation that has a former peer's name, but another CA.
	AllowFormerName bool
	// Signer, unless nil, signs the request to the inviter, as a bound invitation demands.
	Signer interface {
		Sign(statement []byte) (trust.Signature, error)
	}
}

// Accept accepts an invitation from another cluster. The inviter is asked first, and the peering is recorded here after it
// has agreed. A lost answer does no harm, because the same cluster may repeat the request.
func (s *Service) Accept(ctx context.Context, by tenancy.Actor, r AcceptRequest) (p *registry.Peering, replayed bool, index uint64, err error) {
	inv, err := trust.ParseInvitation(r.Token)
	if err == nil && r.URL != "" {
		_, err = trust.ParseURL("url", r.URL)
	}
	if err == nil {
		p, replayed, index, err = s.accept(ctx, by, inv, r)
	}
	s.recordRefusal(by, &inv, err)
	return p, replayed, index, err
}

// recordRefusal logs and audits that an invitation could not be accepted here. Temporary errors, such as an unreachable inviter,
// don't count.
func (s *Service) recordRefusal(by tenancy.Actor, inv *trust.Invitation, err error) {
	f := fault.Of(err)
	if f == nil || f.Code.Retryable() {
		return
	}
	s.log.Warn("failed to accept peering invitation",
		zap.String("peering_id", inv.PeeringID), zap.String("correlation_id", by.CorrelationID), zap.String("reason", f.Message))
	details := map[string]any{"reason": f.Message}
	if inv.CA != "" {
		details["fingerprint"], details["organization"] = inv.CA, inv.Organization
	}
	s.audit(audit.Record{
		Principal: by.Auth.Principal.ID, Action: "peering.accept", Resource: "peering/" + inv.PeeringID, Outcome: string(f.Code), CorrelationID: by.CorrelationID,
		Peer: inv.TrustDomain, Details: details,
	})
}

func (s *Service) accept(ctx context.Context, by tenancy.Actor, inv trust.Invitation, r AcceptRequest) (*registry.Peering, bool, uint64, error) {
	request := []any{"accept", inv.Encode(), r.Fingerprint}
	if r.URL != "" {
		request = append(request, r.URL)
	}
	record := registry.PeeringAccept{
		ID: id.New(id.Command), PeeringID: inv.PeeringID, Inviter: inv.Party, By: by.ForPlatform(), Request: registry.NewRequest(by, request...),
		URL: cmp.Or(r.URL, inv.URL), AllowFormerName: r.AllowFormerName,
	}
	addresses := slices.DeleteFunc(slices.Clone(inv.Addresses), func(address string) bool { return !dialable(address) })
	if record.URL != "" {
		addresses = []string{record.URL}
	}
	if len(addresses) == 0 {
		return nil, false, 0, fault.Invalid("token",
			"Cannot accept the invitation: the other cluster allows no inbound connections. Create an invitation on this "+
				"cluster instead, and ask the other organisation to accept it.")
	}
	if want := trust.PlainFingerprint(r.Fingerprint); want != "" && want != inv.CA {
		if !trust.ValidFingerprint(want) {
			return nil, false, 0, fault.New(fault.Forbidden,
				"The expected fingerprint must have all 64 hexadecimal digits: ask the other organisation for the whole of it.")
		}

		return nil, false, 0, fault.New(fault.Forbidden,
			"The invitation's CA fingerprint %.64s does not match the expected fingerprint %.64s: confirm the fingerprint with "+
				"the other organisation, and don't copy it from this message.", inv.CA, want)
	}
	self, err := s.Self()
	if err != nil {
		return nil, false, 0, err
	}
	err = s.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(snap storage.Snapshot) error {
		return registry.CanAccept(snap, inv.PeeringID, inv.Party, r.AllowFormerName)
	})
	switch {
	case err == nil && !s.o.Now().Before(inv.ExpiresAt):
		return nil, false, 0, fault.New(fault.Forbidden, "The invitation expired at %s: ask %s for a new invitation.",
			inv.ExpiresAt.Format(time.RFC3339), inv.Organization)
	case err == nil:
		answer, err := s.request(ctx, &r, inv, self, addresses)
		if err != nil {
			return nil, false, 0, err
		}
		record.Bundle, record.Imports, record.Inviter.Addresses = []byte(answer.Bundles.Inviter), registry.ReverseGrants(answer.Exports), answer.Addresses
	case fault.Is(err, fault.Conflict) && by.Idem != nil: // it may be a replay, which the command recognises
	default:
		return nil, false, 0, err
	}
	done, index, err := s.o.Commands.Accept.Do(ctx, s.o.Store, id.New(id.Command), record)
	if err != nil {
		return nil, false, 0, err
	}
	return withoutBundle(done.Peering), done.ID != record.ID, index, nil
}

// request sends the pairing request to the inviter, trying its listeners in order until one answers.
func (s *Service) request(ctx context.Context, r *AcceptRequest, inv trust.Invitation, self trust.Party, addresses []string) (*JoinResponse, error) {
	nonce := rand.Text()
	terms := trust.Terms{PeeringID: inv.PeeringID, InviterCA: inv.CA, InviterCluster: inv.ClusterID, Accepter: self, Nonce: nonce}
	join := JoinRequest{
		PeeringID: inv.PeeringID, Organization: self.Organization, TrustDomain: self.TrustDomain, ClusterID: self.ClusterID, Fingerprint: self.CA,
		Bundle: string(s.o.Cluster().CA), Addresses: self.Addresses, Nonce: nonce, Proof: trust.Prove(inv.Key(), terms),
	}
	if r.Signer != nil {
		signature, err := r.Signer.Sign(registry.JoinStatement(join.Proof))
		if err != nil {
			return nil, err
		}
		join.Signature = &signature
	}
	body, err := json.Marshal(join)
	if err != nil {
		return nil, fmt.Errorf("pairing: %w", err)
	}
	var faults []error
	for _, addr := range addresses {
		answer, err := s.requestAt(ctx, addr, inv.CA, body)
		if err == nil {
			err = answer.check(inv, self, addr)
		}
		if err == nil {
			return answer, nil
		}
		if !fault.CodeOf(err).Retryable() || ctx.Err() != nil {
			return nil, withSteps(fault.Of(err), err)
		}
		faults = append(faults, err)
	}
	messages := make([]string, len(faults))
	for i, err := range faults {
		messages[i] = fault.Of(err).Message
	}
	all := fault.New(fault.Unavailable, "%s", strings.Join(messages, " ")).With("service", "federation").With("peer", inv.TrustDomain)
	return nil, withSteps(all.Because(errors.Join(faults...)), faults...)
}

// check verifies that the answer comes from the cluster that issued the invitation.
func (a *JoinResponse) check(inv trust.Invitation, self trust.Party, addr string) error {
	domain, fingerprint, _ := trust.ReadAuthority([]byte(a.Bundles.Inviter), time.Now()) // both are empty after an error
	for _, m := range [...]struct{ field, got, want string }{
		{"bundles.inviter", domain + " " + fingerprint, inv.TrustDomain + " " + inv.CA},
		{"peering_id", a.PeeringID, inv.PeeringID},
		{"cluster_id", a.ClusterID, inv.ClusterID},
		{"organization", a.Organization, inv.Organization},
		{"trust_domain", a.TrustDomain, inv.TrustDomain},
		{"fingerprints.inviter", a.Fingerprints.Inviter, inv.CA},
		{"fingerprints.accepter", a.Fingerprints.Accepter, self.CA},
	} {
		if m.got != m.want {
			return fault.New(fault.Forbidden,
				"Cannot pair: the cluster at %s does not match the invitation (field %s). Check that the address is correct and "+
					"that the invitation was not altered.", place(addr), m.field)
		}
	}
	return trust.ValidAddresses(a.Addresses)
}

func place(addr string) string { return carrier.Describe(addr) + " (TLS 1.3)" }

// requestAt sends the request to one listener. Its errors name the protocol, the address and the reason.
func (s *Service) requestAt(ctx context.Context, addr, fingerprint string, body []byte) (*JoinResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	conn, err := s.dial(ctx, addr, fingerprint)
	if lookup, ok := errors.AsType[*net.DNSError](err); ok && lookup.IsTimeout {
		conn, err = s.dial(ctx, addr, fingerprint) // the lookup goes on, at the next name server
	}
	if err != nil {
		if fault.Is(err, fault.Unauthorized) { // the pinned fingerprint doesn't match
			no := fault.New(fault.Forbidden, "Cannot pair: the server at %s does not belong to the inviting organisation: %s.",
				place(addr), carrier.Reason(err))
			if netscope.Of(addr) == netscope.Machine {
				no.Message += " This is a loopback address: if the inviting cluster is on another machine, it must set " +
					"--federation-advertise."
			}
			return nil, no.Because(err)
		}
		return nil, unreachable(addr, err)
	}
	defer conn.Close()
	tr := &http.Transport{
		DialTLSContext:    func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		DisableKeepAlives: true,
	}
	defer tr.CloseIdleConnections()
	client := &http.Client{Transport: tr, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+carrier.Host(addr)+JoinPath, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("pairing: %w", err)
	}
	r.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(r)
	if err != nil {
		return nil, unreachable(addr, bare(err))
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxJoinResponse))
	if err != nil {
		return nil, fault.New(fault.Unavailable,
			"The response from the federation listener at %s was interrupted: %v; it is safe to retry.",
			place(addr), err).Because(err)
	}
	if resp.StatusCode != http.StatusOK {
		return nil, refusal(addr, resp.StatusCode, raw)
	}
	var answer struct {
		Peering *JoinResponse `json:"peering"`
	}
	if err = strictjson.Decode(raw, &answer); err == nil && answer.Peering == nil {
		err = fault.Invalid("peering", "The field is required.")
	}
	if err != nil {
		return nil, fault.New(fault.Unavailable, "The federation listener at %s returned an invalid pairing response: %s",
			place(addr), carrier.Printable(fault.Describe(err))).Because(err)
	}
	return answer.Peering, nil
}

// dial connects to a listener that shows the CA with this fingerprint.
func (s *Service) dial(ctx context.Context, addr, fingerprint string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err := s.o.Carrier.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return c.Handshake(ctx, trust.PinnedClient(fingerprint, s.o.Now), nil)
}

func unreachable(addr string, err error) error {
	return fault.New(fault.Unavailable, "The federation listener at %s can't be reached: %s.", place(addr), carrier.Reason(err)).Because(err)
}

// pathStep is one element of details.steps.
type pathStep struct {
	Step    carrier.StepName `json:"step"`
	Status  string           `json:"status"` // ok or failed
	Address string           `json:"address"`
	TookMS  float64          `json:"took_ms"`
	Reason  string           `json:"reason,omitempty"`
	Remedy  string           `json:"remedy,omitempty"`
}

// withSteps adds to f the steps of the attempts that failed on the path.
func withSteps(f *fault.Error, attempts ...error) error {
	var steps []pathStep
	for _, err := range attempts {
		failed, ok := errors.AsType[*carrier.Error](err)
		if !ok {
			continue
		}
		for _, s := range failed.Steps {
			steps = append(steps, pathStep{s.Name, "ok", s.Address, float64(s.Took.Microseconds()) / 1000, s.Reason, s.Remedy})
		}
		steps[len(steps)-1].Status = "failed"
	}
	if steps == nil {
		return f
	}
	return f.With("steps", steps)
}

// bare returns err without the URL that net/http puts in front.
func bare(err error) error {
	if inner := errors.Unwrap(err); inner != nil {
		return inner
	}
	return err
}

// refusal translates another cluster's error response into an error of this side.
func refusal(addr string, status int, raw []byte) error {
	var e struct {
		Error struct {
			Code    fault.Code `json:"code"`
			Message string     `json:"message"`
		} `json:"error"`
	}
	if err := strictjson.Decode(raw, &e); err != nil || e.Error.Code == "" {
		return fault.New(fault.Unavailable, "The federation listener at %s returned HTTP %d with an unrecognised body.",
			place(addr), status)
	}
	code := e.Error.Code
	switch code {
	case fault.InvalidRequest, fault.Forbidden, fault.Conflict, fault.RateLimited, fault.Unavailable:
	case fault.Unauthorized:
		code = fault.Forbidden // the problem isn't the credential of this side's caller
	default:
		code = fault.Unavailable
	}
	return fault.New(code, "The federation listener at %s refused the request: %s",
		place(addr), carrier.Printable(e.Error.Message))
}
