package policy_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/model/policy"
)

// A member's name is a label wherever the same words would be one in a text.
func TestRedact_MemberAsLabel(t *testing.T) {
	t.Parallel()
	rules := MustCompile(t, policy.Ruleset{ID: "p", Redact: policy.Types()})

	check := func(in, want string) {
		t.Helper()
		if got := string(rules.RedactJSON([]byte(in))); got != want {
			t.Errorf("as JSON: got %s, want %s", got, want)
		}
		for size := 1; size <= len(in); size++ {
			if got := stream(t, rules, chunks(in, size)); got != want {
				t.Errorf("in pieces of %d: got %s, want %s", size, got, want)
				return
			}
		}
	}

	for name, value := range map[string]string{"phone": "612 34 56 78", "ssn": "536904399"} {
		for _, document := range []string{`{"NAME":"$"}`, `{"NAME":["none", "$"]}`, `{"a":["{\"NAME\":\"$\"}"]}`} {
			with := func(text string) string { return strings.NewReplacer("NAME", name, "$", text).Replace(document) }
			for _, prefix := range []string{"", " ", "Work: ", "(home) ", "no. "} {
				check(with(prefix+value), with(prefix+"[REDACTED:"+name+"]"))
			}
			check(with("see ticket "+value), with("see ticket "+value))
		}
	}
}
