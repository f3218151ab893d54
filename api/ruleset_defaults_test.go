package api_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/tenancy"
)

// A pattern that YAML has changed would let its values pass, so a put and a plan refuse it.
func TestRulesets_GarbledPatterns(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)

	const path = "/v1/policy/rulesets/pol_quoted"
	for members, want := range map[string]string{
		`"custom":[{"name":"quoted","pattern":"\bCUST-[0-9]{6}"}]`: "custom[0].pattern must not contain a backspace",
		`"deny":[{"name":"block","pattern":"Zephyr\n"}]`:           "deny[0].pattern must not end with a line break",
		`"allow":[{"pattern":"\bB"}]`:                              "allow[0].pattern must not contain a backspace",
	} {
		body := `{"ruleset":{` + members + `}}`
		for _, r := range []request{{method: "POST", path: path + ":plan"}, {method: "PUT", path: path}} {
			r.key = key
			r.body = body
			if got := string(w.want(400, r).raw); !strings.Contains(got, want) {
				t.Errorf("%s %s: got %s, want %q", r.method, members, got, want)
			}
		}
	}

	w.want(201, request{method: "PUT", path: path, key: key, body: `{"ruleset":{"custom":[{"name":"a","pattern":"\\bA\nB\\n"}]}}`})
}

// Without a list of types, a new ruleset gets all of them, and a stored one keeps its list.
func TestRulesets_OmittedTypes(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)

	const custom = `"custom":[{"name":"id","pattern":"CUST-[0-9]{6}"}]`
	for i, step := range []struct {
		members string
		want    []string
	}{
		{custom, policy.Types()},
		{`"redact":["email"]`, []string{"email"}},
		{custom, []string{"email"}},
		{`"redact":[]`, nil},
		{`"redact":null,` + custom, nil},
	} {
		status := 200
		if i == 0 {
			status = 201
		}

		var got struct{ Ruleset policy.Ruleset }
		put := request{method: "PUT", path: "/v1/policy/rulesets/pol_mine", key: key, body: `{"ruleset":{` + step.members + `}}`}
		w.must(json.Unmarshal(w.want(status, put).raw, &got))
		if !slices.Equal(got.Ruleset.Redact, step.want) {
			t.Errorf("after %s: got the types %q, want %q", step.members, got.Ruleset.Redact, step.want)
		}
	}
}
