package console_test

import (
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console"
)

// A form's memory is reserved by its length and by its JSON values, and is released after every response.
func TestForms_reserveMemory(t *testing.T) {
	const room = 1 << 20
	var reserved atomic.Int64
	reserve := func(_ string, n int64) (func(), error) {
		if reserved.Load()+n > room {
			return nil, fault.New(fault.RateLimited, "The node is busy.")
		}
		reserved.Add(n)
		return func() { reserved.Add(-n) }, nil
	}

	api := of(map[string]string{
		"GET /v1/files": `{"files":[],"next_cursor":null}`, "POST /v1/files": `{"file":{"file_id":"file_1"}}`,
	})
	c := must(console.New(console.Options{API: api, ReserveBody: reserve, Seal: seal{"k"}, ClusterID: "clu_1"}))
	server := httptest.NewServer(c)
	defer server.Close()
	base := server.URL + "/console"
	b := newBrowser(t)
	b.signIn(server.URL, "aos_ann")
	secret := token(t, b.page(base+"/files"))

	fields := map[string]string{"token": secret}
	if status, _ := b.send(base+"/files", fields, "a.txt", strings.Repeat("x", 2*room)); status != 429 || len(api.asked) > 0 {
		t.Errorf("a file without room: got %d and %d calls, want 429 and none", status, len(api.asked))
	}
	manyValues := url.Values{"token": {secret}, "text": {"[" + strings.Repeat("0,", 5000) + "0]"}}
	if status, _ := b.do("POST", base+"/agents/new", manyValues); status != 429 {
		t.Errorf("a short form with many values: got %d, want 429", status)
	}
	if status, _ := b.send(base+"/files", fields, "a.txt", strings.Repeat("x", room/4)); status != 200 || len(api.asked) != 1 {
		t.Errorf("a file with room: got %d and %d calls, want 200 and one", status, len(api.asked))
	}
	if status, _ := b.do("POST", base+"/sign-in", url.Values{"key": {strings.Repeat("x", room/4)}}); status != 413 {
		t.Errorf("a long form from anybody: got %d, want 413", status)
	}

	server.Close() // it waits for the handlers
	if got := reserved.Load(); got != 0 {
		t.Errorf("%d bytes are still reserved, want none", got)
	}
}
