package desk_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// searchTool defines a search tool, and returns a function that calls it in a run.
func searchTool(t *testing.T, tn *harness.Tenant, config string) func(input string) harness.Answer {
	t.Helper()
	tn.Do(t, "PUT", "/v1/tools/tool.find", harness.JSON(`{"tool":{"kind":"search","config":%s,"input_schema":{"type":"object",
		"properties":{"query":{"type":"string"},"year":{"type":"integer"}}}}}`, config))
	tn.Do(t, "PUT", "/v1/agents/agt_find", `{"agent":{"only_tool":"tool.find"}}`)
	return func(input string) harness.Answer {
		runID := tn.Ask(t, "agt_find", input)
		tn.Journal(t, runID)
		return harness.Answer{Body: []byte(tn.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.output.text"))}
	}
}

// TestSearch checks what a search tool finds without an embedding model.
func TestSearch(t *testing.T) {
	t.Parallel()
	r := newRepository(t, harness.NewCluster(t, suite.Binary(t), &starter, 1))
	lamps := strings.Fields("Amber Beryl Coral Garnet Jade Jasper Onyx Opal Pearl Quartz Ruby Topaz")
	for _, name := range lamps {
		r.write("docs/"+name+".md", "# "+name+" lamp\n\nWhat is the meaning of an error? Read on.\n\n## Warranty\n\nTwo years.\n")
	}
	r.run(0, "memory load kb docs --metadata year=2025")
	for key, text := range map[string]string{
		"code": "Replace fuse holder and cable when display shows E4140.", "plural": "Invoices", "umlaut": "Müller", "wide": "ＸＢ７００",
		"thai": "การรับประกันสินค้า", "letters": "นักะรป",
	} {
		r.Want(t, 201, "PUT", "/v1/memory/kb/"+key, map[string]string{"value": text})
	}
	r.Want(t, 201, "PUT", "/v1/memory/kb/part", `{"value":"Ten years.","metadata":{"section":"Zircon lamp > Warranty"}}`)
	first := func(t *testing.T, config string, keys map[string]string) {
		search := searchTool(t, r.Tenant, config)
		for query, want := range keys {
			if got := search(fmt.Sprintf(`{"query":%q}`, query)).Str("results.0.key"); got != want {
				t.Errorf("%s: got %q first, want %q", query, got, want)
			}
		}
	}
	t.Run("keywords first", func(t *testing.T) {
		first(t, `{"namespace":"kb"}`, map[string]string{"meaning error E4140": "code", "nivoices": "plural"})
	})
	t.Run("spellings", func(t *testing.T) {
		first(t, `{"namespace":"kb","mode":"keyword"}`,
			map[string]string{"invoice": "plural", "Muller": "umlaut", "XB700": "wide", "XB 700": "wide", "ประกัน": "thai"})
	})
	t.Run("names", func(t *testing.T) {
		first(t, `{"namespace":"kb"}`, map[string]string{"Zircon warranty": "part"})
		search := searchTool(t, r.Tenant, `{"namespace":"kb"}`)
		for _, name := range lamps {
			got := search(`{"query":"` + name + ` warranty"}`)
			if got.Str("results.0.metadata.source") != name+".md" || !strings.Contains(got.Str("results.0.text"), "Two years") {
				t.Fatalf("got %v first, want the warranty of %s", got.At("results.0"), name)
			}
		}
	})
	for name, c := range map[string]struct{ config, input string }{
		"integer filter": {`{"namespace":"kb","limit":10}`, `{"query":"lamp","year":2025}`},
		"decimal limit":  {`{"namespace":"kb","limit":10.0}`, `{"query":"lamp"}`},
	} {
		t.Run(name, func(t *testing.T) {
			if got, _ := searchTool(t, r.Tenant, c.config)(c.input).At("results").([]any); len(got) != 10 {
				t.Errorf("got %d results, want 10", len(got))
			}
		})
	}
	t.Run("excluding filters", func(t *testing.T) { checkExcludingFilters(t, r.Tenant) })
	t.Run("empty namespace", func(t *testing.T) {
		for namespace, want := range map[string]bool{"manaul": true, "kb": false, "": false} {
			body := harness.JSON(`{"tool":{"kind":"search","config":{"namespace":%q}}}`, namespace)
			for method, path := range map[string]string{"PUT": "/v1/tools/tool.other", "POST": "/v1/tools/tool.other:plan"} {
				if got := r.Do(t, method, path, body).Str("warnings.0"); strings.Contains(got, namespace+" is empty") != want {
					t.Errorf("%s with %q: got the warning %q, want one: %v", path, namespace, got, want)
				}
			}
		}
	})
}

// checkExcludingFilters checks that an empty result names the model's filters that caused it, and
// reveals nothing about the values that a bound argument excludes.
func checkExcludingFilters(t *testing.T, tn *harness.Tenant) {
	search := searchTool(t, tn, `{"namespace":"kb"}`)
	for _, c := range []struct{ mode, bind, input, want, note string }{
		{"hybrid", `{}`, `{"query":"lamp","year":2025,"source":""}`, "[source]", "empty string"},
		{"vector", `{}`, `{"query":"lamp","year":1999,"source":"Jade.md"}`, "[year]", "year"},
		{"keyword", `{}`, `{"query":"lamp","title":"Opal lamp","source":"Jade.md"}`, "[source title]", "source, title"},
		{"keyword", `{}`, `{"query":"zeppelin","source":""}`, "<nil>", ""},
		{"keyword", `{"owner":"principal_id"}`, `{"query":"lamp","source":""}`, "<nil>", ""},
		{"hybrid", `{"owner":"principal_id"}`, `{"query":"lamp"}`, "<nil>", ""},
	} {
		tn.Want(t, 200, "PUT", "/v1/tools/tool.find", harness.JSON(`{"tool":{"kind":"search","config":{"namespace":"kb","mode":%q},
			"bind":%s,"input_schema":{"properties":{"query":{},"year":{},"source":{},"title":{},"owner":{"type":"string"}}}}}`,
			c.mode, c.bind))

		got := search(c.input)
		isEmpty := fmt.Sprint(got.At("results")) == "[]"
		if !isEmpty || fmt.Sprint(got.At("excluded_by")) != c.want || !strings.Contains(got.Str("note"), c.note) {
			t.Errorf("%s: got %s, want no results, the filters %s and a note with %q", c.input, got.Body, c.want, c.note)
		}
	}
}

// TestSearch_Failover searches on all members while values and the leader change.
func TestSearch_Failover(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	c.AwaitVoters(t, 3)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	for round := range 4 {
		if round == 2 {
			c.Leader(t).Kill(t)
		}
		put := c.Leader(t).Client(tn.Key).Do(t, "PUT", "/v1/memory/kb/k", harness.JSON(`{"value":"E%d"}`, round))
		c.EachRunning(func(n *harness.Node) {
			for version, want := range map[int]string{round: "k", (round + 3) % 4: ""} {
				got := n.Client(tn.Key).Want(t, 200, "POST", "/v1/memory/kb:search", harness.JSON(`{"query":"E%d"}`, version),
					"X-AgentOS-Index", put.Header.Get("X-AgentOS-Index"))
				if got.Str("results.0.key") != want {
					t.Errorf("E%d after %s: got %s, want the key %q", version, put.Body, got.Body, want)
				}
			}
		})
	}
}

// TestEmbedding loads more passages than a slow model keeps up with, and one that it refuses.
func TestEmbedding(t *testing.T) {
	t.Parallel()
	const passages = 1300
	var mu sync.Mutex
	embedded, loaded := 0, make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var body struct{ Input []string }
		_ = json.NewDecoder(req.Body).Decode(&body)
		w.Header().Set("Content-Type", "application/json")
		if req.Method == "GET" {
			fmt.Fprint(w, `{"data":[{"id":"text-embedding-3-small"}]}`)
			return
		}
		if slices.Contains(body.Input, "endless") {
			http.Error(w, `{"error":{"message":"input is too large to process"}}`, http.StatusInternalServerError)
			return
		}
		var data []string
		for i, text := range body.Input {
			if data = append(data, fmt.Sprintf(`{"index":%d,"embedding":[1,0]}`, i)); text == "passage" {
				<-loaded
				mu.Lock()
				embedded++
				mu.Unlock()
			}
		}
		fmt.Fprintf(w, `{"data":[%s]}`, strings.Join(data, ","))
	}))
	defer server.Close()
	resume := sync.OnceFunc(func() { close(loaded) })
	defer resume()
	r := newRepository(t, harness.NewCluster(t, suite.Binary(t), &starter, 1))
	r.Root.Want(t, 201, "PUT", "/v1/admin/backends/m", harness.JSON(`{"backend":{"kind":"vllm","url":"%s/v1"},"tenants":[%q]}`, server.URL, r.ID))
	r.Want(t, 201, "PUT", "/v1/memory/kb/long", `{"value":"endless","metadata":{"source":"long.txt"}}`)
	for i := range passages {
		r.Want(t, 201, "PUT", fmt.Sprint("/v1/memory/kb/", i), `{"value":"passage"}`)
	}
	status := func() harness.Answer { return r.Do(t, "GET", "/v1/memory/kb:status", nil) }
	if got := status(); got.Int("memory_status.pending") < passages {
		t.Errorf("got %s, want %d pending values", got.Body, passages)
	}
	resume()
	harness.Poll(30*time.Second, 20*time.Millisecond, func() bool { return status().Int("memory_status.embedded") == passages })
	mu.Lock()
	defer mu.Unlock()
	if embedded != passages {
		t.Errorf("the model got %d passages, want %d", embedded, passages)
	}
	r.run(0, "memory status kb", "refused: long long.txt", "m/text-embedding-3-small")
	r.run(0, "memory status kb --output json", `"pending": 0`, `"refused": 1`)
}
