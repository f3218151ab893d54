package policy_test

import (
	"testing"

	"github.com/nexixai/agentos/model/policy"
)

// The input of a tool's offer and of an agent with an input schema is JSON, and so are many files.
// Their receiver decodes them, so an escape sequence must not hide anything.
func TestCheckOutbound_JSONText(t *testing.T) {
	rules := MustCompile(t, policy.Ruleset{ID: "pol_test", Deny: []policy.Expression{
		{Name: "name", Pattern: `Müller`}, {Name: "word", Pattern: `\bfraud\b`}, {Name: "member", Pattern: `"grade": ?"C"`},
	}})
	for text, denied := range map[string]bool{
		`{"name":"M\u00fcller"}`:                      true,
		`{"note":"Dear team,\nfraud is likely."}`:     true,
		"{\"id\":1}\n\n{\"name\":\"M\\u00fcller\"}\n": true,
		`{"grade":"C"}`:                               true,
		`{"name":"Miller","note":"defrauded"}`:        false,
	} {
		if err := rules.CheckOutbound([]string{text}); (err != nil) != denied {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestRedact_JSONText(t *testing.T) {
	ruleset := policy.Default()
	ruleset.Custom = []policy.Expression{{Name: "name", Pattern: `Müller`}}
	rules := MustCompile(t, ruleset)
	for text, want := range map[string]string{
		`{"note":"Write to\nan@ab.de"}`:                  `{"note":"Write to\n[REDACTED:email]"}`,
		`{"to":"an\u0040ab.de","card":4111111111111111}`: `{"to":"[REDACTED:email]","card":"[REDACTED:card]"}`,
		"{\n\"name\": \"M\\u00fcller\"\n}":               "{\n\"name\": \"[REDACTED:custom:name]\"\n}",
		"{\"id\":1}\r\n[\"M\\u00fcller\"]\r\n":           "{\"id\":1}\r\n[\"[REDACTED:custom:name]\"]\r\n",
		"[1]\nSee C:\\notes, or ask an@ab.de":            "[1]\nSee C:\\notes, or ask [REDACTED:email]",
	} {
		if got := rules.Redact(text); got != want {
			t.Errorf("%s is sent as %s", text, got)
		}
	}
}
