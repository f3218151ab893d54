package oidc

import (
	"context"
	"encoding/json"
	"time"

	"github.com/go-jose/go-jose/v4"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// Judge returns who a token with these claims is by the issuer's rules, after by has put them. No request is made.
func (i *Issuer) Judge(by *tenancy.Auth, content string) (*tenancy.Auth, error) {
	if err := i.validate(by); err != nil {
		return nil, err
	}
	c, err := parseClaims([]byte(content))
	if err != nil {
		return nil, err
	}
	v := verified{issuer: &opened{Issuer: i}, claims: c}
	if r := v.rule(); r != nil {
		return r.auth(i.ID, c)
	}
	return nil, fault.New(fault.Forbidden, "No rule fits.")
}

// CheckTimes returns an error unless a token with these claims is valid at now.
func CheckTimes(content string, now time.Time) error {
	c, err := parseClaims([]byte(content))
	if err == nil {
		_, err = checkTimes(c, now)
	}
	return err
}

// KeySet is a set of keys that fetch returns by their ids.
type KeySet struct{ set *keySet }

func NewKeySet(fetch func() ([]string, error)) *KeySet {
	return &KeySet{newKeySet(func(context.Context) (map[string]jose.JSONWebKey, error) {
		ids, err := fetch()
		keys := map[string]jose.JSONWebKey{}
		for _, name := range ids {
			keys[name] = jose.JSONWebKey{KeyID: name}
		}
		return keys, err
	}, func(context.Context, map[string]jose.JSONWebKey) error { return nil }, new(fetches), zap.NewNop())}
}

func (k *KeySet) Follow(ctx context.Context) { k.set.follow(ctx) }

// Learn tells the set what another node read a while ago.
func (k *KeySet) Learn(name string, ago time.Duration) {
	k.set.learn(map[string]jose.JSONWebKey{name: {KeyID: name}}, time.Now().Add(-ago))
}

func (k *KeySet) Has(ctx context.Context, name string) error {
	_, err := k.set.find(ctx, name)
	return err
}

// ParseKeys returns the ids of the keys in a set.
func ParseKeys(raw []byte) (ids []string, err error) {
	keys, err := parseKeys(raw)
	for name := range keys {
		ids = append(ids, name)
	}
	return ids, err
}

// ParseDocument returns where the keys of an issuer are.
func ParseDocument(raw []byte, issuer string) (string, error) {
	d, err := parseDocument(raw, issuer)
	return d.KeysURL, err
}

// ParseToken returns the issuer that a token names.
func ParseToken(token string) (string, error) {
	_, c, err := parseToken(token)
	return c.text("iss"), err
}

// ClaimTexts returns the values of a claim.
func ClaimTexts(content []byte, name string) ([]string, error) {
	c, err := parseClaims(content)
	return c.texts(name), err
}

// PrincipalID returns the id of an issuer's subject.
func PrincipalID(issuer, subject string) string { return principalID(issuer, subject) }

// MustIssuer decodes an issuer.
func MustIssuer(text string) (i Issuer) {
	if err := json.Unmarshal([]byte(text), &i); err != nil {
		panic(err)
	}
	return i
}
