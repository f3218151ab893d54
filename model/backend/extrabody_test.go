package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// An extra body is bounded, and isn't removed unnoticed.
func TestConnect_ExtraBody(t *testing.T) {
	n := newNode(t, nil)
	s := vendors.Start(t, "vllm")

	for _, step := range []struct {
		extra  string
		models int
		want   string // in the error or the warnings
	}{
		{`{ }`, 1, ""},
		{`{"n":2}`, 1, "must not set the number of answers"},
		{`{"a":"` + strings.Repeat("x", 16_000) + `"}`, 9, "must total at most"},
		{`{"service_tier":"flex"}`, 2, "can change the provider's price"},
		{`{"a":2}`, 1, ""},
	} {
		settings := make(map[string]backend.Settings)
		for i := range step.models {
			name := s.Model
			if i > 0 {
				name = fmt.Sprint("m", i)
			}
			settings[name] = backend.Settings{ExtraBody: []byte(step.extra)}
		}

		var got string
		if c, err := n.connect("vllm", backend.Request{URL: s.URL, Key: &s.Key, Models: settings}); err != nil {
			got = fault.Of(err).Message
		} else {
			got = strings.Join(c.Warnings, " ")
		}

		if !strings.Contains(got, step.want) || (got == "") != (step.want == "") {
			t.Errorf("%.40s: got %q, want %q", step.extra, got, step.want)
		}
	}
}

// Settings under a wrong name would leave the intended model without its guardrail.
func TestConnect_UnlistedSettings(t *testing.T) {
	for _, kind := range []string{"vllm", "anthropic", "bedrock", "ollama"} {
		n := newNode(t, nil)
		s := vendors.Start(t, kind)

		for name, want := range map[string]string{s.Model: "", s.Model + "x": "Check the spelling", "ours/" + s.Model: `Remove "ours/"`} {
			settings := map[string]backend.Settings{name: {MaxOutputTokens: 100}}
			c, err := n.connect("ours", backend.Request{Kind: kind, Region: "us-east-1", URL: s.URL, Key: &s.Key, Models: settings})
			n.must(err)

			got := strings.Join(c.Warnings, " ")
			if !strings.Contains(got, want) || (got == "") != (want == "") {
				t.Errorf("%s at %s: got %q, want %q", name, kind, got, want)
			}
		}
	}
}
