package form_test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/nexixai/agentos/web/console/internal/form"
)

// An error must not name the API's paths and fields, and must keep everything else.
func TestReword(t *testing.T) {
	fields := form.Fields{{Name: "max_cost_usd", Label: "Budget (USD)"}, {Name: "config.schema", Label: "Schema", Kind: form.JSON}}
	for _, c := range []struct{ message, field, want string }{
		{"There is no such agent; see GET /v1/agents for a list.", "", "There is no such agent."},
		{"No such delivery; see GET /v1/webhooks/{webhook_id}/deliveries for recent ones. Sorry.", "", "No such delivery. Sorry."},
		{"No node fits. Use POST /v1/federation/routes:explain to see why.", "", "No node fits."},
		{"budget.max_cost_usd must be between 0 and 9.", "budget.max_cost_usd", "Budget (USD) must be between 0 and 9."},
		{"The budget must include max_cost_usd.", "offer.budget.max_cost_usd", "The budget must include budget (USD)."},
		{"max_hops must be at most 8.", "run_options.max_hops", "The max hops must be at most 8."},
		{"min_length must be a number.", "tool.config.schema.min_length", "min_length must be a number."},
		{"The agent agt_a at shop.example is busy.", "agent_id", "The agent agt_a at shop.example is busy."},
	} {
		if got := form.Reword(c.message, c.field, fields); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

// Only the form that was sent gets the input back, escaped, and without its secrets.
func TestRefill(t *testing.T) {
	const (
		other   = `<form action="/b"><input name="a"></form>`
		secrets = `<input type="password" name="key"><textarea name="key" data-keep></textarea>`
	)
	page := `<form action="/a"><input name="a" value="old"><textarea name="b">old</textarea>` +
		`<select name="c"><option selected>x</option><option value="y">why</option></select>` + secrets + `</form>` + other
	want := `<form action="/a"><input name="a" value="&#34;&gt;$1"><textarea name="b">` + "\n" + `&lt;/textarea&gt;</textarea>` +
		`<select name="c"><option>x</option><option value="y" selected>why</option></select>` + secrets + `</form>` + other

	sent := url.Values{"a": {`">$1`}, "b": {"</textarea>"}, "c": {"y"}, "key": {"secret"}}
	if got := string(form.Refill([]byte(page), "GET", "/a", sent)); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// A link's values reach no form that changes something, and a POST's reach no search.
func TestRefill_KeepsMethodsApart(t *testing.T) {
	const page = `<form method="get" action="/a"><input name="a"%s></form>` +
		`<form id="f" method="post" action="/a"><input name="a"%s></form><input form="f" name="a"%s>`
	const filled = ` value="x"`

	for method, want := range map[string]string{
		"GET":  fmt.Sprintf(page, filled, "", ""),
		"POST": fmt.Sprintf(page, "", filled, filled),
	} {
		got := form.Refill(fmt.Appendf(nil, page, "", "", ""), method, "/a", url.Values{"a": {"x"}})
		if string(got) != want {
			t.Errorf("%s: got\n%s\nwant\n%s", method, got, want)
		}
	}
}
