package trained_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// extraction is a request for the value of a line such as "ip: 203.0.113.77". In whole sentences, the
// model misses most values even without redaction.
type extraction struct{ field, value string }

func extractions() (all []extraction) {
	names := []string{"ann", "bob.miller", "carla", "dev.patel", "erik", "fatima.z", "gus"}
	for i, name := range names {
		email := name + "@example.com"
		phone := fmt.Sprintf("+49 30 55%d01%d", 10+7*i, i)
		ip := fmt.Sprintf("203.0.113.%d", 77+13*i)

		all = append(all, extraction{"email", email}, extraction{"phone", phone}, extraction{"ip", ip})
	}
	return all
}

// TestChat_Values checks that a small model on the tenant's own server extracts a value about as often with
// the default ruleset as without redaction.
//
// Requirements: B4.
func TestChat_Values(t *testing.T) {
	form.RequireLong(t)
	model := smolLM().gguf(t)
	if !harness.InNamespace(t, suite.Binary(t), 20*time.Minute) {
		return
	}

	s := newSale(t, 1)
	s.connect(t, "acme", "local", serveChat(t, model, "-n", "60").url)
	s.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_none", harness.JSON(`{"ruleset":{"redact":[]}}`))
	s.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_wary", harness.JSON(`{"ruleset":{"trust_own_servers":false}}`))

	right := make(map[string]int)
	for _, policyID := range []string{"pol_reversible", "pol_none", "pol_wary"} {
		agentID := s.agent(t, "acme", "agt_"+policyID, `"instructions":"Convert the message to JSON."`, `"policy_id":"`+policyID+`"`)

		for _, e := range extractions() {
			schema := fmt.Sprintf(`"output_schema":{"type":"object","required":[%[1]q],"additionalProperties":false,`+
				`"properties":{%[1]q:{"type":"string"}}}`, e.field)

			runID := s.Ask(t, agentID, e.field+": "+e.value, schema)
			if _, err := s.TryJournal(runID, 15*time.Minute); err != nil {
				t.Fatal(err)
			}

			got := s.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.output.value." + e.field)
			if got == e.value {
				right[policyID]++
			} else {
				t.Logf("%s: got %q, want %q", policyID, got, e.value)
			}
		}
	}

	t.Logf("right answers of %d: %v", len(extractions()), right)
	if right["pol_none"] < len(extractions())/2 || right["pol_reversible"] < right["pol_none"]-1 {
		t.Errorf("got %v right answers, want most without redaction, and as many with the default", right)
	}
}
