package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// offerOutput checks that a seller finds its buyer and its charge, and that a buyer sees no placeholder.
func offerOutput(t *testing.T, m *market) {
	m.seller.Want(t, 201, "PUT", "/v1/agents/agt_x",
		`{"agent":{"name":"x","instructions":"Answer.","tool_ids":["tool.echo"],"run_defaults":{"max_steps":9}}}`)
	m.add(t, true, "agt_x", "--per-run", "0.02")
	m.offers(t, true, "use", "globex/agt_x")
	seller := func(args ...string) string { return commandAs(t, m.globex, m.seller.Key, true, args...) }
	mentions(t, seller("agents", "get", "agt_x"), "ruleset", "max_steps=9")

	sold, local := m.buy(t), m.seller.Create(t, "/say own", nil)
	if got := seller("runs", "list", "--buyer", "acme"); !strings.Contains(got, sold) || strings.Contains(got, local) {
		t.Errorf("got %s, want only %s", got, sold)
	}
	if got := seller("runs", "list", "--buyer", "initech"); strings.Contains(got, sold) {
		t.Errorf("got %s, want no run", got)
	}
	mentions(t, seller("runs", "list"), "BUYER", "acme")
	harness.Poll(bound, 100*time.Millisecond, func() bool { return strings.Contains(seller("runs", "get", sold), "agreed") })
	mentions(t, seller("runs", "get", sold), "0.02 USD to acme (agreed)")

	watch := func(succeeds bool, text string) string {
		return commandAs(t, m.acme, m.buyer.Key, succeeds, "runs", "create", "--agent", "agt_x", "--watch", "--text", text)
	}
	if got := watch(true, "/call tool.echo {}"); strings.Contains(got, "withheld") || strings.Contains(got, "0 message") {
		t.Errorf("got %s, want no placeholder", got)
	}
	mentions(t, watch(false, "/error invalid_request"), "send the run id to the seller")
	mentions(t, m.add(t, true, "agt_x", "--per-run", "0.02", "--to", "acme"), "use --to acme/TENANT")
}
