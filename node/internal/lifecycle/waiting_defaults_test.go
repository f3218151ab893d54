//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// TestLifecycle_WaitingForPeople checks that by default, waiting for a person doesn't count against a
// run's timeout, wherever the call is, and that other waiting does.
func TestLifecycle_WaitingForPeople(t *testing.T) {
	const ask, timer = `/call tool.ask {"question":"Yes?"}`, `/call tool.wait {"seconds":%}`
	sleep := func(seconds string) string { return strings.Replace(timer, "%", seconds, 1) }
	delegate := func(toolID, text string) string {
		return "/call " + toolID + " " + toJSON(map[string]string{"text": text})
	}

	inTimedMarket(t, func(m *timedMarket) {
		define := func(org int, agentID, defaults string, toolIDs ...string) {
			a := client.Agent{ModelRef: "builtin/echo-1", ToolIDs: append(toolIDs, "tool.ask", "tool.wait")}
			a.RunDefaults = json.RawMessage(defaults)
			_, err := m.tenants[org].PutAgent(m.w.ctx(), agentID, a)
			m.w.must(err)
		}
		for org := range 2 {
			_, err := m.tenants[org].PutTool(m.w.ctx(), "tool.child", client.Tool{
				Kind: "agent", Config: json.RawMessage(`{"agent_id":"agt_own"}`),
			})
			m.w.must(err)
			_, err = m.tenants[org].PutTool(m.w.ctx(), "tool.guarded", client.Tool{
				Kind: "agent", Config: json.RawMessage(`{"agent_id":"agt_hasty"}`), Approval: "always",
			})
			m.w.must(err)
			define(org, "agt_hasty", `{"max_wait_ms":0}`)
			define(org, "agt_own", `{}`, "tool.child", "tool.guarded")
		}
		define(1, "agt_sold", `{}`, "tool.child")
		m.sell(1, 0, "agt_sold")
		define(0, "agt_buying", `{}`, "tool.agt_sold")
		define(0, "agt_patient", `{"timeout_ms":240000}`, "tool.agt_sold")

		askChild := delegate("tool.child", ask)
		cases := []struct {
			name, agentID, text string
			options             client.RunOptions
			want                string
		}{
			{name: "a question", agentID: "agt_own", text: ask, want: "completed"},
			{name: "an approval", agentID: "agt_own", text: delegate("tool.guarded", "hello"), want: "completed"},
			{name: "a child", agentID: "agt_own", text: delegate("tool.child", ask), want: "completed"},
			{name: "a bought run", agentID: "agt_sold", text: ask, want: "completed"},
			{name: "a bought run after a timer", agentID: "agt_sold", text: sleep("5") + "\n" + ask, want: "completed"},
			{name: "a bought run's child", agentID: "agt_sold", text: delegate("tool.child", ask), want: "completed"},
			{name: "a bought tool", agentID: "agt_buying", text: delegate("tool.agt_sold", ask), want: "completed"},
			{name: "a bought tool's child", agentID: "agt_buying", text: delegate("tool.agt_sold", askChild), want: "completed"},
			{name: "a patient agent's bought tool", agentID: "agt_patient", text: delegate("tool.agt_sold", ask), want: "completed"},
			{name: "a bought tool's timer", agentID: "agt_buying", text: delegate("tool.agt_sold", sleep("200")), want: "failed"},
			{name: "a timer", agentID: "agt_own", text: sleep("200"), want: "failed"},
			{name: "a timer after a question", agentID: "agt_own", text: ask + "\n" + sleep("200"), want: "failed"},
			{name: "a child's timer", agentID: "agt_own", text: delegate("tool.child", sleep("200")), want: "failed"},
			{name: "a bought timer", agentID: "agt_sold", text: sleep("200"), want: "failed"},
			{name: "a timeout", agentID: "agt_own", text: ask, options: client.RunOptions{TimeoutMS: 200_000}, want: "failed"},
			{name: "no wait", agentID: "agt_hasty", text: ask, want: "failed"},
		}
		runIDs := make([]string, len(cases))
		for i, c := range cases {
			runIDs[i] = m.create(0, c.agentID, c.text, c.options)
		}

		canceled := m.create(0, "agt_own", ask, client.RunOptions{})
		<-time.After(time.Second)
		_, err := m.tenants[0].CancelRun(m.w.ctx(), canceled)
		m.w.must(err)
		retry, err := m.tenants[0].RetryRun(m.w.ctx(), m.get(0, canceled))
		m.w.must(err)

		<-time.After(6 * time.Minute)
		if r := m.get(0, retry.ID); r.Final() {
			m.w.t.Errorf("a retry: got %s (%s), want it to wait", r.Status, toJSON(r.Error))
		}

		first := m.get(0, runIDs[0])
		if first.Waiting == nil || first.Waiting.Deadline.Sub(first.CreatedAt).Truncate(time.Hour) != 24*time.Hour {
			m.w.t.Errorf("got %s, want a run that waits for 24 hours", toJSON(first))
		}

		for call, err := range m.tenants[0].Calls(client.CallFilter{}).All(m.w.ctx()) {
			m.w.must(err)
			outcome := client.Resolve{Output: json.RawMessage(`"Yes."`)}
			switch call.Needs {
			case "approval":
				outcome = client.Resolve{Decision: "approve"}
			case "run":
				continue
			}
			_, err = m.tenants[0].ResolveCall(m.w.ctx(), call.RunID, call.ID, outcome)
			m.w.must(err)
		}

		<-time.After(4 * time.Minute)
		for i, c := range cases {
			if r := m.get(0, runIDs[i]); r.Status != c.want {
				m.w.t.Errorf("%s: got %s (%s), want %s", c.name, r.Status, toJSON(r.Error), c.want)
			}
		}
	})
}

// TestLifecycle_EqualEvents checks for how long an event with an equal body is a duplicate.
func TestLifecycle_EqualEvents(t *testing.T) {
	const body = `{"action":"opened","ticket":17}`

	inTimedMarket(t, func(m *timedMarket) {
		bare := newSender(timedTenantID, "bearer", 0)
		bare.retryFailed = true // so that it sends no Idempotency-Key
		senders := []sender{bare, newSender(timedTenantID, "bearer", 1), newSender(timedTenantID, "github", 2)}

		for org, s := range senders {
			m.define(org, "agt_own", `{}`)
			trigger := s.trigger("agt_own", client.RunCreate{Input: client.Text{Type: "text", Text: "Handle it."}})
			trigger.Event.RetryFailed = false
			_, err := m.tenants[org].PutSchedule(m.w.ctx(), triggerID, trigger)
			m.w.must(err)
		}

		runs := []map[string]bool{{}, {}, {}}
		for _, step := range []struct {
			after time.Duration
			want  int // the runs of the first sender
		}{{time.Second, 1}, {290 * time.Second, 1}, {20 * time.Second, 2}, {time.Second, 2}} {
			<-time.After(step.after)
			for org, s := range senders {
				status, runID := s.post(m.w, m.w.orgs[org], body)
				if status != http.StatusAccepted {
					m.w.t.Fatalf("%s: got %d, want 202", s.verify, status)
				}
				runs[org][runID] = true
			}

			if len(runs[0]) != step.want || len(runs[1]) != 1 || len(runs[2]) != 1 {
				m.w.t.Errorf("got the runs %v, want %d without a key, one with a key and one with a signature", runs, step.want)
			}
		}
	})
}
