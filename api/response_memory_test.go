package api_test

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/form"
)

func allocatedMiB(do func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) >> 20
}

// A contentRow is a request for content that a tenant can make large.
type contentRow struct {
	path, body string
	// mostMiB limits the allocations of one request, including its garbage.
	mostMiB uint64
	// list names the items of a list with several pages, and id the field that identifies an item.
	list, id string
}

// contentRows returns the measured operations. testdata/unmeasured.txt has all others.
func contentRows(c *largeContent) map[string]contentRow {
	run := "/v1/runs/" + c.runID
	listTasks := `{"jsonrpc":"2.0","id":1,"method":"ListTasks","params":{"pageSize":100,"includeArtifacts":true}}`

	return map[string]contentRow{
		"GET /v1/memory/{ns}":                     {path: "/v1/memory/large", list: "memories", id: "key", mostMiB: 64},
		"GET /v1/memory/{ns}/{key}":               {path: "/v1/memory/large/k00", mostMiB: 4},
		"POST /v1/memory/{ns}:search":             {path: "/v1/memory/large:search", body: `{"query":"word","limit":500}`, mostMiB: 112},
		"GET /v1/agents":                          {path: "/v1/agents", list: "agents", id: "agent_id", mostMiB: 64},
		"GET /v1/agents/{agent_id}":               {path: "/v1/agents/agt_00", mostMiB: 4},
		"GET /v1/agents/{agent_id}/revisions":     {path: "/v1/agents/agt_00/revisions", list: "revisions", id: "revision", mostMiB: 64},
		"GET /v1/tools":                           {path: "/v1/tools", list: "tools", id: "tool_id", mostMiB: 64},
		"GET /v1/tools/{tool_id}":                 {path: "/v1/tools/tool.b00", mostMiB: 4},
		"GET /v1/schedules":                       {path: "/v1/schedules", list: "schedules", id: "schedule_id", mostMiB: 64},
		"GET /v1/schedules/{schedule_id}":         {path: "/v1/schedules/sch_00", mostMiB: 4},
		"GET /v1/runs":                            {path: "/v1/runs", list: "runs", id: "run_id", mostMiB: 112},
		"GET /v1/runs/{run_id}":                   {path: run, mostMiB: 8},
		"GET /v1/runs/{run_id}/context":           {path: run + "/context", mostMiB: 16},
		"GET /v1/runs/{run_id}/events":            {path: run + "/events", mostMiB: 8},
		"GET /v1/federation/runs/{run_id}":        {path: "/v1/federation/runs/" + c.runID, mostMiB: 8},
		"GET /v1/federation/runs/{run_id}/events": {path: "/v1/federation/runs/" + c.runID + "/events", mostMiB: 8},
		"GET /v1/calls":                           {path: "/v1/calls", list: "calls", id: "run_id", mostMiB: 64},
		"GET /v1/files/{file_id}/content":         {path: "/v1/files/" + c.fileID + "/content", mostMiB: 20},
		"GET /v1/responses/{response_id}":         {path: "/v1/responses/" + c.responseID, mostMiB: 112},
		"GET /v1/models":                          {path: "/v1/models", mostMiB: 64},
		"POST /a2a/{agent_id}":                    {path: "/a2a/agt_a", body: listTasks, mostMiB: 240},
		"POST /a2a/{agent_id}:whole":              {path: "/a2a/agt_a:whole", body: listTasks, mostMiB: 240},
		"POST /mcp":                               {path: "/mcp", body: `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`, mostMiB: 112},
	}
}

// largeContent is a tenant with more than a page of each kind of object, at the largest size.
type largeContent struct {
	*world
	key                       string
	runID, fileID, responseID string
	// ids has the ids that each list must return, among others.
	ids map[string][]string
}

// words returns a text of n bytes. Its words are long, so that models and indexes have little to do.
func words(n int) string {
	return strings.Repeat("word "+strings.Repeat("x", 1018)+" ", n/1024+1)[:n]
}

func (c *largeContent) send(method, path, body string) *answer {
	c.t.Helper()
	a := c.do(request{method: method, path: path, key: c.key, body: body, header: http.Header{"Prefer": {"wait=600"}}})
	if a.StatusCode >= 300 {
		c.t.Fatalf("%s %s: %d %.500s", method, path, a.StatusCode, a.raw)
	}
	return a
}

func (c *largeContent) putAll(list, path, idFormat string, count int, body string) {
	for i := range count {
		id := fmt.Sprintf(idFormat, i)
		c.send("PUT", path+id, body)
		c.ids[list] = append(c.ids[list], id)
	}
}

func (c *largeContent) createRun(text, members string) string {
	a := c.send("POST", "/v1/agents/agt_a/runs", fmt.Sprintf(`{"input":{"text":%q}%s}`, text, members))
	runID := a.body["run"].(map[string]any)["run_id"].(string)
	c.ids["runs"] = append(c.ids["runs"], runID)
	return runID
}

func newLargeContent(t *testing.T) *largeContent {
	c := &largeContent{world: newWorld(t, nil), ids: map[string][]string{}}
	c.key, _ = c.world.key("tnt_a", tenancy.RolePlatformAdmin)
	schema := fmt.Sprintf(`{"type":"object","description":%q}`, words(63<<10))
	agent := func(name string) string {
		return fmt.Sprintf(`{"agent":{"name":%q,"model_ref":"tier:fast","instructions":%q,"output_schema":%s}}`, name, words(64<<10), schema)
	}

	c.putAll("memories", "/v1/memory/large/", "k%02d", 34, fmt.Sprintf(`{"value":%q}`, words(255<<10)))
	c.putAll("agents", "/v1/agents/", "agt_%02d", 36, agent("a"))
	for revision := 2; revision <= 36; revision++ {
		c.send("PUT", "/v1/agents/agt_00", agent(fmt.Sprint(revision)))
		c.ids["revisions"] = append(c.ids["revisions"], fmt.Sprint(revision))
	}

	// The built-in tools sort after these, so they belong on the last page only.
	c.putAll("tools", "/v1/tools/", "tool.b%02d", 70,
		`{"tool":{"kind":"http","config":{"url":"https://example.com/hook"},"input_schema":`+schema+`}}`)
	c.ids["tools"] = append(c.ids["tools"], "tool.echo")
	c.putAll("schedules", "/v1/schedules/", "sch_%02d", 20,
		fmt.Sprintf(`{"schedule":{"cron":"0 0 1 1 *","run_request":{"agent_id":"agt_a","input":{"text":%q}}}}`, words(250<<10)))

	for range 20 {
		c.runID = c.createRun("/say "+words(250<<10), "")
		waiting := c.createRun(fmt.Sprintf(`/call tool.echo {"a":%q}`, words(220<<10)), `,"tooling":{"require_approval":["tool.echo"]}`)
		c.ids["calls"] = append(c.ids["calls"], waiting)
	}

	upload := request{
		method: "POST", path: "/v1/files?name=a.txt", key: c.key, body: words(16 << 20),
		header: http.Header{"Content-Type": {"text/plain"}},
	}
	c.fileID = c.want(201, upload).body["file"].(map[string]any)["file_id"].(string)
	response := c.send("POST", "/v1/responses", fmt.Sprintf(`{"model":"tier:fast","instructions":%q,"input":"x"}`, words(1<<20)))
	c.responseID = response.body["id"].(string)
	return c
}

// statusOnly is a response that keeps only its status, so that it allocates nothing.
type statusOnly struct{ *httptest.ResponseRecorder }

func (statusOnly) Write(b []byte) (int, error) { return len(b), nil }

// allocated returns what a request allocates. The least of several attempts leaves out background work.
func (c *largeContent) allocated(method string, row contentRow) (least uint64) {
	for attempt := range 5 {
		r := httptest.NewRequest(method, row.path, strings.NewReader(row.body))
		if row.list != "" {
			r.URL.RawQuery = "limit=500"
		}
		r.Header.Set("Authorization", "Bearer "+c.key)
		r.Header.Set("A2A-Version", "1.0")
		response := statusOnly{httptest.NewRecorder()}

		used := allocatedMiB(func() { c.server.Handler().ServeHTTP(response, r) })
		if response.Code != 200 {
			c.t.Errorf("%s %s: got %d, want 200", method, row.path, response.Code)
		}
		if attempt == 0 || used < least {
			least = used
		}
		if least <= row.mostMiB {
			break
		}
		<-time.After(time.Second)
	}
	return least
}

// listed follows a list's cursor, and returns the ids of its items and the number of its pages.
func (c *largeContent) listed(row contentRow) (ids []string, pages int) {
	for query := "?limit=500"; query != ""; pages++ {
		page := c.send("GET", row.path+query, "").body
		for _, item := range page[row.list].([]any) {
			ids = append(ids, fmt.Sprint(item.(map[string]any)[row.id]))
		}

		query = ""
		if next, ok := page["next_cursor"].(string); ok {
			query = "?limit=500&cursor=" + url.QueryEscape(next)
		}
	}
	return ids, pages
}

// Every documented operation needs a row, so that a new one can't return stored content without a bound.
func TestResponseMemory_EveryOperation(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/unmeasured.txt")
	if err != nil {
		t.Fatal(err)
	}

	rows := slices.Collect(maps.Keys(contentRows(new(largeContent))))
	for line := range strings.SplitSeq(string(text), "\n") {
		if line != "" && line[0] != '#' {
			rows = append(rows, line)
		}
	}

	documents := mustDocuments(t)
	for _, operation := range rows {
		if _, ok := documents[operation]; !ok {
			t.Errorf("%s has two rows, or isn't documented", operation)
		}
		delete(documents, operation)
	}
	for operation := range documents {
		t.Errorf("%s needs a row in contentRows or in testdata/unmeasured.txt", operation)
	}
}

// One request for the largest content must take a bounded amount of memory, and the pages of a list must
// still have each item once.
func TestResponseMemory(t *testing.T) {
	form.RequireReliablePools(t)
	c := newLargeContent(t)

	for operation, row := range contentRows(c) {
		method, _, _ := strings.Cut(operation, " ")
		used := c.allocated(method, row)
		t.Logf("%s: %d MiB", operation, used)
		if used > row.mostMiB {
			t.Errorf("%s allocates %d MiB, want at most %d", operation, used, row.mostMiB)
		}
		if row.list == "" {
			continue
		}

		got, pages := c.listed(row)
		slices.Sort(got)
		missing := slices.DeleteFunc(slices.Clone(c.ids[row.list]), func(id string) bool { return slices.Contains(got, id) })
		repeats := len(slices.Compact(slices.Clone(got))) < len(got)
		if pages < 2 || len(missing) > 0 || repeats {
			t.Errorf("%s: got %v on %d pages, want several pages with each of %v once", operation, got, pages, c.ids[row.list])
		}
	}
}
