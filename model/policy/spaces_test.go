package policy_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model/policy"
)

func TestCompile_UnicodeSpaces(t *testing.T) {
	t.Parallel()
	for pattern, text := range map[string]string{
		`(?i)project zephyr`: "Project\u00a0ZEPHYR", `a[ -]b`: "a\u202fb", `a {2}b`: "a \u2009b",
		`a\s{1,300}b`: "a" + strings.Repeat("\u3000", 300) + "b",
	} {
		rule := []policy.Expression{{Name: "x", Pattern: pattern}}
		_, outcome := whole(t, MustCompile(t, policy.Ruleset{ID: "p", Deny: rule, ReportOnly: true}), text)
		if !slices.Contains(outcome.Reasons, "deny:x") {
			t.Errorf("%s doesn't deny %q", pattern, text)
		}
		got := stream(t, MustCompile(t, policy.Ruleset{ID: "p", Custom: rule}), chunks(text, 1))
		if got != "[REDACTED:custom:x]" {
			t.Errorf("%s leaves %q", pattern, got)
		}
	}
}
