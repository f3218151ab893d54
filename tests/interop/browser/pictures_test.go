package browser_test

import (
	"context"
	"flag"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

var (
	update   = flag.Bool("update", false, "refresh the pictures of the console in docs/pictures")
	pictures = flag.String("pictures", "", "write pictures of all visited pages into this `directory`")
)

// look sets the size of the page and its colours, light or dark.
func (b *tab) look(width, height int64, colours string) {
	b.t.Helper()
	err := chromedp.Do(b.ctx, chromedp.EmulateViewport(width, height), chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
		_, err := cdp.Call(ctx, target, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
			Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: colours}},
		})
		return err
	}))
	if err != nil {
		b.t.Fatal(err)
	}
}

// picture writes what the tab shows.
func (b *tab) picture(name string) {
	b.t.Helper()
	image, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(name, image, 0o644)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// desk starts two organisations, and has an agent of the first one work through a few requests. The last of its runs waits for an approval.
func desk(t *testing.T) (d *harness.Deployment, tenant *harness.Tenant, waits string) {
	t.Helper()
	d = harness.NewDeployment(t, suite.Binary(t))
	d.Shape = []string{"--orgs", "2", "--nodes", "1"}
	d.Up(t)
	quotas := harness.UnlimitedQuotas()
	quotas["models"] = harness.JSON(`{"token_budget":{"window":"day","max_tokens":200000},` +
		`"max_tokens_per_request":null,"max_requests_per_minute":null}`)
	d.Admin(t).Want(t, 200, "PUT", "/v1/admin/tenants/tnt_demo/quotas", map[string]any{"quota_config": quotas})
	tenant = &harness.Tenant{Client: d.Client(d.Key(t, "tnt_demo", "tenant_admin")), ID: "tnt_demo", Agent: "agt_support"}
	tenant.Want(t, 201, "PUT", "/v1/agents/agt_support", map[string]any{"agent": map[string]any{
		"name": "Support", "model_ref": "tier:fast", "instructions": "Help the customers of the shop.", "tool_ids": []string{"tool.kv.get", "tool.kv.put", "tool.summarize"},
	}})
	summarizer := *tenant
	summarizer.Agent = "agt_globex_summarizer_v1"
	tenant.Complete(t, `/call tool.kv.put {"key":"order.4711","value":{"item":"blue cap","usd":49.9,"state":"delivered"}}`, nil)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	t.Cleanup(receiver.Close)
	tenant.PutBudget(t, "user-month", "user", "", 5)
	tenant.Want(t, 201, "PUT", "/v1/webhooks/whk_shop", map[string]any{"webhook": map[string]any{"url": receiver.URL}})
	tenant.Want(t, 201, "POST", "/v1/files?name=prices.txt", "lamp 12", "Content-Type", "-")
	for _, text := range []string{"Where is my order 4711?", "/say It was delivered on Monday. Is anything wrong with it?"} {
		tenant.Complete(t, text, map[string]any{"conversation": map[string]any{"id": "order-4711"}})
	}
	tenant.Want(t, 201, "PUT", "/v1/schedules/sch_morning", map[string]any{"schedule": map[string]any{
		"cron": "0 8 * * 1-5", "timezone": "Europe/Berlin", "run_request": map[string]any{"agent_id": "agt_support", "input": map[string]any{"type": "text", "text": "/say Nothing is open."}},
	}})
	for range 2 {
		tenant.Complete(t, "/say Your order 4705 was handed over to the carrier this morning.", nil)
		tenant.Complete(t, "/say The invoice has been sent again, to the new address.", nil)
		summarizer.Complete(t, "The customer wants the blue one, and asks whether it can come before Friday.", nil)
		tenant.Complete(t, "/error policy_blocked", nil)
		tenant.Complete(t, "/say There are three left in your size. Shall I put one aside?", nil)
	}
	waits = tenant.Create(t, `/wait 400ms
/call tool.kv.get {"key":"order.4711"}
/call tool.summarize {"text":"/wait 600ms\nThe parcel arrived wet, and the customer wants the money back."}
/call tool.kv.put {"key":"refund.4711","value":{"usd":49.9}}`, map[string]any{
		"context": map[string]any{"labels": map[string]string{"shop": "berlin"}},
		"tooling": map[string]any{"require_approval": []string{"tool.kv.put"}}, "run_options": map[string]any{"max_wait_ms": 600_000},
	})
	if !harness.Poll(soon, 50*time.Millisecond, func() bool {
		return tenant.Want(t, 200, "GET", "/v1/runs/"+waits, nil).Str("run.waiting.calls.0.needs") == "approval"
	}) {
		t.Fatal("the run waits for nobody")
	}
	return d, tenant, waits
}

// view is a page of the console whose looks are checked.
type view struct {
	name, path string
	documented bool // there is a picture of it
}

// TestConsole_Pictures reviews the pages of the demo. With -update it writes the pictures of the documents.
func TestConsole_Pictures(t *testing.T) {
	d, tenant, waits := desk(t)
	c := signedIn(t, tenant)
	c.visit([]view{
		{"demo-overview", "/console/", false},
		{"new-agent", "/console/agents/new", false},
		{"hosted-agent", "/console/agents/agt_globex_summarizer_v1", false},
		{"models", "/console/models", false},
		{"policy", "/console/policies/pol_default", false},
		{"keys", "/console/keys", false},
		{"runs", "/console/runs", true},
		{"run", "/console/runs/" + waits, true},
		{"run-conversation", "/console/runs/" + waits + "/conversation", false},
		{"new-run", "/console/runs/new", false},
		{"calls", "/console/calls", true},
		{"demo-peers", "/console/peers", false},
		{"demo-usage", "/console/usage", false},
		{"budgets", "/console/usage/budgets", false},
		{"conversations", "/console/conversations", false},
		{"conversation", "/console/conversations/order-4711", false},
		{"schedules", "/console/schedules", false},
		{"schedule", "/console/schedules/sch_morning", false},
		{"files", "/console/files", false},
		{"webhook", "/console/webhooks/whk_shop", false},
		{"tool", "/console/tools/tool.kv.put", false},
	})
	if form.Long() {
		for _, path := range []string{
			"?days=1", "?days=30&agent=agt_support", "agents", "agents/agt_support", "agents/agt_support/revisions", "tools", "tools/new",
			"tools/new?kind=mcp", "tools/new?kind=a2a", "tools/new?kind=agent", "tools/new?kind=search", "tools/new?kind=worker",
			"tools/new?editor=json", "models/builtin%2Fecho-1", "policies", "policies/new", "schedules/new", "webhooks", "webhooks/new",
			"routes/new", "budgets/new", "budgets/user-month", "audit", "partners", "peers/globex", "peers/compare?first=acme&second=globex",
			"peers/explain?agent=agt_globex_summarizer_v1", "runs/" + waits + "/events/1", "runs?search=order",
		} {
			c.visit([]view{{"more-" + url.QueryEscape(strings.Replace(path, waits, "", 1)), "/console/" + path, false}})
		}
		c.click("form.who button")
		c.text("#key")
		c.review("sign-in", false)
	}
	d.Admin(t).Want(t, 201, "PUT", "/v1/admin/backup-targets/nightly", map[string]any{"backup_target": map[string]any{"directory": t.TempDir()}})
	operator := signedIn(t, &harness.Tenant{Client: d.Admin(t)})
	operator.visit([]view{
		{"operator-overview", "/console/", false},
		{"tenants", "/console/tenants", false},
		{"tenant", "/console/tenants/tnt_demo", false},
		{"quotas", "/console/tenants/tnt_demo/quotas", false},
		{"issuers", "/console/issuers", false},
		{"issuer", "/console/issuers/new", false},
		{"backups", "/console/backups", false},
		{"backup", "/console/backups/nightly", false},
		{"demo-cluster", "/console/cluster", false},
		{"demo-partner", "/console/partners/globex", false},
	})
	operator.has("#sold", "all agents", "agents:read")
	operator.has("#bought", "all agents", "Translator")
}

// screen is a size and a colour scheme, with the suffix of its pictures.
type screen struct {
	suffix        string
	width, height int64
	colours       string
}

var looks = []screen{{"", 1366, 768, "light"}, {"-phone", 390, 800, "dark"}}

// visit opens pages on a screen and on a phone.
func (c *console) visit(pages []view) {
	c.t.Helper()
	for _, page := range pages {
		c.goTo(c.base + page.path)
		c.review(page.name, page.documented)
	}
	c.check(c.base)
}

// review inspects the open page on both screens. The long form does so in both colour schemes, with
// axe-core and the keyboard. The short form runs axe-core once, on the pages of the manual.
func (b *tab) review(name string, documented bool) {
	b.t.Helper()
	defer b.freeze()()
	others := []screen{{"-dark", 1366, 768, "dark"}, {"-phone-light", 390, 800, "light"}}
	for i, look := range slices.Concat(looks, form.Pick(nil, others)) {
		b.look(look.width, look.height, look.colours)
		b.inspect(name, look, documented && i < len(looks))
		if form.Long() || documented && i == 0 {
			b.runAxe(name + look.suffix)
		}
		if i >= len(looks) {
			b.tabThrough(name + look.suffix)
		}
	}
	b.look(looks[0].width, looks[0].height, looks[0].colours)
}

// inspect checks that the open page fits the screen, and writes its picture if a flag asks for that.
func (b *tab) inspect(name string, look screen, documented bool) {
	b.t.Helper()
	if wide := eval[int](b, `document.documentElement.scrollWidth`); wide > int(look.width) {
		b.t.Errorf("%s is %d pixels wide on a screen of %d", name, wide, look.width)
	}

	const slips = `/withheld\/|tool\.withheld|\b(by|to|at) withheld|(?<!of |[\w.,-])1 (\w+ )?(run|call|token|tool|file|record)s\b/`
	if got := eval[string](b, `document.body.innerText.match(`+slips+`)?.[0] ?? ""`); got != "" {
		b.t.Errorf("%s: got %q, want no placeholder and no plural after 1", name, got)
	}

	name += look.suffix + ".png"
	if *update && documented {
		root, err := harness.Root()
		if err != nil {
			b.t.Fatal(err)
		}

		// The manual uses few of the variants. To add a picture, create an empty file with its name.
		file := filepath.Join(root, "docs", "pictures", name)
		if _, err := os.Stat(file); err == nil {
			b.picture(file)
		}
	}
	if *pictures != "" {
		b.look(look.width, eval[int64](b, `document.documentElement.scrollHeight`), look.colours)
		b.picture(filepath.Join(*pictures, name))
		b.look(look.width, look.height, look.colours)
	}
}
