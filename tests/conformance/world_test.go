package conformance_test

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/nexixai/agentos/tests/conformance"
	"github.com/nexixai/agentos/tests/harness"
)

// Two organisations with one node each, paired by `agentos up`.
var suite = harness.Suite{Shape: []string{"--orgs", "2", "--nodes", "1"}, Target: "make test-slow"}

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// soon is the timeout for what should happen immediately; it allows for a busy machine.
const soon = 60 * time.Second

// request is a request to an operation.
type request struct {
	params  map[string]string // path parameters
	query   string            // without '?'
	body    any               // as for harness.Client.Try
	headers []string
	as      *harness.Client // nil for the tenant's administrator
	status  int             // expected status; 0 for any success
}

// world is a tenant of the shared deployment, and a judge that checks all responses.
type world struct {
	*harness.Tenant
	t      *testing.T
	judge  *conformance.Judge
	narrow [2]*harness.Client // with a single scope each: policy:check, models:list
	// platform may act for any tenant.
	platform *harness.Client
	peering  string   // the peering between acme and globex
	stack    string   // the node that requests are sent to
	after    []func() // undo changes of samples that affect others

	mu   sync.Mutex
	seen map[string]map[int]bool // statuses by method and path template
}

func newWorld(t *testing.T) *world {
	t.Helper()
	judge, err := conformance.NewJudge(mustTree(t), conformance.Names()...)
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, judge: judge, Tenant: suite.Tenant(t, nil), seen: map[string]map[int]bool{}}
	w.narrow[0] = w.Issue(t, "svc_checks", []string{"tenant_service"}, []string{"policy:check"})
	w.narrow[1] = w.Issue(t, "svc_lists", []string{"tenant_service"}, []string{"models:list"})
	w.platform = w.Issue(t, "svc_platform", []string{"platform_admin"}, nil)
	w.stack = suite.Shared(t).Node().StackID
	for _, tier := range []string{"fast", "balanced"} { // samples connect other models
		w.Root.Want(t, 200, "PUT", "/v1/admin/tiers/"+tier, builtinTier)
	}
	if !harness.Poll(soon, 50*time.Millisecond, func() bool {
		a, err := w.Root.Try(context.Background(), "GET", "/v1/federation/peerings?limit=500", nil) // other tests create invitations
		for i := 0; err == nil && a.At(fmt.Sprintf("peerings.%d", i)) != nil; i++ {
			if at := fmt.Sprintf("peerings.%d.", i); a.Str(at+"organization") == "globex" && a.Str(at+"state") == "active" {
				w.peering = a.Str(at + "peering_id")
			}
		}
		return w.peering != ""
	}) {
		t.Fatal("the two organisations are not paired")
	}
	return w
}

// operations returns the operations that the API listener serves.
func (w *world) operations() []*conformance.Operation {
	return slices.DeleteFunc(conformance.All(w.judge.Docs), func(o *conformance.Operation) bool {
		return o.Planned() || o.Ext("x-agentos-door") != ""
	})
}

func key(o *conformance.Operation) string { return o.Method + " " + o.Path }

// path returns the operation's path with its parameters filled in.
func (r request) path(o *conformance.Operation) string {
	p := o.Path
	for name, v := range r.params {
		p = strings.ReplaceAll(p, "{"+name+"}", url.PathEscape(v))
	}
	if r.query != "" {
		p += "?" + r.query
	}
	return p
}

// ask sends a request and checks the response.
func (w *world) ask(t *testing.T, o *conformance.Operation, r request) harness.Answer {
	t.Helper()
	c := r.as
	if c == nil {
		c = w.Client
	}
	return w.judged(t, o, c.Do(t, o.Method, r.path(o), r.body, r.headers...))
}

// judged reports the faults of a response, and records its status.
func (w *world) judged(t *testing.T, o *conformance.Operation, a harness.Answer) harness.Answer {
	t.Helper()
	report(t, w.judge.Reply(o, conformance.Reply{Status: a.Status, Header: a.Header, Body: a.Body}))
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.seen[key(o)] == nil {
		w.seen[key(o)] = map[int]bool{}
	}
	w.seen[key(o)][a.Status] = true
	return a
}

// routed checks that the documents assign the request to this operation. It skips names that contain a slash, which no
// path template matches.
func (w *world) routed(o *conformance.Operation, r request) error {
	req, err := http.NewRequestWithContext(context.Background(), o.Method, "http://node"+r.path(o), nil)
	if err != nil {
		return err
	}
	if got := w.judge.Route(req); got != o.OperationID && !strings.Contains(r.path(o), "%2F") {
		return fmt.Errorf("the documents lead %s %s to %q, not to %s", o.Method, r.path(o), got, o.Place())
	}
	return nil
}

// need sends a request that a sample depends on.
func (w *world) need(method, path string, body any) harness.Answer {
	w.t.Helper()
	a := w.Do(w.t, method, path, body)
	if a.Status/100 != 2 {
		w.t.Fatalf("%s %s: %d %s", method, path, a.Status, a.Body)
	}
	return a
}

// restore undoes the changes that samples have made.
func (w *world) restore() {
	for _, f := range w.after {
		f()
	}
	w.after = nil
}

// fresh returns an unused name.
func fresh(prefix string) string { return prefix + "_" + strings.ToLower(ulid.Make().String()) }
