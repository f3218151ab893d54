package api_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// An adapter that follows the events, or reads the run again, costs twice the native call for a long input.
func TestAdapters_WaitWithOneCall(t *testing.T) {
	t.Parallel()
	const input = `"/wait 20s\n/say done"`

	for path, body := range map[string]string{
		"/mcp": mcpCallBody("agt_a", `{"text":`+input+`}`),
		"/a2a/agt_a": `{"jsonrpc":"2.0","id":1,"method":"SendMessage",
			"params":{"message":{"messageId":"m1","role":"ROLE_USER","parts":[{"text":` + input + `}]}}}`,
	} {
		synctest.Test(t, func(t *testing.T) {
			w, key := askingWorld(t)
			w.seen = nil
			a := w.want(200, request{method: "POST", path: path, key: key, body: body, header: http.Header{"A2a-Version": {"1.0"}}})
			if !strings.Contains(string(a.raw), `"text":"done"`) {
				t.Errorf("%s: got %s, want the answer", path, a.raw)
			}

			var inner []string
			for _, o := range w.seen {
				if strings.HasPrefix(o.Template, "/v1/") {
					inner = append(inner, o.Template)
				}
			}
			if want := []string{"/v1/agents/{agent_id}/runs"}; !slices.Equal(inner, want) {
				t.Errorf("%s: got the calls %s, want %s", path, inner, want)
			}
		})
	}
}
