package route_test

import (
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/tenancy"
)

// TestRouter_Canary checks that a canary comes first for its share only, with the tier's models as
// its fallbacks, and that an explanation has the same route and names the canary.
//
// Requirements: B3.
func TestRouter_Canary(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		canary    string
		bucket    int
		allowed   []string
		want      string
		explained bool
	}{
		"in its share":            {"b/org/odd", 10, nil, "b/org/odd a/small b/small", true},
		"outside":                 {"b/org/odd", 11, nil, "a/small b/small", true},
		"a fallback, in":          {"b/small", 1, nil, "b/small a/small", true},
		"a fallback, outside":     {"b/small", 100, nil, "a/small b/small", false},
		"its backend not allowed": {"b/org/odd", 1, []string{"a"}, "a/small", false},
		"its backend is gone":     {"z/new", 1, nil, "a/small b/small", false},
	} {
		for _, explain := range []bool{false, true} {
			d, err := route.New(route.Options{}).Decide(model.RouteQuery{
				ModelRef: "tier:fast", Operation: model.OpChat, Backends: backends(), Explain: explain,
				Tenant: &tenancy.Tenant{Entitlements: tenancy.Entitlements{ModelBackendsAllowed: c.allowed}},
				Canary: &model.Canary{Model: c.canary, Percent: 10, By: model.CanaryByTenant}, CanaryBucket: c.bucket,
			})
			explained := false
			for _, m := range d.Considered {
				for _, r := range m.Reasons {
					explained = explained || r.Check == "canary" && r.OK == m.Chosen
				}
			}
			if err != nil || names(d) != c.want || explained != (explain && c.explained) {
				t.Errorf("%s, explain %t: %q, %v, %+v", name, explain, names(d), err, d.Considered)
			}
		}
	}
}
