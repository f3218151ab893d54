package link_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/listener"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/ports"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// relations are the peerings of one side.
type relations struct {
	mu        sync.Mutex
	all       map[string]registry.Peering
	listeners []func()
}

func (r *relations) ByID(peeringID string) (registry.Peering, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, ok := r.all[peeringID]
	return p, ok
}

func (r *relations) Subscribe(changed func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.listeners = append(r.listeners, changed)
}

func (r *relations) bundle(domain string) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.all {
		if p.TrustDomain == domain && p.State == registry.PeeringActive {
			return p.Bundle, nil
		}
	}
	return nil, fault.New(fault.Forbidden, "There is no peering with %s.", domain)
}

func (r *relations) set(p registry.Peering) {
	r.mu.Lock()
	r.all[p.ID] = p
	listeners := r.listeners
	r.mu.Unlock()
	for _, changed := range listeners {
		changed()
	}
}

// notes are the audited refusals.
type notes struct {
	mu   sync.Mutex
	list []tenancy.AuditRecord
}

func (n *notes) Refused(r tenancy.AuditRecord) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.list = append(n.list, r)
}

// wait returns the refusals as soon as there is one: the caller learns of its refusal before the audit record is written.
func (n *notes) wait(t *testing.T) []tenancy.AuditRecord {
	t.Helper()
	deadline := time.After(time.Minute)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		n.mu.Lock()
		list := slices.Clone(n.list)
		n.mu.Unlock()
		if len(list) > 0 {
			return list
		}
		select {
		case <-deadline:
			return nil
		case <-tick.C:
		}
	}
}

// pairOf is globex's listener, with acme's links to it.
type pairOf struct {
	t            *testing.T
	acme, globex trusttest.Org
	ours, theirs *relations // acme's and globex's
	links        *link.Links
	creds        *trust.Credentials // acme's
	server       *trust.Credentials // globex's
	listener     *listener.Listener
	conns        atomic.Int64 // number of connections that the listener yielded
	noted        notes
	target       link.Target
}

func newPair(t *testing.T, serve http.HandlerFunc) *pairOf {
	t.Helper()
	p := &pairOf{t: t, acme: trusttest.New(t, "acme.test"), globex: trusttest.New(t, "globex.test")}
	active := func(o trusttest.Org, name string) registry.Peering {
		return registry.Peering{
			ID: "prg_1", Organization: name, TrustDomain: o.CA.TrustDomain(), ClusterID: "clu_" + name, State: registry.PeeringActive, Bundle: o.CA.CertificatePEM(),
		}
	}
	p.ours = &relations{all: map[string]registry.Peering{"prg_1": active(p.globex, "globex")}}
	p.theirs = &relations{all: map[string]registry.Peering{"prg_1": active(p.acme, "acme")}}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p.server = p.globex.Node("stk_g")
	p.listener = link.Listen(link.ListenerOptions{Listener: ln, Credentials: p.server, Bundles: p.theirs.bundle, KnownBundles: p.theirs.bundle, Denials: &p.noted})
	p.theirs.Subscribe(func() { p.listener.Recheck() })
	s := &http.Server{
		ReadHeaderTimeout: time.Minute,
		ConnState: func(_ net.Conn, s http.ConnState) {
			if s == http.StateNew {
				p.conns.Add(1)
			}
		},
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/federation/health" {
				serve(w, r)
			}
		}),
	}
	var work sync.WaitGroup
	work.Go(func() { _ = s.Serve(p.listener) })
	p.creds = p.acme.Node("stk_a")
	p.links = link.New(link.Options{Credentials: p.creds, Peerings: p.ours, ClusterID: "clu_acme"})
	t.Cleanup(func() {
		p.links.Close()
		_ = s.Close()
		_ = p.listener.Close()
		work.Wait()
	})
	p.target = link.Target{PeeringID: "prg_1", Address: ln.Addr().String(), StackID: "stk_g"}
	return p
}

func (p *pairOf) do(r link.Request) (string, error) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), time.Minute)
	defer cancel()
	resp, err := p.links.Do(ctx, p.target, r)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

func (p *pairOf) suspend(of *relations) {
	now, _ := of.ByID("prg_1")
	now.State = registry.PeeringSuspended
	of.set(now)
}

// renew replaces the certificate of acme's node.
func (p *pairOf) renew() {
	p.t.Helper()
	cert, key := p.acme.Issue(p.acme.ID(trust.Node, "stk_a"), time.Now(), 0)
	if err := p.creds.Replace(cert, key, p.acme.CA.CertificatePEM()); err != nil {
		p.t.Fatal(err)
	}
}

// TestLinks_Do checks that one connection serves many calls, and that each call on behalf of a tenant has a token that is valid
// on that connection.
func TestLinks_Do(t *testing.T) {
	var tokens sync.Map
	p := newPair(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.Header.Get("Idempotency-Key") != "" {
			t.Error("a header makes net/http resend the call")
		}
		bearer := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		if bearer == "" {
			fmt.Fprintf(w, "nobody %s", body)
			return
		}
		c, err := trust.VerifyForward(bearer, r.TLS.PeerCertificates[0], "clu_globex", time.Now())
		if err != nil {
			t.Errorf("the token: %v", err)
			return
		}
		_, again := tokens.LoadOrStore(c.ID, true)
		fmt.Fprintf(w, "%s in %s via %v again=%t", c.Subject, c.TenantID, c.Via(), again)
	})
	if got, err := p.do(link.Request{Method: "POST", Path: "/x", Body: []byte(`{}`), Header: http.Header{"Idempotency-Key": {"k"}}}); got != "nobody {}" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	for_ := &trust.ForwardClaims{Subject: "usr_a", TenantID: "tnt_g", Scopes: []tenancy.Scope{tenancy.RunsCreate}, Hops: 2}
	for i, c := range []struct {
		method string
		again  bool
	}{{"POST", false}, {"POST", false}, {"GET", false}, {"GET", true}} {
		want := fmt.Sprintf("usr_a in tnt_g via [clu_acme] again=%t", c.again)
		if got, err := p.do(link.Request{Method: c.method, Path: "/x", For: for_}); got != want || err != nil {
			t.Errorf("call %d: %q, %v, want %q", i, got, err, want)
		}
	}
	other := *for_
	other.CallerTenantID = "tnt_other"
	if got, err := p.do(link.Request{Method: "GET", Path: "/x", For: &other}); !strings.HasSuffix(got, "again=false") || err != nil {
		t.Errorf("a call for another tenant of ours, which may have another grant: %q, %v", got, err)
	}
	if n := p.conns.Load(); n != 1 {
		t.Errorf("%d connections for six calls one after another", n)
	}
}

// TestLinks_clock checks that the time for which a token is reused is not measured by the wall clock. Otherwise a token that was
// signed while the clock was an hour ahead, and that no peer accepts, would be used for an hour after the clock was corrected.
func TestLinks_clock(t *testing.T) {
	p := newPair(t, func(http.ResponseWriter, *http.Request) {})
	if _, err := p.do(link.Request{Method: "GET", Path: "/x", For: &trust.ForwardClaims{Subject: "usr_a", TenantID: "tnt_g"}}); err != nil {
		t.Fatal(err)
	}
	ends := p.links.TokenEnds()
	if len(ends) != 1 || ends[0] == ends[0].Round(0) { // Round removes the monotonic reading
		t.Errorf("tokens are used until %v", ends)
	}
}

// TestLinks_renewal checks that after a renewal, new calls use a connection with the new certificate and tokens that are bound to
// it, while an open stream continues.
//
// Requirements: N4.
func TestLinks_renewal(t *testing.T) {
	more := make(chan struct{})
	p := newPair(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/events" {
			fmt.Fprint(w, "1")
			_ = http.NewResponseController(w).Flush()
			<-more
			fmt.Fprint(w, "2")
			return
		}
		_, err := trust.VerifyForward(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), r.TLS.PeerCertificates[0], "clu_globex", time.Now())
		fmt.Fprint(w, r.TLS.PeerCertificates[0].SerialNumber, " ", err)
	})
	call := link.Request{Method: "GET", Path: "/x", For: &trust.ForwardClaims{Subject: "usr_a", TenantID: "tnt_g"}}
	stream, err := p.links.Do(t.Context(), p.target, link.Request{Method: "GET", Path: "/events", MaxResponse: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	before, err := p.do(call)
	if err != nil || !strings.HasSuffix(before, " <nil>") {
		t.Fatalf("%q, %v", before, err)
	}
	p.renew()
	after, err := p.do(call)
	if err != nil || after == before || !strings.HasSuffix(after, " <nil>") {
		t.Errorf("before %q, after %q, %v", before, after, err)
	}
	close(more)
	if whole, err := io.ReadAll(stream.Body); string(whole) != "12" || err != nil {
		t.Errorf("the stream: %q, %v", whole, err)
	}
}

// TestLinks_Unsent checks that a call only counts as definitely unsent if it never reached a connection.
func TestLinks_Unsent(t *testing.T) {
	var calls atomic.Int64
	p := newPair(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		calls.Add(1)
		panic(http.ErrAbortHandler) // the call has arrived, and there is no answer
	})
	post := link.Request{Method: "POST", Path: "/x", Body: []byte(`{}`)}
	if _, err := p.do(post); err == nil || link.Unsent(err) {
		t.Errorf("an answer that was lost: %v, unsent %t", err, link.Unsent(err))
	}
	if _, err := p.do(post); err == nil || link.Unsent(err) || calls.Load() != 2 {
		t.Errorf("%v; the call arrived %d times, sent twice", err, calls.Load())
	}
	away := p.target
	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	away.Address = fmt.Sprint("127.0.0.1:", port)
	_, err = p.links.Do(t.Context(), away, post) //nolint:bodyclose // there is none
	if !link.Unsent(err) || !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), away.Address) {
		t.Errorf("nobody listens: %v", err)
	}
	other := p.target
	other.StackID = "stk_other"
	if _, err := p.links.Do(t.Context(), other, post); !link.Unsent(err) || !strings.Contains(err.Error(), "expected stk_other") { //nolint:bodyclose // there is none
		t.Errorf("another node answers: %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := p.links.Do(ctx, other, post); !link.Unsent(err) { //nolint:bodyclose // there is none
		t.Errorf("canceled before: %v", err)
	}
}

// TestLinks_refusedThere checks that a suspension by the peer is noticed before a call is sent, and that the reason is in the
// peer's own audit log.
func TestLinks_refusedThere(t *testing.T) {
	p := newPair(t, func(http.ResponseWriter, *http.Request) {})
	if _, err := p.do(link.Request{Method: "GET", Path: "/x"}); err != nil {
		t.Fatal(err)
	}
	p.suspend(p.theirs)
	var err error
	const why = "rejected this node's certificate"
	for range 5 { // the first attempt may use a connection that is just being closed
		if _, err = p.do(link.Request{Method: "POST", Path: "/x", Body: []byte(`{}`)}); err == nil || strings.Contains(err.Error(), why) {
			break
		}
	}
	if !link.Unsent(err) || !strings.Contains(err.Error(), why) {
		t.Errorf("%v, unsent %t", err, link.Unsent(err))
	}
	noted := p.noted.wait(t)
	if len(noted) != 1 || noted[0].Details["reason"] != "There is no peering with acme.test." {
		t.Errorf("audited %+v", noted)
	}
}

// TestLinks_cut checks that streams end when either side suspends the peering, and that no further calls are sent.
func TestLinks_cut(t *testing.T) {
	for name, which := range map[string]func(*pairOf) *relations{
		"here":  func(p *pairOf) *relations { return p.ours },
		"there": func(p *pairOf) *relations { return p.theirs },
		"here, with our certificate renewed since": func(p *pairOf) *relations {
			p.renew()
			if resp, err := p.links.Do(p.t.Context(), p.target, link.Request{Method: "GET", Path: "/events", MaxResponse: -1}); err != nil {
				p.t.Error(err)
			} else {
				_ = resp.Body.Close()
			}
			return p.ours
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, func(w http.ResponseWriter, r *http.Request) {
				fmt.Fprint(w, "data: 1\n\n")
				_ = http.NewResponseController(w).Flush()
				<-r.Context().Done()
			})
			resp, err := p.links.Do(t.Context(), p.target, link.Request{Method: "GET", Path: "/events", MaxResponse: -1})
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if _, err := resp.Body.Read(make([]byte, 64)); err != nil {
				t.Fatal(err)
			}
			p.suspend(which(p))
			limit := form.Pick(30*time.Second, 5*time.Second)
			over := time.AfterFunc(limit, func() { _ = resp.Body.Close() })
			if _, err := resp.Body.Read(make([]byte, 64)); err == nil || errors.Is(err, io.EOF) {
				t.Errorf("the stream goes on, or seems whole: %v", err)
			}
			if !over.Stop() {
				t.Errorf("not cut within %v", limit)
			}
			if _, err := p.do(link.Request{Method: "POST", Path: "/x"}); err == nil {
				t.Error("a call went through a suspended peering")
			}
		})
	}
}

// TestLinks_bounds checks that the length of answers is limited, and that redirects aren't followed.
func TestLinks_bounds(t *testing.T) {
	p := newPair(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/away" {
			http.Redirect(w, r, "https://example.com/", http.StatusTemporaryRedirect)
			return
		}
		_, _ = w.Write(make([]byte, 1000))
	})
	if got, err := p.do(link.Request{Method: "GET", Path: "/x", MaxResponse: 1000}); err != nil || len(got) != 1000 {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	if got, err := p.do(link.Request{Method: "GET", Path: "/x", MaxResponse: 999}); err == nil || len(got) > 999 {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	resp, err := p.links.Do(t.Context(), p.target, link.Request{Method: "GET", Path: "/away"})
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusTemporaryRedirect {
		t.Errorf("%s", resp.Status)
	}
}
