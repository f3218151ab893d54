package cluster

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy/drill"
)

const (
	// JoinPath is the path at which a node asks to become a member.
	JoinPath = "/v1/cluster:join"
	// MaxJoinBody limits the body of an unauthenticated request to JoinPath, in bytes.
	MaxJoinBody     = 64 << 10
	maxJoinResponse = 1 << 20
	joinTimeout     = 15 * time.Second
	// shutdownTimeout is how long calls in progress may take once no more are accepted.
	shutdownTimeout = 2 * time.Second
	// logInterval is the interval at which repeated refusals of joins are logged.
	logInterval = time.Minute
)

// JoinRequest is a new node's request to become a member.
type JoinRequest struct {
	// Token is the text of the join token, which is a secret; "" with Secret.
	Token string `json:"token,omitempty"`
	// Secret proves that the node knows a join secret; nil with Token.
	Secret *SecretProof `json:"secret,omitempty"`
	// PublicKey is the node's own ECDSA P-256 public key, PKIX in PEM.
	PublicKey string          `json:"public_key"`
	Hosts     []string        `json:"hosts"`
	Member    registry.Member `json:"member"`
}

// JoinResponse is everything a new member needs.
type JoinResponse struct {
	Certificate string `json:"certificate"` // PEM
	CABundle    string `json:"ca_bundle"`   // PEM
	ClusterID   string `json:"cluster_id"`
	// Organization and TrustDomain are those of the cluster. A joining node that was configured with others has reached the wrong
	// cluster.
	Organization string   `json:"organization"`
	TrustDomain  string   `json:"trust_domain"`
	GossipKeys   [][]byte `json:"gossip_keys"`
	// Servers are the cluster addresses of the members, through which the log can be reached.
	Servers []string `json:"servers"`
	// GossipSeeds are the gossip addresses of the members.
	GossipSeeds []string `json:"gossip_seeds"`
	// Drill confines a new member of a drill from its start.
	Drill *drill.State `json:"drill,omitempty"`
	// SealKey is never sent in a production cluster, whatever the mode of the admitting member.
	SealKey []byte `json:"seal_key,omitempty"`
	// Proof answers the proof of a node that joins with a secret: this member knows the secret too, and vouches for the CA.
	Proof string `json:"proof,omitempty"`
}

// joinListener yields connections of another type than *tls.Conn, because net/http serves no protocol that it doesn't know.
type joinListener struct{ net.Listener }

type joinConn struct{ *tls.Conn }

func (l joinListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return joinConn{conn.(*tls.Conn)}, nil
}

// ServeJoins serves joining nodes with the handler calls until the listener closes.
func (t *Transport) ServeJoins(calls http.Handler) {
	srv := &http.Server{
		ReadHeaderTimeout: dialTimeout, ReadTimeout: joinTimeout, WriteTimeout: 2 * joinTimeout, MaxHeaderBytes: 8 << 10,
		Handler: withJoinerClock(calls), ConnContext: withBinding,
	}
	srv.SetKeepAlivesEnabled(false)
	_ = srv.Serve(joinListener{t.Listener(Join)})
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	if srv.Shutdown(ctx) != nil {
		_ = srv.Close()
	}
}

// Join answers a node that requests to become a member. body has at most MaxJoinBody bytes and comes from an unauthenticated
// caller, whose address is source.
func (m *Membership) Join(ctx context.Context, source, correlationID string, body []byte) (*JoinResponse, error) {
	r, tok, pub, err := ReadJoin(body)
	if err == nil {
		var a *JoinResponse
		if r.Secret != nil {
			a, err = m.admitBySecret(ctx, correlationID, pub, r)
		} else {
			a, err = m.admitByToken(ctx, correlationID, tok, pub, r)
		}
		if err == nil {
			return a, nil
		}
	}
	code := fault.CodeOf(err)
	if left, tell := m.refusals.Allow("join " + string(code)); tell {
		m.log.Warn("rejected a node's request to join the cluster",
			zap.String("source", source), zap.String("code", string(code)), zap.Int("left_out", left), zap.Error(err))
	}
	return nil, err
}

// ReadJoin parses the body of a join request. The token is empty if the request has a proof of a join secret instead.
func ReadJoin(body []byte) (*JoinRequest, trust.JoinToken, *ecdsa.PublicKey, error) {
	var r JoinRequest
	if err := strictjson.Decode(body, &r); err != nil {
		return nil, trust.JoinToken{}, nil, err
	}
	var tok trust.JoinToken
	if r.Secret == nil {
		var err error
		if tok, err = trust.ParseJoinToken(r.Token); err != nil {
			return nil, tok, nil, fault.Invalid("token", "%s", fault.Of(err).Message)
		}
	}
	pub, err := parsePublic(r.PublicKey)
	return &r, tok, pub, err
}

func parsePublic(text string) (*ecdsa.PublicKey, error) {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil, fault.Invalid("public_key", "public_key must be PEM-encoded.")
	}
	parsed, err := x509.ParsePKIXPublicKey(block.Bytes)
	pub, ok := parsed.(*ecdsa.PublicKey)
	if err != nil || !ok {
		return nil, fault.Invalid("public_key", "public_key must be an ECDSA key in PKIX form.")
	}
	return pub, nil
}

// KeyHash returns the SHA-256 of a public key in PKIX form, in hex. Tokens record with it which nodes have used them.
func KeyHash(pub *ecdsa.PublicKey) (string, error) {
	_, hash, err := encodePublic(pub)
	return hash, err
}

// encodePublic returns a public key in PKIX form, in PEM, and its KeyHash.
func encodePublic(pub *ecdsa.PublicKey) (text, hash string, err error) {
	der, err := x509.MarshalPKIXPublicKey(pub)
	if err != nil {
		return "", "", fmt.Errorf("cluster: failed to encode the public key: %w", err)
	}
	sum := sha256.Sum256(der)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})), hex.EncodeToString(sum[:]), nil
}

// RequestJoin sends a new node's request to the member at addr. It verifies the cluster by the CA fingerprint in the token before
// it sends the token.
func (d Dial) RequestJoin(ctx context.Context, addr string, key *ecdsa.PrivateKey, req JoinRequest) (*JoinResponse, error) {
	tok, err := trust.ParseJoinToken(req.Token)
	if err != nil {
		return nil, err
	}
	if req.PublicKey, _, err = encodePublic(&key.PublicKey); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*joinTimeout)
	defer cancel()
	conn, err := d.Join(ctx, addr, tok.CA)
	if err != nil {
		return nil, unusable(addr, err)
	}
	defer conn.Close()
	a, err := post[JoinResponse](ctx, conn, addr, JoinPath, req)
	return a, refusedAt(addr, err)
}

// refusedAt returns err with a message that says who refused, if it is a node's answer.
func refusedAt(addr string, err error) error {
	if _, waits := errors.AsType[*UninitializedError](err); waits || err == nil || !IsResponse(err) {
		return err
	}
	f := *fault.Of(err)
	f.Message = fmt.Sprintf("The cluster at %s refused the request: %s", addr, f.Message)
	return &f
}

// unusable returns the error for an address at which dialJoin has failed.
func unusable(addr string, err error) error {
	why := fmt.Sprintf(": %v.", err)

	switch op, _ := errors.AsType[*net.OpError](err); {
	case speaksOtherProtocol(err):
		why = ". This is not a cluster port (default 8422); use the port of a member's --cluster-listen."
	case handshakeUnanswered(err):
		why = ": the server did not answer the TLS handshake. Check that this is a cluster port (default 8422)."
	case op != nil && op.Op == "dial":
		why = fmt.Sprintf(": %v.", op.Err) // which doesn't repeat the address
	}

	return fault.New(fault.Unavailable, "Failed to connect to the cluster listener at TCP %s%s", addr, why).
		With("service", "cluster").Because(err)
}

// refusedBy is the detail that marks an error as the answer of the node at an address, rather than a failure to reach it.
const refusedBy = "refused_by"

// post sends one request of the join protocol and reads the response. A refusal keeps the node's own message.
func post[A any](ctx context.Context, conn *tls.Conn, addr, path string, req any) (*A, error) {
	body, err := json.Marshal(req)
	if err != nil {
		return nil, fmt.Errorf("cluster: failed to build the join request: %w", err)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+addr+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("cluster: failed to build the join request: %w", err)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	calls := &http.Transport{DisableKeepAlives: true, DialTLSContext: func(context.Context, string, string) (net.Conn, error) { return joinConn{conn}, nil }}
	broke := func(err error) (*A, error) {
		return nil, fault.New(fault.Unavailable, "The join request to TCP %s was interrupted: %v; it is safe to retry.",
			addr, err).With("service", "cluster").Because(err)
	}
	resp, err := calls.RoundTrip(r)
	if err != nil {
		return broke(err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, maxJoinResponse))
	if err != nil {
		return broke(err)
	}
	if resp.StatusCode != http.StatusOK {
		var refusal struct {
			Error struct {
				Code    fault.Code     `json:"code"`
				Message string         `json:"message"`
				Details map[string]any `json:"details"`
			} `json:"error"`
		}
		if err := strictjson.DecodeTolerant(raw, &refusal); err != nil || !refusal.Error.Code.Known() {
			return broke(fmt.Errorf("HTTP %d", resp.StatusCode))
		}
		f := fault.New(refusal.Error.Code, "%s", refusal.Error.Message).With(refusedBy, addr)
		for name, v := range refusal.Error.Details {
			f = f.With(name, v)
		}
		return nil, f
	}
	answer := new(A)
	if err := strictjson.DecodeTolerant(raw, answer); err != nil {
		return broke(err)
	}
	return answer, nil
}
