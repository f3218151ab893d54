package agent_test

import (
	"testing"

	"github.com/nexixai/agentos/agent"
)

// Models get only argument names that all vendors accept, and each leads back to its parameter.
func TestAliases(t *testing.T) {
	tool := agent.Tool{Kind: agent.KindREST, Server: "tool.a", InputSchema: []byte(
		`{"properties":{"page[size]":{},"$top":{},"top":{},"a-b":{}},"required":["$top"]}`)}
	want := `{"properties":{"page_size":{},"top_0":{"description":"` + agent.RealNameNote("$top") + `"},` +
		`"top":{},"a-b":{}},"required":["top_0"]}`
	if got := tool.ModelSchema(); string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
	want = `{"page[size]":1,"$top":2,"top":3}`
	for _, input := range []string{`{"page_size":1,"top_0":2,"top":3}`, want} {
		if got := tool.ResolveAliases([]byte(input)); string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
