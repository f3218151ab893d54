package api_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tenancy"
)

// A pattern that YAML has changed is stored with a warning. A plan has it as a notice, which doesn't
// fail "apply --strict".
func TestRulesets_PatternWarnings(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)

	const path = "/v1/policy/rulesets/pol_quoted"
	const body = `{"ruleset":{
		"custom":[{"name":"right","pattern":"\\bA\\n"},{"name":"quoted","pattern":"\bCUST-[0-9]{6}\b"}],
		"deny":[{"name":"block","pattern":"Zephyr\n"}],
		"allow":[{"pattern":"\bB"}]}}`

	var plan, put struct{ Warnings, Notices []string }
	w.must(json.Unmarshal(w.want(200, request{method: "POST", path: path + ":plan", key: key, body: body}).raw, &plan))
	w.must(json.Unmarshal(w.want(201, request{method: "PUT", path: path, key: key, body: body}).raw, &put))

	want := []string{
		"custom[1].pattern contains a backspace", "deny[0].pattern ends with a line break", "allow[0].pattern contains a backspace",
	}
	if !slices.EqualFunc(put.Warnings, want, strings.HasPrefix) {
		t.Errorf("got the warnings %q, want %q", put.Warnings, want)
	}
	if len(plan.Warnings) > 0 || !slices.Equal(plan.Notices, put.Warnings) {
		t.Errorf("got the plan %q, want only the notices %q", plan, put.Warnings)
	}
}
