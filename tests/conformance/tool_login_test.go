package conformance_test

import (
	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

func toolLoginSamples() map[string]sample {
	begin := func(w *world) request {
		id := "tool." + fresh("x")
		server := mcpserver.Protect(w.t, mcpserver.Start(w.t, mcpserver.Latest, mcpserver.Tool{Name: "find"}))
		w.Want(w.t, 201, "PUT", "/v1/tools/"+id, harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q,"oauth":{}}}}`, server.URL))
		return request{params: map[string]string{"tool_id": id}, body: object{"login": object{"redirect_uri": "http://127.0.0.1/"}}}
	}
	personal := func(w *world) request {
		id := "tool." + fresh("x")
		server := mcpserver.Start(w.t, mcpserver.Latest)
		w.Want(w.t, 201, "PUT", "/v1/tools/"+id,
			harness.JSON(`{"tool":{"kind":"mcp","config":{"url":%q,"oauth":{"grant":"personal"}}}}`, mcpserver.Protect(w.t, server).URL))
		return request{params: map[string]string{"tool_id": id}}
	}
	return map[string]sample{
		"GET /v1/tools/{tool_id}/logins": personal,
		"GET /v1/tool-logins": func(w *world) request {
			personal(w)
			return request{}
		},
		"POST /v1/tools/{tool_id}:logout": func(w *world) request {
			r := personal(w)
			r.body = object{"login": object{"principal_id": "usr_ann"}}
			return r
		},
		"POST /v1/tools/{tool_id}:login": begin,
		"POST /v1/tools/{tool_id}:complete-login": func(w *world) request {
			r := begin(w)
			login := w.Want(w.t, 200, "POST", "/v1/tools/"+r.params["tool_id"]+":login", r.body)
			back := mcpserver.Consent(w.t, login.Str("login.authorization_url"))
			r.body = object{"login": object{
				"attempt": login.Str("login.attempt"), "code": back.Get("code"), "state": back.Get("state"), "iss": back.Get("iss"),
			}}
			return r
		},
	}
}
