package conformance_test

import (
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// prices sets the prices to their current values.
func prices(w *world) request {
	a := w.Root.Want(w.t, 200, "GET", "/v1/admin/prices", nil)
	return request{body: object{"prices": a.At("prices")}}
}

func modelSamples() map[string]sample {
	invoke := object{"request": object{
		"request_id": "req_1", "operation": "chat", "model_ref": "tier:fast", "requirements": object{"max_latency_ms": 30000, "max_cost_usd": 1},
		"input": object{"messages": []any{object{"role": "user", "content": "hello"}}}, "generation": object{"max_output_tokens": 20},
	}}
	check := with(object{"policy_check": object{"request_id": "req_1", "content": object{"type": "text", "text": "write to ann@example.com"}, "ruleset": "pol_default"}})
	ruleset := object{"ruleset": object{"redact": []string{"email"}}}
	rules := func(body any) sample {
		return func(w *world) request {
			id := fresh("pol")
			w.need("PUT", "/v1/policy/rulesets/"+id, ruleset)
			return request{params: map[string]string{"policy_id": id}, body: body}
		}
	}
	hello := []any{object{"role": "user", "content": "hello"}}
	return map[string]sample{
		"POST /v1/messages":              with(object{"model": "builtin/echo-1", "max_tokens": 20, "messages": hello}),
		"POST /v1/messages/count_tokens": with(object{"model": "builtin/echo-1", "messages": hello}),
		"POST /v1/chat/completions": with(object{
			"model": "builtin/echo-1", "messages": []any{object{"role": "system", "content": "s"}, object{"role": "user", "content": "hello ann@example.com"}}, "max_tokens": 20,
		}),
		"POST /v1/embeddings":                    with(object{"model": "builtin/hash-embed-1", "input": []string{"a", "b"}}),
		"GET /v1/models/{model_id}":              func(*world) request { return request{params: map[string]string{"model_id": "builtin/echo-1"}} },
		"POST /v1/models:invoke":                 with(invoke),
		"POST /v1/models:explain":                with(invoke),
		"POST /v1/policy/check":                  check,
		"POST /v1/policy:check":                  check,
		"GET /v1/policy/rulesets/{policy_id}":    rules(nil),
		"PUT /v1/policy/rulesets/{policy_id}":    rules(ruleset),
		"DELETE /v1/policy/rulesets/{policy_id}": rules(nil),
		"POST /v1/responses":                     with(object{"model": "builtin/echo-1", "input": "x", "stream": true}),
		"GET /v1/responses/{response_id}":        storedResponse,
		"DELETE /v1/responses/{response_id}":     storedResponse,
	}
}

func storedResponse(w *world) request {
	a := w.Want(w.t, 200, "POST", "/v1/responses", object{"model": "builtin/echo-1", "input": "x"})
	return request{params: map[string]string{"response_id": a.Str("id")}}
}

// backendSamples connect fakes of a model server. Each is disconnected when its operation has been tested.
func backendSamples() map[string]sample {
	backend := func(body func(*vendors.Server) any) sample {
		return root(func(w *world) request {
			name, server := fresh("b"), vendors.Start(w.t, "vllm")
			w.Root.Want(w.t, 201, "PUT", "/v1/admin/backends/"+name, connection(server))
			w.after = append(w.after, func() { _, _ = w.Root.Try(w.t.Context(), "DELETE", "/v1/admin/backends/"+name, nil) })
			return request{params: map[string]string{"name": name}, body: body(server)}
		})
	}
	none := func(*vendors.Server) any { return nil }
	tier := func(body any) sample {
		return root(func(*world) request { return request{params: map[string]string{"tier": "premium"}, body: body} })
	}
	return map[string]sample{
		"GET /v1/admin/backends/{name}":       backend(none),
		"PUT /v1/admin/backends/{name}":       backend(connection),
		"DELETE /v1/admin/backends/{name}":    backend(none),
		"POST /v1/admin/backends/{name}:test": backend(func(s *vendors.Server) any { return object{"model": s.Model} }),
		"GET /v1/admin/tiers":                 root(nothing),
		"PUT /v1/admin/tiers/{tier}":          tier(builtinTier),
		"DELETE /v1/admin/tiers/{tier}":       tier(nil),
	}
}

func connection(s *vendors.Server) any {
	return object{"backend": object{"kind": "vllm", "url": s.URL, "key": s.Key, "model_settings": object{s.Model: object{"max_output_tokens": 1000}}}, "tenants": []string{}}
}

// builtinTier leaves a tier to the builtin models, which understand directives.
var builtinTier = object{"tier": object{"models": []string{"builtin/echo-1", "builtin/hash-embed-1"}}}
