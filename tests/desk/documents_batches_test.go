package desk_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// handbook returns a Markdown file with one passage of about 1 KB for each section.
func handbook(sections int, edition string) string {
	var text strings.Builder
	for i := range sections {
		fmt.Fprintf(&text, "## Part %d\n\n%s\n\n", i, strings.Repeat(fmt.Sprintf("Shelf%d has <%s> lamps & bulbs. ", i, edition), 30))
	}
	return text.String()
}

func (r *repository) wantValues(want int) {
	r.t.Helper()
	got := r.Want(r.t, 200, "GET", "/v1/memory/kb:status?consistency=linearizable", nil).Int("memory_status.values")
	if got != int64(want) {
		r.t.Errorf("got %d values, want %d", got, want)
	}
}

// audited returns how many records of memory the audit log has, and how many changes they count.
func (r *repository) audited() (records, puts, deletes int) {
	r.t.Helper()
	var log struct {
		Records []struct {
			Action, Resource string
			Details          struct{ Puts, Deletes int }
		}
	}
	if err := json.Unmarshal(r.Want(r.t, 200, "GET", "/v1/admin/audit?action=memory.&limit=500", nil).Body, &log); err != nil {
		r.t.Fatal(err)
	}

	for _, record := range log.Records {
		if record.Action != "memory.batch" || record.Resource != "memory/kb" {
			r.t.Fatalf("got the audit record %+v, want memory.batch for memory/kb", record)
		}
		puts += record.Details.Puts
		deletes += record.Details.Deletes
	}
	return len(log.Records), puts, deletes
}

func (r *repository) limitMemory(bytes int) {
	r.t.Helper()
	r.Root.Want(r.t, 200, "PUT", "/v1/admin/tenants/"+r.ID+"/quotas", harness.JSON(`{"quota_config":{"storage":{"max_memory_bytes":%d}}}`, bytes))
}

// batch sends changes, and checks the status and how many were applied.
func (r *repository) batch(status int, applied int64, changes string) harness.Answer {
	r.t.Helper()
	a := r.Want(r.t, status, "POST", "/v1/memory/kb:batch", harness.JSON(`{"changes":[%s]}`, changes))
	if status == 200 && a.Int("applied") != applied {
		r.t.Errorf("got %s, want %d applied", a.Body, applied)
	}
	return a
}

// TestLoad_batches checks that loads take few commits, and what a batch does where it can't go on.
func TestLoad_batches(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, suite.Binary(t), &starter, 1)

	t.Run("one commit for a hundred passages", func(t *testing.T) {
		r := newRepository(t, cluster)
		count := form.Pick(600, 12_000)
		r.load("book.md", handbook(count, "old"), fmt.Sprintf(`"written": %d`, count))
		r.finds("Shelf599", "Part 599")
		r.run(0, "memory unload kb --yes-really")
		r.wantValues(0)

		// Each command has one audit record.
		if records, puts, deletes := r.audited(); records > 2*count/100 || puts != count || deletes != count {
			t.Errorf("got %d records for %d puts and %d deletes, want at most %d for %d of each", records, puts, deletes, 2*count/100, count)
		}
	})

	t.Run("a lost response", func(t *testing.T) {
		r := newRepository(t, cluster)
		node, _ := url.Parse(r.Base)
		forward := harness.ReverseProxy(func(r *httputil.ProxyRequest) { r.SetURL(node) })

		var batches atomic.Int64
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if strings.HasSuffix(req.URL.Path, ":batch") && batches.Add(1) == 2 {
				forward.ServeHTTP(httptest.NewRecorder(), req)
				panic(http.ErrAbortHandler)
			}
			forward.ServeHTTP(w, req)
		}))
		defer proxy.Close()

		r.write("kb/book.md", handbook(600, "old"))
		r.run(7, "memory load kb kb --api-url "+proxy.URL, "250 passages were written; repeat the command")
		r.run(0, "memory load kb kb --output json", `"written": 100`, `"unchanged": 500`)
		r.wantValues(600)
	})

	t.Run("the quota", func(t *testing.T) {
		r := newRepository(t, cluster)
		r.limitMemory(100_000)
		r.write("kb/book.md", handbook(300, "old"))
		r.run(6, "memory load kb kb", "memory store is full")

		refusal := r.batch(429, 0, fmt.Sprintf(`{"key":"more","value":%q}`, strings.Repeat("x", 2000)))
		if used := refusal.Int("error.details.used"); used > 100_000 || used < 98_000 {
			t.Errorf("got %d bytes in use, want the quota of 100000 filled but not exceeded", used)
		}

		r.limitMemory(1_000_000)
		r.run(0, "memory load kb kb")
		r.wantValues(300)
	})

	t.Run("stops", func(t *testing.T) {
		r := newRepository(t, cluster)
		r.batch(200, 4, `{"key":"a","value":null},{"key":"b","value":1},{"key":"b","delete":true},{"key":"none","delete":true}`)
		r.batch(200, 1, `{"key":"c","value":1,"only_new":true},{"key":"a","value":2,"only_new":true},{"key":"d","value":1}`)
		r.batch(409, 0, `{"key":"a","value":2,"only_new":true},{"key":"d","value":1}`)
		r.batch(200, 1, `{"key":"none","delete":true}`)

		for changes, field := range map[string]string{
			``:                                     "changes",
			`{"key":"e","value":1},{"key":"f"}`:    "changes[1].value",
			`{"key":"e/f","value":1}`:              "changes[0].key",
			`{"key":"a","value":1,"delete":true}`:  "changes[0].delete",
			`{"key":"e","value":1,"metadata":[1]}`: "changes[0].metadata",
			strings.Repeat(`{"key":"e","value":1},`, 1000) + `{"key":"e","value":1}`: "changes",
		} {
			if got := r.batch(400, 0, changes).Str("error.details.field"); got != field {
				t.Errorf("%.60s: got the field %q, want %q", changes, got, field)
			}
		}

		r.wantValues(2)
		if records, puts, deletes := r.audited(); records != 2 || puts != 3 || deletes != 1 {
			t.Errorf("got %d records for %d puts and %d deletes, want 2 for 3 and 1", records, puts, deletes)
		}
	})

	// The longest names and the vectors make the command write several times the size of the request.
	t.Run("more than a command holds", func(t *testing.T) {
		r := newRepository(t, cluster)
		path := "/v1/memory/" + strings.Repeat("n", 256)

		for _, pattern := range []string{`{"key":"%0256d","value":"lamp"}`, `{"key":"%0256d","value":"bulb"}`, `{"key":"%0256d","delete":true}`} {
			var changes []string
			for i := range 1000 {
				changes = append(changes, fmt.Sprintf(pattern, i))
			}
			for len(changes) > 0 {
				a := r.Want(t, 200, "POST", path+":batch", harness.JSON(`{"changes":[%s]}`, strings.Join(changes, ",")))
				changes = changes[a.Int("applied"):]
			}
		}

		if left := r.Want(t, 200, "GET", path+":status", nil).Int("memory_status.values"); left != 0 {
			t.Errorf("got %d values, want none", left)
		}
	})
}
