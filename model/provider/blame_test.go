package provider_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/anthropic"
	"github.com/nexixai/agentos/model/provider/bedrock"
	"github.com/nexixai/agentos/model/provider/ollama"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
)

// canned is the transport of a server that always gives the same answer.
type canned struct {
	status int
	body   string
}

func (c canned) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: c.status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(c.body))}, nil
}

// adapter returns the adapter for a format, whose server always gives this answer.
func (c canned) adapter(t *testing.T, format string) (p model.Provider) {
	t.Helper()
	o := transport.Options{BaseURL: "http://model.test", Transport: c}
	var err error
	switch format {
	case "openai":
		p, err = openai.New(openai.Options{Options: o})
	case "responses":
		p, err = openai.New(openai.Options{Options: o, APIs: map[string]string{"m": openai.ResponsesAPI}})
	case "anthropic":
		p, err = anthropic.New(anthropic.Options{Options: o})
	case "bedrock":
		p, err = bedrock.New(bedrock.Options{Options: o})
	case "ollama":
		p, err = ollama.New(ollama.Options{Options: o})
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestBlame checks in every format that failures which a request has caused count against no model or
// backend, whatever their status, and that real outages and refused keys still do.
//
// Requirements: B3.
func TestBlame(t *testing.T) {
	bodies := map[string]string{
		"openai": `{"error":{"message":%q}}`, "responses": `{"error":{"message":%q}}`,
		"anthropic": `{"type":"error","error":{"message":%q}}`, "bedrock": `{"message":%q}`, "ollama": `{"error":%q}`,
	}
	for _, c := range []struct {
		status   int
		message  string
		code     fault.Code
		scope    model.Scope
		overflow bool
	}{
		{500, "input (603 tokens) is too large to process. increase the physical batch size", fault.InvalidRequest, model.ScopeRequest, true},
		{500, "image input is not supported - hint: provide the mmproj", fault.InvalidRequest, model.ScopeRequest, false},
		{500, "invalid JSON schema in format", fault.InvalidRequest, model.ScopeRequest, false},
		{500, "Failed to parse input at pos 22: <tool_call>", fault.Unavailable, model.ScopeRequest, false},
		{500, "error parsing tool call: raw='<tool_call>'", fault.Unavailable, model.ScopeRequest, false},
		{403, "This model requires moderation. Your input was flagged for violence", fault.InvalidRequest, model.ScopeRequest, false},
		{403, "Request blocked by guardrail", fault.InvalidRequest, model.ScopeRequest, false},
		{403, "Your account has been suspended under our usage policies", fault.Unavailable, model.ScopeBackend, false},
		{403, "User is not authorized to perform bedrock:ApplyGuardrail", fault.Unavailable, model.ScopeModel, false},
		{403, "Forbidden", fault.Unavailable, model.ScopeModel, false},
		{403, "The security token included in the request is expired", fault.Unavailable, model.ScopeBackend, false},
		{403, "You don't have access to the model with the specified model ID.", fault.NotFound, model.ScopeModel, false},
		{400, "Your credit balance is too low", fault.Unavailable, model.ScopeBackend, false},
		{400, "Invalid value 'your credit balance' for stop", fault.InvalidRequest, model.ScopeRequest, false},
		{400, "max_tokens is too large: 50000", fault.InvalidRequest, model.ScopeRequest, false},
		{400, "Prompt exceeds max length", fault.InvalidRequest, model.ScopeRequest, true},
		{400, "prompt_cache_key is invalid", fault.InvalidRequest, model.ScopeRequest, false},
		{400, "Unknown voice: your credit balance", fault.InvalidRequest, model.ScopeRequest, false},
		{400, "Invalid value 'model access' for stop", fault.InvalidRequest, model.ScopeRequest, false},
		{401, "key not allowed to access model", fault.NotFound, model.ScopeModel, false},
		{400, "tools[0].description exceeds maximum length of 1024", fault.InvalidRequest, model.ScopeRequest, false},
		{500, "Context size has been exceeded.", fault.RateLimited, model.ScopeModel, false},
		{413, "No", fault.InvalidRequest, model.ScopeRequest, true},
		{429, "Request too large for gpt-4o on tokens per min", fault.InvalidRequest, model.ScopeRequest, true},
		{500, "model runner has unexpectedly stopped", fault.Unavailable, model.ScopeModel, false},
		{503, "Loading model", fault.Unavailable, model.ScopeModel, false},
	} {
		for format, body := range bodies {
			p := canned{c.status, fmt.Sprintf(body, c.message)}.adapter(t, format)
			_, err := p.Chat(t.Context(), "m", modeltest.Say("hi"), nil)
			if !fault.Is(err, c.code) || model.ScopeOf(err) != c.scope || model.Overflows(err) != c.overflow {
				t.Fatalf("%s, %d %q: %v, scope %d", format, c.status, c.message, err, model.ScopeOf(err))
			}
			if c.code == fault.InvalidRequest && !strings.Contains(fault.Of(err).Message, c.message) {
				t.Errorf("%s: the server's reason is lost: %v", format, err)
			}
			if strings.Contains(err.Error(), "<tool_call>") {
				t.Errorf("%s: the error quotes the model: %v", format, err)
			}
		}
	}
}

// A server of the generic kind may show by its error code, or in words of its own, what a 403 is about.
func TestBlame_Forbidden(t *testing.T) {
	for body, scope := range map[string]model.Scope{
		`{"error":{"message":"Rejected.","code":"moderation_blocked"}}`:                    model.ScopeRequest,
		`{"error":{"message":"The prompt breaks our rules.","type":"permission_error"}}`:   model.ScopeRequest,
		`{"error":{"message":"This key may not send input to the model."}}`:                model.ScopeModel,
		`{"error":{"message":"Country, region, or territory not supported"}}`:              model.ScopeBackend,
		`<html><meta content="text/html"><body>Denied by the proxy's policy</body></html>`: model.ScopeModel,
	} {
		_, err := canned{403, body}.adapter(t, "openai").Chat(t.Context(), "m", modeltest.Say("hi"), nil)
		if model.ScopeOf(err) != scope {
			t.Errorf("%s: %v", body, err)
		}
	}
}
