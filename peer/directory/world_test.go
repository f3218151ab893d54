package directory_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/directory"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
)

// stub is a node of another organisation that implements the wire contract independently of this code base.
type stub struct {
	mu      sync.Mutex
	info    string
	caps    string
	headers http.Header
	tagged  bool // answers have an ETag
	down    bool
	at      string      // the only address at which it answers; "" means all
	asked   []time.Time // times of the requests for capabilities
	whole   int         // number of answers with a body
	pinned  []string    // stack ids that the callers required
}

func (s *stub) Do(_ context.Context, to link.Target, r link.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Path == "/v1/peer/capabilities" || s.down {
		s.asked = append(s.asked, time.Now())
	}
	s.pinned = append(s.pinned, to.StackID)
	if s.down || s.at != "" && to.Address != s.at {
		return nil, fault.New(fault.Unavailable, "The peer globex does not answer at TCP %s: connection refused.", to.Address).Because(errors.New("refused"))
	}
	body, tag := `{"peer":`+s.info+`,"correlation_id":"c"}`, `"i"`
	if r.Path == "/v1/peer/capabilities" {
		body = `{"capabilities":` + s.caps + `,"correlation_id":"c"}`
		tag = `"` + s.caps[:min(len(s.caps), 40)] + `"`
	}
	resp := &http.Response{StatusCode: 200, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}
	for name, v := range s.headers {
		resp.Header[name] = v
	}
	if s.tagged {
		resp.Header.Set("ETag", tag)
		if r.Header.Get("If-None-Match") == tag {
			resp.StatusCode, resp.Body = 304, io.NopCloser(bytes.NewReader(nil))
			return resp, nil
		}
	}
	s.whole++
	return resp, nil
}

func (s *stub) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

const globexInfo = `{"stack_id":"stk_g","region":"eu","api_versions":["v1"],"organization":"globex","trust_domain":"globex.test","cluster_id":"clu_g","store_epoch":"e1"}`

// world is acme's cluster, paired with globex, whose only listener is a stub.
type world struct {
	t        *testing.T
	store    *mem.Store
	cmds     *registry.ReportCommands
	peering  *registry.PeeringCommands
	peerings *registry.PeeringCache
	peers    *directory.Directory
	stub     *stub
	links    directory.Links
	resumed  func() time.Time
}

func newWorld(t *testing.T, s *stub) *world {
	t.Helper()
	return newWorldAt(t, s, "g:8421")
}

// newWorldAt returns a world in which the peering names globex's listener by address.
func newWorldAt(t *testing.T, s *stub, address string) *world {
	t.Helper()
	reg := storage.NewRegistry()
	members := registry.Define(reg)
	w := &world{t: t, peering: registry.DefinePeerings(reg), cmds: registry.DefineReports(reg), stub: s, links: s, resumed: func() time.Time { return time.Time{} }}
	w.store = mem.New(mem.Options{Registry: reg})
	w.store.Start()
	acme, globex := trusttest.New(t, "acme.test"), trusttest.New(t, "globex.test")
	record := registry.Cluster{ID: "clu_a", Organization: "acme", TrustDomain: "acme.test", CA: acme.CA.CertificatePEM()}
	if _, _, err := members.Init.Do(t.Context(), w.store, "", record); err != nil {
		t.Fatal(err)
	}
	_, _, err := w.peering.Accept.Do(t.Context(), w.store, "", registry.PeeringAccept{
		ID: "cmd_1", PeeringID: "prg_1", Bundle: globex.CA.CertificatePEM(),
		Inviter: trust.Party{Organization: "globex", TrustDomain: "globex.test", ClusterID: "clu_g", CA: globex.Fingerprint(), Addresses: []string{address}},
	})
	if err != nil {
		t.Fatal(err)
	}
	w.peerings = registry.NewPeeringCache(w.store, nil)
	w.open()
	t.Cleanup(func() {
		w.peers.Close()
		w.peerings.Close()
		w.store.Close()
	})
	return w
}

func (w *world) open() { w.openWith(w.store) }

// openWith starts a directory that has its reports in store.
func (w *world) openWith(store storage.Store) {
	w.peers = directory.New(directory.Options{
		Store: store, Commands: w.cmds, Peerings: w.peerings, Links: w.links, Resumed: w.resumed,
		Members: func() []registry.Peer { return nil }, Addresses: func() []string { return nil }, Routed: func(string, string) bool { return false },
		Offer: func() negotiation.Offer {
			return negotiation.Offer{
				APIVersions: []string{"v1"}, Contract: negotiation.Range{Min: negotiation.Version{Major: 1, Minor: 2}, Max: negotiation.Version{Major: 1, Minor: 2}},
				Supports: map[string]bool{"runs_forward": true, "origin_run_ids": true, "events_stream": true, "tenant_isolation": true, "events_ingest": true},
			}
		},
	})
}

// pass advances the time, and waits until all goroutines are blocked.
func pass(d time.Duration) {
	time.Sleep(d) // by the synctest bubble's clock
	synctest.Wait()
}

func caps(contract, supports string) string {
	return `{"supports":` + supports + `,"limits":{"max_concurrent_runs":7},"models":{"tiers":["fast"],"backends":["b"],"max_context_tokens":1},"contract":` + contract + `}`
}

const allOf = `{"runs_forward":true,"origin_run_ids":true,"events.stream":true,"tenant_isolation":true}`

// get returns the node with a name, and whether there is exactly one.
func (w *world) get(name string) (registry.Peer, bool) {
	p, _, err := w.peers.Find(name)
	return p, err == nil
}
