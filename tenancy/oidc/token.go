package oidc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// maxToken is the length of the longest token that is looked at, in bytes. Long lists of groups make tokens of some 10 KiB.
const maxToken = 24 << 10

// tolerance is by how much the clocks of an issuer and a node may differ.
const tolerance = time.Minute

// algorithms are those that an issuer's public key can verify. With the others, whoever knows that key could sign.
func algorithms() []jose.SignatureAlgorithm {
	return []jose.SignatureAlgorithm{
		jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
	}
}

// verified is a token whose signature, audience and times are right.
type verified struct {
	issuer *opened
	claims claims
	ends   time.Time
}

// Authenticate implements tenancy.Tokens.
func (s *Issuers) Authenticate(ctx context.Context, token string) (*tenancy.Auth, error) {
	v, err := s.verify(ctx, token)
	if err != nil {
		return nil, err
	}
	r := v.rule()
	if r == nil {
		return nil, forbidden("The token is valid, but matches no access rule of the issuer %s; contact the platform's operator. %s",
			v.issuer.ID, v.claimNames())
	}
	a, err := r.auth(v.issuer.ID, v.claims)
	if err != nil {
		return nil, forbidden("%s %s", fault.Of(err).Message, v.claimNames())
	}
	a.ExpiresAt, a.MCPOnly = v.ends, !v.issuer.acceptsEverywhere(v.claims)
	return a, nil
}

// claimNames returns a sentence with the names of the token's claims. It omits nested names, which
// some providers use for values such as roles.
func (v *verified) claimNames() string {
	const most = 50
	names := slices.Sorted(maps.Keys(v.claims))
	if len(names) > most {
		names = append(names[:most], "…")
	}
	return fmt.Sprintf("The token's claims are: %.2000s.", strings.Join(names, ", "))
}

// Granted implements tenancy.Tokens.
func (s *Issuers) Granted(auth *tenancy.Auth) []tenancy.Scope {
	for _, o := range *s.current.Load() {
		if o.ID != auth.Login.IssuerID {
			continue
		}
		for n := range o.Rules {
			if r := &o.Rules[n]; r.Name == auth.Login.Rule && (r.TenantID == auth.HomeTenantID || r.TenantClaim != "") && r.Sustains(auth) {
				return r.Granted()
			}
		}
	}
	return nil
}

// rule returns the first of the issuer's rules that the token fits, or nil.
func (v *verified) rule() *Rule {
	for n := range v.issuer.Rules {
		if r := &v.issuer.Rules[n]; r.mismatch(v.claims) == "" {
			return r
		}
	}
	return nil
}

// verify finds the issuer of a token, and checks that the token is valid now and meant for this cluster.
func (s *Issuers) verify(ctx context.Context, token string) (*verified, error) {
	signed, c, err := parseToken(token)
	if err != nil {
		return nil, unaccepted(err)
	}
	if _, complete := s.cache.Get(); !complete { // this node has just started
		if err := s.cache.Refresh(ctx, storage.Read{}); err != nil {
			return nil, err
		}
	}
	err = errors.New("the token's iss and aud claims match no configured OIDC issuer")
	for _, o := range s.judges(c) {
		var key *jose.JSONWebKey
		if key, err = o.keys.find(ctx, signed.Signatures[0].Header.KeyID); err != nil {
			continue
		}
		if err = checkSignature(signed, key); err != nil {
			continue
		}
		ends, err := checkTimes(c, s.o.Now())
		return &verified{issuer: o, claims: c, ends: ends}, err
	}
	return nil, unaccepted(err)
}

// judges returns the issuers that a token with these claims names. There may be several: clusters that were set up alike, such as those of
// Kubernetes, may have the same URL. Those that accept the token only at /mcp come last.
func (s *Issuers) judges(c claims) (some []*opened) {
	var forMCP []*opened
	for _, o := range *s.current.Load() {
		switch {
		case !o.issued(c):
		case o.acceptsEverywhere(c):
			some = append(some, o)
		case slices.ContainsFunc(c.audiences(), o.isMCP):
			forMCP = append(forMCP, o)
		}
	}
	return append(some, forMCP...)
}

// issued reports whether a token names the issuer. Some of Google's tokens leave the scheme out.
func (i *Issuer) issued(c claims) bool {
	_, bare, _ := strings.Cut(i.URL, "://")
	return c.text("iss") == i.URL || c.text("iss") == bare
}

// parseToken decodes a token. Its claims prove nothing yet.
func parseToken(token string) (*jose.JSONWebSignature, claims, error) {
	if len(token) > maxToken {
		return nil, nil, errors.New("the token is too long")
	}
	signed, err := jose.ParseSignedCompact(token, algorithms())
	if err != nil {
		return nil, nil, errors.New("the token must be a JWT signed with an asymmetric algorithm")
	}
	c, err := parseClaims(signed.UnsafePayloadWithoutVerification())
	return signed, c, err
}

// checkSignature returns an error unless a token is signed with key, by the algorithm that the key is for.
func checkSignature(signed *jose.JSONWebSignature, key *jose.JSONWebKey) error {
	head := signed.Signatures[0].Header
	if key.Algorithm != "" && key.Algorithm != head.Algorithm {
		return errors.New("the token's algorithm does not match the signing key")
	}
	if kind, _ := head.ExtraHeaders[jose.HeaderType].(string); strings.HasPrefix(strings.ToLower(kind), "logout") {
		return errors.New("a logout token can't be used for authentication")
	}
	if _, err := signed.Verify(key.Key); err != nil {
		return errors.New("the token's signature is invalid")
	}
	return nil
}

// checkTimes returns when a token ends, and an error unless it is valid now.
func checkTimes(c claims, now time.Time) (ends time.Time, err error) {
	ends, ok := c.time("exp")
	if !ok {
		return ends, unaccepted(errors.New("the token has no expiry (exp claim)"))
	}
	if !now.Before(ends.Add(tolerance)) {
		return ends, fault.New(fault.Unauthorized, "The token has expired; sign in again.").Because(tenancy.ErrTokenExpired)
	}
	for _, name := range []string{"nbf", "iat"} {
		if from, ok := c.time(name); ok && now.Add(tolerance).Before(from) {
			return ends, unaccepted(errors.New("the token isn't valid yet; check the clocks of the issuer and this node"))
		}
	}
	return ends, nil
}

// unaccepted returns the error for a token that proves nothing. The cause is for operators: whoever sent it learns nothing.
func unaccepted(cause error) error {
	if f := fault.Of(cause); f.Code != fault.Internal {
		return cause
	}
	return fault.New(fault.Unauthorized, "Invalid token; sign in again, or send an API key.").Because(cause)
}
