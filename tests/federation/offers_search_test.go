package federation_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// offerSearch buys a search tool whose seller has an embedding model. The buyer finds an order number,
// and learns when only words were compared, but not which model has failed.
func offerSearch(t *testing.T, m *market) {
	const backend, tickets = "/v1/admin/backends/vectors", 40
	server := vendors.Start(t, "mistral")
	m.seller.Root.Want(t, 201, "PUT", backend, harness.JSON(
		`{"backend":{"kind":"mistral","url":%q,"key":%q,"exclusive":true},"tenants":[%q]}`, server.URL, server.Key, m.seller.ID))
	defer m.seller.Root.Want(t, 204, "DELETE", backend, nil)

	for i := range tickets {
		m.seller.Want(t, 201, "PUT", fmt.Sprint("/v1/memory/kb/", i), harness.JSON(`{"value":"Order %d is late."}`, 4700+i))
	}
	embedded := func() bool {
		return m.seller.Want(t, 200, "GET", "/v1/memory/kb:status", nil).Int("memory_status.embedded") == tickets
	}
	if !harness.Poll(bound, 20*time.Millisecond, embedded) {
		t.Fatalf("got fewer than %d embedded values", tickets)
	}

	m.seller.Want(t, 201, "PUT", "/v1/tools/tool.kb", `{"tool":{"kind":"search","config":{"namespace":"kb","limit":1}}}`)
	m.add(t, true, "--tool", "tool.kb", "--share-memory", "--per-run", "0.001")
	m.offers(t, true, "use", "globex/agt_tool_kb")
	search := func() string {
		return m.ask(t, "agt_tool_kb", `{"query":"Where is order 4711?"}`).Str("run.output.text")
	}

	if got := search(); !strings.Contains(got, "Order 4711") || strings.Contains(got, "note") {
		t.Errorf("got %s, want the order and no note", got)
	}

	server.Stop()
	got := search()
	mentions(t, got, "Order 4711", "compared only words")
	if strings.Contains(got, "vectors") || strings.Contains(got, "mistral") {
		t.Errorf("got %s, want neither the backend nor the model", got)
	}
}
