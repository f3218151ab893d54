package cluster

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/trust"
)

// InitPath is the path of the call that asks a waiting node to create its cluster.
const InitPath = "/v1/cluster:init"

// initTimeout limits a call to InitPath: the node first asks every address that it was given.
const initTimeout = 2 * time.Minute

// Uninitialized says that a node belongs to no cluster yet. It is the detail "waiting" of the node's refusal to admit others.
type Uninitialized struct {
	StackID  string `json:"stack_id"`
	ServerID string `json:"server_id"`
	// Initializing says that the node is about to create a cluster.
	Initializing bool `json:"founding"`
	// Proof covers all other fields, so that nobody can make a cluster look absent.
	Proof string `json:"proof"`
}

func (w *Uninitialized) facts() []string {
	return []string{w.StackID, w.ServerID, strconv.FormatBool(w.Initializing)}
}

// UninitializedError is returned by RequestJoinWithSecret if the node at the address has no cluster either.
type UninitializedError struct {
	Uninitialized
	// Err is the error as the node returned it.
	Err error
}

// Error implements error.
func (e *UninitializedError) Error() string { return e.Err.Error() }

// Unwrap returns the node's error.
func (e *UninitializedError) Unwrap() error { return e.Err }

// Refuse returns the error with which a waiting node answers a node that wants to join. ctx is that of the request; key is nil if
// the waiting node has no join secret.
func (w Uninitialized) Refuse(ctx context.Context, key trust.JoinKey) error {
	w.Proof = ""
	if binding := bindingOf(ctx); key != nil && binding != nil {
		w.Proof = key.Prove(trust.Uninitialized, binding, w.facts()...)
	}
	return fault.New(fault.Unavailable, "Node %s is not part of a cluster yet.",
		w.StackID).With("service", "cluster").With("waiting", w).After(time.Second)
}

// uninitializedAt returns err as a UninitializedError if it is a proven one.
func uninitializedAt(err error, key trust.JoinKey, binding []byte) error {
	f := fault.Of(err)
	detail, ok := f.Details["waiting"].(map[string]any)
	if !ok {
		return err
	}
	w := Uninitialized{}
	w.StackID, _ = detail["stack_id"].(string)
	w.ServerID, _ = detail["server_id"].(string)
	w.Initializing, _ = detail["founding"].(bool)
	w.Proof, _ = detail["proof"].(string)
	if !key.Proven(w.Proof, trust.Uninitialized, binding, w.facts()...) {
		return fault.New(fault.Unavailable, "%s Its join secret does not match this node's join secret.",
			f.Message).With("service", "cluster").With(refusedBy, f.Details[refusedBy])
	}
	return &UninitializedError{Uninitialized: w, Err: err}
}

// IsResponse reports whether err is the answer of a node, rather than a failure to reach one.
func IsResponse(err error) bool {
	f := fault.Of(err)
	_, ok := f.Details[refusedBy]
	return ok
}

// Resolve returns what an address stands for: a name with several addresses is that of several nodes. Names of one address, and
// those that can't be resolved, are returned as they are: dialling them says what is wrong.
// So are all names if lookup is nil.
func Resolve(ctx context.Context, lookup dial.LookupFunc, addr string) []string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || net.ParseIP(host) != nil || lookup == nil {
		return []string{addr}
	}

	found, err := lookup(ctx, host)
	ipv4 := slices.DeleteFunc(slices.Clone(found), func(ip string) bool { return net.ParseIP(ip).To4() == nil })
	if len(ipv4) > 0 { // a node that has addresses of both kinds is asked once
		found = ipv4
	}
	if err != nil || len(found) < 2 {
		return []string{addr}
	}

	out := make([]string, 0, len(found))
	for _, ip := range found {
		out = append(out, net.JoinHostPort(ip, port))
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// dialUnverified opens a connection of the join protocol to a node that still has to prove itself.
func (d Dial) dialUnverified(ctx context.Context, addr string) (*tls.Conn, []byte, error) {
	conn, err := d.dialJoin(ctx, addr, trust.UnprovenClient())
	if err != nil {
		return nil, nil, unusable(addr, err)
	}
	binding, err := trust.JoinBinding(conn.ConnectionState())
	if err != nil {
		_ = conn.Close()
		return nil, nil, err
	}
	return conn, binding, nil
}

// RequestJoinWithSecret sends a new node's request to the node at addr. Both prove that they know the secret, on this connection only.
func (d Dial) RequestJoinWithSecret(ctx context.Context, addr string, key *ecdsa.PrivateKey, secret trust.JoinSecret, req JoinRequest) (*JoinResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*joinTimeout)
	defer cancel()
	conn, binding, err := d.dialUnverified(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	var hash string
	if req.PublicKey, hash, err = encodePublic(&key.PublicKey); err != nil {
		return nil, err
	}
	known := secret.Key()
	req.Secret = &SecretProof{ID: secret.ID, Proof: known.Prove(trust.Joiner, binding, joinerFacts(hash, req.Member)...)}
	a, err := post[JoinResponse](ctx, conn, addr, JoinPath, req)
	if err != nil {
		return nil, refusedAt(addr, uninitializedAt(err, known, binding))
	}
	ca, err := trust.BundleFingerprint([]byte(a.CABundle))
	if err != nil || !known.Proven(a.Proof, trust.Admitter, binding, ca, a.ClusterID) {
		return nil, fault.New(fault.Unavailable,
			"%s does not recognise the join secret and may belong to another cluster: check the address and the secret.",
			nodeAt(conn, addr)).With("service", "cluster").With(refusedBy, addr)
	}
	return a, nil
}

// nodeAt names the node at the other end of conn for people. The name is that of its certificate, which is not verified.
func nodeAt(conn *tls.Conn, addr string) string {
	if who, err := trust.IDOf(conn.ConnectionState().PeerCertificates[0]); err == nil {
		return fmt.Sprintf("Node %s at %s", who.Name, addr)
	}
	return "The node at " + addr
}

// InitRequest asks a waiting node to create the cluster.
type InitRequest struct {
	Secret *SecretProof `json:"secret"`
	// Addresses are cluster addresses that must not belong to a cluster yet, besides those that the node itself was told to join.
	Addresses []string `json:"addresses"`
	// Without lists those of the addresses that need not answer.
	Without []string `json:"without"`
	// Received says that the caller has the answer: from now on nobody else gets the key.
	Received bool `json:"received"`
}

// InitResponse describes the new cluster.
type InitResponse struct {
	ClusterID     string `json:"cluster_id"`
	Organization  string `json:"organization"`
	StackID       string `json:"stack_id"` // of the node that created the cluster
	CAFingerprint string `json:"ca_fingerprint"`
	// AdminKey is the first platform administrator's API key, a secret; "" in the answer to Received.
	AdminKey string `json:"admin_key,omitempty"`
	Proof    string `json:"proof"`
}

// maxInitAddresses limits each list of addresses in an InitRequest.
const maxInitAddresses = 64

// ReadInit parses the body of a call to InitPath.
func ReadInit(body []byte) (*InitRequest, error) {
	var r InitRequest
	if err := strictjson.Decode(body, &r); err != nil {
		return nil, err
	}
	if r.Secret == nil {
		return nil, fault.Invalid("secret", "A request to create a cluster must be authenticated with a join secret.")
	}
	for name, list := range map[string][]string{"addresses": r.Addresses, "without": r.Without} {
		if len(list) > 0 {
			if err := trust.ValidAddresses(list); err != nil || len(list) > maxInitAddresses {
				return nil, fault.Invalid(name, "The field %q must be a list of at most %d HOST:PORT addresses.", name, maxInitAddresses)
			}
		}
	}
	return &r, nil
}

// Authorize returns fault.Unauthorized unless the caller has proved to know the secret. ctx is that of the request.
func (r *InitRequest) Authorize(ctx context.Context, secretID string, key trust.JoinKey) error {
	if r.Secret.ID != secretID || !key.Proven(r.Secret.Proof, trust.Initiator, bindingOf(ctx)) {
		return notProven()
	}
	return nil
}

// Sign adds the proof that the answer comes from a node that knows the secret. ctx is that of the request.
func (a *InitResponse) Sign(ctx context.Context, key trust.JoinKey) {
	a.Proof = key.Prove(trust.Founder, bindingOf(ctx), a.CAFingerprint, a.ClusterID)
}

// unknownSecret is the detail of a member's refusal to initialise if its cluster doesn't have the
// caller's join secret.
const unknownSecret = "unknown_secret"

// OtherClusterAt returns the address at which RequestInit has reached a member of a cluster that
// doesn't know the join secret, or "" if err is another error.
func OtherClusterAt(err error) string {
	if !fault.Is(err, fault.Conflict) {
		return ""
	}

	details := fault.Of(err).Details
	if details[unknownSecret] == nil {
		return ""
	}
	address, _ := details[refusedBy].(string)
	return address
}

// RequestInit asks the node at addr to create the cluster. Repeating it is safe.
func (d Dial) RequestInit(ctx context.Context, addr string, secret trust.JoinSecret, req InitRequest) (*InitResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, initTimeout)
	defer cancel()
	conn, binding, err := d.dialUnverified(ctx, addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	key := secret.Key()
	req.Secret = &SecretProof{ID: secret.ID, Proof: key.Prove(trust.Initiator, binding)}
	a, err := post[InitResponse](ctx, conn, addr, InitPath, req)
	switch {
	case fault.Is(err, fault.NotFound): // only a member of a release without this call has no such path
		return nil, fault.New(fault.Conflict, "%s already belongs to a cluster.",
			nodeAt(conn, addr)).With(refusedBy, addr).Because(err)
	case err != nil:
		return nil, err
	case !key.Proven(a.Proof, trust.Founder, binding, a.CAFingerprint, a.ClusterID):
		return nil, fault.New(fault.Forbidden,
			"%s does not recognise the join secret and may belong to another cluster: check the address and the secret.",
			nodeAt(conn, addr)).With(refusedBy, addr)
	}
	return a, nil
}
