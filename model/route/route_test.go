package route_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/tenancy"
)

func info(backend, name string, tiers ...string) model.Info {
	return model.Info{ID: backend + "/" + name, Backend: backend, Model: name, Capabilities: []string{"chat"}, Tiers: tiers}
}

var embedder = model.Info{ID: "a/e", Backend: "a", Model: "e", Capabilities: []string{"embed"}, Tiers: []string{"fast"}}

func backends() []model.Backend {
	return []model.Backend{
		{Name: "a", Known: true, Models: []model.Info{info("a", "small", "fast"), info("a", "big", "premium"), embedder}},
		{Name: "b", Known: true, Models: []model.Info{info("b", "small", "fast", "balanced"), info("b", "org/odd")}},
		{Name: "c"}, // hasn't reported its models yet
	}
}

func names(d model.Decision) string {
	var list []string
	for _, m := range d.Candidates {
		list = append(list, m.ID)
	}
	return strings.Join(list, " ")
}

// Requirements: B3.
func TestRouter_Decide(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		ref, op  string
		tiers    map[string][]string
		entitled tenancy.Entitlements
		want     string
		code     fault.Code
	}{
		"a tier":                   {ref: "tier:fast", want: "a/small b/small"},
		"a tier to embed":          {ref: "tier:fast", op: "embed", want: "a/e"},
		"a configured tier":        {ref: "tier:fast", tiers: map[string][]string{"fast": {"b/small", "c/new", "gone/x", "a/nothing"}}, want: "b/small c/new"},
		"an empty tier":            {ref: "tier:fast", tiers: map[string][]string{"fast": {}}, code: fault.NotFound},
		"no such tier":             {ref: "tier:golden", code: fault.NotFound},
		"in full":                  {ref: "b/small", want: "b/small"},
		"with a slash in its name": {ref: "b/org/odd", want: "b/org/odd"},
		"the bare name of that":    {ref: "org/odd", want: "b/org/odd"},
		"a bare name":              {ref: "small", want: "a/small b/small"},
		"other case":               {ref: "A/small", code: fault.NotFound},
		"unknown":                  {ref: "a/none", code: fault.NotFound},
		"unknown backend":          {ref: "z/none", code: fault.NotFound},
		"nothing":                  {ref: "", code: fault.NotFound},
		"a slash":                  {ref: "c/", code: fault.NotFound},
		"not known yet":            {ref: "c/whatever", want: "c/whatever"},
		"can't do that":            {ref: "a/e", code: fault.InvalidRequest},
		"backend not allowed":      {ref: "tier:fast", entitled: tenancy.Entitlements{ModelBackendsAllowed: []string{"b"}}, want: "b/small"},
		"no backend allowed":       {ref: "a/small", entitled: tenancy.Entitlements{ModelBackendsAllowed: []string{}}, code: fault.NotFound},
		"tier not allowed":         {ref: "tier:fast", entitled: tenancy.Entitlements{ModelTiersAllowed: []string{"balanced"}}, code: fault.NotFound},
		"premium by its name":      {ref: "a/big", entitled: tenancy.Entitlements{ModelTiersAllowed: []string{"fast"}}, code: fault.NotFound},
		"one of its tiers":         {ref: "b/small", entitled: tenancy.Entitlements{ModelTiersAllowed: []string{"balanced"}}, want: "b/small"},
		"in no tier":               {ref: "b/org/odd", entitled: tenancy.Entitlements{ModelTiersAllowed: []string{}}, want: "b/org/odd"},
		"premium by configuration": {ref: "b/org/odd", tiers: map[string][]string{"premium": {"b/org/odd"}}, entitled: tenancy.Entitlements{ModelTiersAllowed: []string{"fast"}}, code: fault.NotFound},
		"not entitled, can't do":   {ref: "a/e", entitled: tenancy.Entitlements{ModelBackendsAllowed: []string{"b"}}, code: fault.NotFound},
	} {
		if c.op == "" {
			c.op = "chat"
		}
		r := route.New(route.Options{Tiers: c.tiers})
		d, err := r.Decide(model.RouteQuery{ModelRef: c.ref, Operation: c.op, Backends: backends(), Tenant: &tenancy.Tenant{Entitlements: c.entitled}})
		if names(d) != c.want || fault.CodeOf(err) != c.code {
			t.Errorf("%s: %q %v, want %q %s", name, names(d), err, c.want, c.code)
		}
		if c.code == fault.NotFound && fault.Of(err).Details["param"] != "model" {
			t.Errorf("%s: details %v", name, fault.Of(err).Details)
		}
	}
}

// A model that the tenant isn't entitled to must look the same as one that doesn't exist.
func TestRouter_NotEntitledIsNotThere(t *testing.T) {
	t.Parallel()
	r := route.New(route.Options{})
	tenant := &tenancy.Tenant{Entitlements: tenancy.Entitlements{ModelBackendsAllowed: []string{"b"}}}
	var said []string
	for _, ref := range []string{"a/small", "a/smell"} {
		d, err := r.Decide(model.RouteQuery{ModelRef: ref, Operation: "chat", Backends: backends(), Tenant: tenant, Explain: true})
		if len(d.Considered) != 0 {
			t.Errorf("%s: the explanation shows %v", ref, d.Considered)
		}
		said = append(said, strings.ReplaceAll(err.Error(), ref, "X"))
	}
	if said[0] != said[1] {
		t.Errorf("%q and %q", said[0], said[1])
	}
}

// Requirements: B3.
func TestRouter_Requirements(t *testing.T) {
	t.Parallel()
	now := time.Unix(1000, 0)
	r := route.New(route.Options{Now: func() time.Time { return now }})
	list := backends()
	list[0].Models[0].ContextWindowTokens = 1000
	q := model.RouteQuery{ModelRef: "small", Operation: "chat", Backends: list, Tenant: &tenancy.Tenant{}, Explain: true, Cost: func(m model.Info) int64 {
		return map[string]int64{"a": 2_000_000, "b": 5_000_000}[m.Backend]
	}}
	decide := func(need model.Requirements) string {
		q.Requirements = need
		d, err := r.Decide(q)
		if err != nil {
			return string(fault.CodeOf(err)) + fmt.Sprint(fault.Of(err).Details["missing"], fault.Of(err).Details["candidates"])
		}
		return names(d)
	}
	r.End("a", "small", model.Report{Latency: 900 * time.Millisecond})
	for _, c := range []struct {
		need model.Requirements
		want string
	}{
		{model.Requirements{MinContextTokens: 5000}, "b/small"},
		{model.Requirements{MaxCostUSD: 0.003}, "a/small"},
		{model.Requirements{MaxCostUSD: 0.001}, "unsupported_capability[max_cost_usd] [a/small b/small]"},
		{model.Requirements{MaxLatencyMS: 500}, "b/small"},
		{model.Requirements{MaxLatencyMS: 900}, "a/small b/small"},
	} {
		if got := decide(c.need); got != c.want {
			t.Errorf("%+v: %s, want %s", c.need, got, c.want)
		}
	}
	now = now.Add(2 * time.Minute)
	if got := decide(model.Requirements{MaxLatencyMS: 500}); got != "a/small b/small" {
		t.Errorf("a model that was slow once is shut out for good: %s", got)
	}
}

// Checks the circuit breaker step by step, with a fake clock.
//
// Requirements: B3.
func TestRouter_Breaker(t *testing.T) {
	t.Parallel()
	now := time.Unix(1000, 0)
	r := route.New(route.Options{Threshold: 2, Cooldown: time.Second, MaxCooldown: 3 * time.Second, Now: func() time.Time { return now }})
	down := fault.New(fault.Unavailable, "x")
	fail := func(err error, left bool) { r.End("a", "small", model.Report{Err: err, Left: left}) }
	begin := func() string {
		err := r.BeginModel(model.Target{Backend: "a", Model: "small"})
		if err == nil {
			return "ok"
		}
		return fmt.Sprint(fault.CodeOf(err), " ", fault.Of(err).RetryAfter)
	}
	step := func(what, want string) {
		t.Helper()
		if got := begin(); got != want {
			t.Errorf("%s: %s, want %s", what, got, want)
		}
	}
	for range 10 {
		fail(down, true)
		fail(fault.New(fault.InvalidRequest, "x"), false)
	}
	step("callers that left, and bad requests, don't count", "ok")
	fail(down, false)
	step("one failure", "ok")
	fail(fault.New(fault.InvalidRequest, "x"), false)
	fail(down, false)
	step("not in a row", "ok")
	fail(down, false)
	step("two in a row", "dependency_unavailable 1s")
	now = now.Add(time.Second)
	step("one may try", "ok")
	step("and one only", "dependency_unavailable 1s")
	fail(down, false)
	step("it failed: twice as long", "dependency_unavailable 2s")
	now = now.Add(2 * time.Second)
	step("again one may try", "ok")
	fail(down, true)
	step("it left: the next may try", "ok")
	fail(down, false)
	step("up to the bound", "dependency_unavailable 3s")
	now = now.Add(3 * time.Second)
	step("a last try", "ok")
	fail(nil, false)
	step("it answered: closed", "ok")
	step("for all", "ok")
	fail(fault.New(fault.RateLimited, "x").After(30*time.Second), false)
	step("a rate limit is the limiter's matter", "ok")
	fail(fault.New(fault.Unavailable, "x").After(1000*time.Hour), false)
	step("a backend says how long it is down, within bounds", "dependency_unavailable 10m0s")
	r.Forget("a")
	step("it has another server", "ok")
}

// A paused model moves to the end of the list, so that explanations name the one that would answer.
//
// Requirements: B3.
func TestRouter_Paused(t *testing.T) {
	t.Parallel()
	pauses := map[string]time.Duration{"a": time.Minute}

	d, err := route.New(route.Options{}).Decide(model.RouteQuery{
		ModelRef: "tier:fast", Operation: "chat", Backends: backends(), Tenant: &tenancy.Tenant{},
		Paused: func(m model.Info) time.Duration { return pauses[m.Backend] },
	})
	if want := "b/small a/small"; names(d) != want {
		t.Errorf("got %s (%v), want %s", names(d), err, want)
	}
}

// A failure spares what it is about and nothing else: one model, or the whole backend. What a single tenant's requests fail at is spared
// for this tenant.
//
// Requirements: B3, T2.
func TestRouter_Scopes(t *testing.T) {
	t.Parallel()
	fail := func(code fault.Code, s model.Scope) error { return model.WithScope(fault.New(code, "x"), s) }
	for name, c := range map[string]struct {
		err  error
		from []string // the tenants whose calls fail
		want string   // who may still call: tenant/model
	}{
		"bad requests":          {fail(fault.InvalidRequest, model.ScopeRequest), []string{"t1"}, "t1/m t1/n t2/m t2/n"},
		"malformed answers":     {fail(fault.Unavailable, model.ScopeRequest), []string{"t1"}, "t1/m t1/n t2/m t2/n"},
		"an unknown model":      {fail(fault.NotFound, model.ScopeModel), []string{"t1", "t2"}, "t1/m t1/n t2/m t2/n"},
		"one tenant's failures": {fail(fault.Unavailable, model.ScopeModel), []string{"t1"}, "t1/n t2/m t2/n"},
		"a model that fails":    {fail(fault.Unavailable, model.ScopeModel), []string{"t1", "t2"}, "t1/n t2/n"},
		"a limited model": {
			model.WithScope(fault.New(fault.RateLimited, "x").After(time.Minute), model.ScopeModel),
			[]string{"t1"},
			"t1/m t1/n t2/m t2/n",
		},
		"no connection, no credit": {fail(fault.Unavailable, model.ScopeBackend), []string{"t1"}, ""},
		"a refused key":            {fail(fault.Forbidden, model.ScopeBackend), []string{"t1"}, ""},
		"not said: unavailable":    {fault.New(fault.Unavailable, "x"), []string{"t1"}, ""},
		"not said: a timeout":      {fault.New(fault.Timeout, "x"), []string{"t1", "t2"}, "t1/n t2/n"},
	} {
		r := route.New(route.Options{})
		for i := range 5 {
			r.End("a", "m", model.Report{Err: c.err, TenantID: c.from[i%len(c.from)]})
		}
		var may []string
		for _, tenant := range []string{"t1", "t2"} {
			for _, m := range []string{"m", "n"} {
				if r.BeginModel(model.Target{TenantID: tenant, Backend: "a", Model: m}) == nil {
					may = append(may, tenant+"/"+m)
				}
			}
		}
		if got := strings.Join(may, " "); got != c.want {
			t.Errorf("after %s: %q may call, want %q", name, got, c.want)
		}
	}
}

// When a server stops, all calls in flight fail at once. That is one outage and not many: it doesn't lengthen the pause.
//
// Requirements: B3.
func TestRouter_ManyInFlight(t *testing.T) {
	t.Parallel()
	now := time.Unix(1000, 0)
	r := route.New(route.Options{Cooldown: time.Second, Now: func() time.Time { return now }})
	for range 20 {
		r.End("a", "m", model.Report{Err: model.WithScope(fault.New(fault.Unavailable, "x"), model.ScopeBackend)})
	}
	if err := r.Begin("a"); fault.Of(err).RetryAfter != time.Second {
		t.Errorf("after 20 failures at once: %v, again after %s", err, fault.Of(err).RetryAfter)
	}
}

// The first output of a trial call closes the circuit, however long the answer takes; a trial without any output doesn't keep others
// waiting for longer than ten seconds.
//
// Requirements: B3.
func TestRouter_Trial(t *testing.T) {
	t.Parallel()
	now := time.Unix(1000, 0)
	r := route.New(route.Options{Threshold: 1, Cooldown: time.Second, Now: func() time.Time { return now }})
	m := model.Target{TenantID: "t1", Backend: "a", Model: "m"}
	fail := func() {
		r.End("a", "m", model.Report{Err: fault.New(fault.Timeout, "x"), TenantID: "t1"})
		now = now.Add(time.Second)
	}
	fail()
	if r.BeginModel(m) != nil || r.BeginModel(m) == nil {
		t.Error("not exactly one trial call")
	}
	r.Answers(m)
	if err := r.BeginModel(m); err != nil {
		t.Errorf("after the first output: %v", err)
	}
	fail()
	if r.BeginModel(m) != nil || r.BeginModel(m) == nil {
		t.Error("not exactly one trial call")
	}
	now = now.Add(10 * time.Second)
	if err := r.BeginModel(m); err != nil {
		t.Errorf("after ten silent seconds: %v", err)
	}
}

// An unhealthy backend moves to the end of the list but stays in it.
//
// Requirements: B2, B3.
func TestRouter_PrefersHealthy(t *testing.T) {
	t.Parallel()
	r := route.New(route.Options{Threshold: 1})
	q := model.RouteQuery{ModelRef: "tier:fast", Operation: "chat", Backends: backends(), Tenant: &tenancy.Tenant{}, Explain: true}
	r.End("a", "small", model.Report{Err: fault.New(fault.Timeout, "x")})
	d, err := r.Decide(q)
	if err != nil || names(d) != "b/small a/small" {
		t.Errorf("%s %v", names(d), err)
	}
	again, _ := r.Decide(q)
	if diff := cmp.Diff(names(d), names(again)); diff != "" {
		t.Errorf("the same question has another answer: %s", diff)
	}
	for _, c := range d.Considered {
		if c.Backend == "a" && c.Model == "small" && (c.Chosen || c.Order != 2 || c.Reasons[len(c.Reasons)-1].Check != "health" || c.Reasons[len(c.Reasons)-1].OK) {
			t.Errorf("explained as %+v", c)
		}
	}
}

func TestRouter_Visible(t *testing.T) {
	t.Parallel()
	r := route.New(route.Options{Tiers: map[string][]string{"fast": {"b/org/odd"}}})
	list := r.Visible(&tenancy.Tenant{Entitlements: tenancy.Entitlements{ModelTiersAllowed: []string{"fast"}, ModelBackendsAllowed: []string{"a", "b"}}}, backends())
	got := ""
	for _, m := range list {
		got += fmt.Sprint(m.ID, m.Tiers, " ")
	}
	// a/small and a/e declare a tier that is configured for other models, so they are in none.
	if got != "a/small[] a/e[] b/org/odd[fast] " {
		t.Errorf("visible: %s", got)
	}
	if list := r.Visible(&tenancy.Tenant{Entitlements: tenancy.Entitlements{ModelBackendsAllowed: []string{}}}, backends()); len(list) != 0 || list == nil {
		t.Errorf("nothing is allowed, and seen is %v", list)
	}
}

// Alerts rest on the number of open circuits, which must neither miss one nor count what one tenant alone has seen.
func TestRouter_OpenCircuits(t *testing.T) {
	t.Parallel()
	r := route.New(route.Options{Threshold: 1})
	end := func(tenantID, name string, err error) {
		r.End("a", name, model.Report{Err: err, TenantID: tenantID})
	}
	want := func(when string, n int) {
		t.Helper()
		if got := r.OpenCircuits("a"); got != n || r.OpenCircuits("ab") != 0 {
			t.Errorf("%s: %d open circuits of a and %d of ab, want %d and 0", when, got, r.OpenCircuits("ab"), n)
		}
	}
	down := fault.New(fault.Unavailable, "x")
	want("before any call", 0)
	end("tnt_a", "small", down)
	want("after a failure", 1)
	end("tnt_a", "small", nil)
	want("after a success", 0)
	end("tnt_a", "small", model.WithScope(down, model.ScopeModel))
	want("after a tenant's failure at a model", 0)
	end("tnt_b", "small", model.WithScope(down, model.ScopeModel))
	want("after another tenant's, too", 1)
}
