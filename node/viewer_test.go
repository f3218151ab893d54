package node_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tests/fake/s3server"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// marker matches what no viewer may read. Its end says where the text was put. A shorter end would
// occur by chance in the Base64 of certificates and signatures.
var marker = regexp.MustCompile(`zq9[a-z]{4,}`)

// TestViewer_SeesNoContent puts markers into a buyer's and a seller's content and secrets, and searches
// for them in every response and console page that a viewer gets.
//
// Requirements: T3.
func TestViewer_SeesNoContent(t *testing.T) {
	t.Parallel()
	acme := newProduction(t, "acme")
	globex := newProduction(t, "globex")
	acme.define()
	globex.define()
	acme.forwardTo(globex.organisation)
	acme.sell(globex.organisation)
	acme.markSettings()
	acme.markContent()
	globex.markContent()
	acme.markTrade(globex.organisation)
	acme.markUsers()

	key, err := acme.admin.IssueKey(t.Context(), "tnt_platform", client.KeyCreate{
		PrincipalID: "usr_on_call", PrincipalType: "user", Roles: []string{"platform_viewer"},
	})
	acme.must(err)

	t.Run("markers are stored", func(t *testing.T) {
		var export strings.Builder
		acme.must(acme.admin.ExportTenant(t.Context(), busyTenant, &export))
		stored := export.String() + fmt.Sprint(acme.do("GET", "/v1/admin/backends/marked", ""))

		for _, place := range strings.Fields(
			"input answer error label filename memorykey memoryvalue instruction schedule hook ruleset query body bought sold user",
		) {
			if !strings.Contains(stored, "zq9"+place) {
				t.Errorf("an administrator doesn't find the marker of %s", place)
			}
		}
	})
	t.Run("API", func(t *testing.T) { acme.readAllAs(t, key.Secret) })
	t.Run("pages of budgets", func(t *testing.T) { acme.pageBudgetsAs(t, key.Secret) })
	t.Run("same results as an administrator", func(t *testing.T) { acme.compareWithAdministrator(t, key.Secret) })
	t.Run("console", func(t *testing.T) { acme.browseAs(t, key.Secret) })
}

// markSettings stores the cluster's secrets.
func (o *organisation) markSettings() {
	o.Helper()
	models := vendors.Start(o.T, "openai")
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response, err := http.DefaultTransport.RoundTrip(&http.Request{
			Method: r.Method, URL: mustParse(models.URL).ResolveReference(&url.URL{Path: r.URL.Path}), Header: r.Header, Body: r.Body,
		})
		if err == nil {
			defer response.Body.Close()
			_, _ = io.Copy(w, response.Body)
		}
	}))
	o.do("PUT", "/v1/admin/backends/marked", fmt.Sprintf(`{"backend":{"kind":"openai","url":"%s%s?api-version=zq9query","key":%q,
		"headers":{"X-Team":"zq9header"},"model_settings":{"gpt-4o":{"extra_body":{"team":"zq9body"}}}}}`,
		gateway.URL, mustParse(models.URL).Path, models.Key))
	gateway.Close() // the backend's health now has a reason
	o.secrets = append(o.secrets, models.Key)

	s3 := httptest.NewServer(new(s3server.Bucket))
	o.Cleanup(s3.Close)
	o.do("PUT", "/v1/admin/file-bucket", s3server.Settings(s3.URL))
	o.do("PUT", "/v1/admin/backup-targets/marked", `{"backup_target":{"s3":{"endpoint":"`+gateway.URL+`","bucket":"backups",
		"access_key_id":"AKIA","secret_access_key":"zq9bucketkey","session_token":"zq9session"}}}`)
	o.do("PUT", "/v1/admin/issuers/work", `{"issuer":{"url":"`+gateway.URL+`","audiences":["a"],
		"rules":[{"name":"on-call","claims":{"groups":["sre"]},"tenant_id":"tnt_platform","roles":["platform_viewer"]}]}}`)

	invitation, err := o.admin.InvitePeer(o.Context(), "", 0)
	o.must(err)
	joining := o.do("POST", "/v1/admin/cluster/join-secrets", `{"nodes":["stk_next"]}`)
	o.secrets = append(o.secrets, invitation.Token, member(joining, "join_secret", "secret").(string))
}

func mustParse(address string) *url.URL {
	u, err := url.Parse(address)
	if err != nil {
		panic(err)
	}
	return u
}

// markContent gives the tenant marked definitions, memory, files and runs.
func (o *organisation) markContent() {
	o.Helper()
	failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "zq9error", http.StatusBadRequest)
	}))
	o.Cleanup(failing.Close)

	o.do("PUT", "/v1/tools/tool.marked", `{"tool":{"kind":"http","config":{"url":"`+failing.URL+`/zq9toolurl",
		"headers":{"Authorization":"Bearer zq9toolkey"}}}}`)
	for _, agentID := range []string{"agt_marked", "agt_far", "agt_sold"} {
		o.do("PUT", "/v1/agents/"+agentID, `{"agent":{"model_ref":"builtin/echo-1","instructions":"zq9instruction",
			"tool_ids":["tool.marked","tool.ask"]}}`)
	}
	o.do("PUT", "/v1/schedules/sch_marked",
		`{"schedule":{"cron":"0 7 1 1 *","run_request":{"agent_id":"agt_marked",`+text("zq9schedule")+`}}}`)
	o.do("PUT", "/v1/webhooks/whk_marked", `{"webhook":{"url":"`+failing.URL+`/zq9hook"}}`)
	o.do("PUT", "/v1/policy/rulesets/pol_marked", `{"ruleset":{"custom":[{"name":"code","pattern":"zq9ruleset"}]}}`)
	o.do("PUT", "/v1/memory/notes/zq9memorykey", `{"value":"zq9memoryvalue","metadata":{"by":"zq9metadata"}}`)
	_, _ = o.tenant.Do(o.Context(), client.Request{Method: "GET", Path: "/v1/memory/notes/zq9missing"}) // audited as refused

	file, err := o.tenant.CreateFile(o.Context(), "zq9filename.txt", []byte("zq9filetext"))
	o.must(err)
	o.run("agt_marked", `{"context":{"labels":{"zq9labelname":"zq9label"}},"input":{"type":"messages","messages":[
		{"role":"user","content":[{"type":"file","file_id":"`+file.ID+`"},
		{"type":"text","text":"zq9input\n/call tool.marked {\"q\":\"zq9argument\"}\n/say zq9answer"}]}]}}`, "completed", "status")
	o.run("agt_marked", `{`+text("zq9failed\n/error policy_blocked")+`}`, "failed", "status")
	o.run("agt_marked", `{`+text(`/call tool.ask {"question":"zq9question"}`)+`}`, "call", "waiting", "for")
}

// markUsers gives the tenant marked users, with budgets, conversations and a refusal.
func (o *organisation) markUsers() {
	o.Helper()
	remove := func(path string) {
		_, err := o.tenant.Do(o.Context(), client.Request{Method: "DELETE", Path: path})
		o.must(err)
	}

	const budget = `{"budget":{"per":"user","id":%q,"max_cost_usd":%d,"window":"month"}}`
	o.do("PUT", "/v1/budgets/a-zq9userfirst", fmt.Sprintf(budget, "zq9userfirst", 5))
	o.do("PUT", "/v1/budgets/each-user", fmt.Sprintf(budget, "", 5))
	o.do("PUT", "/v1/budgets/user-zq9userpoor", fmt.Sprintf(budget, "zq9userpoor", 0))
	o.do("PUT", "/v1/budgets/user-zq9usergone", fmt.Sprintf(budget, "zq9usergone", 5))
	remove("/v1/budgets/user-zq9usergone")

	const turn = `{%s,"context":{"user_id":%q,"session_id":"zq9session"},"conversation":{"id":%[2]q}}`
	for _, agentID := range []string{"agt_marked", "agt_far"} {
		for _, user := range []string{"zq9userfirst", "zq9userjane"} {
			o.run(agentID, fmt.Sprintf(turn, text("hello"), user), "completed", "status")
			remove("/v1/conversations/" + user)
		}
	}
	o.run("agt_marked", fmt.Sprintf(turn, text("hello"), "zq9userpoor"), "failed", "status")
}

// pageBudgetsAs checks that a viewer gets all rows of users, and that no cursor or filter names a user.
func (p *production) pageBudgetsAs(t *testing.T, key string) {
	viewer := p.connect(key).With(client.Call{TenantID: busyTenant})
	all, err := p.tenant.BudgetCounters("user", "").Page(t.Context(), "", 100)
	p.must(err)

	rows := 0
	for cursor := ""; rows == 0 || cursor != ""; rows++ {
		page, err := viewer.BudgetCounters("user", "zq9userjane").Page(t.Context(), cursor, 1)
		p.must(err)
		if len(page.Items) != 1 || page.Items[0].ID != "" || page.Items[0].Limit != all.Items[rows].Limit {
			t.Fatalf("row %d: got %+v, want %+v without its id", rows, page.Items, all.Items[rows])
		}
		cursor = page.Next
	}
	if rows != len(all.Items) || rows < 2 {
		t.Errorf("got %d rows, want the administrator's %d, and at least 2", rows, len(all.Items))
	}

	first, err := viewer.Budgets().Page(t.Context(), "", 1)
	p.must(err)
	position, _ := base64.RawURLEncoding.DecodeString(first.Next)
	p.checkUnmarked(t, "the first page of budgets", fmt.Appendf(position, "%+v", first.Items))

	if _, err := viewer.GetBudget(t.Context(), "a-zq9userfirst"); !fault.Is(err, fault.NotFound) {
		t.Errorf("the budget of a user: got %v, want not_found", err)
	}
}

// markTrade sends marked runs in both directions.
func (o *organisation) markTrade(peer *organisation) {
	o.Helper()
	labels := `,"context":{"labels":{"team":"zq9label"}}}`
	o.run("agt_far", `{`+text("zq9bought")+labels, "completed", "status")
	o.run("agt_far", `{`+text("zq9bought\n/error policy_blocked")+labels, "failed", "status")
	peer.run("agt_sold", `{`+text("zq9sold")+labels, "completed", "status")
	peer.run("agt_sold", `{`+text("zq9sold\n/error policy_blocked")+labels, "failed", "status")
}

// checkUnmarked fails if a text has a marker or a secret.
func (o *organisation) checkUnmarked(t *testing.T, source string, text []byte) {
	t.Helper()
	if found := marker.Find(text); found != nil {
		t.Errorf("%s shows %s:\n%.3000s", source, found, text)
	}
	for _, secret := range o.secrets {
		if secret != "sealed" && strings.Contains(string(text), secret) { // backends say that their key is sealed
			t.Errorf("%s shows the secret %s", source, secret)
		}
	}
}

// readAllAs calls every documented GET, and the POSTs that only read, about the platform and the busy tenant.
func (p *production) readAllAs(t *testing.T, key string) {
	operations, err := os.ReadFile("../api/operations.txt")
	p.must(err)

	offer := p.do("GET", "/v1/federation/offers", "")["offers"].([]any)[0]
	entry := p.do("GET", "/v1/federation/catalog", "")["entries"].([]any)[0]
	statements, err := p.admin.GetStatements(t.Context(), "globex", client.StatementQuery{})
	p.must(err)

	fill := strings.NewReplacer(
		"catalog/{organization}/{agent_id}", fmt.Sprint("catalog/globex/", member(entry, "agent_id")),
		"{offer_id}", fmt.Sprint(member(offer, "offer_id")), "/pages", "/pages?ledger_id="+statements.Statements[0].Sums.Ledger,
		"{name}", "marked", "{issuer_id}", "work", "{id}", busyTenant, "{budget_id}", "daily", "{peering_id}", "globex",
		"{organization}", "globex", "{stack_id}", "stk_globex", "{route_id}", "rte_far", "{tenant_id}", busyTenant,
		"{partner_tenant_id}", busyTenant, "{", "", "}", "",
	)
	calls := map[string]string{
		"GET /v1/admin/audit?limit=500":                             "",
		"GET /v1/admin/audit?limit=500&tenant_id=platform":          "",
		"GET /v1/admin/audit?limit=500&tenant_id=tnt_platform":      "",
		"GET /v1/admin/audit?action=memory.put":                     "",
		"GET /v1/usage?group_by=principal,agent,model,organization": "",
		"GET /v1/federation/offers?health=true":                     "",
		"POST /v1/federation/peerings/globex:check":                 "",
		"POST /v1/federation/peers/globex/stk_globex:ping":          "",
		"POST /v1/federation/routes:explain":                        `{"run_request":{"agent_id":"agt_far"}}`,
	}
	for line := range strings.Lines(string(operations)) {
		if fields := strings.Fields(line); fields[0] == "GET" {
			calls["GET "+fill.Replace(fields[1])] = ""
		}
	}

	viewer := p.connect(key).With(client.Call{TenantID: busyTenant})
	permitted := 0
	for _, call := range slices.Sorted(maps.Keys(calls)) {
		answer, err := send(t, viewer, call, calls[call])
		if fault.Is(err, fault.Forbidden) {
			continue
		}
		if err != nil {
			t.Errorf("%s: got %v, want a result to search", call, err)
			continue
		}

		permitted++
		p.checkUnmarked(t, call, answer.Body)
	}
	if permitted < 55 {
		t.Errorf("got %d permitted calls, want at least 55", permitted)
	}

	_, err = send(t, viewer, "POST /v1/federation/peerings/globex:check", `{"agent_id":"agt_far"}`)
	if !fault.Is(err, fault.Forbidden) || fault.Of(err).Details["scope"] != "platform:admin" {
		t.Errorf("a check that runs an agent: got %v, want the missing scope platform:admin", err)
	}
}

// send makes a call of the form "METHOD PATH?QUERY".
func send(t *testing.T, c *client.Client, call, body string) (*client.Answer, error) {
	method, address, _ := strings.Cut(call, " ")
	target := mustParse(address)

	request := client.Request{Method: method, Path: target.Path, Query: target.Query()}
	if body != "" {
		request.Body = json.RawMessage(body)
	}
	return c.Do(t.Context(), request)
}

// compareWithAdministrator checks that a viewer's lack of the tenant's scopes changes no diagnosis.
func (p *production) compareWithAdministrator(t *testing.T, key string) {
	viewer := p.connect(key).With(client.Call{TenantID: busyTenant})
	volatile := regexp.MustCompile(`corr_\w+|\d{4}-\d\d-\d\dT[\d:.]+Z`)

	for call, body := range map[string]string{
		"GET /v1/federation/routes": "", "GET /v1/route-stats": "", "GET /v1/run-trends": "", "GET /v1/usage": "",
		"GET /v1/federation/offers": "", "GET /v1/federation/catalog": "",
		"POST /v1/federation/routes:explain": `{"run_request":{"agent_id":"agt_far"}}`,
	} {
		read := func(c *client.Client) string {
			answer, err := send(t, c, call, body)
			p.must(err)
			return volatile.ReplaceAllString(string(answer.Body), "")
		}

		p.until(func() string { // totals may change between the two calls
			if got, want := read(viewer), read(p.tenant); got != want {
				return fmt.Sprintf("%s: got %s, want %s", call, got, want)
			}
			return ""
		})
	}
}

var (
	postedForm = regexp.MustCompile(`(?s)<form [^>]*method="post"[^>]*>.*?</form>`)
	// viewersForm matches the forms that change nothing in the cluster.
	viewersForm = regexp.MustCompile(`action="/console/(sign-out|viewed-tenant)"`)
	formButton  = regexp.MustCompile(`<button[^>]*>[^<]*`)
	formToken   = regexp.MustCompile(`name="token" value="([^"]+)`)
)

// browseAs chooses the busy tenant in the admin listener's console, and follows every link.
func (p *production) browseAs(t *testing.T, key string) {
	jar, _ := cookiejar.New(nil) // it never fails
	browser := &http.Client{Transport: p.endpoint.HTTP.Transport, Jar: jar}
	post := func(path string, values url.Values) (status int, page []byte) {
		response, err := browser.PostForm(p.adminURL+"/console/"+path, values)
		p.must(err)
		defer response.Body.Close()

		page, err = io.ReadAll(response.Body)
		p.must(err)
		return response.StatusCode, page
	}

	_, first := post("sign-in", url.Values{"key": {key}})
	token := string(formToken.FindSubmatch(first)[1])
	if status, _ := post("viewed-tenant", url.Values{"token": {token}, "tenant": {"tnt_unknown"}}); status != http.StatusNotFound {
		t.Errorf("the choice of an unknown tenant: got status %d, want 404", status)
	}
	post("viewed-tenant", url.Values{"token": {token}, "tenant": {busyTenant}})

	var visited []string
	crawlWith(t, browser, p.adminURL, key, func(address string, page []byte) {
		visited = append(visited, address)
		p.checkUnmarked(t, address, page)

		for _, form := range postedForm.FindAll(page, -1) {
			for _, button := range formButton.FindAll(form, -1) {
				if !viewersForm.Match(form) && !strings.Contains(string(button), `value="check"`) {
					t.Errorf("%s has the button %s", address, button)
				}
			}
		}
	})

	for _, page := range strings.Fields(`cluster peers partners/globex routes/rte_far offers customers/tnt_smith usage budgets/daily
		tenants/tnt_busy audit issuers/work backups/marked peerings/globex/statements peers/explain`) {
		if !slices.Contains(visited, "/console/"+page) {
			t.Errorf("no link leads to %s; got %s", page, visited)
		}
	}
}
