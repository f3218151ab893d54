package oidc

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/textfile"
)

const (
	fetchTimeout  = 5 * time.Second
	maxDocument   = 1 << 20
	maxJSONValues = 10_000 // of JSON, in one document
	maxKeys       = 200
	maxKeySet     = 512 << 10 // bytes of the keys that are of use; the cluster keeps them
	minRSABits    = 2048
	maxRSABits    = 8192 // longer ones take long to verify
)

// source is where an issuer's keys come from. An operator has named the issuer, so it may be in a private network; what its documents name
// may only be on the same host, or on the public internet.
type source struct {
	issuer        *Issuer
	named, public *safehttp.Client
	// doc is the issuer's discovery document, and readAt when it was read.
	doc    document
	readAt time.Time
}

// document is what is used of an issuer's discovery document (OpenID Connect Discovery 1.0, section 3).
type document struct {
	Issuer  string `json:"issuer"`
	KeysURL string `json:"jwks_uri"`
}

func newSource(i *Issuer, policy safehttp.Policy) (*source, error) {
	roots, err := i.authorities()
	if err != nil {
		return nil, err
	}
	policy.RootCAs = cmp.Or(roots, policy.RootCAs)
	o := safehttp.Options{
		Timeout: fetchTimeout, MaxBody: maxDocument, MaxRedirects: -1, Policy: policy, Proxy: safehttp.ProxyByName,
	}
	s := &source{issuer: i, public: safehttp.New(o)}
	o.Private = true
	s.named = safehttp.New(o)
	return s, nil
}

func (s *source) close() {
	s.named.Close()
	s.public.Close()
}

// keys fetches the keys. It reads the discovery document again every hour, and after a failure.
func (s *source) keys(ctx context.Context) (map[string]jose.JSONWebKey, error) {
	address := s.issuer.KeysURL
	if address == "" {
		if s.readAt.IsZero() || time.Since(s.readAt) >= refreshEvery {
			if err := s.discover(ctx); err != nil {
				return nil, err
			}
		}
		address = s.doc.KeysURL
	}
	raw, err := s.get(ctx, address)
	if err == nil {
		var keys map[string]jose.JSONWebKey
		if keys, err = parseKeys(raw); err == nil {
			return keys, nil
		}
	}
	s.readAt = time.Time{}
	return nil, &unread{"the keys at " + address, err}
}

func (s *source) discover(ctx context.Context) error {
	raw, err := s.get(ctx, s.issuer.discovery())
	if err == nil {
		s.doc, err = parseDocument(raw, s.issuer.URL)
	}
	if err != nil {
		return &unread{"the discovery document " + s.issuer.discovery(), err}
	}
	s.readAt = time.Now()
	return nil
}

// unread is the error for a document of an issuer that can't be read or used.
type unread struct {
	what  string // with its address
	cause error
}

// Error implements error. It tells what an operator can mend, without the contents of any file or answer.
func (u *unread) Error() string {
	why := safehttp.Trouble(u.cause)
	if unknown := (x509.UnknownAuthorityError{}); errors.As(u.cause, &unknown) {
		why += "; add the CA to the issuer's ca_certificate"
	}
	if f := fault.Of(u.cause); f.Code != fault.Internal {
		why = strings.TrimSuffix(f.Message, ".")
	}
	return u.what + ": " + cmp.Or(why, u.cause.Error())
}

// Unwrap returns the cause.
func (u *unread) Unwrap() error { return u.cause }

// get reads a document. The bearer token is only sent to the hosts that the operator has named.
func (s *source) get(ctx context.Context, address string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	client := s.public
	if s.isNamed(req.URL) {
		client = s.named
		if s.issuer.TokenFile != "" {
			token, err := textfile.ReadKey(s.issuer.TokenFile) // each time, because Kubernetes replaces it
			if err != nil {
				return nil, fmt.Errorf("failed to read token_file on this node: %w", err)
			}
			req.Header.Set("Authorization", "Bearer "+token)
		}
	}
	req.Header.Set("Accept", "application/json")
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if wait := safehttp.RetryAfter(resp.Header); wait > 0 && resp.StatusCode != http.StatusOK {
		return nil, fault.New(fault.Unavailable, "the OIDC issuer returned status %d", resp.StatusCode).After(wait)
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the OIDC issuer returned status %d", resp.StatusCode)
	}
	return readDocument(resp.Body)
}

// readDocument reads a response whose size the client limits.
func readDocument(body io.Reader) ([]byte, error) {
	raw, err := io.ReadAll(body)
	if rawjson.CountValues(raw, maxJSONValues) > maxJSONValues {
		return nil, fmt.Errorf("the document must have at most %d JSON values", maxJSONValues)
	}
	return raw, err
}

// RoundTrip implements http.RoundTripper.
func (s *source) RoundTrip(r *http.Request) (*http.Response, error) {
	client := s.public
	if s.isNamed(r.URL) {
		client = s.named
	}
	resp, err := client.Do(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	raw, err := readDocument(resp.Body)
	if err != nil {
		return nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(raw))
	return resp, nil
}

// isNamed reports whether the operator has named the host of u.
func (s *source) isNamed(u *url.URL) bool {
	for _, text := range []string{s.issuer.URL, s.issuer.KeysURL} {
		if named, err := url.Parse(text); err == nil && named.Scheme == u.Scheme && named.Host == u.Host {
			return true
		}
	}
	return false
}

// parseDocument decodes the discovery document of the issuer with this URL.
func parseDocument(raw []byte, issuer string) (d document, err error) {
	if err := json.Unmarshal(raw, &d); err != nil {
		return d, errors.New("the OIDC discovery document must be a JSON object with issuer and jwks_uri")
	}
	if d.Issuer != issuer {
		return d, fmt.Errorf("issuer URL mismatch: the configured URL must be exactly %.256q, as in the OIDC discovery document",
			d.Issuer)
	}
	if err := checkKeysURL("jwks_uri", d.KeysURL); err != nil {
		return d, fmt.Errorf("jwks_uri: %w", err)
	}
	return d, nil
}

// parseKeys decodes a key set (RFC 7517). Keys that can't verify signatures of the accepted kinds are left out.
func parseKeys(raw []byte) (map[string]jose.JSONWebKey, error) {
	var set struct {
		Keys []struct { // without certificates, which say nothing here
			Type      string `json:"kty"`
			ID        string `json:"kid,omitempty"`
			Use       string `json:"use,omitempty"`
			Algorithm string `json:"alg,omitempty"`
			Curve     string `json:"crv,omitempty"`
			N         string `json:"n,omitempty"`
			E         string `json:"e,omitempty"`
			X         string `json:"x,omitempty"`
			Y         string `json:"y,omitempty"`
		} `json:"keys"`
	}
	if err := json.Unmarshal(raw, &set); err != nil {
		return nil, errors.New("not a valid JSON Web Key Set")
	}
	if len(set.Keys) > maxKeys {
		return nil, fmt.Errorf("the OIDC issuer's key set has %d keys; the limit is %d", len(set.Keys), maxKeys)
	}
	keys, size := make(map[string]jose.JSONWebKey), 0
	for _, one := range set.Keys {
		text, err := json.Marshal(one)
		if err != nil {
			return nil, err
		}
		var key jose.JSONWebKey
		if key.UnmarshalJSON(text) != nil || !key.Valid() || !key.IsPublic() || key.Use != "" && key.Use != "sig" {
			continue
		}
		if r, ok := key.Key.(*rsa.PublicKey); ok && (r.N.BitLen() < minRSABits || r.N.BitLen() > maxRSABits) {
			continue
		}
		if _, twice := keys[key.KeyID]; !twice {
			keys[key.KeyID] = key
			size += len(text)
		}
	}
	if size > maxKeySet {
		return nil, fmt.Errorf("the OIDC issuer's key set is %d bytes; the limit is %d", size, maxKeySet)
	}
	if len(keys) == 0 {
		return nil, errors.New("the OIDC issuer's key set has no signature verification key")
	}
	return keys, nil
}
