package check_test

import (
	"cmp"
	"context"
	"crypto/x509"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/check"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	info = `{"peer":{"stack_id":"g1","cluster_id":"clu_g","api_versions":["v1"]}}`
	caps = `{"capabilities":{"contract":{"min":"1.2","max":"1.2"},"supports":{"check":true,"offers":true,"tenant_isolation":true,` +
		`"runs_forward":true,"events_stream":true,"origin_run_ids":true},` +
		`"grants":[{"tenant_id":"tnt_a","local_tenant_id":"tnt_g","scopes":["runs:create","runs:read","tools:invoke"]}]}}`
	paths = `{"paths":[{"stack_id":"g1","address":"a:8421","reached":true}]}`
)

// globex is a fake peer. It answers by path, and otherwise with the status and the body in other.
type globex struct {
	answers map[string]string
	status  int // 0 means that the call hangs
	other   string
	// valid is how long its certificate remains valid; it was issued a day ago.
	valid time.Duration
}

func newGlobex() *globex {
	return &globex{answers: map[string]string{"/v1/peer/info": info, "/v1/peer/capabilities": caps}, valid: 24 * time.Hour}
}

func (g *globex) Do(ctx context.Context, _ link.Target, r link.Request) (*http.Response, error) {
	body, ok := g.answers[r.Path]
	status := http.StatusOK
	if !ok {
		body, status = g.other, g.status
	}
	if status == 0 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func (g *globex) Probe(_ context.Context, to link.Target) ([]carrier.Step, []*x509.Certificate, error) {
	leaf := &x509.Certificate{NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(g.valid)}
	return []carrier.Step{{Name: carrier.MutualTLS, Address: to.Address}}, []*x509.Certificate{leaf}, nil
}

// members are this node, and one that is down.
type members struct{}

func (members) Names() []string { return []string{"a1", "down"} }

func (members) Probe(context.Context, string, check.ProbeRequest) ([]check.Step, error) {
	return nil, io.EOF
}

var peering = registry.Peering{
	ID: "prg_g", Organization: "globex", ClusterID: "clu_g", State: registry.PeeringActive, Addresses: []string{"g:8421"},
}

func newChecker(g *globex) *check.Checker {
	version := negotiation.Version{Major: 1, Minor: 2}
	return check.New(check.Options{
		Self: registry.Info{StackID: "a1", Organization: "acme", ClusterID: "clu_a"}, Links: g, Members: members{},
		Peering:     func(context.Context, string) (registry.Peering, bool) { return peering, true },
		Nodes:       func(string) []registry.Peer { return nil },
		LacksTenant: func(_ context.Context, tenantID string) bool { return tenantID != "tnt_a" },
		Routes: func() []*placement.Route {
			match := placement.Match{AgentID: "agt_g"}
			return []*placement.Route{{ID: "rte_g", TenantID: "tnt_a", Match: match, Targets: []placement.Target{{Organization: "globex"}}}}
		},
		Offer: func() negotiation.Offer {
			return negotiation.Offer{
				APIVersions: []string{"v1"}, Contract: negotiation.Range{Min: version, Max: version},
				Supports: map[string]bool{"tenant_isolation": true, "runs_forward": true, "events_stream": true, "origin_run_ids": true},
			}
		},
	})
}

// statuses returns "NAME=STATUS" for each step, with "MEMBER:" before those of other members.
func statuses(r *check.Result) string {
	var list []string
	for _, s := range r.Steps {
		member := strings.TrimPrefix(cmp.Or(s.Member, "a1")+":", "a1:")
		list = append(list, member+s.Name+"="+string(s.Status))
	}
	return strings.Join(list, " ")
}

// A peer that stops answering in the middle must not hold a check beyond 30 s, and whatever could
// not be tested must not count as passed.
func TestCheck_silentPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGlobex()
		g.valid = time.Hour
		began := time.Now()
		r, err := newChecker(g).Check(t.Context(), check.Request{PeeringID: "prg_g"})
		if err != nil || time.Since(began) >= 30*time.Second {
			t.Fatalf("after %v: %v", time.Since(began), err)
		}
		const want = "peering=ok mutual_tls=ok expiry=failed cluster=ok clock=skipped down:member=failed " +
			"way_back=failed version=ok features=ok routes=ok grants=ok terms=ok ledger=skipped " +
			"forward=failed repeat=skipped resume=skipped cancel=skipped limit=skipped unknown_run=skipped deletion=skipped"
		if got := statuses(r); got != want || r.Passed != 8 || r.Failed != 4 || r.Skipped != 8 {
			t.Errorf("%d passed, %d failed, %d skipped: %s", r.Passed, r.Failed, r.Skipped, got)
		}
	})
}

// A peer gets ten checks a minute, and uses up nothing of another peer's share.
func TestChecker_rateLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChecker(newGlobex())
		for i := range 11 {
			paths, err := c.WayBack(t.Context(), &peering)
			if limited := fault.Is(err, fault.RateLimited); limited != (i == 10) || !limited && (len(paths) != 1 || !paths[0].Reached) {
				t.Fatalf("probe %d: %+v, %v", i, paths, err)
			}
		}
		for i := range 31 {
			if err := c.AllowRun("prg_g"); fault.Is(err, fault.RateLimited) != (i == 30) {
				t.Fatalf("run %d: %v", i, err)
			}
		}
		if err := c.AllowRun("prg_other"); err != nil {
			t.Error(err)
		}
	})
}

// FuzzCheck lets a peer answer anything. Its text must stay short and printable, and out of remedies.
func FuzzCheck(f *testing.F) {
	const hostile = `\u001b[2J$(reboot)\n`
	f.Add(info, caps, paths, `{"error":{"code":"forbidden","message":"`+hostile+`"}}`, uint8(203))
	f.Add(strings.Replace(info, "g1", hostile, 1), strings.Replace(caps, "tnt_g", hostile, 1), strings.Replace(paths, "g1", hostile, 1), "", uint8(0))
	f.Add(info, caps, `{"paths":[{"stack_id":"g1","address":"`+hostile+`"}]}`, `{"forwarded":{"run_id":"`+hostile+`"}}`, uint8(0))
	f.Add(strings.Replace(info, "clu_g", hostile, 1), "null", "[]", "{", uint8(0))
	f.Add(info, `{"capabilities":null}`, "", "", uint8(0))
	f.Fuzz(func(t *testing.T, info, caps, paths, other string, status uint8) {
		g := newGlobex()
		g.answers = map[string]string{"/v1/peer/info": info, "/v1/peer/capabilities": caps, check.WayBackPath: paths}
		g.other, g.status = other, 200+int(status)
		r, err := newChecker(g).Check(t.Context(), check.Request{PeeringID: "prg_g"})
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range r.Steps {
			text := s.Member + s.Address + s.Reason + s.Remedy
			if strings.ContainsFunc(text, unicode.IsControl) || len(text) > 2000 || strings.ContainsAny(s.Remedy, "$`|&") {
				t.Errorf("unsafe text in %+v", s)
			}
			if s.Status == check.Failed && (s.Reason == "" || s.Remedy == "") {
				t.Errorf("a failure without cause or remedy: %+v", s)
			}
		}
	})
}
