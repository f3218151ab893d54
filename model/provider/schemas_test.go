package provider_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
)

// bodyRecorder keeps the body of the latest request.
type bodyRecorder struct {
	billedServer
	body []byte
}

func (s *bodyRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		s.body, _ = io.ReadAll(r.Body)
	}
	return s.billedServer.RoundTrip(r)
}

// Each model gets the schemas that its vendor takes, through both APIs and also behind a router.
func TestToolSchemas(t *testing.T) {
	t.Parallel()
	const arguments = `{"type":"object","required":["members"],"properties":{` +
		`"name":{"type":"string","pattern":"^[\\p{L} ]+$"},"rule":{"$ref":"#/$defs/Not"}},` +
		`"$defs":{"Not":{"type":"object","properties":{"not":{"$ref":"#/$defs/Not"}},"required":["not"]}}}`

	for _, c := range []struct{ dialect, model, described string }{
		{"openai", "gpt-4o", "pattern"},
		{"openai", "gpt-5.1-codex", "pattern"},
		{"azure", "ours", "pattern"},
		{openai.Compatible, "gpt-4o", "pattern"},
		{"gemini", "gemma-3", "required $ref"},
		{"openrouter", "google/gemini-2.5-flash", "required $ref"},
		{"vllm", "qwen", ""},
	} {
		var s bodyRecorder
		o := transport.Options{Name: "far", BaseURL: "http://127.0.0.1", Transport: &s}
		p, err := openai.New(openai.Options{Options: o, Dialect: c.dialect})
		if err != nil {
			t.Fatal(err)
		}

		req := modeltest.Say("hello")
		req.Tools = []model.Tool{{Name: "f", InputSchema: []byte(arguments)}}
		if _, err := p.Chat(t.Context(), c.model, req, nil); err != nil {
			t.Fatal(err)
		}

		for _, keyword := range []string{"pattern", "required", "$ref"} {
			if strings.Contains(string(s.body), "("+keyword+": ") != strings.Contains(c.described, keyword) {
				t.Errorf("%s at %s: got %s, want only %q in descriptions", c.model, c.dialect, s.body, c.described)
			}
		}
	}
}
