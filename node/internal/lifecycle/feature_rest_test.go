//go:build simulation

package lifecycle_test

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/nexixai/agentos/api/client"
)

const restTool = "tool.shop"

// Runs post to a REST API. Only that API gets its credential, and no request is repeated. Header
// arguments, unchecked bodies and response headers reach only those who serve their request.
var _ = register(feature{
	name:     "rest",
	counters: []string{seen("restkey", toolSink), seen("ifmatch", toolSink), seen("etag", journalSink)},
	setup: func(*draw) step {
		return newStep(func(w *world) {
			w.addTool(restTool, nil)
			for _, o := range w.orgs {
				config := fmt.Appendf(nil, `{"url":%q,"headers":{"Authorization":%q},
					"unchecked_body":true,"omit":["token"],"response_headers":["ETag","Location"],"operations":[
					{"name":"order","method":"POST","path":"/orders","arguments":{"If-Match":{"header":true}},
					"input_schema":{"properties":{"If-Match":{},"body":{"required":["item"]}}}}]}`,
					endpoint("/rest", 200, 0), mark("restkey", o.index))
				_, err := o.admin.PutTool(w.ctx(), restTool, client.Tool{Kind: "rest", Config: config, RetryForMS: new(int64(5000))})
				w.must(err)
			}
		}, "%s is a REST API", restTool)
	},
	directives: []directive{{2, func(d *draw) string {
		return fmt.Sprintf(`/call %s.order {"body":{"marker":%q},"If-Match":%q}`,
			restTool, d.request.marker(), mark("ifmatch", d.request.number))
	}}},
	onReceived: func(w *world, r received) {
		if r.url.Path != "/rest/orders" {
			return
		}
		posted, key := stateOf[restRequests](w), fmt.Sprint(r.org.name, r.header[strings.ToLower("Idempotency-Key")])
		if posted.keys[key] {
			w.violate("no effect is repeated", "%s was posted twice", key)
		}
		put(&posted.keys, key, true)
	},
	flows: map[string]flowRule{
		"ifmatch": ofRequest,
		"etag":    ofRequest,
		"restkey": func(_ *world, n []int, at sink) bool {
			return at.org.index == n[0] && at.name == endpoint("/rest/orders", 200, 0)
		},
	},
})

type restRequests struct{ keys map[string]bool }

// restResponseHeader returns the headers with which the REST API answers, and nil for other endpoints.
// Location repeats the credential. The cookie's marker has no rule, so it may appear nowhere.
func restResponseHeader(r *http.Request) http.Header {
	if r.URL.Path != "/rest/orders" {
		return nil
	}

	return http.Header{
		"Etag":       {strings.Replace(r.Header.Get("If-Match"), "ifmatch", "etag", 1)},
		"Location":   {"/orders/7?key=" + r.Header.Get("Authorization")},
		"Set-Cookie": {mark("restcookie", 0)},
	}
}
