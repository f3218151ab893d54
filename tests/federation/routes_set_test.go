package federation_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// editedRoute is a route of a tenant, and the definition with which each step begins.
type editedRoute struct {
	tenant     *harness.Tenant
	id         string
	definition string
}

func (r *editedRoute) path() string { return "/v1/federation/routes/" + r.id }

func (r *editedRoute) reset(t *testing.T) {
	t.Helper()
	r.tenant.Do(t, "DELETE", r.path(), nil)
	r.tenant.Want(t, 201, "PUT", r.path(), harness.JSON(`{"route":%s}`, r.definition))
}

// fields returns the stored route by the paths of its fields, such as targets.0.weight.
func (r *editedRoute) fields(t *testing.T) map[string]string {
	t.Helper()
	fields := make(map[string]string)

	var add func(path string, value any)
	add = func(path string, value any) {
		object, isObject := value.(map[string]any)
		list, _ := value.([]any)
		nested := path == "" || path == "match." || targetPath.FindString(path) == path

		switch {
		case isObject && nested:
			for name, member := range object {
				add(path+name+".", member)
			}
		case path == "targets.":
			for i, target := range list {
				add(fmt.Sprint(path, i, "."), target)
			}
		case path != "updated_at.":
			fields[strings.TrimSuffix(path, ".")] = fmt.Sprint(value)
		}
	}

	add("", r.tenant.Want(t, 200, "GET", r.path(), nil).At("route"))
	return fields
}

var targetPath = regexp.MustCompile(`^targets\.\d+\.`)

// changes runs a command on the route, and returns its output and the fields that it has changed.
func (r *editedRoute) changes(t *testing.T, verb, flags string) (output, changed string) {
	t.Helper()
	before := r.fields(t)
	output = runCLI(t, r.tenant, append([]string{"routes", verb, r.id}, strings.Fields(flags)...)...)
	return output, differingFields(before, r.fields(t))
}

func differingFields(before, after map[string]string) string {
	all := maps.Clone(before)
	maps.Copy(all, after)

	names := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return before[name] == after[name] })
	return strings.Join(names, " ")
}

// fullRoutes returns a hand-written route and one from an offer, which have every field between them.
func fullRoutes(t *testing.T) (m *market, written, bought *editedRoute) {
	m = pairOf(t, suite.Binary(t), suite.Binary(t), 1).market(t)
	m.offerPriced(t, "--per-run", "0.25", "--repeatable")

	const route = `{
		"match":{"agent_id":%q,"labels":{"team":"red"},"model_tier":"fast","region":"eu","data_classification":"public",
			"required_capabilities":["receipts"]},
		"targets":[
			{"organization":"globex","weight":3,"redact":"pol_reversible","max_data_classification":"internal"%s},
			{"organization":"initech","stack_id":"stk_i","weight":2,"max_data_classification":"confidential"},
			{"local":true,"weight":0}%s],
		"redact":"pol_default","require_receipts":true,"no_client_tools":true,"adopt_timeout":true,"restore_values":true,
		"lost_after_ms":30000,"max_hold_ms":10000,"on_lost":"replace","on_failure":"avoid","slow_after_ms":2000,"sticky":"user"}`
	written = &editedRoute{m.buyer, "rte_written.eu-1", fmt.Sprintf(route, pricedAgent, "", "")}
	bought = &editedRoute{tenant: m.buyer, id: "rte_globex_" + pricedAgent}

	terms, err := json.Marshal(m.buyer.Want(t, 200, "GET", bought.path(), nil).At("route.targets.0.terms"))
	if err != nil {
		t.Fatal(err)
	}

	const description = "It's <b> $(x) `y` \\n 100% é 😀\nagentos routes list"
	offer := fmt.Sprintf(`,"terms":%s,"announced":{"terms":%[1]s,"from":"2100-01-01T00:00:00Z"},"tool_id":"tool.bought",
		"pinned":{"kind":"agent","name":"Sold","description":%q,"input_schema":{"type":"object","title":"<é>"}}`, terms, description)
	department := fmt.Sprintf(`,{"organization":"acme","seller_tenant_id":"tnt_seller",
		"terms":%s,"max_data_classification":"public"}`, terms)

	bought.definition = fmt.Sprintf(route, pricedAgent, offer, department)
	return m, written, bought
}

// TestRoutes_Set checks that an edit changes only what it names.
//
// Requirements: P4.
func TestRoutes_Set(t *testing.T) {
	t.Parallel()
	m, written, bought := fullRoutes(t)

	t.Run("every field is covered", func(t *testing.T) { checkEveryField(t, bought) })
	t.Run("each flag, hand-written", func(t *testing.T) { checkEachFlag(t, written, false) })
	t.Run("each flag, from offers", func(t *testing.T) { checkEachFlag(t, bought, true) })
	t.Run("targets", func(t *testing.T) { checkTargetEdits(t, m) })
}

// checkEveryField fails for a field of a route that the routes of this test lack.
func checkEveryField(t *testing.T, r *editedRoute) {
	r.reset(t)
	set := map[string]bool{"updated_at": true, "managed_by": true, "targets.binds_schema": true} // a put sets none
	for path := range r.fields(t) {
		set[targetPath.ReplaceAllString(path, "targets.")] = true
	}

	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(filepath.Join(root, "peer", "placement", "route.go"))
	if err != nil {
		t.Fatal(err)
	}

	for prefix, typeName := range map[string]string{"": "Route", "match.": "Match", "targets.": "Target"} {
		declaration := regexp.MustCompile(`(?s)\ntype ` + typeName + ` struct \{.*?\n\}`).Find(source)
		if declaration == nil {
			t.Fatalf("got no type %s in the stored route's source, want it", typeName)
		}

		for _, tag := range regexp.MustCompile(`json:"(\w+)`).FindAllSubmatch(declaration, -1) {
			name := string(tag[1])
			if name != "match" && name != "targets" && !set[prefix+name] {
				t.Errorf("got no %s%s in the test's route, want every field", prefix, name)
			}
		}
	}
}

func checkEachFlag(t *testing.T, r *editedRoute, fromOffers bool) {
	const limits = "targets.0.max_data_classification targets.1.max_data_classification"
	want := map[string]string{
		"--agent agt_other":        "match.agent_id",
		"--label env=prod":         "match.labels",
		"--tier premium":           "match.model_tier",
		"--region us":              "match.region",
		"--class internal":         "match.data_classification",
		"--capability offers":      "match.required_capabilities",
		"--ruleset pol_reversible": "redact targets.0.redact",
		"--require-receipts=false": "require_receipts",
		"--no-client-tools=false":  "no_client_tools",
		"--client-tools":           "no_client_tools",
		"--restore-values=false":   "restore_values",
		"--adopt-timeout=false":    "adopt_timeout",
		"--lost-after 1m":          "lost_after_ms",
		"--max-hold 0":             "max_hold_ms",
		"--on-lost fail":           "on_lost",
		"--on-failure replace":     "on_failure",
		"--slow-after 5s":          "slow_after_ms",
		"--sticky session":         "sticky",
		"--weight globex=9":        "targets.0.weight",
		"--file route.yaml":        "",
	}

	const to = "--to globex --to initech/stk_i=7 --to local"
	if fromOffers {
		want["--agent agt_other"] = ""
		want["--max-class restricted"] = limits + " targets.3.max_data_classification"
		want[to+" --to acme"] = "targets.1.weight"
	} else {
		want["--max-class restricted"] = limits
		want[to] = "targets.1.weight"
	}

	tried := strings.Join(slices.Collect(maps.Keys(want)), " ")
	_, help, _ := strings.Cut(runCLI(t, r.tenant, "routes", "set", "--help"), "\nFlags:")
	help, _, _ = strings.Cut(help, "\n\n")
	mentions(t, help, "--sticky")
	for _, flag := range regexp.MustCompile(`(?m)^ {2,6}(--[a-z-]+)`).FindAllStringSubmatch(help, -1) {
		mentions(t, tried, flag[1])
	}

	for flags, fields := range want {
		r.reset(t)
		output, got := r.changes(t, "set", flags)
		if got != fields {
			t.Errorf("%s: got changes of %q, want %q:\n%s", flags, got, fields, output)
		}

		if fields == "" {
			mentions(t, output, "error: ", strings.Fields(flags)[0])
		} else {
			mentions(t, output, "(was ")
		}
	}
}

// checkTargetEdits adds targets and a ruleset to a route with a member of the own cluster.
func checkTargetEdits(t *testing.T, m *market) {
	r := &editedRoute{m.buyer, "rte_r", `{"match":{"agent_id":"agt_tri"},"max_hold_ms":10000,"on_failure":"none","redact":"",
		"targets":[{"stack_id":"stk_acme_1"},{"organization":"hooli"}]}`}
	const newPeer = "redact targets.2.max_data_classification targets.2.organization targets.2.weight"

	for _, c := range []struct{ verb, flags, changed, says string }{
		{"put", "--ruleset pol_default", "redact", "redacted by pol_default"},
		{"put", "--ruleset=", "", "unredacted"},
		{"put", "--weight local=0", "targets.2.local targets.2.weight", "local (0)"},
		{"put", "--weight globex=0", newPeer, "globex (0)"},
		{"put", "--agent agt_tri --max-hold 10s --to node:stk_acme_1 --to hooli --to globex", newPeer, "this peer gets everything unredacted"},
		{"set", "--weight globex=0", newPeer, "ruleset for globex pol_default"},
		{"set", "--weight globx=0", "", "must be local, a known peer or one of the targets"},
		{"set", "--on-failure avoid", "on_failure", "avoid the target (was none)"},
		{"set", "--max-hold 10s", "", "changed nothing"},
	} {
		r.reset(t)
		output, got := r.changes(t, c.verb, c.flags)
		if got != c.changed {
			t.Errorf("%s %s: got changes of %q, want %q", c.verb, c.flags, got, c.changed)
		}

		mentions(t, squeezed(output), c.says)
	}
}
