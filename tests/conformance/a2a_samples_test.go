package conformance_test

import "strings"

// a2aSamples are requests of the Agent2Agent protocol and of MCP.
func a2aSamples() map[string]sample {
	offered := func(w *world, to string) request {
		id := fresh("x")
		w.need("PUT", "/v1/agents/"+id, object{"agent": object{"name": "Echo", "a2a": to}})
		return request{params: map[string]string{"agent_id": id}}
	}
	samples := map[string]sample{
		"POST /a2a/{agent_id}": func(w *world) request {
			r := offered(w, "public")
			r.headers = []string{"A2A-Version", "1.0"}
			r.body = object{"jsonrpc": "2.0", "id": 1, "method": "SendMessage", "params": object{"message": object{
				"messageId": fresh("m"), "role": "ROLE_USER", "parts": []any{object{"text": "hello"}},
			}}}
			return r
		},
		"GET /a2a/{agent_id}/.well-known/agent-card.json": func(w *world) request { return offered(w, "tenant") },
		"GET /a2a/{tenant_id}/{agent_id}/.well-known/agent-card.json": func(w *world) request {
			r := offered(w, "public")
			r.params["tenant_id"] = w.ID
			return r
		},
		"POST /mcp": func(w *world) request {
			return request{body: object{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": object{
				"name": offered(w, "none").params["agent_id"], "arguments": object{"text": "hello"},
			}}}
		},
		"GET /.well-known/agent-card.json": func(w *world) request {
			return request{query: "tenant_id=" + w.ID + "&agent_id=" + offered(w, "public").params["agent_id"]}
		},
	}

	for _, plain := range []string{
		"POST /a2a/{agent_id}",
		"GET /a2a/{agent_id}/.well-known/agent-card.json",
		"GET /a2a/{tenant_id}/{agent_id}/.well-known/agent-card.json",
	} {
		samples[strings.Replace(plain, "{agent_id}", "{agent_id}:whole", 1)] = samples[plain]
	}
	return samples
}
