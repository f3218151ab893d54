package extrabody_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/jsonbody"
	"github.com/nexixai/agentos/model/internal/extrabody"
)

// No vendor's spelling of a field on which budgets depend gets through, at any depth.
func TestCheck_Refuses(t *testing.T) {
	for _, c := range []struct{ extra, field, want string }{
		{`{"model":"o1-pro"}`, ".model", "the model"},
		{`{"\u006dodels":["a"]}`, ".models", "the model"},
		{`{"fallbacks":"default"}`, ".fallbacks", "the model"},
		{`{"tools":[{"type":"advisor","model":"a"}]}`, ".tools.model", "the model"},
		{`{"N":2}`, ".N", "number of answers"},
		{`{"generationConfig":{"candidateCount":2}}`, ".generationConfig.candidateCount", "number of answers"},
		{`{"max_completion_tokens":null}`, ".max_completion_tokens", "output limit"},
		{`{"inferenceConfig":{"maxTokens":9}}`, ".inferenceConfig.maxTokens", "output limit"},
		{`{"additionalModelRequestFields":{"max_gen_len":9}}`, ".additionalModelRequestFields.max_gen_len", "output limit"},
		{`{"extra_body":{"google":{"maxOutputTokens":9}}}`, ".extra_body.google.maxOutputTokens", "output limit"},
		{`{"options":{"num_predict":-1}}`, ".options.num_predict", "output limit"},
		{`{"reasoning":{"max_tokens":2000}}`, ".reasoning.max_tokens", "output limit"},
		{`{"thinking":{"budget_tokens":16000}}`, ".thinking.budget_tokens", "thinking budget"},
		{`{"conversation":"conv_1"}`, ".conversation", "share"},
		{`[]`, "", "object"},
		{`"{}"`, "", "object"},
		{`{"a":1,"a":2}`, "", "duplicate"},
		{`{"a":"` + strings.Repeat("x", 16<<10) + `"}`, "", "16384 bytes"},
		{strings.Repeat(`{"a":`, 17) + "1" + strings.Repeat("}", 17), "", "16 levels"},
	} {
		_, err := extrabody.Check("x", []byte(c.extra))
		if f := fault.Of(err); err == nil || f.Details["field"] != "x"+c.field || !strings.Contains(f.Message, c.want) {
			t.Errorf("%.80s: got %v, want %q about x%s", c.extra, err, c.want, c.field)
		}
	}
}

// Fields that may not do what the operator expects are accepted with a warning, and others without.
func TestWarnings(t *testing.T) {
	for _, c := range []struct{ extra, want string }{
		{`null`, ""},
		{`{"chat_template_kwargs":{"thinking":false}}`, ""},
		{`{"metadata":{"model":"a"},"guided_json":{"properties":{"n":{}}}}`, ""},
		{`{"service_tier":"priority"}`, "price"},
		{`{"serviceTier":{"type":"priority"}}`, "price"},
		{`{"inference_geo":"us"}`, "price"},
		{`{"additionalModelRequestFields":{"speed":"fast"}}`, "price"},
		{`{"stream":true}`, "never sent"},
		{`{"extra_body":{"min_p":0.1}}`, "up one level"},
		{`{"extra_body":{"google":{"thinking_config":{}}}}`, ""},
		{`{"inferenceConfig":{"topP":1}}`, `"inferenceConfig.topP". Where a call has its own value`},
		{`{"mcp_servers":[{"authorization_token":"a"}]}`, "credential"},
	} {
		extra, err := extrabody.Check("x", []byte(c.extra))
		got := strings.Join(extrabody.Warnings("m", extra), "\n")
		if err != nil || !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q and %v, want %q", c.extra, got, err, c.want)
		}
	}
}

// The node's members win, and only its groups of settings gain members.
func TestMerge(t *testing.T) {
	for _, c := range []struct{ own, extra, want string }{
		{`{"a":1}`, `{"b":9007199254740993,"c":null}`, `{"a":1,"b":9007199254740993,"c":null}`},
		{`{"top_p":0}`, `{"top_p":1,"TopP":1}`, `{"top_p":0}`},
		{`{"a":1}`, `{"Stream":true,"stream_options":{}}`, `{"a":1}`},
		{`{"options":{"seed":1},"z":1}`, `{"options":{"seed":2,"min_p":3}}`, `{"options":{"seed":1,"min_p":3},"z":1}`},
		{`{"inferenceConfig":{}}`, `{"inferenceConfig":{"topP":1}}`, `{"inferenceConfig":{"topP":1}}`},
		{`{"options":{"num_predict":1}}`, `{"options":null}`, `{"options":{"num_predict":1}}`},
		{`{"thinking":{"type":"disabled"}}`, `{"thinking":{"budget_tokens":1}}`, `{"thinking":{"type":"disabled"}}`},
	} {
		merged, err := extrabody.Merge(jsonbody.Body{[]byte(c.own[:3]), []byte(c.own[3:])}, []byte(c.extra))
		if got := string(slices.Concat(merged...)); err != nil || got != c.want {
			t.Errorf("%s with %s: got %s and %v, want %s", c.own, c.extra, got, err, c.want)
		}
	}
}

// Whatever Check accepts leaves the node's settings as they were, also for a server that ignores case.
func FuzzMerge(f *testing.F) {
	f.Add(`{"OPTIONS":{"Seed":2},"options":null,"ſtream":true}`)
	f.Add(`{"a":[{"b":"\u00e4"}]}`)

	f.Fuzz(func(t *testing.T, raw string) {
		extra, err := extrabody.Check("x", []byte(raw))
		if err != nil || extra == nil {
			return
		}

		merged, err := extrabody.Merge(jsonbody.Body{[]byte(`{"model":"m","options":{"seed":1}}`)}, extra)
		if err != nil {
			t.Fatal(err)
		}

		var got struct {
			Model   string
			N       int
			Stream  bool
			Options struct{ Seed int }
		}
		err = json.Unmarshal(slices.Concat(merged...), &got)
		if err != nil || got.Model != "m" || got.N != 0 || got.Stream || got.Options.Seed != 1 {
			t.Errorf("got %+v and %v, want only the model m and the seed 1", got, err)
		}
	})
}
