package trace_test

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/trace"
)

const (
	traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-1111111111111111-01"
	parent      = "2222222222222222"
	toolSpan    = "3333333333333333"
)

var began = time.Date(2026, 12, 24, 8, 0, 0, 0, time.UTC)

// journal returns a journal from lines with a second, a type without "agentos." and a payload.
func journal(t *testing.T, lines string) *query.Journal {
	t.Helper()
	j := &query.Journal{Run: &run.Run{TenantID: "tnt_a", AgentID: "agt_a", ID: "run_a", Status: run.Completed}, Traceparent: traceparent, ParentSpan: parent}
	head := event.Head{TenantID: "tnt_a", AgentID: "agt_a", RunID: "run_a", Traceparent: traceparent}
	for i, line := range strings.Split(strings.TrimSpace(lines), "\n") {
		part := append(strings.SplitN(strings.TrimSpace(line), " ", 3), "{}")
		var second int
		if _, err := fmt.Sscan(part[0], &second); err != nil {
			t.Fatal(err)
		}
		d := event.Draft{ID: "evt_a", Type: event.Type("agentos." + part[1]), Payload: json.RawMessage(part[2])}
		if strings.Contains(part[1], "tool") {
			d.SpanID = toolSpan
		}
		j.Events = append(j.Events, event.AppendEnvelope(nil, &head, &d, uint64(i+1), began.Add(time.Duration(second)*time.Second)))
	}
	return j
}

// show returns spans as lines: name, first and last second, parent, and error.
func show(spans []*tracepb.Span) string {
	names := map[string]string{parent: "caller", "1111111111111111": "run", toolSpan: "tool"}
	var lines []string
	for _, s := range spans {
		second := func(ns uint64) int64 { return (int64(ns) - began.UnixNano()) / int64(time.Second) }
		above := names[hex.EncodeToString(s.ParentSpanId)]
		if above == "" {
			above = "later part"
		}
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %d-%d below %s %s", s.Name, second(s.StartTimeUnixNano), second(s.EndTimeUnixNano), above, s.Status.GetMessage())))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

const (
	asked     = `{"model_ref":"tier:fast","operation":"chat"}`
	answered  = `{"model_ref":"tier:fast","operation":"chat","status":"ok","usage":{"input_tokens":3,"output_tokens":2,"total_tokens":5},"route":{"backend":"b","model":"m"},"output":{"type":"chat","message":{"role":"assistant","content":"secret"},"tool_calls":[]}}`
	called    = `{"tool_call_id":"c","tool_id":"tool.ask","input":{"q":"secret"}}`
	returned  = `{"tool_call_id":"c","tool_id":"tool.ask","status":"ok","output":"secret"}`
	waits     = `{"calls":[{"tool_call_id":"c","tool_id":"tool.ask","needs":"answer"}]}`
	upToWait  = "0 run.created\n1 run.started {\"stack_id\":\"n1\",\"attempt\":1}\n1 model.requested " + asked + "\n2 model.completed " + answered + "\n3 tool.call.requested " + called + "\n3 run.waiting " + waits
	afterWait = " tool.call.completed " + returned + "\n%[1]d run.started {\"stack_id\":\"n2\",\"attempt\":2}\n%[1]d run.completed {\"status\":\"completed\"}"
)

// What a run did becomes the same spans whoever computes them, and no span waits for a person.
//
// Requirements: M2.
func TestSpans(t *testing.T) {
	after := func(second int) string { return fmt.Sprintf("\n%[1]d"+afterWait, second) }
	for _, c := range []struct {
		name, journal string
		last          uint64
		want          string
	}{
		{"short wait", upToWait + after(9), 9, "chat tier:fast 1-2 below run\nexecute_tool tool.ask 3-9 below run\ninvoke_agent agt_a 0-9 below caller"},
		{"short wait, told of it", upToWait + after(9), 6, ""},
		{"waits for a day", upToWait, 6, "chat tier:fast 1-2 below run\nexecute_tool tool.ask 3-3 below run\ninvoke_agent agt_a 0-3 below caller"},
		{"waited for a day, told late", upToWait + after(86400), 6, "chat tier:fast 1-2 below run\nexecute_tool tool.ask 3-3 below run\ninvoke_agent agt_a 0-3 below caller"},
		{"after a day", upToWait + after(86400), 9, "execute_tool tool.ask 3-86400 below tool\ninvoke_agent agt_a 86400-86400 below run"},
		{
			"worker died during a model call", "0 run.created\n1 model.requested " + asked + "\n5 run.started {}\n5 model.completed {\"status\":\"error\",\"lost\":true,\"error\":{\"code\":\"dependency_unavailable\"}}\n6 model.requested " + asked + "\n7 run.canceled",
			6, "chat tier:fast 1-5 below run dependency_unavailable\nchat tier:fast 6-7 below run canceled\ninvoke_agent agt_a 0-7 below caller",
		},
		{"failed", "0 run.created\n1 run.failed {\"status\":\"failed\",\"error\":{\"code\":\"timeout\"}}", 2, "invoke_agent agt_a 0-1 below caller timeout"},
	} {
		t.Run(c.name, func(t *testing.T) {
			j := journal(t, c.journal)
			j.Events = j.Events[:min(int(c.last)+1, len(j.Events))]
			spans, err := trace.SpansOf(j, c.last, false)
			if err != nil || show(spans) != c.want {
				t.Errorf("%v, spans:\n%s\nwant:\n%s", err, show(spans), c.want)
			}
			if strings.Contains(fmt.Sprint(spans), "secret") {
				t.Error("the spans have content")
			}
			again, _ := trace.SpansOf(j, c.last, true)
			seen := map[string]bool{}
			for i := range again {
				id := string(again[i].SpanId)
				if id != string(spans[i].SpanId) || seen[id] {
					t.Errorf("%s has another id, or that of another span", again[i].Name)
				}
				seen[id] = true
			}
			if len(spans) > 1 && !strings.Contains(fmt.Sprint(again), "secret") && c.name != "worker died during a model call" {
				t.Error("the spans have no content, which was wanted")
			}
		})
	}
}

// The steps of a run at another organisation are that organisation's spans, and a caller may want no trace.
func TestSpans_others(t *testing.T) {
	j := journal(t, upToWait)
	j.Elsewhere = true
	if spans, err := trace.SpansOf(j, 6, false); err != nil || show(spans) != "invoke_agent agt_a 0-3 below caller" {
		t.Errorf("%v, spans:\n%s", err, show(spans))
	}
	j.Traceparent = strings.TrimSuffix(traceparent, "1") + "0"
	if spans, err := trace.SpansOf(j, 6, false); err != nil || len(spans) > 0 {
		t.Errorf("%v, spans:\n%s", err, show(spans))
	}
}
