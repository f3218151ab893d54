package federation_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"math/big"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// stub is an organisation with a single node that shares no code with ours. It implements pairing, the federation
// listener, tokens, journals and streams by the wire contract only. So it can act as any version, and send anything.
type stub struct {
	t                           testing.TB
	name, node, domain, cluster string
	addr                        string
	ca                          []byte // PEM
	listenerCert                tls.Certificate

	mu     sync.Mutex
	theirs struct { // learned when joining
		domain string
		roots  *x509.CertPool
	}
	info, caps map[string]any
	instead    map[string]http.HandlerFunc                   // replaces the handler of a path
	edit       func(event map[string]any)                    // modifies each event
	stream     func(http.ResponseWriter) http.ResponseWriter // wraps each stream of events
	extra      map[string]any                                // additional members of each response
	runs       map[string]*stubRun
	asked      int  // number of calls of runs:forward
	deaf       bool // refuses to be told how runs ended
	wrong      []string
}

// stubTenant is the tenant of a stub that others can act as.
const stubTenant = "tnt_there"

func newStub(t *testing.T, name string) *stub {
	t.Helper()
	s := &stub{
		t: t, name: name, node: "stk_" + name, domain: name + ".example", cluster: "clu_" + name,
		instead: map[string]http.HandlerFunc{}, runs: map[string]*stubRun{},
	}
	s.certify()
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{s.listenerCert}, ClientAuth: tls.RequestClientCert, NextProtos: []string{"http/1.1"},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.addr = l.Addr().String()
	s.info = map[string]any{
		"stack_id": s.node, "environment": "demo", "region": "local", "api_versions": []any{"v1"}, "organization": name, "trust_domain": s.domain, "cluster_id": s.cluster,
		"endpoints": map[string]any{"stack_a_base_url": "", "stack_b_base_url": "", "federation_base_url": "https://" + s.addr},
		"build":     map[string]any{"version": "0", "git_sha": "0", "timestamp": "2026-01-01T00:00:00Z"}, "store_epoch": "1",
	}
	s.caps = map[string]any{
		"supports": map[string]any{
			"runs_forward": true, "events_stream": true, "events_ingest": true, "tenant_isolation": true, "tool_hosting": true, "origin_run_ids": true,
		},
		"limits":   map[string]any{"max_concurrent_runs": 10, "max_event_streams": 10},
		"models":   map[string]any{"tiers": []any{"fast"}, "backends": []any{"stub"}, "max_context_tokens": 1000},
		"contract": map[string]any{"min": "1.2", "max": "1.2"},
		"members":  []any{s.addr},
	}
	server := &http.Server{Handler: http.HandlerFunc(s.serve), ErrorLog: log.New(io.Discard, "", 0), ReadHeaderTimeout: bound}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(l)
	}()
	t.Cleanup(func() {
		_ = server.Close()
		<-done
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, w := range s.wrong {
			t.Errorf("%s was asked what the contract doesn't let: %s", name, w)
		}
	})
	return s
}

// certify creates the organisation's CA and its node's certificate.
func (s *stub) certify() {
	s.t.Helper()
	key := func() *ecdsa.PrivateKey {
		k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			s.t.Fatal(err)
		}
		return k
	}
	template := func(serial int64, path string) *x509.Certificate {
		return &x509.Certificate{
			SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: s.name}, BasicConstraintsValid: true,
			NotBefore: time.Now().Add(-time.Minute), NotAfter: time.Now().Add(24 * time.Hour), URIs: []*url.URL{{Scheme: "spiffe", Host: s.domain, Path: path}},
		}
	}
	caKey, leafKey := key(), key()
	ca, leaf := template(1, ""), template(2, "/node/"+s.node)
	ca.IsCA, ca.KeyUsage = true, x509.KeyUsageCertSign
	leaf.KeyUsage, leaf.ExtKeyUsage = x509.KeyUsageDigitalSignature, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	caDER, err := x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey)
	if err != nil {
		s.t.Fatal(err)
	}
	leafDER, err := x509.CreateCertificate(rand.Reader, leaf, ca, leafKey.Public(), caKey)
	if err != nil {
		s.t.Fatal(err)
	}
	s.ca = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: caDER})
	s.listenerCert = tls.Certificate{Certificate: [][]byte{leafDER, caDER}, PrivateKey: leafKey}
}

// tag returns an HMAC over the texts, each preceded by its length.
func tag(key []byte, texts ...string) []byte {
	h := hmac.New(sha256.New, key)
	for _, text := range texts {
		h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(text))))
		h.Write([]byte(text))
	}
	return h.Sum(nil)
}

// join sends the join for an invitation, and returns the response and the inviter's trust domain.
func (s *stub) join(invitation string) (_ harness.Answer, domain string) {
	s.t.Helper()
	raw, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(invitation, "aiv_"))
	if err != nil {
		s.t.Fatal(err)
	}
	var in struct {
		PeeringID, Domain, Cluster, CA, Secret string
		Addresses                              []string
	}
	v := harness.Decode(raw)
	for at, to := range map[string]*string{"p": &in.PeeringID, "d": &in.Domain, "c": &in.Cluster, "f": &in.CA, "s": &in.Secret} {
		*to, _ = harness.At(v, at).(string)
	}
	for _, address := range harness.At(v, "a").([]any) {
		in.Addresses = append(in.Addresses, address.(string))
	}
	secret, err := base64.RawURLEncoding.DecodeString(in.Secret)
	if err != nil {
		s.t.Fatal(err)
	}
	bare := bytes.Replace(raw, []byte(`,"s":"`+in.Secret+`"`), nil, 1)
	block, _ := pem.Decode(s.ca)
	sum := sha256.Sum256(block.Bytes)
	print, nonce := hex.EncodeToString(sum[:]), rand.Text()
	proof := tag(tag(secret, "agentos invitation key 1", string(bare)),
		"agentos invitation proof 1", in.PeeringID, in.CA, in.Cluster, s.name, s.domain, s.cluster, print, nonce, s.addr)
	body, _ := json.Marshal(map[string]any{
		"peering_id": in.PeeringID, "organization": s.name, "trust_domain": s.domain, "cluster_id": s.cluster, "fingerprint": print, "bundle": string(s.ca),
		"addresses": []string{s.addr}, "nonce": nonce, "proof": hex.EncodeToString(proof),
	})
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, VerifyConnection: func(cs tls.ConnectionState) error {
		for _, c := range cs.PeerCertificates {
			if sum := sha256.Sum256(c.Raw); hex.EncodeToString(sum[:]) == in.CA {
				return nil
			}
		}
		return fmt.Errorf("%s does not show the CA of the invitation", in.Addresses[0])
	}}}
	client := &http.Client{Transport: transport, Timeout: bound}
	resp, err := client.Post("https://"+in.Addresses[0]+"/v1/federation/peerings:join", "application/json", bytes.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return harness.Answer{Status: resp.StatusCode, Body: answer}, in.Domain
}

// accept pairs the stub with the organisation that issued the invitation.
func (s *stub) accept(invitation string) {
	s.t.Helper()
	a, domain := s.join(invitation)
	bundle := a.Str("peering.bundles.inviter")
	if a.Status != 200 || a.Str("peering.state") != "active" || a.Str("peering.trust_domain") != domain {
		s.t.Fatalf("%s joins: got %d %s, want an active peering with %s", s.name, a.Status, a.Body, domain)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.theirs.domain, s.theirs.roots = domain, x509.NewCertPool()
	if !s.theirs.roots.AppendCertsFromPEM([]byte(bundle)) {
		s.t.Fatalf("the inviter's CA is %q", bundle)
	}
}

// grant lets a tenant of the other organisation act as stubTenant.
func (s *stub) grant(tenant string, more map[string]any) {
	g := map[string]any{
		"tenant_id": tenant, "local_tenant_id": stubTenant,
		"scopes": []any{"runs:create", "runs:read", "runs:cancel", "runs:forward", "events:read", "tools:invoke", "models:invoke"},
	}
	for name, v := range more {
		g[name] = v
	}
	s.set(func() { s.caps["grants"] = []any{g} })
}

// set changes the stub's behaviour.
func (s *stub) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// forwards returns how often runs:forward was called.
func (s *stub) forwards() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.asked
}

// serve handles the requests to the federation listener.
func (s *stub) serve(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	instead := s.instead[r.URL.Path]
	s.mu.Unlock()
	runID, what, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v1/federation/runs/"), "/")
	w.Header().Set("Content-Type", "application/json")
	switch {
	case instead != nil:
		instead(w, r)
	case r.URL.Path == "/v1/federation/health":
		_, _ = io.WriteString(w, `{"status":"ok","service":"federation","version":"0"}`)
	case r.URL.Path == "/v1/peer/info":
		s.tell(w, r, "peer", func() any { return s.info })
	case r.URL.Path == "/v1/peer/capabilities":
		s.tell(w, r, "capabilities", func() any { return s.caps })
	case r.URL.Path == "/v1/federation/runs:forward" && r.Method == http.MethodPost:
		s.forward(w, r)
	case what == "events" && r.Method == http.MethodGet:
		s.events(w, r, runID)
	case strings.HasSuffix(runID, ":conclude") && r.Method == http.MethodPost:
		s.conclude(w, r, strings.TrimSuffix(runID, ":conclude"))
	case strings.HasSuffix(runID, ":cancel") && r.Method == http.MethodPost:
		s.cancel(w, r, strings.TrimSuffix(runID, ":cancel"))
	default:
		s.refuse(w, http.StatusNotFound, "not_found")
	}
}

func (s *stub) refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, `{"error":{"code":%q,"message":"No.","retryable":false,"details":{}},"correlation_id":"corr_stub"}`, code)
}

// reply sends v as the named member of a response, together with the additional members.
func (s *stub) reply(w http.ResponseWriter, name string, v any) {
	all := map[string]any{name: v, "correlation_id": "corr_stub"}
	s.mu.Lock()
	for k, x := range s.extra {
		all[k] = x
		w.Header().Set("X-AgentOS-"+k, "of another version")
	}
	raw, _ := json.Marshal(all)
	s.mu.Unlock()
	_, _ = w.Write(raw)
}

// tell answers a conditional request.
func (s *stub) tell(w http.ResponseWriter, r *http.Request, name string, what func() any) {
	if err := s.known(r); err != nil {
		s.refuse(w, http.StatusUnauthorized, "unauthorized")
		return
	}
	s.mu.Lock()
	raw, _ := json.Marshal(what())
	s.mu.Unlock()
	sum := sha256.Sum256(raw)
	etag := `"` + hex.EncodeToString(sum[:]) + `"`
	w.Header().Set("ETag", etag)
	w.Header().Set("X-AgentOS-Ready", "true")
	w.Header().Set("X-AgentOS-Free-Slots", "7")
	if r.Header.Get("If-None-Match") == etag {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	s.reply(w, name, json.RawMessage(raw))
}

func (s *stub) complain(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wrong = append(s.wrong, err.Error())
}

// known verifies the caller's certificate against the CA received when joining.
func (s *stub) known(r *http.Request) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(r.TLS.PeerCertificates) == 0 || s.theirs.roots == nil {
		return fmt.Errorf("%s %s without a certificate, or before pairing", r.Method, r.URL.Path)
	}
	leaf := r.TLS.PeerCertificates[0]
	_, err := leaf.Verify(x509.VerifyOptions{Roots: s.theirs.roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	if err == nil && (len(leaf.URIs) != 1 || leaf.URIs[0].Scheme != "spiffe" || leaf.URIs[0].Host != s.theirs.domain || !strings.HasPrefix(leaf.URIs[0].Path, "/node/")) {
		err = fmt.Errorf("its name is %v", leaf.URIs)
	}
	return err
}

// allowed also verifies the forward token, claim by claim.
func (s *stub) allowed(r *http.Request, scope string) error {
	if err := s.known(r); err != nil {
		return err
	}
	text := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	parts := strings.Split(text, ".")
	if len(parts) != 3 {
		return fmt.Errorf("%s %s: no token: %q", r.Method, r.URL.Path, text)
	}
	var raw [3][]byte
	for i, p := range parts {
		var err error
		if raw[i], err = base64.RawURLEncoding.DecodeString(p); err != nil {
			return err
		}
	}
	leaf := r.TLS.PeerCertificates[0]
	key, ok := leaf.PublicKey.(*ecdsa.PublicKey)
	sum := sha256.Sum256([]byte(parts[0] + "." + parts[1]))
	if sig := raw[2]; !ok || len(sig) != 64 || !ecdsa.Verify(key, sum[:], new(big.Int).SetBytes(sig[:32]), new(big.Int).SetBytes(sig[32:])) {
		return fmt.Errorf("%s %s: the token's signature is not of the certificate's key", r.Method, r.URL.Path)
	}
	a := harness.Answer{Body: raw[1]}
	thumb := sha256.Sum256(leaf.Raw)
	left := a.Int("exp") - time.Now().Unix()
	cnf, _ := a.At("cnf").(map[string]any)
	switch {
	case harness.At(harness.Decode(raw[0]), "alg") != "ES256", a.Str("iss") != s.theirs.domain, a.Str("aud") != s.cluster, a.Str("tenant_id") != stubTenant, a.Str("sub") == "",
		a.Str("jti") == "", left < 0 || left > 60, cnf["x5t#S256"] != base64.RawURLEncoding.EncodeToString(thumb[:]), a.Int("hops") < 0 || a.Int("hops") > 3,
		a.Str("act.sub") != leaf.URIs[0].String(), !slices.Contains(strings.Fields(a.Str("scope")), scope):
		return fmt.Errorf("%s %s: the claims are %s", r.Method, r.URL.Path, raw[1])
	}
	return nil
}
