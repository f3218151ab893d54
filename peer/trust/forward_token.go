package trust

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// ForwardTokenLife is the maximum lifetime of a forward token.
	ForwardTokenLife = 60 * time.Second
	// ForwardTokenLeeway is the tolerated difference between the clocks of two organisations.
	ForwardTokenLeeway = 60 * time.Second
	// MaxForwardToken is the maximum length of a forward token, in bytes.
	MaxForwardToken = 8 << 10
	// MaxHops is how many organisations a run may cross.
	MaxHops = 3

	// maxForwardName limits a token's principal and each of its scopes, in bytes.
	maxForwardName   = 512
	maxForwardScopes = 64
)

// ForwardClaims are the claims of a forward token: on whose behalf a node of one organisation sends a request to another's
// cluster.
type ForwardClaims struct {
	// Issuer is the trust domain of the calling organisation. ForwardSigner sets it.
	Issuer string
	// Subject is the principal in the calling organisation.
	Subject string
	// Audience is the receiving cluster's id.
	Audience string
	// TenantID is the tenant in the receiving cluster.
	TenantID string
	// CallerTenantID is the tenant in the calling cluster, which determines the grant; "" if the token doesn't name it.
	CallerTenantID string
	Scopes         []tenancy.Scope
	PolicyContext  tenancy.PolicyContext
	// ID is the token's id (jti). Calls that change something accept each id only once.
	ID string
	// Actors are the nodes through which the request came, from the first origin to the node that presents the token.
	Actors []ForwardActor
	// Hops is how many organisations the run may cross beyond the receiver.
	Hops int
	// IssuedAt is the zero time if the token doesn't contain it.
	IssuedAt, ExpiresAt time.Time
}

// ForwardActor is a node that passed a request on.
type ForwardActor struct {
	// Node is the node's SPIFFE ID.
	Node string
	// ClusterID is the id of the node's cluster.
	ClusterID string
}

// Via lists the clusters through which the request came, the first origin first.
func (c *ForwardClaims) Via() []string {
	via := make([]string, len(c.Actors))
	for i, a := range c.Actors {
		via[i] = a.ClusterID
	}
	return via
}

// forwardWire is the JSON form of the claims.
type forwardWire struct {
	Issuer        string                `json:"iss"`
	Subject       string                `json:"sub"`
	Audience      audience              `json:"aud"`
	Expires       *int64                `json:"exp"`
	IssuedAt      *int64                `json:"iat,omitempty"`
	NotBefore     *int64                `json:"nbf,omitempty"`
	ID            string                `json:"jti"`
	TenantID      string                `json:"tenant_id"`
	CallerTenant  string                `json:"caller_tenant_id,omitempty"`
	Scope         string                `json:"scope"`
	PolicyContext tenancy.PolicyContext `json:"policy_context"`
	Confirm       struct {
		Thumbprint string `json:"x5t#S256"`
	} `json:"cnf"`
	Actor *forwardActor `json:"act"`
	Hops  *int          `json:"hops"`
}

// forwardActor is one link of the actor chain, in which the node that presents the token is the outermost (RFC 8693, section
// 4.1).
type forwardActor struct {
	Subject   string        `json:"sub"`
	ClusterID string        `json:"cluster_id"`
	Before    *forwardActor `json:"act,omitempty"`
}

// audience is a single name, either as a string or as the only element of a list (RFC 7519, section 4.1.3).
type audience string

func (a *audience) UnmarshalJSON(b []byte) error {
	if len(b) > 0 && b[0] == '[' {
		var list []string
		if err := json.Unmarshal(b, &list); err != nil {
			return err
		}
		if len(list) != 1 {
			return fault.Invalid("aud", "The claim must contain exactly one audience.")
		}
		*a = audience(list[0])
		return nil
	}
	return json.Unmarshal(b, (*string)(a))
}

// ForwardSigner signs forward tokens with the key of one certificate. The tokens are valid only on connections that were opened
// with this very certificate. So keep the signer together with the connections, and get a new one for connections opened after a
// renewal. It is safe for concurrent use.
type ForwardSigner struct {
	leaf   *x509.Certificate
	id     ID
	thumb  string
	signer jose.Signer
}

// ForwardSigner returns a signer for the certificate in use.
func (c *Credentials) ForwardSigner() (*ForwardSigner, error) {
	m := c.current.Load()
	alg, _, err := algorithms(m.cert.Leaf)
	if err != nil {
		return nil, err
	}
	thumb := Thumbprint(m.cert.Leaf)
	options := (&jose.SignerOptions{}).WithType("JWT").WithHeader("kid", thumb)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: m.cert.PrivateKey}, options)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to create the token for a forwarded request: %w", err)
	}
	return &ForwardSigner{leaf: m.cert.Leaf, id: m.id, thumb: thumb, signer: signer}, nil
}

// Leaf returns the certificate that the tokens are bound to.
func (s *ForwardSigner) Leaf() *x509.Certificate { return s.leaf }

// Sign returns a token with the claims c, issued by this node of the cluster clusterID: it adds the node to the actors, and sets
// the issuer and the times. Calls that change nothing may reuse the token until it expires.
func (s *ForwardSigner) Sign(c ForwardClaims, clusterID string, now time.Time) (token string, expires time.Time, err error) {
	now = now.Truncate(time.Second)
	expires = now.Add(ForwardTokenLife)
	iat, exp := now.Unix(), expires.Unix()
	w := forwardWire{
		Issuer: s.id.TrustDomain, Subject: c.Subject, Audience: audience(c.Audience), IssuedAt: &iat, Expires: &exp, ID: c.ID,
		TenantID: c.TenantID, CallerTenant: c.CallerTenantID, PolicyContext: c.PolicyContext, Hops: &c.Hops,
	}
	w.Confirm.Thumbprint = s.thumb
	scopes := make([]string, len(c.Scopes))
	for i, scope := range c.Scopes {
		scopes[i] = string(scope)
	}
	w.Scope = strings.Join(scopes, " ")
	for _, a := range c.Actors {
		w.Actor = &forwardActor{Subject: a.Node, ClusterID: a.ClusterID, Before: w.Actor}
	}
	w.Actor = &forwardActor{Subject: s.id.String(), ClusterID: clusterID, Before: w.Actor}
	payload, err := json.Marshal(&w)
	if err != nil {
		return "", time.Time{}, fmt.Errorf("trust: failed to create the token for a forwarded request: %w", err)
	}
	signed, err := s.signer.Sign(payload)
	if err == nil {
		token, err = signed.CompactSerialize()
	}
	if err != nil {
		return "", time.Time{}, fmt.Errorf("trust: failed to create the token for a forwarded request: %w", err)
	}
	if len(token) > MaxForwardToken {
		return "", time.Time{}, fault.New(fault.PayloadTooLarge,
			"Cannot forward the request: the token with the caller's identity and scopes is too large (%d bytes, limit %d).",
			len(token), MaxForwardToken)
	}
	return token, expires, nil
}

// VerifyForward verifies a token that was received over a connection whose other side has authenticated with leaf, signed by the
// CA of its peering. audience is this cluster's id. The message of an error names a mistake of form. Any other reason is only
// in its cause, for the log and the audit.
//
// VerifyForward doesn't check what requires the store: whether the peering is active, whether the jti is new, what the grant
// allows, and whether this cluster is among the actors.
func VerifyForward(token string, leaf *x509.Certificate, audience string, now time.Time) (*ForwardClaims, error) {
	w, err := verifySignature(token, leaf)
	if err != nil {
		return nil, unacceptable(err)
	}
	c, err := w.check(leaf, audience, now)
	return c, unacceptable(err)
}

// A mismatch is the error for a well-formed token that may be forged or stolen.
type mismatch struct{ error }

// unacceptable returns the error that the caller gets.
func unacceptable(cause error) error {
	if cause == nil {
		return nil
	}
	if _, ok := errors.AsType[mismatch](cause); ok {
		return fault.New(fault.Unauthorized, "The forward token is invalid.").Because(cause)
	}
	return fault.New(fault.Unauthorized, "The forward token is invalid: %s.", strings.TrimSuffix(cause.Error(), ".")).Because(cause)
}

// verifySignature verifies that a token is signed with the key of leaf, and returns its claims.
func verifySignature(token string, leaf *x509.Certificate) (*forwardWire, error) {
	if token == "" || len(token) > MaxForwardToken {
		return nil, fmt.Errorf("invalid token length: got %d bytes, expected 1 to %d", len(token), MaxForwardToken)
	}
	alg, _, err := algorithms(leaf)
	if err != nil {
		return nil, err
	}
	if err := checkForwardHeader(token, alg, Thumbprint(leaf)); err != nil {
		return nil, err
	}
	signed, err := jose.ParseSignedCompact(token, []jose.SignatureAlgorithm{alg})
	if err != nil {
		return nil, fmt.Errorf("failed to parse token: %w", err)
	}
	payload, err := signed.Verify(leaf.PublicKey)
	if err != nil {
		return nil, mismatch{errors.New("token signature does not match the certificate's key")}
	}
	var w forwardWire
	if err := strictjson.Decode(payload, &w); err != nil {
		return nil, fmt.Errorf("failed to parse token claims: %s", fault.Describe(err))
	}
	return &w, nil
}

// checkForwardHeader accepts only headers that say how the token is signed; anything that says where to find a key is refused.
func checkForwardHeader(token string, alg jose.SignatureAlgorithm, thumb string) error {
	head, _, _ := strings.Cut(token, ".")
	raw, err := base64.RawURLEncoding.Strict().DecodeString(head)
	if err != nil {
		return errors.New("token header is not valid base64url")
	}
	var said struct {
		Algorithm string  `json:"alg"`
		Type      *string `json:"typ"`
		KeyID     *string `json:"kid"`
	}
	var odd []byte
	err = strictjson.Visit(raw, &said, func(name, _ []byte) {
		switch string(name) {
		case "alg", "typ", "kid":
		default:
			odd = bytes.Clone(name)
		}
	})
	switch {
	case err != nil:
		return fmt.Errorf("failed to parse token header: %s", fault.Describe(err))
	case odd != nil:
		return fmt.Errorf("token header must not contain the field %.32q", odd)
	case said.Algorithm != string(alg):
		return fmt.Errorf("token algorithm is %.32q, but the certificate's key requires %s", said.Algorithm, alg)
	case said.Type != nil && !strings.EqualFold(*said.Type, "JWT"):
		return fmt.Errorf("token type must be JWT, got %.32q", *said.Type)
	case said.KeyID != nil && *said.KeyID != thumb:
		return errors.New("token key id (kid) must be absent or the certificate's thumbprint")
	}
	return nil
}

// check validates the claims of a token whose signature is valid.
func (w *forwardWire) check(leaf *x509.Certificate, audience string, now time.Time) (*ForwardClaims, error) {
	who, err := IDOf(leaf)
	switch {
	case err != nil:
		return nil, err
	case who.Role != Node:
		return nil, fmt.Errorf("the token must be signed by a node, but the signing certificate belongs to %s", who)
	case w.Issuer == "":
		return nil, errors.New("iss claim is missing")
	case w.Audience == "":
		return nil, errors.New("aud claim is missing")
	case w.Confirm.Thumbprint == "":
		return nil, errors.New("cnf claim must have the member x5t#S256")
	case w.Issuer != who.TrustDomain:
		return nil, mismatch{fmt.Errorf("iss claim %.64q does not match the certificate's trust domain %s", w.Issuer, who.TrustDomain)}
	case audience == "" || string(w.Audience) != audience:
		return nil, mismatch{fmt.Errorf("aud claim %.64q does not match this cluster (%s)", string(w.Audience), audience)}
	case subtle.ConstantTimeCompare([]byte(w.Confirm.Thumbprint), []byte(Thumbprint(leaf))) != 1:
		return nil, mismatch{errors.New("token is not bound to the caller's TLS certificate (cnf claim mismatch)")}
	case w.Hops == nil || *w.Hops < 0 || *w.Hops > MaxHops:
		return nil, fmt.Errorf("token must have a hop count (hops claim) between 0 and %d", MaxHops)
	case !id.Valid(w.TenantID):
		return nil, errors.New("token's tenant_id claim is missing or malformed")
	case w.CallerTenant != "" && !id.Valid(w.CallerTenant):
		return nil, errors.New("caller_tenant_id is malformed")
	case w.ID == "" || len(w.ID) > id.MaxLen:
		return nil, fmt.Errorf("jti claim must be 1 to %d bytes", id.MaxLen)
	case !principal(w.Subject):
		return nil, errors.New("sub claim is missing or malformed")
	}
	if err := w.timely(now); err != nil {
		return nil, err
	}
	c := &ForwardClaims{
		Issuer: w.Issuer, Subject: w.Subject, Audience: string(w.Audience), TenantID: w.TenantID, CallerTenantID: w.CallerTenant,
		PolicyContext: w.PolicyContext, ID: w.ID, Hops: *w.Hops, ExpiresAt: time.Unix(*w.Expires, 0).UTC(),
	}
	if w.IssuedAt != nil {
		c.IssuedAt = time.Unix(*w.IssuedAt, 0).UTC()
	}
	if _, ok := tenancy.ClassRank(w.PolicyContext.DataClassification); !ok {
		return nil, errors.New("policy_context has an unknown data classification")
	}
	if region := w.PolicyContext.Region; region != "" && !id.Valid(region) {
		return nil, errors.New("policy_context has a malformed region")
	}
	for scope := range strings.FieldsSeq(w.Scope) {
		if len(c.Scopes) == maxForwardScopes {
			return nil, fmt.Errorf("token must have at most %d scopes", maxForwardScopes)
		}
		if len(scope) > maxForwardName {
			return nil, fmt.Errorf("each token scope must be at most %d bytes", maxForwardName)
		}
		c.Scopes = append(c.Scopes, tenancy.Scope(scope))
	}
	c.Actors, err = w.Actor.chain(who)
	return c, err
}

// timely checks the token's times. Values that are too large for a clock are refused along with other times in the future.
func (w *forwardWire) timely(now time.Time) error {
	const leeway = int64(ForwardTokenLeeway / time.Second)
	const life = int64(ForwardTokenLife / time.Second)
	at := now.Unix()
	switch {
	case w.Expires == nil:
		return errors.New("exp claim is missing")
	case *w.Expires <= at-leeway:
		return mismatch{errors.New("token has expired")}
	case *w.Expires > at+life+leeway:
		return errors.New("exp claim is too far in the future")
	case w.IssuedAt != nil && *w.IssuedAt > at+leeway:
		return errors.New("token issue time (iat claim) is in the future")
	case w.IssuedAt != nil && *w.IssuedAt > *w.Expires:
		return errors.New("token issue time (iat claim) is later than its expiry (exp claim)")
	case w.IssuedAt != nil && *w.IssuedAt < *w.Expires-life:
		return errors.New("exp claim must be at most 60 s after iat")
	case w.NotBefore != nil && *w.NotBefore > at+leeway:
		return errors.New("token is not valid yet (nbf claim is in the future)")
	}
	return nil
}

// chain returns the actors from the first origin to the outermost, and checks that the outermost is the node that presents the
// token.
func (a *forwardActor) chain(who ID) ([]ForwardActor, error) {
	if a == nil || a.Subject == "" {
		return nil, errors.New("token has no actor (act claim with sub)")
	}
	if a.Subject != who.String() {
		return nil, mismatch{fmt.Errorf("token actor %.64q (act claim) does not match the certificate's SPIFFE ID %s", a.Subject, who)}
	}
	var list []ForwardActor
	for ; a != nil; a = a.Before {
		switch {
		case len(list) == MaxHops:
			return nil, fmt.Errorf("token's delegation chain (act claim) exceeds the limit of %d actors", MaxHops)
		case !id.Valid(a.ClusterID):
			return nil, errors.New("act.cluster_id claim is missing or malformed")
		case !plainName(a.Subject):
			return nil, errors.New("act.sub claim is missing or malformed")
		}
		list = append(list, ForwardActor{Node: a.Subject, ClusterID: a.ClusterID})
	}
	for i, j := 0, len(list)-1; i < j; i, j = i+1, j-1 {
		list[i], list[j] = list[j], list[i]
	}
	return list, nil
}

// principal reports whether s can be a principal: an identifier, followed by '@' and a trust domain for each organisation that it
// came through.
func principal(s string) bool {
	for part := range strings.SplitSeq(s, "@") {
		if !id.Valid(part) {
			return false
		}
	}
	return len(s) <= maxForwardName
}

// plainName reports whether s is printable ASCII without spaces, with at most maxForwardName bytes.
func plainName(s string) bool {
	if s == "" || len(s) > maxForwardName {
		return false
	}
	for i := 0; i < len(s); i++ {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}

// Thumbprint returns the SHA-256 of a certificate in the format of a token's cnf claim (RFC 8705, section 3.1).
func Thumbprint(cert *x509.Certificate) string {
	sum := sha256.Sum256(cert.Raw)
	return base64.RawURLEncoding.EncodeToString(sum[:])
}
