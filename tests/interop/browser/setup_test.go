package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// production is a new production node, with the console of its admin listener.
type production struct {
	*console
	public, ownerKey, operatorKey, tenantKey string
}

// newProduction starts a node as docs/reference/cluster-files.md does, and signs its owner in at the
// address that up prints.
func newProduction(t *testing.T, b *tab, name string) *production {
	t.Helper()
	port, err := ports.Free(6)
	if err != nil {
		t.Fatal(err)
	}
	dir, host := t.TempDir(), fmt.Sprint("127.0.0.1:", port)
	up := func() string {
		out := harness.Command(t, harness.UpBound, dir, []string{"XDG_CONFIG_HOME=" + dir},
			suite.Binary(t), "up", "--mode", "prod", "--organization", name, "--host", host)
		if out.Code != 0 {
			t.Fatalf("up: got %+v, want exit code 0", out)
		}
		return out.Stdout
	}
	key := func(file string) string {
		text, err := os.ReadFile(filepath.Join(dir, name, file))
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(string(text))
	}
	up()
	new(harness.Starter).Launch(t, dir, nil, []string{
		suite.Binary(t), "node", "run", "--config", name + "/stk_1.yaml", "--tool-networks", "127.0.0.0/8",
	})
	printed := up()
	c := &console{tab: b, base: fmt.Sprint("https://127.0.0.1:", port+4)}
	if want := c.base + "/console/"; !strings.Contains(printed, want) {
		t.Fatalf("up: got %s, want the address %s", printed, want)
	}

	p := &production{c, "https://" + host, key("owner.key"), key("admin.key"), key("tnt_main.key")}
	c.open("")
	c.signIn(p.ownerKey)
	return p
}

// follow activates the link or button of the page's content that has a text, and waits for the next page.
func (b *tab) follow(text string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`(e => e && (e.focus(), document.body.dataset.left = "yes", true))(
		[...document.querySelectorAll("main :is(a, button)")].find(e => e.innerText.trim() === %q)) === true`, text))
	b.press(kb.Enter)
	b.await(`!document.body.dataset.left`)
}

// enter fills in fields, which are given as names and values.
func (b *tab) enter(fields ...string) {
	b.t.Helper()
	for i := 0; i < len(fields); i += 2 {
		b.fill(fmt.Sprintf("main [name=%q]", fields[i]), fields[i+1])
	}
}

func (b *tab) value(selector string) string {
	b.t.Helper()
	b.text(selector)
	return eval[string](b, fmt.Sprintf(`document.querySelector(%q).value`, selector))
}

// continueAs signs in on the way to a page that needs another key.
func (b *tab) continueAs(key string) {
	b.t.Helper()
	b.fill("#key", key)
	b.follow("Sign in")
}

func (b *tab) attach(file string) {
	b.t.Helper()
	file, err := filepath.Abs(file)
	if err == nil {
		err = chromedp.Do(b.ctx, chromedp.SetUploadFiles("input[type=file]", []string{file}))
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// reloadUntil opens a page until it has a text that depends on another node or a background task.
func (c *console) reloadUntil(path, text string) {
	c.t.Helper()
	if !harness.Poll(soon, 200*time.Millisecond, func() bool { c.open(path); return strings.Contains(c.text("main"), text) }) {
		c.t.Fatalf("%s: got %s, want %q", path, c.text("main"), text)
	}
}

// connectModel takes the first of the first steps, with a wrong URL at first.
func (p *production) connectModel(provider *vendors.Server) {
	p.follow("Connect a model")
	p.enter("backend.key", provider.Key, "backend.url", "no URL")
	p.follow("Connect")
	p.awaitCount("[aria-invalid=true]", 1)
	p.review("connect-model", false)
	p.enter("backend.url", provider.URL) // the key is still there
	p.follow("Connect")
	p.has("main", "openai is connected", "healthy")
}

func (p *production) run(agentID, text, status string) {
	p.open("runs/new?agent=" + agentID)
	p.fill("form.fields textarea", text)
	p.click("form.fields button")
	p.await(fmt.Sprintf(`document.querySelector("#head .badge")?.dataset.status === %q`, status))
}

// Two new production nodes get to a priced run and one statement with one sign-in on each side.
//
// Requirements: O7.
func TestConsole_FirstSale(t *testing.T) {
	b, provider := open(t, chromedp.IgnoreCertErrors), vendors.Start(t, "openai")
	acme, globex := newProduction(t, b, "acme"), newProduction(t, b, "globex")
	b.awaitCount("#first-steps li:not(.is-done)", 3)
	b.review("first-steps", true)
	globex.connectModel(provider)
	b.review("backends", false)
	b.follow("Edit")
	b.review("edit-backend", false)
	b.follow("Save") // keeps the key and the tenant

	globex.open("")
	b.follow("Invite a peer")
	b.review("invite", false)
	b.follow("Create an invitation")
	b.review("invitation", false)
	invitation, fingerprint := b.text("#invitation pre"), b.text("#fingerprint pre")
	acme.open("")
	b.follow("Accept an invitation")
	b.enter("invitation", invitation, "expect_fingerprint", strings.Repeat("0", 64))
	b.follow("Pair")
	b.has("main", fingerprint, strings.Repeat("0", 64), "don't copy it from this message")
	b.review("accept-invitation", false)
	b.enter("expect_fingerprint", fingerprint)
	b.follow("Pair")
	b.has("h1", "globex")
	b.has("main", "needs your tenant’s ID", "tnt_main")

	globex.reloadUntil("", "1 of 1 reachable")
	b.awaitCount("#first-steps .is-done", 2)
	b.follow("New agent")
	b.enter("id", "agt_proof", "name", "Proofreader", "instructions", "Correct the text.")
	b.follow("Save")
	b.follow("Offer to a peer")
	b.enter("partner_tenant_id", "tnt_main", "terms.per_run_usd", "0,25", "budget.max_cost_usd", "50")
	b.follow("Offer")
	b.has("main", "must be a number")
	b.review("new-offer", false)
	b.enter("terms.per_run_usd", "0.25")
	b.follow("Offer")
	b.has("#budget", "of $50.00 per month")

	acme.reloadUntil("partners/globex", "$0.25 per run")
	b.follow("Proofreader")
	b.follow("Accept these terms")
	acme.run("agt_proof", "Their here.", "completed")
	provider.SetKey("revoked")
	acme.run("agt_proof", "Its late.", "failed")
	checkFirstSale(t, acme, globex)
	checkOtherKeys(acme, globex)
}

func checkFirstSale(t *testing.T, acme, globex *production) {
	b, statements := acme.tab, []string{}
	for side, other := range map[*production]string{acme: "globex", globex: "acme"} {
		side.reloadUntil("partners/"+other, "2 agreed")
		b.has("#statement", "$0.25")
		b.has("#failures", "Proofreader")
		b.follow("Full statements")
		statements = append(statements, b.text(".statement table")+b.text(".statement .points"))
	}
	if statements[0] != statements[1] {
		t.Errorf("got different statements, want the same:\n%s\n%s", statements[0], statements[1])
	}

	globex.open("") // the loop may have left the tab at acme
	globex.switchTo(globex.operatorKey)
	globex.reloadUntil("", "50 % of the runs")
	b.has("#revenue", "$0.25")
	b.has("#failed strong", "1")
	b.has("#load", "stk_1")
	b.lacks("main", "First steps", "agt_proof", "Proofreader", "tnt_main")
	globex.switchTo(globex.tenantKey)
	b.has("#by-buyer", "acme", "$0.25")
	b.has("#by-agent", "Proofreader", "$0.25")
	b.lacks("main", "First steps")
	globex.open("runs")
	b.enter("search", "ACME their")
	b.follow("Search")
	b.awaitCount(".runs tbody tr", 1)
	b.has(".runs", "Their here.", "acme")

	for _, page := range []string{"backends/new", "keys"} {
		b.goTo(globex.public + "/console/" + page)
		b.has("main", "admin listener", globex.base+"/console/")
	}
	acme.open("")
	b.follow("Hide")
	b.lacks("main", "First steps")
}

// checkOtherKeys checks that the keys of the tenant and of the platform each lead to the other where
// they don't suffice. globex is signed in with its tenant's key.
func checkOtherKeys(acme, globex *production) {
	b := acme.tab
	globex.open("agents/agt_proof")
	b.follow("Offer to a peer")
	b.continueAs(globex.tenantKey) // still the wrong key
	b.review("other-key", false)
	b.follow("Sign in with another key")
	b.continueAs(globex.operatorKey)
	b.has("main", "Buying tenant")

	acme.open("")
	acme.switchTo(acme.operatorKey)
	acme.open("catalog")
	b.lacks(".empty", "tnt_platform")

	acme.open("partners/globex")
	b.has("#failures", "agt_proof")
	b.follow("Open with a key of tnt_main")
	b.continueAs(acme.tenantKey)
	b.has("h1", "in use")
}

const shopAPI = `openapi: 3.0.3
info: {title: Shop, version: "1"}
paths:
  /stock:
    get: {operationId: stock, summary: "Counts <b>lamps</b>", responses: {"200": {description: ok}}}
    delete: {operationId: clear, responses: {"204": {description: ok}}}
`

// consultBoth is a model that calls the shop and the search, and answers with their results.
func consultBoth(messages []vendors.Message, _ []string) vendors.Reply {
	if n := len(messages); messages[n-1].Role == "tool" {
		return vendors.Reply{Text: messages[n-2].Text + "\n\n" + messages[n-1].Text}
	}
	return vendors.Reply{Calls: []vendors.ToolCall{
		{Name: "shop_stock", Arguments: struct{}{}},
		{Name: "search_documents", Arguments: map[string]string{"query": "shade"}},
	}}
}

// An API and a PDF become an agent, which a customer buys.
//
// Requirements: O7.
func TestConsole_SellToCustomer(t *testing.T) {
	harness.Needs(t, "pdftotext")
	b, provider := open(t, chromedp.IgnoreCertErrors), vendors.Start(t, "openai")
	provider.Play(consultBoth)
	p := newProduction(t, b, "acme")
	b.goTo(p.public + "/console/") // whose first step leads to the admin listener
	b.has("#first-steps", p.base+"/console/")
	p.connectModel(provider)
	p.importShop(t)

	p.open("documents")
	b.follow("Upload documents")
	b.attach("../../../agent/document/testdata/scanned.pdf")
	b.follow("Upload")
	b.has("main", "OCR", "Nothing was uploaded")
	b.review("upload", false)
	b.attach("../../../agent/document/testdata/lamp.pdf")
	b.follow("Upload")
	b.has("table", "lamp.pdf")
	b.review("documents", false)
	b.enter("search", "shade")
	b.follow("Search")
	b.has(".result", "lamp.pdf", "Shade 12 €")
	b.review("document-search", false)

	p.open("agents/new")
	b.enter("id", "agt_lamps", "name", "Lamp adviser", "instructions", "Advise on lamps.")
	b.click("[value='tool.shop']")
	b.click("[value='tool.search_documents']")
	b.follow("Save")
	b.follow("Sell to a customer")
	b.review("blank-customer", false)
	b.enter("customer_name", "Smith & Sons", "terms.per_run_usd", "1.51")
	b.follow("Add")
	b.awaitCount("[name=share_memory][aria-invalid=true]", 1) // the customer's runs will read the documents
	b.review("new-customer", false)
	b.click("[name=share_memory]")
	b.follow("Add")
	b.review("customer-key", false)
	b.has("#certificate", "keys/api.crt")
	key := b.text("#customer-key pre")
	urls := b.text("main .points")
	b.follow("Done")
	b.has("#access", urls, "curl --cacert api-ca.crt "+p.public+"/v1/chat/completions")
	b.follow("Set the budget")
	b.review("grant-budget", false)
	b.enter("budget.max_cost_usd", "100")
	b.follow("Save")

	b.click("form.who button")
	b.continueAs(key)
	p.run("agt_lamps", "What does a shade cost?", "completed")
	b.shows("17 in stock")
	b.shows("Shade 12 €")
	p.reloadUntil("peerings/prg_local/statements", "1 agreed run")
	p.switchTo(p.operatorKey)
	p.reloadUntil("", "1 completed")
	b.has("#ended strong", "1") // although two tenants have the run
	p.reloadUntil("customers/tnt_smith_sons", "1 agreed")
	b.has("main", "Smith & Sons", "They owe $1.51", "$1.51 of $100.00 per month")
	b.review("customer", true)
	p.raisePrice(key)
	p.switchTo(p.tenantKey)
	b.has("#by-buyer", "tnt_smith_sons", "$1.51")
	b.lacks("#by-buyer", "acme")
	p.open("documents")
	b.confirm("button.bad")
	b.shows("has no documents yet")
}

// importShop imports one of two operations, and edits the tool without entering its secret again.
func (p *production) importShop(t *testing.T) {
	const secret = "shop-secret-4711"
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Key") == secret {
			fmt.Fprint(w, "17 in stock")
		}
	}))
	t.Cleanup(shop.Close)
	file := filepath.Join(t.TempDir(), "shop.yaml")
	if err := os.WriteFile(file, []byte(shopAPI), 0o600); err != nil {
		t.Fatal(err)
	}
	p.open("tools/new")
	p.follow("REST API")
	p.attach(file)
	p.follow("Continue")
	p.has("fieldset", "GET /stock Counts <b>lamps</b>")
	p.click("[value=clear]")
	p.enter("tool_id", "my shop", "url", shop.URL, "headers", "X-Key: "+secret)
	p.follow("Import")
	p.review("import", false)
	p.enter("tool_id", "shop")
	p.follow("Import")
	p.has("main", "Imported 1 operation.")
	p.enter("description", "The shop.", "config.url", shop.URL+"/elsewhere")
	p.follow("Save")
	p.has("main", "must be entered again")
	p.enter("config.url", shop.URL)
	p.follow("Save")
	p.has("main", "Saved.")
	p.review("rest-tool", false)
	if page := eval[string](p.tab, `document.body.innerHTML`); strings.Contains(page, secret) {
		t.Errorf("got the secret in the page, want it nowhere:\n%s", page)
	}
}

// raisePrice edits the offer on the open page of its customer, who then accepts the price.
func (p *production) raisePrice(customerKey string) {
	p.follow("Edit")
	p.review("edit-offer", false)
	p.enter("terms.per_run_usd", "2")
	p.follow("Save")
	p.has("main", "$2.00 per run", "shared memory: documents", "of $100.00 per month")
	p.lacks("#sold", "at most")
	p.follow("Customers")
	p.review("customers", false)
	p.click("form.who button")
	p.continueAs(customerKey)
	p.reloadUntil("catalog/acme/agt_lamps", "price changed")
	p.follow("Accept these terms")
	p.has("h1", "in use")
}
