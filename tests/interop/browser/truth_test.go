package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// owned is a deployment of two organisations, with the console of the first one's owner.
type owned struct {
	*console
	d *harness.Deployment
}

// TestConsole_HidesNothing checks the pages that once said that all was well, showed only a part, or led nowhere.
//
// Requirements: O7.
func TestConsole_HidesNothing(t *testing.T) {
	d := harness.NewDeployment(t, suite.Binary(t))
	d.Shape = []string{"--orgs", "2", "--nodes", "1"}
	d.Up(t)

	tenant := harness.NewTenant(t, d.Admin(t), nil)
	administrator := tenant.Key
	tenant.Client = tenant.Issue(t, "usr_owner", []string{"tenant_admin", "platform_admin"}, nil)
	o := owned{signedIn(t, tenant), d}
	o.hurry()

	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"keys", func(t *testing.T) { o.keys(t, administrator) }},
		{"failing model", o.failingModel},
		{"warnings", o.warnings},
		{"records", o.records},
		{"labels", o.labels},
		{"pauses", o.pauses},
		{"payment", o.payment},
		{"audit", o.audit},
		{"usage", o.usage},
		{"conversations", o.conversations},
		{"webhooks", o.webhooks},
		{"customers", o.customers},
		{"peer as a customer", o.peerAsCustomer},
		{"forms", o.forms},
		{"attachments", o.attachments},
		{"peers", o.peers},
	} {
		t.Run(step.name, func(sub *testing.T) {
			o.t = sub
			defer func() { o.t = t }()
			o.leave()
			step.run(sub)
		})
	}
}

// cookie signs in without the browser, and returns the session's cookie.
func cookie(t *testing.T, c *harness.Client) string {
	t.Helper()
	answer := c.As("").Do(t, "POST", "/console/sign-in", url.Values{"key": {c.Key}}.Encode(),
		"Content-Type", "-", "Content-Type", "application/x-www-form-urlencoded")
	value, _, _ := strings.Cut(answer.Header.Get("Set-Cookie"), ";")
	return value
}

func (o owned) keys(t *testing.T, administrator string) {
	o.open("keys")
	if got := o.value("[name=role]"); got != "" {
		t.Errorf("got the role %q preselected, want none", got)
	}
	o.has("[name=role]", "tenant_user: a person who sees everybody’s runs")
	o.has(".facts", "0 bytes")

	o.enter("principal", "usr_twice", "role", "tenant_member", "agents", "agt_nowhere")
	eval[bool](o.tab, `document.querySelector("[value=issue]").scrollIntoView(), true`)
	o.mouse(o.centre(`document.querySelector("[value=issue]")`), 2)
	o.shows("shown only once")
	o.has("main", "aos_", "There is no agent agt_nowhere")
	o.review("new-key", false)
	if keys := o.Want(t, 200, "GET", "/v1/admin/tenants/"+o.ID+"/keys?principal_id=usr_twice", nil); keys.Str("keys.1.key_id") != "" {
		t.Errorf("got %s, want one key", keys.Body)
	}

	o.switchTo(administrator)
	o.open("keys")
	offered := eval[string](o.tab, `[...document.querySelectorAll("main form")].map(f => f.textContent + f.dataset.confirm).join()`)
	for text, want := range map[string]bool{"Save quotas": false, "Save entitlements": false, "key of usr_owner": false, "key of usr_twice": true} {
		if got := strings.Contains(offered, text); got != want {
			t.Errorf("got %q offered: %t, want %t", text, got, want)
		}
	}
	o.switchTo(o.Key)
}

func (o owned) warnings(t *testing.T) {
	everywhere := func(text string) {
		t.Helper()
		o.reloadUntil("", text)
		if out := o.d.CLI(t, "status"); !strings.Contains(out.Stderr, text) {
			t.Errorf("status: got %s, want %q", out.Stderr, text)
		}
	}
	everywhere("no backup target")

	directory := t.TempDir()
	o.open("backups/new")
	o.enter("id", "nightly", "directory", filepath.Join(o.d.Node().DataDir, "backups"))
	o.follow("Save")
	o.has("main", "Directory must be outside the node's data directory")
	o.enter("directory", directory)
	o.follow("Save")
	o.shows("read back and verified")
	o.review("backup-verified", false)
	o.runCopied(t, "")

	backend := vendors.Start(t, "openai")
	o.Root.Want(t, 201, "PUT", "/v1/admin/backends/hosted", harness.JSON(`{"backend":{"kind":"openai","url":%q,"key":%q}}`, backend.URL, backend.Key))
	defer o.Root.Want(t, 204, "DELETE", "/v1/admin/backends/hosted", nil) // or later runs would wait for it
	backend.Stop()
	o.open("backends")
	o.follow("Test")
	o.has("main", "The test call to hosted failed", "Disconnect")

	if err := os.RemoveAll(directory); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(directory, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	o.Root.Do(t, "POST", "/v1/admin/backup-targets/nightly:run", nil)

	everywhere("Backups to nightly fail")
	everywhere("The model backend hosted is unhealthy")
	o.has("#cluster", "degraded")
	o.review("overview-warnings", false)
	for _, text := range []string{"Backups to nightly fail", "The model backend hosted is unhealthy"} {
		company{Tenant: o.Tenant}.await(t, "/v1/admin/cluster", text)
	}

	o.warningsOfTenant(t)

	o.open("cluster")
	for _, notice := range eval[[]string](o.tab, `[...document.querySelectorAll("main .notice")].map(e => e.firstChild.data.trim())`) {
		everywhere(notice)
	}
}

// warningsOfTenant checks that a tenant's administrator is told only of the backend, which its runs
// may use, and that a member is told of neither the backend nor the backups.
func (o owned) warningsOfTenant(t *testing.T) {
	administrator := o.Issue(t, "usr_administrator", []string{"tenant_admin"}, nil)
	issued := o.Root.Want(t, 201, "POST", "/v1/admin/tenants/"+o.ID+"/keys",
		harness.JSON(`{"principal_id":"usr_member","roles":["tenant_member"],"agent_ids":[%q]}`, o.Agent))

	for role, reader := range map[string]*harness.Client{"administrator": administrator, "member": o.As(issued.Str("key.secret"))} {
		page := reader.As("").Do(t, "GET", "/console/", nil, "Cookie", cookie(t, reader))

		env := []string{"HOME=" + t.TempDir(), "AGENTOS_API_URL=" + o.base, "AGENTOS_KEY_FILE=" + file(t, "key", reader.Key)}
		status := harness.Command(t, soon, t.TempDir(), env, suite.Binary(t), "status")
		if status.Code != 0 {
			t.Errorf("status as %s: got %+v, want exit code 0", role, status)
		}

		for _, shown := range []string{string(page.Body), status.Stdout + status.Stderr} {
			for name, want := range map[string]bool{"hosted": reader == administrator, "nightly": false} {
				if got := strings.Contains(shown, name); got != want {
					t.Errorf("%s: got %q shown: %t, want %t, in %s", role, name, got, want, shown)
				}
			}
		}
	}
}

// download returns the body of a page of the console.
func download(t *testing.T, reader *harness.Client, path string) string {
	t.Helper()
	return string(reader.As("").Want(t, 200, "GET", "/console/"+path, nil, "Cookie", cookie(t, reader)).Body)
}

// runCopied runs the command that the page of a backup target offers, in a directory.
func (o owned) runCopied(t *testing.T, directory string) {
	t.Helper()
	command := strings.Replace(o.text("#backup .is-block pre"), "agentos", suite.Binary(t), 1)
	if out := harness.Command(t, soon, directory, nil, "sh", "-c", command); out.Code != 0 {
		t.Errorf("%s: got %+v, want exit code 0", command, out)
	}
}

func (o owned) audit(t *testing.T) {
	o.open("policies/new")
	o.has("main", "Case matters")
	o.enter("id", "pol_mine")
	o.follow("Save")
	o.confirm("[value=default]")
	o.shows("the tenant’s default")

	o.open("audit")
	o.has("main", "log of the tenant "+o.ID)
	o.lacks("main table", "not_found")
	o.open("audit?action=tenant")
	o.has("main table", "tenant.update")

	o.follow("Show the platform’s log")
	o.has("main table", "backup")
	o.follow("Verify the log")
	o.has("[role=status].notice", "of the platform", "intact")
	o.review("audit-platform", false)

	other := harness.NewTenant(t, o.Root, nil)
	other.Want(t, 201, "PUT", "/v1/agents/agt_theirs", `{"agent":{"model_ref":"tier:fast"}}`)
	o.reloadUntil("audit?log="+other.ID, "agt_theirs")
	o.has("main", "log of the tenant "+other.ID)
	o.lacks("main table", "pol_mine")

	for _, log := range []string{"platform", o.ID} {
		page := download(t, other.Client, "audit?log="+log)
		if !strings.Contains(page, "agt_theirs") || strings.Contains(page, "nightly") || strings.Contains(page, "pol_mine") {
			t.Errorf("the log %s as a tenant's administrator: got %s, want only the own tenant's", log, page)
		}
	}
}

func (o owned) usage(t *testing.T) {
	other := harness.NewTenant(t, o.Root, nil)
	prices := o.Root.Want(t, 200, "GET", "/v1/admin/prices", nil).At("prices")
	o.Root.Want(t, 200, "PUT", "/v1/admin/prices", `{"prices":{"default":{"input_usd_per_million":1,"output_usd_per_million":1},
		"models":{"builtin/echo-1":{"input_usd_per_million":10000,"output_usd_per_million":10000}}}}`) // a cent per token
	spent, _ := other.Complete(t, "hello", nil)
	o.Root.Want(t, 200, "PUT", "/v1/admin/prices", map[string]any{"prices": prices})

	const cost = "0.04" // of two tokens in each direction
	if got := fmt.Sprint(spent.At("run.usage.cost_usd")); got != cost {
		t.Errorf("got the cost %s, want %s", got, cost)
	}

	o.reloadUntil("usage?tenant="+other.ID, other.Agent)
	o.has(".head", "the tenant "+other.ID)
	o.review("usage-of-tenant", false)
	other.Want(t, 404, "GET", "/v1/usage?tenant_id="+o.ID, nil)

	o.has(".facts", "$"+cost)
	got, want := download(t, o.Client, "usage.csv?tenant="+other.ID), download(t, other.Client, "usage.csv")
	if got != want || !strings.Contains(got, cost) {
		t.Errorf("got the file %q, want the other tenant's %q, with the cost %s", got, want, cost)
	}

	o.enter("month", "2020-11")
	o.follow("Show month")
	name := eval[string](o.tab, `(link => {
		const request = new XMLHttpRequest();
		request.open("GET", link.href, false);
		request.send();
		return request.getResponseHeader("Content-Disposition");
	})(document.querySelector("a[download]"))`)
	if want := "2020-11-01-to-2020-11-30"; !strings.Contains(name, want) {
		t.Errorf("got the file %s, want %s", name, want)
	}

	o.open("usage.csv?month=2999-01")
	o.has("main", "must not be in the future", "Download CSV")

	o.PutBudget(t, "small", "user", "usr_x", 0.125)
	o.open("budgets")
	o.has("main", "$0.125")
}

func (o owned) conversations(t *testing.T) {
	o.Complete(t, "the blue cap", members(t, `{"conversation":{"id":"early"}}`))

	// The short form fills a page of the API. Only the long form makes the console poll: a search
	// examines 2,000 runs at a time, and the list of conversations 5,000.
	for range form.Pick(510, 5010) {
		o.Create(t, "/say cap, blue", nil)
	}
	search := func(path string) {
		t.Helper()
		if !form.Long() {
			o.open(path)
			return
		}

		o.open(path + "#held")
		o.checkPoll(path)
	}

	search("conversations")
	o.has("main table", "early")
	search("runs?search=" + url.QueryEscape(`"blue cap"`))
	o.awaitCount("table.runs tbody tr", 1)
}

func (o owned) webhooks(t *testing.T) {
	var status atomic.Int64
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) }))
	defer receiver.Close()

	labelled := members(t, `{"context":{"labels":{"hook":"yes"}}}`)
	status.Store(http.StatusInternalServerError)
	o.Want(t, 201, "PUT", "/v1/webhooks/whk_a", harness.JSON(`{"webhook":{"url":%q,"labels":{"hook":"yes"}}}`, receiver.URL))
	o.Complete(t, "hello", labelled)
	o.reloadUntil("webhooks", "1 delivery failing")

	o.open("webhooks/whk_a")
	status.Store(http.StatusGone)
	o.follow("Redeliver")
	o.shows("New events are held")
	o.has("h1", "paused")

	o.Complete(t, "hello", labelled)
	o.awaitCount("#deliveries tbody tr", 2)
	o.review("webhook-paused", false)
	status.Store(http.StatusNoContent)
	o.follow("Resume")
	o.text(`#deliveries [data-status="delivered"]`)
}

func (o owned) customers(t *testing.T) {
	o.Want(t, 201, "PUT", "/v1/agents/agt_sold", `{"agent":{"model_ref":"tier:fast"}}`)
	seller := *o.Tenant
	seller.Agent = "agt_sold"
	seller.Customer(t, "tnt_poor", `"budget":{"max_cost_usd":0.25,"window":"month"}`).Complete(t, "hello", nil)
	o.reloadUntil("customers/tnt_poor", "calls of agt_sold are refused")
	o.has("#sold", "budget exhausted")

	seller.Customer(t, "tnt_smith").Complete(t, "hello", nil)
	o.open("customers/tnt_smith")
	o.lacks("main", "are refused")
	o.Root.Want(t, 200, "POST", "/v1/federation/offers",
		harness.JSON(`{"offer":{"tenant_id":%q,"agent_id":"agt_sold","customer_id":"tnt_smith","terms":{"per_run_usd":2}}}`, o.ID))
	o.open("customers/tnt_smith")
	o.has("main", "calls of agt_sold are refused", "must accept the offer", "price changed")
	o.review("customer-refused", false)

	o.confirm("#sold button")
	o.shows("The offer was removed")
	administrator := o.Issue(t, "usr_seller", []string{"tenant_admin"}, nil)
	for _, reader := range []*harness.Client{o.Client, administrator} {
		page := reader.As("").Want(t, 200, "GET", "/console/customers", nil, "Cookie", cookie(t, reader))
		if !strings.Contains(string(page.Body), "tnt_smith") {
			t.Errorf("got %s, want the customer without an offer listed", page.Body)
		}
	}

	for _, name := range []string{"ООО Ромашка 24", "Аптека 24", "Müller", "Muller"} {
		o.open("offers/new-customer")
		o.enter("customer_name", name, "agent_id", "agt_sold", "terms.per_run_usd", "1")
		o.follow("Add")
		o.has("h1", "was added")
	}
}

// peerAsCustomer checks that a peer's page says which limit of its grant refuses its calls.
func (o owned) peerAsCustomer(t *testing.T) {
	o.Want(t, 201, "PUT", "/v1/agents/agt_costly", `{"agent":{"model_ref":"tier:fast"}}`)
	offer := o.Root.Want(t, 201, "POST", "/v1/federation/offers", harness.JSON(`{"offer":{"tenant_id":%q,
		"agent_id":"agt_costly","organization":"globex","partner_tenant_id":"tnt_buyer","terms":{"per_run_usd":2}}}`, o.ID))
	limit := func(fields ...string) {
		t.Helper()
		o.open("peerings/" + offer.Str("offer.peering_id") + "/budgets/tnt_buyer")
		o.enter(fields...)
		o.follow("Save")
		o.shows("The budget was saved")
	}

	limit("budget.max_cost_usd", "1")
	o.has("main", "calls of agt_costly are refused", "would exceed the grant's budget")
	o.has("#sold", "budget exhausted")

	limit("budget.max_cost_usd", "10", "max_concurrent_runs", "0")
	o.has("main", "calls of agt_costly are refused", "allows no concurrent runs")
	o.has("#sold", "grant limit")

	limit("max_concurrent_runs", "1")
	o.lacks("main", "are refused")
}

func (o owned) forms(t *testing.T) {
	for _, section := range []string{"agents", "policies"} {
		o.open(section + "/new")
		o.enter("id", "new")
		o.follow("Save")
		o.open(section)
		o.follow("new")
		o.has("main", "Delete")
	}

	runner := *o.Tenant
	runner.Agent = "new"
	run, _ := runner.Complete(t, "hello", nil)
	o.open("agents/~new")
	o.confirm("[value=delete]")
	o.await(`location.pathname === "/console/agents"`)
	o.open("runs/" + run.Str("run.run_id"))
	o.follow("Run again")
	o.has("main", "There is no such agent.", "Timeline")

	o.open("documents?namespace=HR+Docs&search=leave")
	o.has("[data-refusal]", "The namespace must be")
	if got := o.value("[name=namespace]") + o.value("[name=search]"); got != "HR Docsleave" {
		t.Errorf("got %q, want the namespace and the search kept", got)
	}

	o.open("schedules/new")
	o.enter("id", "sch_a", "cron", "@yearly")
	o.follow("Save")
	o.enter("cron", "never")
	o.follow("Save")
	o.has(".head", "Run now", "Pause")
	o.leave()

	provider := issuer.Start(t)
	o.Root.Want(t, 201, "PUT", "/v1/admin/issuers/work", harness.JSON(`{"issuer":{"url":%q,"audiences":["agentos"],
		"rules":[{"name":"staff","claims":{"groups":["staff"]},"tenant_id":%q,"roles":["tenant_user"]}]}}`, provider.URL, o.ID))
	o.open("issuers/work")
	o.fill(".card textarea", "a.secret.token")
	o.click("[data-swap=result]")
	o.text("#result .badge")
	if got := o.value(".card textarea"); got != "" {
		t.Errorf("after the try: got %q in the field, want the token removed", got)
	}
	if got := eval[float64](o.tab, `parseFloat(getComputedStyle(document.querySelector(".badge")).fontSize)`); got < 12 {
		t.Errorf("got badges of %v px, want at least 12", got)
	}

	o.open("pair/invite")
	o.follow("Create an invitation")
	o.open("partners")
	o.follow("Invitation")
	o.confirm("[value=withdraw]")
	o.shows("revoked")
}

// file writes a file, and returns its path.
func file(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func (o owned) attachments(t *testing.T) {
	o.open("runs/new")
	o.enter("agent", o.Agent, "text", "Read this.", "conversation", "reading")
	o.attach(file(t, "huge.txt", strings.Repeat("x", 18<<20)))
	o.follow("Start")
	o.has("[data-refusal]", "at most 16 MiB")

	o.attach(documentSamples + "clauses.docx")
	o.enter("agent", "agt_missing")
	o.follow("Start")
	o.has(".attached", ".docx")
	o.review("attachments", false)

	o.enter("agent", o.Agent)
	o.click("[name=attached]")
	o.attach(file(t, "notes.txt", "lamp 12"))
	o.follow("Start")
	o.shows("completed")
	o.has("main", "Read this.")

	o.open("conversations/reading")
	o.enter("text", "And this.")
	o.attach(file(t, "more.txt", "desk 40"))
	o.follow("Send")
	o.awaitCount(".chat .tag", 2)
}

func (o owned) peers(t *testing.T) {
	buyer := o.d.Client(o.d.Key(t, "tnt_demo", "tenant_admin"))
	o.switchTo(buyer.Key)
	o.reloadUntil("catalog", "Translator")

	route := buyer.Want(t, 200, "POST", "/v1/federation/catalog/globex/agt_globex_translator_v1:use", `{"use":{}}`).Str("used.route.route_id")
	o.open("routes/" + route)
	o.enter("targets.0.weight", "0", "new_target.name", "local")
	o.follow("Save")
	o.open("catalog/globex/agt_globex_translator_v1")
	o.follow("Accept these terms")
	o.has("main", "globex is a fallback")

	o.open("peers")
	subtitle := o.centre(`[...document.querySelectorAll(".map.is-wide .subtitle")].at(-1)`)
	o.mouse(subtitle, 1)
	o.await(`location.pathname === "/console/partners/globex"`)

	o.open("peers/globex")
	o.has("h1", "usable")
	o.Root.Want(t, 200, "POST", "/v1/federation/peerings/globex:suspend", nil)
	o.text(`h1 [data-status="suspended"]`)

	o.open("catalog")
	o.has("main", "agt_globex_translator_v1", "The peering with globex is suspended")
	o.review("catalog-suspended", false)
	for _, path := range []string{"catalog/globex/agt_globex_translator_v1", "partners/globex", "routes/rte_globex_summarizer", ""} {
		o.open(path)
		o.has("main", "suspended")
		o.lacks("main", "unreachable")
	}
	if out := o.d.CLI(t, "status"); !strings.Contains(out.Stderr, "The peer globex: suspended") {
		t.Errorf("status: got %s, want the suspended peer", out.Stderr)
	}
}

// A PDF is converted by the real pdftotext, and found by a search.
func TestConsole_UploadsPDF(t *testing.T) {
	harness.Needs(t, "pdftotext")
	const text = "BT /F 12 Tf 72 700 Td (Lamps are returned within thirty days.) Tj ET"
	pdf := "%PDF-1.4\n1 0 obj\n<</Type/Catalog/Pages 2 0 R>>\nendobj\n" +
		"2 0 obj\n<</Type/Pages/Count 1/Kids[3 0 R]/MediaBox[0 0 612 792]" +
		"/Resources<</Font<</F<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>>>>>>>\nendobj\n" +
		"3 0 obj\n<</Type/Page/Parent 2 0 R/Contents 4 0 R>>\nendobj\n" +
		fmt.Sprintf("4 0 obj\n<</Length %d>>\nstream\n%s\nendstream\nendobj\n", len(text), text) +
		"trailer\n<</Root 1 0 R>>\n%%EOF\n"

	c := openConsole(t)
	c.open("documents/new")
	c.attach(file(t, "returns.pdf", pdf))
	c.follow("Upload")
	c.has("main", "1 written", "returns.pdf")
	c.reloadUntil("documents?search=lamps", "within thirty days")
}

// The form makes a target at a real S3 server, an edit keeps its secret, and the offered command works as copied.
func TestConsole_BacksUpToS3(t *testing.T) {
	form.RequireLong(t) // the server takes ten seconds and more to start
	s3 := harness.NewS3(t, &starter)
	d := suite.Shared(t)
	o := owned{signedIn(t, &harness.Tenant{Client: d.Admin(t)}), d}
	o.hurry()
	defer o.Do(t, "DELETE", "/v1/admin/backup-targets/bucket", nil)

	o.open("backups/new?kind=s3")
	o.enter("id", "bucket", "s3.endpoint", s3.Endpoint, "s3.bucket", s3.Bucket, "s3.prefix", "acme/",
		"s3.access_key_id", s3.Access, "s3.secret_access_key", harness.S3Secret)
	o.review("backup-s3", false)
	o.follow("Save")
	o.shows("read back and verified")

	first := o.text("#backup .copyable")
	o.enter("keep_last", "3")
	o.follow("Save")
	if !harness.Poll(soon, 300*time.Millisecond, func() bool {
		o.follow("Back up now") // a backup's name has the second in which it began
		return o.text("#backup .copyable") != first
	}) {
		t.Fatalf("got %s, want a second backup", o.text("#backup"))
	}

	o.runCopied(t, filepath.Dir(s3.SecretFile))
	if strings.Contains(eval[string](o.tab, `document.body.innerHTML`), harness.S3Secret) {
		t.Error("got the secret access key in the page, want it never shown")
	}
}
