package api_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/tenancy"
)

// A client that lists what has changed since its last look sees each change of a task's status, with
// the time of that change, and nothing while the status stays.
//
// Requirements: P10.
func TestA2A_StatusTime(t *testing.T) {
	t.Parallel()
	const (
		ask          = `/call tool.ask {"question":"Well?"}`
		twoQuestions = "/wait 10s\n" + ask + "\n/wait 10s\n" + ask

		working = "TASK_STATE_WORKING"
		asking  = "TASK_STATE_INPUT_REQUIRED"
	)

	for name, calls := range map[string]string{
		"a question":         twoQuestions,
		"an approval":        "/wait 10s\n/call tool.mine {}\n/wait 10s\n/call tool.mine {}",
		"a child's question": fmt.Sprintf(`/call tool.child {"text":%q}`, twoQuestions),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w, _ := askingWorld(t)
				key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
				put := func(path, body string) { w.want(200, request{method: "PUT", path: path, key: key, body: body}) }
				w.want(201, request{method: "PUT", path: "/v1/agents/agt_child", key: key, body: `{"agent":{"tool_ids":["tool.ask"]}}`})
				w.want(201, request{
					method: "PUT", path: "/v1/tools/tool.child", key: key,
					body: `{"tool":{"kind":"agent","config":{"agent_id":"agt_child"}}}`,
				})
				put("/v1/agents/agt_a", `{"agent":{"a2a":"tenant","tool_ids":["tool.ask","tool.mine","tool.child"]}}`)

				send := func(messageID, taskID, part string, args ...any) a2aTask {
					return a2aCall[struct{ Task a2aTask }](w, key, "SendMessage", `{"configuration":{"returnImmediately":true},`+
						`"message":{"messageId":"`+messageID+`","taskId":"`+taskID+`","role":"ROLE_USER","parts":[`+part+`]}}`,
						args...).Result.Task
				}

				start := time.Now()
				lastLook := start

				// look lists the changes at a given second. It wants state since the second changedAt, or no task for "".
				look := func(second int, state string, changedAt int) {
					t.Helper()
					<-time.After(time.Until(start.Add(time.Duration(second) * time.Second)))
					after := lastLook.UTC().Format(time.RFC3339Nano)
					lastLook = time.Now()

					tasks := a2aCall[a2aList](w, key, "ListTasks", `{"statusTimestampAfter":%q}`, after).Result.Tasks
					if state == "" && len(tasks) == 0 {
						return
					}
					if len(tasks) != 1 {
						t.Fatalf("at %d s: got %+v, want %q", second, tasks, state)
					}

					at, err := time.Parse(time.RFC3339, tasks[0].Status.Timestamp)
					w.must(err)
					if got := int(at.Sub(start).Round(time.Second).Seconds()); tasks[0].Status.State != state || got != changedAt {
						t.Errorf("at %d s: got %s since %d s, want %q since %d s", second, tasks[0].Status.State, got, state, changedAt)
					}
				}

				taskID := send("first", "", `{"text":%q}`, calls).ID
				<-time.After(3 * time.Second) // by then, a parent waits for its child
				lastLook = time.Now()

				look(6, "", 0)
				look(13, asking, 10)
				look(15, "", 0)

				<-time.After(time.Second)
				w.resolveOpenCall(key, taskID)
				look(19, working, 16)
				look(22, "", 0)
				look(29, asking, 26)

				<-time.After(time.Second)
				a2aCall[a2aTask](w, key, "CancelTask", `{"id":%q}`, taskID)
				look(40, "TASK_STATE_CANCELED", 30)
			})
		})
	}
}

// resolveOpenCall answers the question of a run or of its child, or denies its call.
func (w *world) resolveOpenCall(key, runID string) {
	w.t.Helper()
	type call struct {
		ID    string `json:"tool_call_id"`
		RunID string `json:"run_id"`
		Needs string `json:"needs"`
	}

	listed := w.want(200, request{method: "GET", path: "/v1/calls?run_id=" + runID, key: key})
	outcomes := map[string]string{"answer": `{"output":"Yes"}`, "approval": `{"decision":"deny"}`}
	for _, c := range decoded[struct{ Calls []call }](w, listed.raw).Calls {
		if outcome := outcomes[c.Needs]; outcome != "" {
			path := "/v1/runs/" + c.RunID + "/calls/" + c.ID + ":resolve"
			w.want(200, request{method: "POST", path: path, key: key, body: `{"resolve":` + outcome + "}"})
		}
	}
}
