package placement_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/peer/placement"
)

// An administrator is told of each route that takes runs from another, and of the protection that
// those runs lose. The routes of a case have the ids a, b and c.
func TestOverlapWarnings(t *testing.T) {
	const (
		agent        = `"match":{"agent_id":"x"},`
		label        = `"match":{"labels":{"team":"red"}},`
		both         = `"match":{"agent_id":"x","labels":{"team":"red"}},`
		confidential = `"match":{"data_classification":"confidential"},`

		local     = `"targets":[{"local":true}]`
		open      = `"targets":[{"organization":"globex"}]`
		protected = `"redact":"pol_default","targets":[{"organization":"globex","max_data_classification":"internal"}]`
		bought    = `"targets":[{"organization":"globex","terms":{"per_run_usd":1,"cap_usd":1}}]`

		narrowed = "Route a loses the runs with agent=x, label team=red to route b, which wins because it sets more fields."
		crossed  = "Route b loses the runs with agent=x, class=confidential to route a, which wins because its id sorts first."
	)
	placer := newFixture(t).placer()

	for name, c := range map[string]struct {
		routes []string
		want   string
	}{
		"the same match": {
			[]string{agent + open, agent + protected},
			"Route b never applies: route a matches all of its runs, and wins because its id sorts first. " +
				"Route a sends them to globex unredacted and without the class limit internal.",
		},
		"capabilities add precedence but no condition": {
			[]string{agent + open, `"match":{"agent_id":"x","required_capabilities":["receipts"]},` + open},
			"Route a never applies: route b matches all of its runs, and wins because it sets more fields.",
		},
		"two spellings of a label": {
			[]string{`"match":{"labels":{"k":"\u00e9"}},` + open, `"match":{"labels":{"k":"e\u0301"}},` + open},
			"Route b never applies: route a matches all of its runs, and wins because its id sorts first.",
		},
		"an exception without the price": {
			[]string{agent + bought, both + open},
			narrowed + " Route b sends them to globex without the accepted price (so they are refused with terms_not_accepted).",
		},
		"a target's own ruleset and a higher class": {
			[]string{agent + protected, both + `"redact":"pol_default",
				"targets":[{"organization":"initech","redact":"pol_weak","max_data_classification":"confidential"}]`},
			narrowed + " Route b sends them to initech with the ruleset pol_weak instead of pol_default " +
				"and without the class limit internal.",
		},
		"data that was to stay here": {
			[]string{agent + open, confidential + local},
			"Route a loses the runs with agent=x, class=confidential to route b, " +
				"which wins because it keeps runs closer to this cluster.",
		},
		"an exception that leaves": {
			[]string{agent + local, both + open},
			narrowed + " Route b sends them to globex instead of keeping them in this cluster.",
		},
		"the winner refuses the class":    {[]string{agent + protected, confidential + open}, crossed},
		"an exception that protects too":  {[]string{agent + protected, both + protected}, ""},
		"an exception that stays here":    {[]string{agent + protected, both + local}, ""},
		"different agents":                {[]string{agent + open, `"match":{"agent_id":"y"},` + protected}, ""},
		"a third route takes shared runs": {[]string{label + open, agent + protected, both + protected}, ""},
	} {
		var routes []*placement.Route
		for i, fields := range c.routes {
			route := &placement.Route{ID: "abc"[i : i+1]}
			if err := json.Unmarshal([]byte("{"+fields+"}"), route); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			routes = append(routes, route)
		}

		if got := strings.Join(placer.OverlapWarnings(t.Context(), "tnt_demo", routes...), "\n"); got != c.want {
			t.Errorf("%s:\ngot  %q\nwant %q", name, got, c.want)
		}
	}
}

// Harmless overlaps must not push one that exposes data out of a shortened list.
func TestOverlapWarnings_Many(t *testing.T) {
	routes := make([]*placement.Route, placement.MaxRoutes)
	for i := range routes {
		name := fmt.Sprintf("r%03d", i)
		match := placement.Match{Labels: map[string]string{name: "yes"}}
		routes[i] = &placement.Route{ID: name, Match: match, Targets: to("globex")}
	}
	routes[len(routes)-1].Redact = "pol_default"

	got := newFixture(t).placer().OverlapWarnings(t.Context(), "tnt_demo", routes...)
	if len(got) != 51 || !strings.Contains(got[0], "unredacted") || got[50] != "Only 50 of 19900 overlaps are shown." {
		t.Errorf("got %q, want 50 overlaps that begin with an unredacted one, and their total", got)
	}
}
