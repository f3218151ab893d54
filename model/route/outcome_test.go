package route_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/route"
)

// A backend's health and its breaker name the cause, but never depend on or quote one tenant's requests.
func TestOutcomes(t *testing.T) {
	down := fault.New(fault.Unavailable, "secret prompt")
	for _, c := range []struct {
		err           error
		tenants, want string
	}{
		{fault.Invalid("messages", "secret prompt"), "ababab", ""},
		{model.WithScope(down, model.ScopeModel), "aaaaaa", ""},
		{model.WithScope(down, model.ScopeModel), "ababab", "the server returns errors"},
		{fault.New(fault.Unavailable, "secret").With("reason", "credit"), "aaaaaa", "the account has no credit left"},
	} {
		r := route.New(route.Options{})
		for _, tenant := range c.tenants {
			r.End("b", "m", model.Report{Err: c.err, TenantID: string(tenant)})
		}
		if got := r.Outcomes()["b"].Failure; got != c.want {
			t.Errorf("%v for %s: got %q, want %q", c.err, c.tenants, got, c.want)
		}
		err := r.BeginModel(model.Target{TenantID: "c", Backend: "b", Model: "m"})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("the breaker: got %v, want %q", err, c.want)
		}
		if r.End("b", "m", model.Report{}); r.Outcomes()["b"].Failure != "" {
			t.Errorf("after an answer: got %v, want no failure", r.Outcomes())
		}
	}
}
