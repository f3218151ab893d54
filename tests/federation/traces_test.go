package federation_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/collector"
	"github.com/nexixai/agentos/tests/harness"
)

// A run that calls an agent of another organisation, and whose worker is killed between its steps, is one trace: each organisation sends what it did,
// each span once, and below the caller's own span none lacks its parent.
//
// Requirements: M2, Q3.
func TestTraces(t *testing.T) {
	t.Parallel()
	seen := collector.New()
	defer seen.Close()
	d := harness.NewDeployment(t, suite.Binary(t), "AGENTOS_OTLP_ENDPOINT="+seen.URL, "AGENTOS_OTLP_CONTENT=true")
	d.Shape = []string{"--orgs", "2", "--nodes", "1"}
	d.Up(t)
	c := user(t, d.Org(t, "acme"), 0)
	summarize := func(trace string) {
		c.Want(t, 201, "POST", "/v1/agents/agt_globex_summarizer_v1/runs", harness.Body("well?", nil), "traceparent", trace)
	}
	// A new cluster sends its runs once its members have agreed that all know how.
	services := func() int {
		summarize("")
		all := map[string]bool{}
		for _, s := range seen.Spans("") {
			all[s.Service] = true
		}
		return len(all)
	}
	if !harness.Poll(bound, 200*time.Millisecond, func() bool { return services() == 2 }) {
		t.Fatalf("the collector has %+v", seen.Spans(""))
	}
	const traceID, caller = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	say := "/call tool.summarize {\"text\":\"/wait 50ms\\n/say summary\"}\n/wait 3s\n/call tool.summarize {\"text\":\"again\"}\n/say both"
	a := c.Want(t, 201, "POST", "/v1/agents/"+editor+"/runs", map[string]any{"input": map[string]any{"type": "text", "text": say}}, "traceparent", "00-"+traceID+"-"+caller+"-01")
	runID := a.Str("run.run_id")
	await(t, c, runID, func(a harness.Answer) bool {
		return a.Int("run.summary.tool_calls_total") == 1 && a.At("run.waiting") == nil
	})
	d.KillNode(t, d.Org(t, "acme").Nodes[0])
	d.Up(t)
	c = user(t, d.Org(t, "acme"), 0)
	if events := c.Journal(t, runID); events[len(events)-1].Str("output.text") != "both" {
		t.Fatalf("the run ended %s", events[len(events)-1].Raw)
	}
	const lastID = "a3ce929d0e0e47364bf92f3577b34da6" // of a run that both organisations deliver after the others
	summarize("00-" + lastID + "-" + caller + "-01")
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return invoked(seen.Spans(lastID)) == 2 && invoked(seen.Spans(traceID)) == 5 }) {
		t.Errorf("the collector has %+v", seen.Spans(""))
	}
	checkTrace(t, seen.Spans(traceID), caller)
	checkProtocolTraces(t, c.As(d.Org(t, "acme").Key(t, "tnt_demo", "tenant_admin")), seen)
}

// checkProtocolTraces checks that in each protocol a run's parent is the caller's span or none, and
// that its input is a list of messages.
func checkProtocolTraces(t *testing.T, c *harness.Client, seen *collector.Collector) {
	const rpc = `{"jsonrpc":"2.0","id":1,"method":`
	c.Want(t, 200, "PUT", "/v1/agents/"+editor, harness.JSON(`{"agent":{"a2a":"tenant"}}`))
	parents := map[string]string{} // by input
	for path, body := range map[string]string{
		"/mcp":                 rpc + `"tools/call","params":{"name":"` + editor + `","arguments":{"text":%q}}}`,
		"/a2a/" + editor:       rpc + `"SendMessage","params":{"message":{"messageId":%q,"role":"ROLE_USER","parts":[{"text":%[1]q}]}}}`,
		"/v1/chat/completions": `{"model":"agent/` + editor + `","messages":[{"role":"user","content":%q}]}`,
	} {
		for parent, header := range map[string]string{"": "", "00f067aa0ba902b7": "00-" + strings.Repeat("ab", 16) + "-00f067aa0ba902b7-01"} {
			text := fmt.Sprintf("via-%s-%d", path[1:3], len(parents))
			parents[text] = parent
			c.Want(t, 200, "POST", path, harness.JSON(body, text), "traceparent", header, "A2A-Version", "1.0", "Accept", "application/json")
		}
	}
	for text, parent := range parents {
		var span collector.Span
		var input string
		harness.Poll(bound, 100*time.Millisecond, func() bool {
			return slices.ContainsFunc(seen.Spans(""), func(s collector.Span) bool {
				span, input = s, fmt.Sprint(s.Attributes["gen_ai.input.messages"])
				return strings.HasPrefix(s.Name, "invoke_agent") && strings.Contains(input, text)
			})
		})
		if want := `[{"role":"user","parts":[{"type":"text","content":"` + text + `"}]}]`; input != want || span.Parent != parent {
			t.Errorf("got the parent %q and %s, want %q and %s", span.Parent, input, parent, want)
		}
	}
}

// invoked returns how many of the spans are runs.
func invoked(spans []collector.Span) (n int) {
	for _, s := range spans {
		if strings.HasPrefix(s.Name, "invoke_agent ") {
			n++
		}
	}
	return n
}

// checkTrace checks the trace of a run of the editor that called globex's summarizer twice.
func checkTrace(t *testing.T, spans []collector.Span, caller string) {
	t.Helper()
	byID, names := map[string]collector.Span{}, map[string]int{}
	for _, s := range spans {
		if _, twice := byID[s.ID]; twice {
			t.Errorf("%s arrived twice: %+v", s.ID, s)
		}
		byID[s.ID] = s
		name, _, _ := strings.Cut(s.Name, " ")
		names[s.Service+" "+name]++
	}
	for _, s := range spans {
		parent, there := byID[s.Parent]
		if !there && s.Parent != caller {
			t.Errorf("%s has no parent", s.Name)
		}
		if there && s.Start.Before(parent.Start) {
			t.Errorf("%s began before %s", s.Name, parent.Name)
		}
	}
	// acme's editor, and its view of the two runs at globex
	if names["acme invoke_agent"] != 3 || names["acme execute_tool"] != 2 || names["globex invoke_agent"] != 2 || names["globex chat"] < 2 {
		t.Errorf("the trace has %v", names)
	}
}
