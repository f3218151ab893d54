package objectform_test

import (
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"testing"

	"github.com/nexixai/agentos/web/console/internal/objectform"
)

func TestApply(t *testing.T) {
	for _, c := range []struct {
		name, definition string
		edits            url.Values
		want             string
	}{
		{
			"untouched", `{"description":"a\nb","instructions":"a\r\nb","run_defaults":{"max_wait_ms":1}}`,
			url.Values{"instructions": {"a\r\nb"}},
			`{"description":"a\nb","instructions":"a\r\nb","run_defaults":{"max_wait_ms":1}}`,
		},
		{
			"other fields stay", `{"output_schema":{"z":1,"a":2},"instructions":"a","run_defaults":{"max_hops":0}}`,
			url.Values{"instructions": {"<b>\r\nc"}, "run_defaults.timeout_ms": {"1.5"}},
			`{"output_schema":{"z":1,"a":2},"instructions":"<b>\nc","run_defaults":{"max_hops":0,"timeout_ms":1500}}`,
		},
		{"emptied", `{"policy_id":"p","tool_ids":["a"]}`, url.Values{"policy_id": {""}, "tool_ids": nil}, `{"tool_ids":[]}`},
		{"zero is a limit", `{}`, url.Values{"run_defaults.max_cost_usd": {"0"}}, `{"run_defaults":{"max_cost_usd":0}}`},
		{"no number", `{}`, url.Values{"run_defaults.max_cost_usd": {"0,5"}}, `{"run_defaults":{"max_cost_usd":"0,5"}}`},
		{"ambiguous", `{}`, url.Values{"run_defaults.max_tokens": {"10.000"}}, `{"run_defaults":{"max_tokens":"10.000"}}`},
		{"not finite", `{}`, url.Values{"run_defaults.max_steps": {"NaN"}}, `{"run_defaults":{"max_steps":"NaN"}}`},
		{"a name of digits", `{}`, url.Values{"name": {"7"}}, `{"name":"7"}`},
	} {
		form := objectform.Agent().Values([]byte(c.definition))
		maps.Copy(form, c.edits)
		if got, _ := objectform.Agent().Apply([]byte(c.definition), []byte(c.definition), form); string(got) != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestOthers(t *testing.T) {
	got := objectform.Agent().Others([]byte(`{"name":"a","version":"","only_tool":"t","run_defaults":{"max_steps":1,"max_hops":0}}`))
	if want := []string{"only_tool", "run_defaults.max_hops"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func FuzzApply(f *testing.F) {
	f.Add(`{"run_defaults":7,"tool_ids":"x","name":[]}`, "1e308")
	f.Fuzz(func(t *testing.T, definition, value string) {
		form := url.Values{"name": {value}, "tool_ids": {value}, "run_defaults.timeout_ms": {value}}
		if got, _ := objectform.Agent().Apply([]byte(definition), []byte(definition), form); json.Valid([]byte(definition)) && !json.Valid(got) {
			t.Errorf("%s became %s", definition, got)
		}
	})
}
