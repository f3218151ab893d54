// Package issuer is a small OpenID provider on loopback for tests: it publishes its keys, and signs people in by browser or by device. Tests
// can rotate its keys and take it down. It imports nothing of this module, so any test may use it.
package issuer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// Issuer is a running issuer. ClientID is the only program that it knows, and the audience of its tokens.
type Issuer struct {
	URL, ClientID string
	// Life is how long its tokens are valid; an hour unless it is set before the first one.
	Life time.Duration
	// People are the claims of those who can sign in, by their names.
	People map[string]map[string]any

	server *httptest.Server
	mu     sync.Mutex
	keys   []jose.JSONWebKey // the last one signs
	made   int
	down   bool
	asked  map[string]int
	grants map[string]grant // by their codes, refresh tokens and device codes

	refused atomic.Int64
}

// grant is what somebody has agreed to.
type grant struct {
	person, challenge, redirect, nonce string
	approved                           bool
}

// Start starts an issuer that stops with the test.
func Start(tb testing.TB) *Issuer {
	tb.Helper()
	i := &Issuer{ClientID: "agentos", Life: time.Hour, People: map[string]map[string]any{}, asked: map[string]int{}, grants: map[string]grant{}}
	i.Rotate(false)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/openid-configuration", i.document)
	mux.HandleFunc("GET /keys", i.keySet)
	mux.HandleFunc("GET /authorize", i.authorize)
	mux.HandleFunc("POST /authorize", i.agree)
	mux.HandleFunc("POST /token", i.token)
	mux.HandleFunc("POST /device", i.device)
	mux.HandleFunc("POST /revoke", i.revoke)
	i.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		i.mu.Lock()
		i.asked[r.URL.Path]++
		down := i.down
		i.mu.Unlock()
		if down {
			panic(http.ErrAbortHandler)
		}
		mux.ServeHTTP(w, r)
	}))
	tb.Cleanup(i.server.Close)
	i.URL = i.server.URL
	return i
}

// Down makes the issuer cut off every request, or answer again.
func (i *Issuer) Down(down bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.down = down
}

// Asked returns how many requests there were for a path, such as /keys.
func (i *Issuer) Asked(path string) int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.asked[path]
}

// Rotate makes the issuer sign with a new key. keep says whether it still publishes the old ones.
func (i *Issuer) Rotate(keep bool) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		panic(err)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if !keep {
		i.keys = nil
	}
	i.made++
	i.keys = append(i.keys, jose.JSONWebKey{Key: private, KeyID: "key-" + strconv.Itoa(i.made), Algorithm: string(jose.ES256), Use: "sig"})
}

// Token returns a token with these claims. Those that every token has are added.
func (i *Issuer) Token(claims map[string]any) string {
	i.mu.Lock()
	key := i.keys[len(i.keys)-1]
	i.mu.Unlock()
	return Sign(jose.ES256, key, i.complete(claims))
}

// complete adds the claims that every token has.
func (i *Issuer) complete(claims map[string]any) map[string]any {
	now := time.Now()
	all := map[string]any{"iss": i.URL, "aud": i.ClientID, "sub": "ann", "iat": now.Unix(), "exp": now.Add(i.Life).Unix()}
	maps.Copy(all, claims)
	return all
}

// Sign returns a token that is signed with any key.
func Sign(algorithm jose.SignatureAlgorithm, key any, claims map[string]any) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, nil)
	if err != nil {
		panic(err)
	}
	payload, err := json.Marshal(claims)
	if err != nil {
		panic(err)
	}
	signed, err := signer.Sign(payload)
	if err != nil {
		panic(err)
	}
	text, err := signed.CompactSerialize()
	if err != nil {
		panic(err)
	}
	return text
}

func (i *Issuer) document(w http.ResponseWriter, _ *http.Request) {
	answer(w, http.StatusOK, map[string]any{
		"issuer": i.URL, "jwks_uri": i.URL + "/keys", "authorization_endpoint": i.URL + "/authorize", "token_endpoint": i.URL + "/token",
		"device_authorization_endpoint": i.URL + "/device", "revocation_endpoint": i.URL + "/revoke",
	})
}

func (i *Issuer) keySet(w http.ResponseWriter, _ *http.Request) { answer(w, http.StatusOK, i.Keys()) }

// Keys returns the public keys as the issuer publishes them.
func (i *Issuer) Keys() jose.JSONWebKeySet {
	i.mu.Lock()
	defer i.mu.Unlock()
	var set jose.JSONWebKeySet
	for _, k := range i.keys {
		set.Keys = append(set.Keys, k.Public())
	}
	return set
}

func answer(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v)
}
