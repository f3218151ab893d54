package federation_test

import (
	"fmt"
	"html"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// routeChange is one change of a route, as each entrance expresses it.
type routeChange struct {
	name string
	// stored and put are a route's members besides its match, before the change and as a file has them.
	stored, put string
	flags, form string
	// Either want describes the result, or refusal is a part of the error.
	want, refusal string
}

func routeChanges() []routeChange {
	const (
		globex  = `{"organization":"globex"}`
		hooli   = `{"organization":"hooli"}`
		initech = `{"organization":"initech"}`
		node    = `{"organization":"globex","stack_id":"g1"}`
		strict  = `{"organization":"globex","redact":"pol_strict"}`

		mixed      = `"targets":[` + strict + `,` + hooli + `]`
		withTools  = `"no_client_tools":false,"targets":[` + globex + `]`
		addInitech = "new_target.name=initech"
		toInitech  = addInitech + "&removed_targets=0"
	)
	targets := func(list ...string) string { return `"targets":[` + strings.Join(list, ",") + `]` }
	limited := func(target, class string) string {
		return strings.Replace(target, "}", `,"max_data_classification":"`+class+`"}`, 1)
	}

	return []routeChange{{
		name: "a fallback", stored: targets(strict), put: targets(globex, `{"organization":"initech","weight":0}`),
		flags: "--to globex --to initech=0", form: addInitech + "&new_target.weight=0",
		want: "globex pol_strict internal, initech pol_strict internal",
	}, {
		name: "a peer in place of another", stored: `"redact":"pol_default",` + targets(limited(strict, "public")),
		put: targets(initech), flags: "--to initech", form: toInitech, want: "initech pol_strict public",
	}, {
		name: "the first peer", stored: targets(`{"local":true}`), put: targets(initech),
		flags: "--to initech", form: toInitech, want: "initech pol_default internal",
	}, {
		name: "lifted protections", stored: `"redact":"",` + targets(limited(globex, "restricted")),
		put: targets(globex, initech), flags: "--to globex --to initech", form: addInitech,
		want: "globex none restricted, initech pol_default internal",
	}, {
		name: "the lowest limit", stored: targets(limited(globex, "restricted"), limited(hooli, "public")),
		put: targets(globex, hooli, initech), flags: "--to globex --to hooli --to initech", form: addInitech,
		want: "globex pol_default restricted, hooli pol_default public, initech pol_default public",
	}, {
		name: "a node of a peer", stored: targets(limited(strict, "confidential"), limited(hooli, "public")),
		put: targets(globex, hooli, node), flags: "--to globex --to hooli --to globex/g1", form: "new_target.name=globex/g1",
		want: "globex pol_strict confidential, hooli pol_default public, globex pol_strict confidential",
	}, {
		name: "several rulesets", stored: mixed, put: targets(globex, hooli, initech),
		flags: "--to globex --to hooli --to initech", form: addInitech, refusal: "initech can't inherit a ruleset",
	}, {
		name: "several rulesets in a copy", stored: mixed, put: `"redact":"pol_default",` + targets(strict, hooli, initech),
		flags: "--to globex --to hooli --to initech", form: addInitech, refusal: "initech can't inherit a ruleset",
	}, {
		name: "a chosen ruleset", stored: mixed, put: `"redact":"pol_strict",` + targets(globex, hooli, initech),
		flags: "--to globex --to hooli --to initech --ruleset pol_strict", form: addInitech + "&redact=pol_strict",
		want: "globex pol_strict internal, hooli pol_strict internal, initech pol_strict internal",
	}, {
		name: "a node loses a ruleset", stored: `"redact":"",` + targets(strict, node), put: targets(node),
		flags: "--to globex/g1", form: "removed_targets=0", refusal: "globex/g1 would lose a protection of globex",
	}, {
		name: "a node loses a limit", stored: targets(limited(node, "public"), globex), put: targets(globex),
		flags: "--to globex", form: "removed_targets=0", refusal: "globex would lose a protection of globex/g1",
	}, {
		name: "the client's tools", stored: withTools, put: targets(initech),
		flags: "--to initech", form: toInitech, refusal: "initech would get the client's tools",
	}, {
		name: "the client's tools, allowed", stored: withTools, put: `"no_client_tools":false,` + targets(initech),
		flags: "--to initech --client-tools", form: toInitech + "&new_target.client_tools=on",
		want: "initech pol_default internal, client tools",
	}, {
		name: "the client's tools, withheld", stored: withTools, put: `"no_client_tools":true,` + targets(initech),
		flags: "--to initech --no-client-tools", form: toInitech + "&no_client_tools=on",
		want: "initech pol_default internal",
	}, {
		name: "other settings", stored: withTools,
		put:   `"max_hold_ms":5000,"on_failure":"none",` + targets(`{"organization":"globex","weight":3}`),
		flags: "--weight globex=3 --max-hold 5s --on-failure none", form: "targets.0.weight=3&max_hold_ms=5&on_failure=none",
		want: "globex pol_default internal, client tools",
	}}
}

// routeDefinition returns the document of the route that the changes concern.
func routeDefinition(members string) string {
	return `{"route":{"route_id":"rte_r","match":{"agent_id":"agt_x"},` + members + `}}`
}

// routeOwner returns a tenant with the ruleset pol_strict, at the only node of a new cluster.
func routeOwner(t *testing.T, binary string) (*harness.Cluster, *harness.Tenant) {
	cluster := harness.NewOrganization(t, binary, &starter, "acme")
	cluster.AddNode(t, "stk_acme_1")
	cluster.AwaitVoters(t, 1)

	tenant := harness.NewTenant(t, cluster.Admin(t, 0), nil)
	tenant.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_strict", `{"ruleset":{"custom":[{"name":"id","pattern":"ID-[0-9]{6}"}]}}`)
	return cluster, tenant
}

// routeEntrance makes a change of a tenant's route, and returns what it was told.
type routeEntrance struct {
	name   string
	tenant *harness.Tenant
	change func(*testing.T, routeChange) string
}

func routeChangeEntrances(t *testing.T) []routeEntrance {
	released := harness.ReleasedBinary(t, harness.LatestRelease)
	cluster, tenant := routeOwner(t, suite.Binary(t))
	oldCluster, oldTenant := routeOwner(t, released)

	byFlags := func(binary string, at *harness.Cluster, key string) func(*testing.T, routeChange) string {
		return func(t *testing.T, c routeChange) string {
			return commandOf(t, binary, at, key, c.refusal == "", strings.Fields("routes set rte_r "+c.flags)...)
		}
	}
	byFile := func(args ...string) func(*testing.T, routeChange) string {
		return func(t *testing.T, c routeChange) string {
			file := filepath.Join(t.TempDir(), "route.yaml")
			if err := os.WriteFile(file, []byte(routeDefinition(c.put)), 0o600); err != nil {
				t.Fatal(err)
			}
			return commandAs(t, cluster, tenant.Key, c.refusal == "", slices.Concat(args, []string{"--file", file})...)
		}
	}

	return []routeEntrance{
		{"flags", tenant, byFlags(suite.Binary(t), cluster, tenant.Key)},
		{"the last release's flags", tenant, byFlags(released, cluster, tenant.Key)},
		{"flags at the last release's node", oldTenant, byFlags(suite.Binary(t), oldCluster, oldTenant.Key)},
		{"a file", tenant, byFile("routes", "put", "rte_r")},
		{"apply", tenant, byFile("apply")},
		{"the API, twice", tenant, func(t *testing.T, c routeChange) string {
			tenant.Do(t, "PUT", "/v1/federation/routes/rte_r", routeDefinition(c.put))
			return tenant.Do(t, "PUT", "/v1/federation/routes/rte_r", routeDefinition(c.put)).Str("error.message")
		}},
		{"the console", tenant, func(t *testing.T, c routeChange) string {
			entered, err := url.ParseQuery(c.form + "&do=save")
			if err != nil {
				t.Fatal(err)
			}
			return html.UnescapeString(string(tryConsoleForm(t, tenant, "/console/routes/rte_r", `name="editor"`, entered).Body))
		}},
	}
}

// protections describes what each peer of a route gets.
func protections(fields map[string]string) string {
	var parts []string
	for i := 0; fields[fmt.Sprint("targets.", i, ".weight")] != ""; i++ {
		at := fmt.Sprint("targets.", i, ".")
		ruleset, isOwn := fields[at+"redact"]
		if !isOwn {
			ruleset = fields["redact"]
		}
		if ruleset == "" {
			ruleset = "none"
		}
		parts = append(parts, fields[at+"organization"]+" "+ruleset+" "+fields[at+"max_data_classification"])
	}

	if fields["no_client_tools"] != "true" {
		parts = append(parts, "client tools")
	}
	return strings.Join(parts, ", ")
}

// Each change of a route has the same stored result or the same refusal at every entrance, also if
// the command line or the node is that of the last release.
//
// Requirements: P4.
func TestRoutes_Entrances(t *testing.T) {
	t.Parallel()
	entrances := routeChangeEntrances(t)

	for _, c := range routeChanges() {
		t.Run(c.name, func(t *testing.T) {
			var first map[string]string
			for _, entrance := range entrances {
				route := &editedRoute{entrance.tenant, "rte_r", `{"match":{"agent_id":"agt_x"},` + c.stored + `}`}
				route.reset(t)
				before := route.fields(t)
				told := entrance.change(t, c)
				after := route.fields(t)

				if c.refusal != "" {
					if changed := differingFields(before, after); changed != "" || !strings.Contains(told, c.refusal) {
						t.Errorf("%s: got changes of %q and %s, want the refusal %q", entrance.name, changed, told, c.refusal)
					}
					continue
				}

				if got := protections(after); got != c.want {
					t.Errorf("%s: got %q, want %q\n%s", entrance.name, got, c.want, told)
				}

				delete(after, "created_at")
				delete(after, "tenant_id")
				if first == nil {
					first = after
				}
				if differing := differingFields(first, after); differing != "" {
					t.Errorf("%s: got %v, want %s as in %v", entrance.name, after, differing, first)
				}
			}
		})
	}
}
