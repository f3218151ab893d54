package console_test

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/web/console"
)

func TestAudit(t *testing.T) {
	api := of(map[string]string{"GET /v1/admin/audit": `{"records":[{"sequence":2,"principal":"usr_ann","action":"agent.put","resource":"agent/agt_a","outcome":"ok"},
		{"sequence":1,"principal":"usr_bob","action":"run.create","outcome":"forbidden","count":3,"details":{"reason":"EVIL"}}],"head":{"sequence":2,"hash":"h"},"next_cursor":null}`})
	var broken error
	var deleted uint64
	c, err := console.New(console.Options{
		API: api, Seal: seal{"k"}, ClusterID: "clu_1", Operators: true,
		VerifyAudit: func(records io.Reader, head json.RawMessage) (int, uint64, error) {
			text, _ := io.ReadAll(records)
			if strings.Count(string(text), "\n") != 2 || string(head) != `{"sequence":2,"hash":"h"}` {
				t.Errorf("verified %s up to %s", text, head)
			}
			return 2, deleted, broken
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(c)
	t.Cleanup(s.Close)
	b, base := newBrowser(t), s.URL+"/console"
	b.signIn(s.URL, "aos_ann")
	checkPage(t, b, base+"/audit")
	if page := b.page(base + "/audit"); !strings.Contains(page, `href="/console/agents/agt_a"`) ||
		!strings.Contains(page, "3 times") || strings.Contains(page, "is intact") {
		t.Errorf("the page is\n%s", page)
	}
	if page := b.page(base + "/audit?verify=yes"); !strings.Contains(page, "Verified 2 records of the tenant tnt_red. The log is intact") {
		t.Errorf("a whole chain:\n%s", page)
	}
	deleted = 40
	if page := b.page(base + "/audit?verify=yes"); !strings.Contains(page, "Verified 2 records of the tenant tnt_red. The log is intact") ||
		!strings.Contains(page, "deleted 40 older records") {
		t.Errorf("a chain without its beginning:\n%s", page)
	}
	broken = errors.New("record 2 doesn't follow record 1")
	if page := b.page(base + "/audit?verify=yes"); !strings.Contains(page, "have been changed") || !strings.Contains(page, "follow record 1") {
		t.Errorf("a broken chain:\n%s", page)
	}
	api.fixed["GET /v1/admin/audit"] = "!403 forbidden"
	if status, _ := b.do("GET", base+"/audit", nil); status != 403 {
		t.Errorf("without the right: %d, want 403", status)
	}
	delete(api.fixed, "GET /v1/admin/audit") // as where there are no admin calls
	if status, _ := b.do("GET", base+"/audit", nil); status != 404 {
		t.Errorf("without admin calls: %d, want 404", status)
	}
}

// The page selects the records of one peer, and says what became of each run there.
func TestAudit_Peer(t *testing.T) {
	const records = `{"records":[{"sequence":1,"action":"run.withdraw","resource":"run/run_a","outcome":"conflict",
		"details":{"organization":"globex","sent":true,"reason":"The agent now costs $0.03."}}],"next_cursor":"more"}`
	fake := of(map[string]string{"GET /v1/admin/audit": records})

	var asked atomic.Value
	api := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/admin/audit" {
			asked.Store(r.URL.Query().Get("peer"))
		}
		fake.ServeHTTP(w, r)
	})

	c, err := console.New(console.Options{API: api, Seal: seal{"k"}, ClusterID: "clu_1", Operators: true})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(c)
	t.Cleanup(s.Close)

	b := newBrowser(t)
	b.signIn(s.URL, "aos_ann")
	page := b.page(s.URL + "/console/audit?peer=globex")

	for _, want := range []string{"sent to globex, which did not take it: The agent now costs $0.03.", "cursor=more&amp;peer=globex"} {
		if !strings.Contains(page, want) {
			t.Errorf("got\n%s\nwant %q", page, want)
		}
	}
	if got := asked.Load(); got != "globex" {
		t.Errorf("got a request for the peer %q, want globex", got)
	}
}
