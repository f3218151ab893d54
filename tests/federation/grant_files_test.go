package federation_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// salesFiles is a market whose seller keeps its grants in a directory.
type salesFiles struct {
	*market
	dir string
	// job has the narrowed key that the guide gives to CI.
	job *harness.Client
}

func newSalesFiles(t *testing.T, c *couple) *salesFiles {
	t.Helper()
	s := &salesFiles{market: c.market(t), dir: t.TempDir()}
	s.job = jobKey(t, s.seller)
	putAgent(t, s.seller, "agt_x", offeredAgent{Instructions: "Answer."})
	putAgent(t, s.seller, "agt_y", offeredAgent{Instructions: "Answer."})
	return s
}

func jobKey(t *testing.T, tn *harness.Tenant) *harness.Client {
	t.Helper()
	var scopes []string
	for _, flag := range regexp.MustCompile(`--scope (\S+)`).FindAllStringSubmatch(pricesGuide(t), -1) {
		scopes = append(scopes, flag[1])
	}
	return tn.Issue(t, "svc_ci", []string{"platform_admin"}, scopes)
}

func pricesGuide(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/how-to/prices-in-git.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func (s *salesFiles) id() string   { return "acme/" + s.buyer.ID }
func (s *salesFiles) path() string { return "/v1/federation/grants/" + s.id() }

func (s *salesFiles) writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// define writes the buyer's grant. fields are in YAML's flow style.
func (s *salesFiles) define(t *testing.T, fields string) {
	t.Helper()
	s.writeFile(t, "grant.yaml", fmt.Sprintf("grant: {grant_id: %s, %s}\n", s.id(), fields))
}

// run runs apply or diff on the directory with the job's key, and returns its output with single spaces.
func (s *salesFiles) run(t *testing.T, code int, line string) string {
	t.Helper()
	return operate(t, s.globex.Nodes[0], s.job.Key, code, append(strings.Fields(line), "-f", s.dir, "--set", "sales")...)
}

// administer runs a command of the seller's operator for the selling tenant.
func (s *salesFiles) administer(t *testing.T, format string, args ...any) {
	t.Helper()
	line := strings.Fields(fmt.Sprintf(format, args...))
	operate(t, s.globex.Nodes[0], s.globex.AdminKey(t), 0, append(line, "--tenant", s.seller.ID)...)
}

// audited returns the records of the seller's audit log and of the platform's.
func (s *salesFiles) audited(t *testing.T) string {
	t.Helper()
	own := s.seller.Want(t, 200, "GET", "/v1/admin/audit?limit=500", nil)
	platform := s.seller.Root.Want(t, 200, "GET", "/v1/admin/audit?limit=500&tenant_id=platform", nil)
	return fmt.Sprint(own.At("records"), platform.At("records"))
}

// TestGrantFiles keeps a seller's side in files. The subtests share one peering, so they run in turn.
//
// Requirements: P11.
func TestGrantFiles(t *testing.T) {
	t.Parallel()
	c := pairUp(t, 1)

	for _, part := range []struct {
		name string
		test func(*salesFiles, *testing.T)
	}{
		{"guide", (*salesFiles).followGuide},
		{"export", (*salesFiles).exportEveryForm},
		{"new cluster", (*salesFiles).moveToNewCluster},
		{"under load", (*salesFiles).applyUnderLoad},
		{"concurrent edit", (*salesFiles).conflictWithEdit},
		{"rights", (*salesFiles).stayInTenant},
		{"old files", (*salesFiles).warnOfOldFiles},
		{"paused buyer", (*salesFiles).keepPriceOfPausedBuyer},
		{"stops", (*salesFiles).keepStops},
		{"pause and memory", (*salesFiles).keepMemoryOverPause},
		{"withdrawal", (*salesFiles).withdrawOnlyOffer},
		{"inactive agent", (*salesFiles).keepInactiveAgent},
		{"blanks", (*salesFiles).refuseBlanks},
		{"contacts", (*salesFiles).reviewContacts},
		{"all agents", (*salesFiles).sellUnderAllAgents},
		{"memory", (*salesFiles).consentToMemory},
		{"prune", (*salesFiles).prune},
		{"bad input", (*salesFiles).refuseBadInput}, // last: it revokes the peering
	} {
		t.Run(part.name, func(t *testing.T) { part.test(newSalesFiles(t, c), t) })
	}
}

// followGuide applies the guide's file, and then its change of price.
func (s *salesFiles) followGuide(t *testing.T) {
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(pricesGuide(t), 2)
	from := time.Now().AddDate(0, 2, 0).Format(time.DateOnly)
	ours := strings.NewReplacer("acme/tnt_sales", s.id(), "agt_summarizer", "agt_x", "2027-03-01", from)

	s.writeFile(t, "grant.yaml", ours.Replace(blocks[0][1]))
	mentions(t, s.run(t, 0, "apply --strict"), "created grant "+s.id())
	s.offers(t, true, "use", "globex/agt_x")
	s.buy(t)

	s.writeFile(t, "grant.yaml", ours.Replace(blocks[0][1]+blocks[1][1]))
	mentions(t, s.run(t, 0, "diff --strict"), "update grant "+s.id(),
		"+ offers.agt_x.announced.from: \""+from+"\" + offers.agt_x.announced.terms.per_run_usd: 0.03")
	s.run(t, 0, "apply --strict")
	s.buy(t)

	before := s.audited(t)
	mentions(t, s.run(t, 0, "apply --strict"), "0 created, 0 updated, 0 deleted, 1 unchanged")
	stored := s.job.Want(t, 200, "GET", s.path(), nil)
	s.job.Want(t, 200, "PUT", s.path(), map[string]any{"grant": stored.At("grant")})
	if after := s.audited(t); after != before || !strings.Contains(after, "grant.put") {
		t.Errorf("an unchanged apply and put have changed the audit logs from\n%s\nto\n%s", before, after)
	}
}

// exportEveryForm makes grants with each of the commands, and compares them with their export.
func (s *salesFiles) exportEveryForm(t *testing.T) {
	s.seller.Want(t, 201, "PUT", "/v1/agents/agt_shared", harness.JSON(sharingAgent, "agent"))
	s.seller.Want(t, 201, "PUT", "/v1/agents/agt_private", harness.JSON(sharingAgent, "partner"))

	for _, line := range []string{
		"offers put agt_x --to acme/tnt_a --per-run 0.02 --budget 500/month --max-run-cost 1 --repeatable",
		"offers put agt_y --to acme/tnt_a --per-million-in 3 --per-million-out 15 --cap 0.5 --journal full --listed",
		"offers put agt_private --to acme/tnt_a --stream --fixed-schema=false",
		"offers put agt_shared --to acme/tnt_b --per-run 1 --share-memory",
		"offers put agt_shared --to acme/tnt_b --per-run 2 --from 2099-03-01",
		"offers put --tool tool.echo --to acme/tnt_b --per-run 0.001",
		"offers put agt_x --to acme/tnt_narrowed --per-run 0.02 --journal full",
		"offers put agt_y --to acme/tnt_narrowed --per-run 0.02",
		"grants put acme/tnt_narrowed --agents agt_x --journal withheld --scopes runs:create,runs:read --max-class internal",
		"grants put acme/.hidden --agents agt_later,agt_other --max-runs 3 --journal full",
		"offers put agt_x --to-customer tnt_shop --per-run 0.02",
	} {
		s.administer(t, "%s", line)
	}

	all, _ := s.grants(t)
	exports, _ := json.Marshal(append(all,
		exportedGrant{TenantID: "tnt_models", LocalTenantID: s.seller.ID, Scopes: []string{"models:list", "models:invoke"}, Agents: []string{"*"}},
		exportedGrant{TenantID: "tnt_nothing", LocalTenantID: s.seller.ID, Scopes: []string{}},
	))
	file := filepath.Join(t.TempDir(), "exports.json")
	if err := os.WriteFile(file, fmt.Appendf(nil, `{"exports":%s}`, exports), 0o600); err != nil {
		t.Fatal(err)
	}
	operate(t, s.globex.Nodes[0], s.globex.AdminKey(t), 0, "peerings", "exports", "acme", "--file", file)

	soon := time.Now().Add(3 * time.Second).UTC()
	s.seller.Root.Want(t, 200, "POST", "/v1/federation/offers", harness.JSON(
		`{"offer":{"tenant_id":%q,"agent_id":"agt_x","organization":"acme","partner_tenant_id":"tnt_a","terms":{"per_run_usd":0.03},"from":%q}}`,
		s.seller.ID, soon.Format(time.RFC3339Nano)))

	// Reading needs no more than a tenant administrator's key.
	asSeller := func(args ...string) string { return operate(t, s.globex.Nodes[0], s.seller.Key, 0, args...) }
	mentions(t, asSeller("export", s.dir), "grants/acme/tnt_a.yaml", "grants/acme/_.hidden.yaml", "grants/acme/tnt_models.yaml",
		"offers to customers and departments are not exported (1)")
	asSeller("diff", "-f", s.dir, "--exit-code")

	text, _ := os.ReadFile(filepath.Join(s.dir, "grants/acme/tnt_b.yaml"))
	const want = "grant: grant_id: acme/tnt_b offers: - agent_id: agt_shared terms: per_run_usd: 1 announced: from: \"2099-03-01\" " +
		"terms: per_run_usd: 2 shared_namespaces: - kv.agent.agt_shared - agent_id: agt_tool_echo terms: per_run_usd: 0.001"
	if got := strings.Join(strings.Fields(string(text)), " "); got != want {
		t.Errorf("got the file\n%s\nwant\n%s", got, want)
	}

	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		return s.seller.Want(t, 200, "GET", "/v1/federation/grants/acme/tnt_a", nil).At("grant.offers.1.announced") == nil
	}) {
		t.Fatal("the announced price never takes effect")
	}
	asSeller("diff", "-f", s.dir, "--exit-code")

	mentions(t, s.run(t, 0, "apply"), "updated grant acme/tnt_a") // it joins the set
	s.run(t, 0, "diff --prune --exit-code")
}

// sharingAgent takes the owner of the agent's memory.
const sharingAgent = `{"agent":{"tool_ids":["tool.kv.get","tool.kv.put"],"memory_owner":%q}}`

// moveToNewCluster applies an export to another seller, and compares what the buyer sees and pays.
func (s *salesFiles) moveToNewCluster(t *testing.T) {
	s.administer(t, "grants put acme/zz_free --agents agt_x") // its file is applied after that of the offer
	s.add(t, true, "agt_x", "--per-run", "0.02", "--per-million-in", "3", "--per-million-out", "15", "--budget", "5/day")
	s.add(t, true, "agt_x", "--per-run", "0.04", "--per-million-in", "3", "--per-million-out", "15", "--from", "2099-03-01")
	operate(t, s.globex.Nodes[0], s.seller.Key, 0, "export", s.dir)
	operate(t, s.globex.Nodes[0], s.seller.Key, 0, "diff", "-f", s.dir, "--exit-code")

	initech := newFirm(t, "initech", 1)
	invite(t, s.acme.Admin(t, 0), initech.admin)
	job := jobKey(t, harness.NewTenant(t, initech.admin, nil))
	mentions(t, initech.runsAs(job.Key, 0, "apply", "-f", s.dir, "--strict"), "created agent agt_x", "created grant "+s.id(),
		"created grant acme/zz_free")

	var sales [2]string
	for i, seller := range []string{"globex", "initech"} {
		harness.Poll(bound, 50*time.Millisecond, func() bool {
			return s.buyer.Do(t, "GET", "/v1/federation/catalog/"+seller+"/agt_x", nil).Status == 200
		})
		used := s.buyer.Want(t, 200, "POST", "/v1/federation/catalog/"+seller+"/agt_x:use", nil)
		run := s.ask(t, "agt_x", "/say hello")
		s.buyer.Want(t, 204, "DELETE", "/v1/federation/routes/"+used.Str("used.route.route_id"), nil)

		sales[i] = fmt.Sprint(used.At("used.entry.terms"), used.At("used.entry.announced"), used.At("used.entry.journal"),
			run.At("run.status"), run.At("run.usage"))
	}
	if sales[0] != sales[1] || !strings.Contains(sales[0], "cost_usd:0.02") {
		t.Errorf("the first seller has %s, and the second %s", sales[0], sales[1])
	}

	first := s.job.Want(t, 200, "GET", s.path(), nil).At("grant.quotas")
	if second := job.Want(t, 200, "GET", s.path(), nil).At("grant.quotas"); fmt.Sprint(second) != fmt.Sprint(first) {
		t.Errorf("got the quotas %v, want %v", second, first)
	}
}

// applyUnderLoad creates and changes a grant while its buyer sends runs. Every run that completes must
// have paid, and the budget must hold.
func (s *salesFiles) applyUnderLoad(t *testing.T) {
	const (
		budget = "quotas: {budget: {max_cost_usd: 0.2, window: month, lower_cap: false}}, "
		offer  = "{agent_id: agt_x, terms: {per_run_usd: 0.02}}"
	)
	s.buyer.Want(t, 201, "PUT", "/v1/federation/routes/rte_x", harness.JSON(
		`{"route":{"match":{"agent_id":"agt_x"},"on_failure":"none","targets":[{"organization":"globex","terms":{"per_run_usd":0.02}}]}}`))

	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	for range 2 {
		load.Go(func() {
			harness.Poll(5*bound, 40*time.Millisecond, func() bool {
				_, _ = s.buyer.Try(context.Background(), "POST", "/v1/agents/agt_x/runs", harness.Question("/say hello"), "Prefer", "wait=20")
				return ctx.Err() != nil
			})
		})
	}
	defer load.Wait()
	defer stop()

	sold := func() map[string]int { return runsOf(t, s.seller.Client) }
	s.define(t, budget+"offers: ["+offer+"]")
	s.run(t, 0, "apply")
	harness.Poll(bound, 20*time.Millisecond, func() bool { return len(sold()) > 0 })

	for _, fields := range []string{
		"offers: [{agent_id: agt_y, terms: {}}, " + offer + "]", // the omitted budget stays
		budget + "offers: [{agent_id: agt_y, terms: {}}]",
		"offers: [" + offer + "]",
	} {
		s.define(t, fields)
		s.run(t, 0, "apply --prune --yes-really")
	}

	harness.Poll(bound, 50*time.Millisecond, func() bool { return len(sold()) >= 10 })
	stop()
	load.Wait()

	paid := 0
	for runID := range runsOf(t, s.buyer.Client) {
		a := await(t, s.buyer.Client, runID, final)
		if a.Str("run.status") != "completed" {
			continue
		}
		paid++
		if a.At("run.usage.cost_usd") != json.Number("0.02") {
			t.Errorf("a run has not paid: %s", a.Body)
		}
	}
	if taken := len(sold()); paid == 0 || taken != 10 {
		t.Errorf("the seller has taken %d runs, of which %d were paid; want the 10 that the budget allows", taken, paid)
	}
}

// conflictWithEdit puts an offer between the plan and the write of an apply.
func (s *salesFiles) conflictWithEdit(t *testing.T) {
	s.define(t, "offers: [{agent_id: agt_x, terms: {per_run_usd: 0.02}}]")
	s.run(t, 0, "apply")
	s.define(t, "offers: [{agent_id: agt_x, terms: {per_run_usd: 0.03}}]")

	applyAround := func(partnerID string) harness.Outcome {
		node, _ := url.Parse(s.job.Base)
		proxy := httputil.NewSingleHostReverseProxy(node)
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut {
				_, _ = s.seller.Root.Try(r.Context(), "POST", "/v1/federation/offers", harness.JSON(
					`{"offer":{"tenant_id":%q,"agent_id":"agt_x","organization":"acme","partner_tenant_id":%q,"terms":{"per_run_usd":0.05}}}`,
					s.seller.ID, partnerID))
			}
			proxy.ServeHTTP(w, r)
		}))
		defer front.Close()
		return tryOperate(t, s.globex.Nodes[0], s.job.Key, "--api-url", front.URL, "apply", "-f", s.dir, "--set", "sales")
	}
	price := func() any { return s.job.Want(t, 200, "GET", s.path(), nil).At("grant.offers.0.terms.per_run_usd") }

	if out := applyAround(s.buyer.ID); out.Code != 5 || price() != json.Number("0.05") {
		t.Errorf("after an edit of the same grant: got the price %v and %+v, want 0.05 and exit code 5", price(), out)
	}
	if out := applyAround("tnt_bystander"); out.Code != 0 || price() != json.Number("0.03") {
		t.Errorf("after an edit of another grant: got the price %v and %+v, want 0.03 and exit code 0", price(), out)
	}
}

// stayInTenant tries what the job's key, and a tenant administrator's, must not do.
func (s *salesFiles) stayInTenant(t *testing.T) {
	other := newSalesFiles(t, s.couple)
	other.add(t, true, "agt_x", "--per-run", "0.02")
	before := other.job.Want(t, 200, "GET", other.path(), nil).Str("grant.etag")
	grant := harness.JSON(`{"grant":{"offers":[{"agent_id":"agt_x","terms":{}}]}}`)

	onlyGrants := s.seller.Issue(t, "svc_grants", []string{"platform_admin"}, []string{"grants:write"})
	for _, c := range []*harness.Client{s.job, onlyGrants} {
		c.Want(t, 404, "GET", other.path(), nil)
		c.Want(t, 404, "DELETE", other.path(), nil)
		c.Want(t, 409, "PUT", other.path(), grant)
		c.Want(t, 403, "PUT", other.path(), grant, "X-Tenant-Id", other.seller.ID)
		c.Want(t, 403, "PUT", s.path(), harness.JSON(`{"grant":{"tenant_id":%q}}`, other.seller.ID))
		c.Want(t, 403, "PUT", "/v1/federation/peerings/acme/exports", harness.JSON(`{"exports":[]}`))
		c.Want(t, 403, "DELETE", "/v1/federation/peerings/acme", nil)
		c.Want(t, 403, "POST", "/v1/federation/peerings", harness.JSON(`{}`))
		c.Want(t, 403, "POST", "/v1/admin/backup", nil)
		c.Want(t, 403, "POST", "/v1/admin/tenants/"+s.seller.ID+"/keys", harness.JSON(`{"principal_id":"svc_x","roles":["platform_admin"]}`))

		if listed := c.Want(t, 200, "GET", "/v1/federation/grants", nil); listed.At("grants.0") != nil {
			t.Errorf("got another tenant's grants: %s", listed.Body)
		}
	}
	if after := other.job.Want(t, 200, "GET", other.path(), nil).Str("grant.etag"); after != before {
		t.Errorf("the other tenant's grant has changed from %s to %s", before, after)
	}

	// A tenant administrator can't tell another tenant's grant from none, and can't write any.
	s.seller.Want(t, 403, "POST", other.path()+":plan", grant)
	s.seller.Want(t, 403, "POST", s.path()+":plan", grant)
	onlyGrants.Want(t, 201, "PUT", s.path(), grant)

	s.define(t, "offers: [{agent_id: agt_x, terms: {per_run_usd: 1}}]")
	s.writeFile(t, "agent.yaml", "agent: {agent_id: agt_new}")
	mentions(t, operate(t, s.globex.Nodes[0], s.seller.Key, 4, "apply", "-f", s.dir), "requires the scope grants:write")
	s.seller.Want(t, 404, "GET", "/v1/agents/agt_new", nil)

	viewer := s.seller.Issue(t, "usr_on_call", []string{"platform_viewer"}, nil)
	viewer.Want(t, 200, "GET", other.path(), nil, "X-Tenant-Id", other.seller.ID)
}

// warnOfOldFiles checks what stops --strict, and what doesn't.
func (s *salesFiles) warnOfOldFiles(t *testing.T) {
	const announced = "announced: {from: 2099-03-01, terms: {per_run_usd: 0.03}}"
	s.define(t, "quotas: {budget: {max_cost_usd: 5, window: day}}, offers: [{agent_id: agt_x, terms: {per_run_usd: 0.02}, "+announced+"}]")
	s.run(t, 0, "apply --strict")

	const unchanged = "offers: [{agent_id: agt_x, terms: {per_run_usd: 0.02}, " + announced + "}]"
	for _, row := range []struct {
		fields string
		code   int
		want   string
	}{
		{unchanged, 0, "1 unchanged"},
		{"quotas: {budget: null}, " + unchanged, 2, "removes the grant's budget"},
		{"offers: [{agent_id: agt_x, terms: {per_run_usd: 0.01}, " + announced + "}]", 2, "lowers the price of agt_x from $0.02"},
		{"offers: [{agent_id: agt_x, terms: {per_run_usd: 0.02}}]", 2, "cancels the announced price of agt_x"},
		{"offers: [{agent_id: agt_x, terms: {per_run_usd: 0.03}}]", 0, "rises at once"},
		{strings.Replace(unchanged, "2099-03", "2099-04", 1), 2, "postpones the price rise of agt_x"},
		{strings.Replace(unchanged, "2099-03", "2099-02", 1), 0, "2099-02-01"},
		{"scopes: [runs:read], " + unchanged, 2, "grant.scopes lacks runs:create"},
		{"agents: [agt_x]", 2, "makes agt_x free"},
		{"agents: ['*'], " + unchanged, 0, `+ agents: ["*"]`},
		{"agents: ['*']", 5, "Cannot withdraw the offer of agt_x"},
	} {
		s.define(t, row.fields)
		mentions(t, s.run(t, row.code, "diff --strict --prune"), row.want)
	}
}

// keepPriceOfPausedBuyer checks that an offer which isn't on sale at present doesn't become free unnoticed.
func (s *salesFiles) keepPriceOfPausedBuyer(t *testing.T) {
	s.define(t, "offers: [{agent_id: agt_x, terms: {per_run_usd: 0.02}}, "+
		"{agent_id: agt_y, terms: {}, announced: {from: 2099-03-01, terms: {per_run_usd: 1}}}]")
	s.run(t, 0, "apply --strict")
	s.administer(t, "grants put %s --agents agt_x --scopes runs:read", s.id())

	exported := t.TempDir()
	operate(t, s.globex.Nodes[0], s.job.Key, 0, "export", exported)
	operate(t, s.globex.Nodes[0], s.job.Key, 0, "diff", "-f", exported, "--exit-code")
	text, _ := os.ReadFile(filepath.Join(exported, "grants", s.id()+".yaml"))
	if !strings.Contains(string(text), "per_run_usd: 0.02") || strings.Contains(string(text), "agents:") {
		t.Errorf("want agt_x with its price, and no free agents:\n%s", text)
	}

	s.define(t, "agents: [agt_x, agt_y]")
	mentions(t, s.run(t, 2, "apply --prune --yes-really --strict"), "makes agt_x free", "makes agt_y free")
}

// sellUnderAllAgents checks that a grant for all agents gives away no agent that has a price.
func (s *salesFiles) sellUnderAllAgents(t *testing.T) {
	const offer = "offers: [{agent_id: agt_x, terms: {per_run_usd: 1}}"
	s.define(t, "agents: ['*'], "+offer+"]")
	s.run(t, 0, "apply")

	s.writeFile(t, "agent.yaml", "agent: {agent_id: agt_new}")
	s.define(t, "agents: ['*'], "+offer+", {agent_id: agt_new, terms: {per_run_usd: 1}}]")
	mentions(t, s.run(t, 5, "apply"), "Cannot create and offer agt_new together")
	s.seller.Want(t, 404, "GET", "/v1/agents/agt_new", nil)

	s.define(t, "agents: ['*'], "+offer+", {agent_id: agt_new, terms: {}}]")
	s.run(t, 0, "diff")

	const free = "/v1/federation/grants/acme/tnt_free"
	s.job.Want(t, 409, "PUT", free, harness.JSON(`{"grant":{"agents":["agt_x"]}}`))
	s.define(t, "offers: [{agent_id: agt_x, terms: {per_run_usd: 1}, keep_grant: true}]")
	s.run(t, 0, "apply")
	s.job.Want(t, 201, "PUT", free, harness.JSON(`{"grant":{"agents":["agt_x"]}}`))
}

// consentToMemory checks that a file consents only to the namespaces that it names.
func (s *salesFiles) consentToMemory(t *testing.T) {
	const agent = "agent: {agent_id: agt_notes, tool_ids: [tool.kv.get, tool.kv.put], memory_owner: %s}"
	s.writeFile(t, "agent.yaml", fmt.Sprintf(agent, "partner"))
	s.define(t, "offers: [{agent_id: agt_notes, terms: {}}]")
	s.run(t, 0, "apply --strict")

	s.offers(t, true, "use", "globex/agt_notes")
	remember := func(key string) {
		t.Helper()
		completes(t, s.buyer, s.buyer.Ask(t, "agt_notes", fmt.Sprintf(`/call tool.kv.put {"key":%q,"value":1}`, key)), "ok")
	}
	remember("private")

	s.writeFile(t, "agent.yaml", fmt.Sprintf(agent, "agent"))
	mentions(t, s.run(t, 5, "apply"), "kv.agent.agt_notes", "shared_namespaces")

	s.define(t, "offers: [{agent_id: agt_notes, terms: {}, shared_namespaces: [kv.agent.agt_notes]}]")
	s.run(t, 0, "apply")
	s.run(t, 0, "diff --exit-code")
	remember("shared")
	s.seller.Want(t, 200, "GET", "/v1/memory/kv.agent.agt_notes/shared", nil)

	s.seller.Want(t, 200, "PUT", "/v1/agents/agt_notes", harness.JSON(sharingAgent, "tenant"))
	s.writeFile(t, "agent.yaml", fmt.Sprintf(agent, "tenant"))
	mentions(t, s.run(t, 5, "diff"), "memory of other runs in kv.")
}

// prune withdraws an offer with its agent, and then the grant.
func (s *salesFiles) prune(t *testing.T) {
	s.writeFile(t, "agent.yaml", "agent: {agent_id: agt_new}\n---\nagent: {agent_id: agt_stays}")
	s.define(t, "offers: [{agent_id: agt_new, terms: {per_run_usd: 1}}, {agent_id: agt_x, terms: {per_run_usd: 0.02}}]")
	s.run(t, 0, "apply --strict")
	s.administer(t, "offers put agt_x --to acme/tnt_by_hand --per-run 1")
	s.offers(t, true, "use", "globex/agt_x")
	runID := s.buy(t)

	s.writeFile(t, "agent.yaml", "agent: {agent_id: agt_stays}")
	mentions(t, s.run(t, 5, "diff --prune"), "agent agt_new can't be pruned, because grant "+s.id()+" refers to it")

	s.define(t, "offers: [{agent_id: agt_x, terms: {per_run_usd: 0.02}}]")
	mentions(t, s.run(t, 5, "apply"), "lacks the offer of agt_new", "--prune")
	mentions(t, s.run(t, 0, "apply --prune --yes-really"), "updated grant "+s.id(), "deleted agent agt_new")

	s.writeFile(t, "grant.yaml", "agent: {agent_id: agt_other}")
	mentions(t, s.run(t, 0, "apply --prune --yes-really"), "deleted grant "+s.id())
	left := s.seller.Want(t, 200, "GET", "/v1/federation/offers", nil)
	if left.Str("offers.0.partner_tenant_id") != "tnt_by_hand" || left.At("offers.1") != nil {
		t.Errorf("want only the offer that no file has made: %s", left.Body)
	}
	signedLine(t, s.seller, runID, "agreed", 20_000_000)

	// A grant that is deleted and made again by hand belongs to no set.
	s.define(t, "agents: [agt_stays]")
	s.run(t, 0, "apply")
	s.administer(t, "grants delete %s", s.id())
	s.administer(t, "grants put %s --agents agt_stays", s.id())
	if stored := s.job.Want(t, 200, "GET", s.path(), nil); stored.At("grant.managed_by") != nil {
		t.Errorf("want no set: %s", stored.Body)
	}
}

// refuseBadInput checks that each mistake is refused before any write, and that the error says where it is.
func (s *salesFiles) refuseBadInput(t *testing.T) {
	other := newSalesFiles(t, s.couple)
	other.add(t, true, "agt_x", "--per-run", "0.02")
	s.administer(t, "offers put agt_y --to acme/tnt_priced --per-run 1")
	s.writeFile(t, "agent.yaml", "agent: {agent_id: agt_new}")

	offer := func(fields string) string { return "offers:\n    - agent_id: agt_x\n      " + fields }
	for _, row := range []struct {
		id, fields string
		code       int
		want       string
	}{
		{s.id(), offer("listed: true"), 2, "offers[0].terms is required"},
		{s.id(), offer("terms: {per_run_usd: $0.02}"), 2, "per_run_usd"},
		{s.id(), offer("terms: {per_run_usd: 0,02}"), 2, "terms"},
		{s.id(), offer("terms:\n        per_run_usd: 0,02"), 2, "per_run_usd"},
		{s.id(), offer("terms: {per_run_usd: -1}"), 2, "per_run_usd"},
		{s.id(), offer("terms: {per_run: 1}"), 2, "per_run"},
		{s.id(), offer("terms: {per_run_usd: 2, cap_usd: 1}"), 2, "offers[0].terms"},
		{s.id(), offer("terms: {}\n      share_memory: true"), 2, "share_memory"},
		{s.id(), offer("terms: {}\n      announced: {from: March, terms: {}}"), 2, "offers[0].announced.from"},
		{s.id(), offer("terms: {}\n    - {agent_id: agt_x, terms: {}}"), 2, "offers[1].agent_id repeats agt_x"},
		{s.id(), "offers: [" + strings.Repeat("{agent_id: agt_x, terms: {}}, ", 201) + "]", 2, "at most 200 offers"},
		{s.id(), "offers: [{agent_id: agt_typo, terms: {}}]", 2, "no agent agt_typo"},
		{s.id(), "scopes: [tenants:admin]", 2, "can't be granted"},
		{s.id(), "quotas: {budget: {window: month}}", 2, "max_cost_usd"},
		{s.id(), "agents: [agt_y]", 5, "could run agent agt_y for free"},
		{"acme", "agents: []", 2, "ORGANISATION/TENANT"},
		{"globex/tnt_hr", "agents: []", 2, "agentos offers put"},
		{"prg_local/tnt_shop", "agents: []", 2, "agentos offers put"},
		{"umbrella/tnt_a", "agents: []", 5, "no peering with umbrella"},
		{other.id(), "agents: []", 5, "another tenant"},
	} {
		s.writeFile(t, "grant.yaml", fmt.Sprintf("grant:\n  grant_id: %s\n  %s\n", row.id, row.fields))
		mentions(t, s.run(t, row.code, "apply"), "grant.yaml:", row.want)
	}

	s.seller.Root.Want(t, 200, "POST", "/v1/federation/peerings/acme:suspend", nil)
	s.seller.Root.Want(t, 204, "DELETE", "/v1/federation/peerings/acme", nil)
	s.define(t, "agents: []")
	mentions(t, s.run(t, 5, "apply"), "is revoked")
	s.seller.Want(t, 404, "GET", "/v1/agents/agt_new", nil)
}
