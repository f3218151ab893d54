package console_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestUsage(t *testing.T) {
	today := time.Now().UTC().Format(time.DateOnly)
	api := of(map[string]string{"GET /v1/usage": `{"usage":{"rows":[{"group":{"window":"` + today + `","model":"openai/gpt","agent":"","principal":"usr_ann"},"requests":1200,"total_tokens":34000,"cost_usd":1.5},
		{"group":{"agent":"agt_check_1"},"requests":2,"total_tokens":5},{"group":{"agent":"agt_check_2"},"requests":2,"total_tokens":6}],
		"budgets":[{"level":"tenant","unit":"usd","window":"day","limit":2,"spent":1.5,"reserved":0.25,"resets_at":"2026-12-25T00:00:00Z"}]}}`})
	b, base := signedIn(t, api)
	page := b.page(base + "/usage")
	for _, want := range []string{
		"$1.50</span> of $2.00", `aria-label="87.5 % used"`, "the dashed line marks the daily budget of $2.00",
		"openai/gpt", "usr_ann", "no agent",
		`<td class="what">` + today + `</td><td class="num" data-unit="calls">1,200</td>` +
			`<td class="num" data-unit="tokens">34,000</td><td class="num">$1.50</td>`,
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
	if strings.Contains(page, "agt_check") || !strings.Contains(page, "agentos validate<svg") ||
		!strings.Contains(page, `<td class="num" data-unit="calls">4</td><td class="num" data-unit="tokens">11</td>`) {
		t.Errorf("the checks of the deployment aren't one row:\n%s", page)
	}
	for path, days := range map[string]int{"/usage": 30, "/usage?days=7": 7, "/usage?days=x": 30} {
		if bars := strings.Count(b.page(base+path), `class="hit"`); bars != 2*days {
			t.Errorf("%s: two charts have %d bars, want %d each", path, bars, days)
		}
	}
	api.fixed["GET /v1/usage"] = `{"usage":{"rows":[],"budgets":[]}}`
	if page := b.page(base + "/usage"); !strings.Contains(page, "No model calls") || !strings.Contains(page, "/console/tenants/tnt_red/quotas") {
		t.Errorf("without usage and budgets:\n%s", page)
	}
	api.fixed["GET /v1/usage"] = "!403 forbidden"
	if status, _ := b.do("GET", base+"/usage", nil); status != 403 {
		t.Errorf("without the right: %d, want 403", status)
	}
}

// A calendar month runs from its first day to its last, or to now.
func TestUsage_Month(t *testing.T) {
	api := of(map[string]string{"GET /v1/usage": `{"usage":{"rows":[{"group":{"window":"2024-02-29"},"requests":3}]}}`})
	var asked atomic.Value
	b, base := signedIn(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/usage" {
			asked.Store(r.URL.Query().Get("from") + " " + r.URL.Query().Get("to"))
		}
		api.ServeHTTP(w, r)
	}))
	page := b.page(base + "/usage?month=2024-02")
	if want := "2024-02-01T00:00:00Z 2024-02-29T23:59:59Z"; asked.Load() != want || strings.Count(page, `class="hit"`) != 2*29 {
		t.Errorf("asked for %s, want %s:\n%s", asked.Load(), want, page)
	}
	for _, month := range []string{"2024-13", "February", "9999-01"} {
		if status, _ := b.do("GET", base+"/usage?month="+month, nil); status != 400 {
			t.Errorf("month %s: status %d, want 400", month, status)
		}
	}
}
