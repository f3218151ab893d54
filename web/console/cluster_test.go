package console_test

import (
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/nexixai/agentos/web/console"
)

const clusterOfTwo = `{"cluster":{"cluster_id":"clu_1","leader":"stk_1","members":[
	{"stack_id":"stk_1","role":"voter","status":"alive","state":"active","disk_free_bytes":42949672960,"certificate_expires_at":"2027-03-24T00:00:00Z"},
	{"stack_id":"stk_2","role":"voter","status":"alive","state":"active","lag":3}],"warnings":["Two voters survive no failure."]}}`

func TestCluster(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/admin/cluster": clusterOfTwo, "GET /readyz": `{"status":"not_ready","dependencies":{"disk":"full","store":"ok"}}`,
		"POST /v1/admin/cluster/members/stk_2:drain": `{"member":{}}`, "POST /v1/admin/cluster:transfer-leader": clusterOfTwo,
	})
	b, base := signedIn(t, api)
	page := b.page(base + "/cluster")
	for _, want := range []string{"Two voters survive no failure.", "accepts no new runs. disk: full", "40 GiB", "2027-03-24", "data-confirm"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, page)
		}
	}
	if leaders := strings.Count(page, `value="lead"`); leaders != 1 {
		t.Errorf("%d members can be made the leader, want only the one that isn't", leaders)
	}
	form := url.Values{"token": {token(t, page)}}
	for _, do := range []string{"drain", "lead"} {
		form.Set("do", do)
		if status, page := b.do("POST", base+"/cluster/members/stk_2", form); status != 200 {
			t.Errorf("%s: %d\n%s", do, status, page)
		}
	}
	if got := strings.Join(api.asked, "; "); got != `POST /v1/admin/cluster/members/stk_2:drain ; POST /v1/admin/cluster:transfer-leader {"stack_id":"stk_2"}` {
		t.Errorf("the buttons have asked for %s", got)
	}
	form.Set("do", "undrain")
	if status, _ := b.do("POST", base+"/cluster/members/stk_9", form); status != 404 {
		t.Errorf("a member that isn't there: %d, want 404", status)
	}
	api.fixed["GET /v1/admin/cluster"] = "!403 forbidden"
	if status, _ := b.do("GET", base+"/cluster", nil); status != 403 {
		t.Errorf("without the right: %d, want 403", status)
	}
	delete(api.fixed, "GET /v1/admin/cluster") // as where there are no admin calls
	if status, _ := b.do("GET", base+"/cluster", nil); status != 404 {
		t.Errorf("without admin calls: %d, want 404", status)
	}
}

// The menu leads to pages for operators only where there are admin calls.
func TestCluster_Menu(t *testing.T) {
	for _, operators := range []bool{false, true} {
		c, err := console.New(console.Options{API: of(nil), Seal: seal{"k"}, ClusterID: "clu_1", Operators: operators})
		if err != nil {
			t.Fatal(err)
		}
		s := httptest.NewServer(c)
		t.Cleanup(s.Close)
		if page := newBrowser(t).signIn(s.URL, "aos_ann"); strings.Contains(page, `href="/console/cluster"`) != operators || !strings.Contains(page, `href="/console/partners"`) {
			t.Errorf("operators %t: the menu is\n%s", operators, page)
		}
	}
}

// The page shows how far the copy in PostgreSQL is, and what is wrong with it.
func TestCluster_PostgresCopy(t *testing.T) {
	const cluster = `{"cluster":{"postgres_copy":{"backfill":"running","backfilled_runs":800,"backlog":1234,"lag_ms":45000,
"refused":[{"run_id":"run_bad"}],"last_error":{"message":"connection refused","time":"2026-12-24T01:00:00Z"}}}}`
	b, base := signedIn(t, of(map[string]string{"GET /v1/admin/cluster": cluster, "GET /readyz": `{"status":"ready"}`}))

	page := b.page(base + "/cluster")
	for _, want := range []string{"running (runs: 800)", "1,234", "current wait)</dt><dd>45", "run_bad", "connection refused"} {
		if !strings.Contains(page, want) {
			t.Errorf("got %s\nwant it to contain %q", page, want)
		}
	}
}
