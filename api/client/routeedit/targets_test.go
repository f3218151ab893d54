package routeedit_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/routeedit"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

func target(t *testing.T, name string) client.RouteTarget {
	t.Helper()
	parsed, err := routeedit.ParseTarget(name)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

func encoded(v any) string {
	raw, _ := json.Marshal(v)
	return string(raw)
}

// members returns the known nodes of a cluster whose only member is m1.
func members() []client.KnownPeer {
	var member client.KnownPeer
	member.Source = "member"
	member.Organization = "acme"
	member.StackID = "m1"
	return []client.KnownPeer{member}
}

// exposure is how runs leave for a node: with which ruleset, and up to which class.
type exposure struct {
	ruleset string
	class   int
}

// exposures applies the placer's rule to four nodes of peers: of the targets that lead to a node, the
// first ruleset and the lowest limit apply.
func exposures(route *client.Route) map[string]exposure {
	classes := []string{"public", "internal", "confidential", "restricted"}
	found := make(map[string]exposure)

	for node, organization := range map[string]string{"g1": "globex", "g2": "globex", "i1": "initech", "h1": "hooli"} {
		for _, t := range route.Targets {
			leads := cmp.Or(t.Organization, organization) == organization && cmp.Or(t.StackID, node) == node
			if t.Local || !leads {
				continue
			}

			e, seen := found[node]
			if !seen {
				e.class = len(classes)
			}
			e.ruleset = cmp.Or(e.ruleset, *cmp.Or(t.Redact, &route.Redact))
			e.class = min(e.class, slices.Index(classes, cmp.Or(t.MaxDataClassification, "restricted")))
			found[node] = e
		}
	}
	return found
}

func (e exposure) within(former exposure) bool {
	redacts := former.ruleset == "" || former.ruleset == e.ruleset
	return redacts && e.class <= former.class
}

func pick(r *rand.Rand, values ...string) string { return values[r.IntN(len(values))] }

func randomTargets(t *testing.T, r *rand.Rand, most int) (targets []client.RouteTarget) {
	all := []string{"local", "node:m1", "globex", "globex/g1", "globex/g2", "node:g1", "initech", "node:i1", "hooli"}
	for _, i := range r.Perm(len(all))[:1+r.IntN(most)] {
		weighted := target(t, all[i])
		weighted.Weight = new(r.IntN(3))
		targets = append(targets, weighted)
	}
	return targets
}

func randomRoute(t *testing.T, r *rand.Rand) *client.Route {
	route := &client.Route{Redact: pick(r, "", "pol_a"), Targets: randomTargets(t, r, 4), NoClientTools: true}
	for i := range route.Targets {
		if route.Targets[i].Local {
			continue
		}

		route.Targets[i].MaxDataClassification = pick(r, "", "public", "internal", "confidential")
		if r.IntN(3) == 0 {
			route.Targets[i].Redact = new(pick(r, "", "pol_a", "pol_b"))
		}
	}
	return route
}

// After any changes of targets and weights, a node gets no more than it got a step earlier, and a new
// node no more than any node got then.
//
// Requirements: P4.
func TestApply_NeverLessProtected(t *testing.T) {
	r := seed.Rand(t)
	applied := 0

	for range form.Pick(5_000, 200_000) {
		route := randomRoute(t, r)

		for range 6 {
			change := routeedit.Change{Targets: randomTargets(t, r, 4)}
			if r.IntN(3) == 0 {
				change = routeedit.Change{Weights: randomTargets(t, r, 2)}
			}

			changed, err := change.Apply(route, members())
			if _, undecided := errors.AsType[*placement.UndecidedError](err); undecided {
				continue
			}
			if err != nil {
				t.Fatal(err)
			}

			limitNewPeers(route, changed)
			checkProtected(t, route, changed)
			route = changed
			applied++
		}
	}

	if applied < 10_000 {
		t.Errorf("got %d changes that weren't refused, want at least 10,000", applied)
	}
}

// limitNewPeers does what the node does for a target without a class limit, if its peer is new.
func limitNewPeers(before, after *client.Route) {
	for i := range after.Targets {
		added := &after.Targets[i]
		known := slices.ContainsFunc(before.Targets, func(was client.RouteTarget) bool {
			sameOrganization := was.Organization == added.Organization && was.Organization != "" && was.StackID == ""
			return sameOrganization || routeedit.Name(was) == routeedit.Name(*added)
		})

		if !known && !routeedit.StaysInOrganization(*added, members()) {
			added.MaxDataClassification = cmp.Or(added.MaxDataClassification, "internal")
		}
	}
}

func checkProtected(t *testing.T, before, after *client.Route) {
	t.Helper()
	former := exposures(before)

	for node, now := range exposures(after) {
		was, known := former[node]
		protected := now.within(was)

		if !known {
			protected = true
			for _, other := range former {
				protected = protected && now.within(other)
			}
		}

		if !protected {
			t.Fatalf("%s gets %v, want no more than %v\nbefore %s\nafter  %s", node, now, former, encoded(before), encoded(after))
		}
	}
}

func TestApply_NewTarget(t *testing.T) {
	const limited = `{"organization":"globex","max_data_classification":"internal"}`

	for _, c := range []struct{ name, route, added, want string }{
		{
			"a member has no limit", `{"targets":[{"stack_id":"m1"},` + limited + `]}`, "initech",
			`{"organization":"initech","max_data_classification":"internal"}`,
		},
		{
			"only one peer has protections", `{"targets":[{"organization":"hooli","redact":"pol_a"},` + limited + `]}`, "initech",
			`{"organization":"initech","redact":"pol_a","max_data_classification":"internal"}`,
		},
		{
			"different rulesets", `{"redact":"pol_b","targets":[{"organization":"hooli","redact":"pol_a"},` + limited + `]}`, "initech",
			"redact",
		},
		{"no peer yet", `{"targets":[{"local":true}]}`, "initech", `{"organization":"initech"}`},
		{
			"a higher limit than the default", `{"targets":[{"organization":"globex","max_data_classification":"confidential"}]}`,
			"initech", `{"organization":"initech"}`,
		},
		{"a member needs nothing", `{"targets":[{"local":true}]}`, "node:m1", `{"stack_id":"m1","max_data_classification":"restricted"}`},
	} {
		var route client.Route
		if err := json.Unmarshal([]byte(c.route), &route); err != nil {
			t.Fatal(err)
		}

		route.NoClientTools = true
		change := routeedit.Change{Weights: []client.RouteTarget{target(t, c.added)}}
		changed, err := change.Apply(&route, members())

		got := ""
		if undecided, ok := errors.AsType[*placement.UndecidedError](err); ok {
			got = undecided.Setting
		} else {
			got = encoded(changed.Targets[len(changed.Targets)-1])
		}

		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
