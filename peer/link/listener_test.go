package link_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/tests/form"
)

// TestListener_stranger checks that a caller without a certificate is accepted as unauthenticated.
func TestListener_stranger(t *testing.T) {
	p := newPair(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, len(r.TLS.PeerCertificates)) })
	transport := &http.Transport{TLSClientConfig: trust.PinnedClient(p.globex.Fingerprint(), nil)}
	defer transport.CloseIdleConnections()
	resp, err := (&http.Client{Transport: transport}).Get("https://" + p.target.Address + "/x") //nolint:noctx // a test
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); string(body) != "0" {
		t.Errorf("%s", body)
	}
	if resp.TLS.Version != tls.VersionTLS13 {
		t.Errorf("TLS version %x", resp.TLS.Version)
	}
}

// TestListener_silent checks that any number of silent callers can't keep a peer out.
func TestListener_silent(t *testing.T) {
	p := newPair(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "here") })
	for range 400 {
		c, err := net.Dial("tcp", p.target.Address) //nolint:noctx // a test
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	began := time.Now()
	if got, err := p.do(link.Request{Method: http.MethodGet, Path: "/x"}); err != nil || got != "here" {
		t.Errorf("%q, %v", got, err)
	}
	if took := time.Since(began); form.Long() && took > 4*time.Second { // by then the silent callers have timed out anyway
		t.Errorf("a peer waited for %v", took)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if retry.Poll(ctx, time.Millisecond, func() bool { return p.listener.Refused() > 0 }) != nil {
		t.Error("nobody had to go, so this shows nothing")
	}
}

// TestLinks_balancer checks calls to an address that leads each connection to another node of the same organisation. Any node may
// answer, unless the call is for a certain one; then nothing is sent to the others. After a node has answered that it is unavailable,
// the next call reaches another one.
//
// Requirements: P1.
func TestLinks_balancer(t *testing.T) {
	acme, globex := trusttest.New(t, "acme.test"), trusttest.New(t, "globex.test")
	theirs := func(string) ([]byte, error) { return acme.CA.CertificatePEM(), nil }
	var addresses []string
	for _, name := range []string{"stk_sick", "stk_g1", "stk_g2"} {
		ln, err := net.Listen("tcp", "127.0.0.1:0") //nolint:noctx // a test
		if err != nil {
			t.Fatal(err)
		}
		l := link.Listen(link.ListenerOptions{Listener: ln, Credentials: globex.Node(name), Bundles: theirs, KnownBundles: theirs})
		s := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if name == "stk_sick" && r.URL.Path == "/x" {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			fmt.Fprint(w, name)
		})}
		var work sync.WaitGroup
		work.Go(func() { _ = s.Serve(l) })
		t.Cleanup(func() { _ = s.Close(); _ = l.Close(); work.Wait() })
		addresses = append(addresses, ln.Addr().String())
	}
	var dialled atomic.Int64
	ours := &relations{all: map[string]registry.Peering{"prg_1": {
		ID: "prg_1", Organization: "globex", TrustDomain: "globex.test", ClusterID: "clu_globex", State: registry.PeeringActive, Bundle: globex.CA.CertificatePEM(),
	}}}
	links := link.New(link.Options{
		Credentials: acme.Node("stk_a"), Peerings: ours, ClusterID: "clu_acme",
		Carrier: carrier.New(carrier.Options{Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, addresses[int(dialled.Add(1)-1)%len(addresses)])
		}}),
	})
	defer links.Close()
	call := func(stackID string, r link.Request) (string, error) {
		resp, err := links.Do(t.Context(), link.Target{PeeringID: "prg_1", Address: "lb:1", StackID: stackID}, r)
		if err != nil {
			return "", err
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		return string(body), err
	}
	post := link.Request{Method: http.MethodPost, Path: "/x", Body: []byte(`{}`)}
	for _, want := range []string{"stk_sick", "stk_g1", "stk_g1"} {
		if got, err := call("", post); got != want || err != nil {
			t.Errorf("answered by %q, %v, want %s", got, err, want)
		}
	}
	if _, err := call("stk_g2", post); !errors.Is(err, link.ErrOtherNode) || !link.Unsent(err) || !strings.Contains(err.Error(), "Connected to the wrong node: got stk_g1, expected stk_g2") {
		t.Errorf("meant for another node: %v", err)
	}
	last := link.Request{Method: http.MethodGet, Path: "/y", Close: true}
	for _, want := range []string{"stk_g2", "stk_sick", "stk_g1"} {
		if got, err := call("", last); got != want || err != nil {
			t.Errorf("answered by %q, %v, want %s", got, err, want)
		}
	}
}
