package main

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestRunsList_probes: the runs of validate don't hide those of people, however many there are. Programs get both.
func TestRunsList_probes(t *testing.T) {
	const probe = `{"runs":[{"run_id":"run_probe","labels":{"agentos.validate":"now"}}],"next_cursor":"more"}`
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := probe
		if r.URL.Query().Get("cursor") == "more" {
			answer = `{"runs":[{"run_id":"run_mine"}],"next_cursor":null}`
		}
		_, _ = io.WriteString(w, answer)
	}))
	defer node.Close()
	for args, want := range map[string]string{
		"--limit 1":                                "run_mine",
		"--all":                                    "run_probe run_mine",
		"--limit 1 --label agentos.validate=now":   "run_probe",
		"--limit 1 --output json":                  "run_probe",
		"--cursor more --limit 1 --output json":    "run_mine",
		"--all --output json --agent agt_whatever": "run_probe run_mine",
	} {
		a := testApp()
		code := a.Run(t.Context(), append([]string{"runs", "list", "--api-url", node.URL, "--key-file", someKey(t)}, strings.Fields(args)...))
		out := a.Out.(*bytes.Buffer).String()
		for _, id := range []string{"run_probe", "run_mine"} {
			if code != 0 || strings.Contains(out, id) != strings.Contains(want, id) {
				t.Errorf("runs list %s: exit code %d, want %s\n%s%s", args, code, want, out, a.Err)
			}
		}
	}
}

// TestRunsList_waiting: the table has the status by which --status selects a run. JSON is as the node has it.
func TestRunsList_waiting(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"runs":[{"run_id":"run_a","status":"running","waiting":{"for":"call"}}],"next_cursor":null}`)
	}))
	defer node.Close()
	for output, want := range map[string]string{"table": "waiting", "json": `"running"`} {
		a := testApp()
		code := a.Run(t.Context(), []string{"runs", "list", "--status", "waiting", "--api-url", node.URL, "--key-file", someKey(t), "--output", output})
		if out := a.Out.(*bytes.Buffer).String(); code != 0 || !strings.Contains(out, want) || output == "table" && strings.Contains(out, "running") {
			t.Errorf("as %s: exit code %d\n%s%s", output, code, out, a.Err)
		}
	}
}

// A customer's name in the table selects its runs, and no label hides them.
func TestRunsList_customer(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if query := r.URL.Query(); query.Get("partner") != "prg_local/tnt_a" || query.Has("forwarded_from") {
			t.Errorf("got the query %s, want only a filter by partner", r.URL.RawQuery)
		}
		_, _ = io.WriteString(w, `{"runs":[
			{"run_id":"run_sold","buyer":"prg_local/tnt_a","labels":{"agentos.validate":"x"}}],"next_cursor":null}`)
	}))
	defer node.Close()
	a := testApp()
	a.Run(t.Context(), []string{"runs", "list", "--buyer", "prg_local/tnt_a", "--api-url", node.URL, "--key-file", someKey(t)})
	if out := a.Out.(*bytes.Buffer).String(); !strings.Contains(out, "run_sold") {
		t.Errorf("got %s%s, want run_sold", out, a.Err)
	}
}
