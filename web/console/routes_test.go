package console_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
)

// The pages that call a route redacting also show the node's warnings, without anything being saved.
func TestRoutes_Warnings(t *testing.T) {
	const (
		warning = "Route rte_b never applies."
		route   = `{"route_id":"rte_b","redact":"pol_default","max_hold_ms":5000,"targets":[{"organization":"globex"}]}`
		warned  = `,"warnings":["` + warning + `"]}`
	)
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/agents":                     `{"agents":[],"next_cursor":null}`,
		"GET /v1/federation/routes":          `{"routes":[` + route + `],"next_cursor":null` + warned,
		"GET /v1/federation/routes/rte_b":    `{"route":` + route + warned,
		"POST /v1/federation/routes:explain": `{"decision":{},"candidates":[]` + warned,
	}))

	for _, c := range []struct{ path, want string }{
		{"/routes", warning},
		{"/routes/rte_b", warning},
		{"/routes/rte_b", "a new run fails after 5s"},
		{"/peers/explain?agent=agt_a", warning},
	} {
		if got := b.page(base + c.path); !strings.Contains(got, c.want) {
			t.Errorf("%s: got\n%s\nwant %q", c.path, got, c.want)
		}
	}
}

// A run's page says how it was sent. An event of an earlier release makes no claim.
func TestRun_Redaction(t *testing.T) {
	for _, c := range []struct {
		ruleset, eventField, text string
		want                      int
	}{
		{"", `,"redacted_by":""`, "unredacted", 2},
		{"pol_a", `,"redacted_by":"pol_a"`, "redacted by pol_a", 2},
		{"pol_a", "", "redacted", 1},
	} {
		api := newAPI()
		placement := client.Placement{Organization: "globex", Phase: "accepted", RedactedBy: &c.ruleset}
		api.add("tnt_red", "run_red", map[string]any{"placement": placement},
			`run.forwarded {"organization":"globex"`+c.eventField+`}`, `run.completed {"status":"completed"}`)

		server := serve(t, api, "k")
		b := newBrowser(t)
		b.signIn(server.URL, "aos_ann")

		page := b.page(server.URL + "/console/runs/run_red")
		if got := strings.Count(page, c.text); got != c.want {
			t.Errorf("got %q %d times, want %d:\n%s", c.text, got, c.want, page)
		}
	}
}

// A run's page says which targets the run has left, and why.
func TestRun_PassedOver(t *testing.T) {
	left := []client.PassedTarget{{Organization: "globex", Code: "price_changed", Message: "The agent now costs $0.03.", Sent: true}}
	api := newAPI()
	api.add("tnt_red", "run_red", map[string]any{"placement": client.Placement{RouteID: "rte_b", PassedOver: &left}},
		`run.completed {"status":"completed"}`)

	server := serve(t, api, "k")
	b := newBrowser(t)
	b.signIn(server.URL, "aos_ann")

	page := b.page(server.URL + "/console/runs/run_red")
	for _, want := range []string{"rte_b", "globex (price_changed, input sent): The agent now costs $0.03."} {
		if !strings.Contains(page, want) {
			t.Errorf("got\n%s\nwant %q", page, want)
		}
	}
}

// No page says that a route redacts if its ruleset redacts nothing.
func TestRoutes_IdleRuleset(t *testing.T) {
	const route = `{"route_id":"rte_b","targets":[{"organization":"globex"}],"redact":"pol_idle"}`
	const warned = `,"non_redacting_rulesets":["pol_idle"]}`
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/federation/routes":       `{"routes":[` + route + `],"next_cursor":null` + warned,
		"GET /v1/federation/routes/rte_b": `{"route":` + route + warned,
	}))

	for path, want := range map[string]string{"/routes": "doesn’t redact", "/routes/rte_b": "isn’t redacted"} {
		if got := b.page(base + path); !strings.Contains(got, want) {
			t.Errorf("%s: got\n%s\nwant %q", path, got, want)
		}
	}
}
