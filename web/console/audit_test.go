package console_test

import (
	"encoding/json"
	"errors"
	"io"
	"net/http/httptest"
	"strings"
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
	if page := b.page(base + "/audit?verify=yes"); !strings.Contains(page, "Verified 2 records. The log is intact") {
		t.Errorf("a whole chain:\n%s", page)
	}
	deleted = 40
	if page := b.page(base + "/audit?verify=yes"); !strings.Contains(page, "Verified 2 records. The log is intact") ||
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
