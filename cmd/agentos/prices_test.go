package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// A price that is missing is refused, and one that no model has is named.
func (d trial) priceLists(t *testing.T) {
	const both = "{input_usd_per_million: 3000, output_usd_per_million: 15000}"
	put := func(code int, text string, want ...string) {
		t.Helper()
		d.run(t, code, "models prices --file "+d.write(t, "prices.yaml", text), want...)
	}
	before := d.run(t, 0, "models prices --output json")

	put(2, "models: {builtin/echo-1: {input_usd_per_million: 3000}}", "builtin/echo-1", "Both prices are required")
	put(2, "models: {builtin/echo-1: {input_cost_per_token: 0.003}}", "Both prices are required")
	put(0, "models: {builtin/echo-1: {input_usd_per_million: 3000, output_usd_per_million: 0}}", "!warning")
	put(0, "models: {'builtin/e*': "+both+", openai/gpt-4o: "+both+"}", "!warning")
	for _, name := range []string{"echo-1", "Builtin/Echo-1", "builtin/echo1", "bultin/echo-1*"} {
		put(0, fmt.Sprintf("models: {%q: %s}", name, both), name+`" is not used`, `The closest is "builtin/echo-1"`)
	}

	const public = `"litellm_provider": "openai", "input_cost_per_token": 2.5e-6`
	put(0, `{"gpt-4o": {`+public+`, "output_cost_per_token": 1e-5}, "new": {`+public+`, "mode": "embedding"}}`,
		"openai/gpt-4o", "openai/new", "!warning")
	put(0, `{"gpt-4o": {`+public+`}, "new": {`+public+`, "mode": "embedding"}}`,
		"lack a token price for input or output: gpt-4o", "!openai/gpt-4o")
	put(2, `{"gpt-4o": {`+public+`}}`, "gpt-4o", "Both prices are required")
	put(0, `{"echo-1": {"litellm_provider": "Builtin", "input_cost_per_token": 0, "output_cost_per_token": 0}}`, "is not used")
	put(2, "modles: {builtin/echo-1: "+both+"}", "modles")
	put(2, "defaults: "+both, "did you mean default?")
	put(0, "Default: "+both, "!Default", "3000")
	put(0, "Models: {builtin/echo-1: "+both+"}", "builtin/echo-1")
	put(0, "own/v1.model: "+both, "own/v1.model")

	put(0, before, "!warning")
}

// A backend that only embeds isn't named as the model of agents.
func (d trial) embeddingBackend(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			fmt.Fprint(w, `{"data":[{"id":"text-embedding-3-small"}]}`)
			return
		}
		fmt.Fprint(w, `{"data":[{"index":0,"embedding":[0.6,0.8]}],"usage":{"prompt_tokens":1}}`)
	}))
	defer server.Close()

	d.run(t, 0, "models put embed --kind vllm --url "+server.URL, "agents that specify a tier use builtin/echo-1")
	d.run(t, 0, "models tier fast", "builtin/echo-1", "embed/text-embedding-3-small")
	d.run(t, 0, "models delete embed")
}
