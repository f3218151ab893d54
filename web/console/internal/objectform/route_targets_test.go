package objectform_test

import (
	"maps"
	"net/url"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/web/console/internal/objectform"
)

// A route's form changes only what was edited, and protects a new target like the others.
func TestSettleRoute(t *testing.T) {
	const (
		globex = `{"organization":"globex","weight":3,"terms":{"per_run_usd":0.02,"per_million_input_usd":0,` +
			`"per_million_output_usd":0,"cap_usd":0.02,"subcontracts":false},"max_data_classification":"internal"}`
		hooli = `{"organization":"hooli","weight":1,"redact":"","max_data_classification":"public"}`
		route = `{"match":{"agent_id":"agt_a","labels":{"a":"b"}},"targets":[` + globex + `,` + hooli + `],"redact":"pol_a",` +
			`"lost_after_ms":1500,"on_lost":"replace","max_hold_ms":10000,"on_failure":"avoid","slow_after_ms":100,` +
			`"sticky":"user","no_client_tools":true,"restore_values":true,"adopt_timeout":true,"require_receipts":true}`
	)

	for _, c := range []struct {
		name    string
		edits   url.Values
		changes []string
		refusal string
	}{
		{name: "untouched"},
		{name: "a weight", edits: url.Values{"targets.0.weight": {"0"}}, changes: []string{`"weight":3`, `"weight":0`}},
		{
			name: "a fallback", edits: url.Values{"new_target.name": {"local"}, "new_target.weight": {"0"}},
			changes: []string{hooli, hooli + `,{"local":true,"weight":0}`},
		},
		{
			name: "a peer in place of another", edits: url.Values{"new_target.name": {" initech "}, "removed_targets": {"1"}},
			changes: []string{hooli, `{"organization":"initech","max_data_classification":"public"}`},
		},
		{name: "the ruleset", edits: url.Values{"redact": {"pol_b"}}, changes: []string{"pol_a", "pol_b", `"redact":"",`, ""}},
		{name: "no target left", edits: url.Values{"removed_targets": {"0", "1"}}, refusal: "at least one target"},
		{name: "a target twice", edits: url.Values{"new_target.name": {"hooli"}}, refusal: "already has"},
		{name: "no name", edits: url.Values{"new_target.weight": {"0"}}, refusal: "Enter the name"},
	} {
		fields := objectform.Route([]byte(route))
		sent := fields.Values([]byte(route))
		maps.Copy(sent, c.edits)

		edited, err := fields.Apply([]byte(route), []byte(route), sent)
		if err != nil {
			t.Fatal(err)
		}

		got, err := objectform.SettleRoute([]byte(route), edited, func() []client.KnownPeer { return nil })
		if want := strings.NewReplacer(c.changes...).Replace(route); string(got) != want {
			t.Errorf("%s: got\n%s\nwant\n%s", c.name, got, want)
		}

		refused := err != nil && strings.Contains(err.Error(), c.refusal)
		if refused != (c.refusal != "") {
			t.Errorf("%s: got the error %v, want %q", c.name, err, c.refusal)
		}
	}
}

// A weight's error must not suggest a fraction, nor be the node's error about 64-bit integers.
func TestRoute_WeightIsWhole(t *testing.T) {
	route := []byte(`{"targets":[{"organization":"globex"}]}`)
	for _, name := range []string{"targets.0.weight", "new_target.weight"} {
		for _, weight := range []string{"1.5", "abc"} {
			_, err := objectform.Route(route).Apply(route, route, url.Values{name: {weight}})
			if err == nil || !strings.Contains(err.Error(), "a whole number such as 10") {
				t.Errorf("%s = %s: got %v, want a whole number to be asked for", name, weight, err)
			}
		}
	}
}
