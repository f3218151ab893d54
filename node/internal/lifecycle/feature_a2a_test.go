//go:build simulation

package lifecycle_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

const (
	outsideTool = "tool.outside"
	outsideHost = "agent.invalid"
)

// Runs call an outside agent, whose tasks end, ask, or go on for ever. No message is sent twice or
// against policy, and no task that a run has waited for is left open. The agent's reasoning appears
// only for a run of the organisation that has called it. No two buyers have the same resource.
var _ = register(feature{
	name:  "a2a",
	needs: []string{"forwarding", "conversations"},
	counters: []string{
		"messages to outside agents", "continued contexts", "continued contexts of partners", resultsOf + outsideTool,
		"resources of buyers", "reasoning for partners", seen("thought", journalSink),
	},
	flows: map[string]flowRule{"thought": func(w *world, n []int, at sink) bool {
		callingOrg := n[1]
		return callingOrg == w.plan.requests[n[0]].origin && ofRequest(w, n, at)
	}},
	setup: func(d *draw) step {
		price, waitMS := oneOf(d, 0, 0.0002), oneOf(d, int64(0), 20_000)
		config := fmt.Sprintf(`{"url":"https://%s","max_data_classification":"confidential","per_call_usd":%v}`, outsideHost, price)
		return newStep(func(w *world) {
			w.addTool(outsideTool, &client.Tool{Kind: "a2a", WaitMS: waitMS, Config: json.RawMessage(config)})
		}, "%s costs %v and waits %d ms", outsideTool, price, waitMS)
	},
	actions: []action{{2, answer}},
	directives: []directive{{4, func(d *draw) string {
		return fmt.Sprintf(`/call %s {"text":"%s %s"}`, outsideTool, habit(d, "task", "say", "done", "ask", "ask", "work"), d.request.marker())
	}}},
	onEvent: func(w *world, r *modelRun, e *journalEvent) {
		for _, c := range e.Payload.Calls {
			if e.Type == event.RunWaiting && c.ToolID == outsideTool && c.Needs != "approval" {
				put(&stateOf[outsideCalls](w).awaited, c.ID, r)
			}
		}
	},
	onReceived: checkOutsideMessage,
	windDown:   outsideTasksSettled,
	atRest:     checkOutsideTasks,
})

// outsideCalls has the ids of the messages that were sent, and the runs that have waited for tasks, by call.
type outsideCalls struct {
	sent    map[string]bool
	awaited map[string]*modelRun
	// buyers has the origin of the request that has first sent each resource.
	buyers map[string]int
}

// serveOutside lets the outside agent answer a request.
func (w *world) serveOutside(o *org, r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
		if r.Header.Get(diesHeader) != "" && r.Method == http.MethodPost && !bytes.Contains(body, []byte("SendMessage")) {
			return nil, errRefused
		}
		if r.Header.Get(closesHeader) != "" && r.Method == http.MethodPost {
			return nil, io.ErrUnexpectedEOF
		}
		if response, err := poisonedResponse(r, body); response != nil || err != nil {
			return response, err
		}
		w.observe(func(at moment) { w.onReceived(received{at, o, r.URL, r.Header, body}) })
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	response := httptest.NewRecorder()
	w.outside.ServeHTTP(response, r)
	response.Body = bytes.NewBuffer(w.withReasoning(o, response.Body.Bytes()))
	return response.Result(), nil
}

// withReasoning adds a part with reasoning, as ADK marks it, to a response that names a request.
func (w *world) withReasoning(o *org, response []byte) []byte {
	named := w.requestsIn(response)
	if len(named) == 0 {
		return response
	}

	if named[0].origin != o.index {
		w.observe(func(moment) { w.tally["reasoning for partners"]++ })
	}

	const parts = `"parts":[`
	thought := fmt.Sprintf(`{"text":%q,"metadata":{"adk_thought":true}},`, mark("thought", named[0].number, o.index))
	return bytes.Replace(response, []byte(parts), []byte(parts+thought), 1)
}

func checkOutsideMessage(w *world, r received) {
	var call struct {
		Params struct{ Message a2aserver.Message }
	}
	if r.url.Host != outsideHost || json.Unmarshal(r.body, &call) != nil || call.Params.Message.MessageID == "" {
		return
	}
	calls, messageID := stateOf[outsideCalls](w), call.Params.Message.MessageID
	if calls.sent[messageID] {
		w.violate("no effect is repeated", "the message %s was sent again", messageID)
	}
	put(&calls.sent, messageID, true)
	w.tally["messages to outside agents"]++
	for _, request := range w.requestsIn(r.body) {
		checkContext(w, r.org, request, call.Params.Message.ContextID)
		checkResource(w, request, call.Params.Message)
		if b := request.bounds(); b.Region != "" || b.DataClassification == "restricted" {
			w.violate("policy binds outside agents", "request %d is bound by %+v, and was sent", request.number, b)
		}
	}
}

// checkContext fails if a message continues a context that the agent has opened for another conversation.
func checkContext(w *world, at *org, now *request, contextID string) {
	n, err := strconv.Atoi(strings.TrimPrefix(contextID, "context-")) // the number of its first message
	if err != nil {
		return
	}
	if w.tally["continued contexts"]++; at.index != now.origin {
		w.tally["continued contexts of partners"]++
	}
	for _, first := range w.requestsIn([]byte(w.outside.Messages()[n-1].Text())) {
		if first != now && (first.origin != now.origin || first.conversation() != now.conversation() || now.conversation() == "") {
			w.violate("a context belongs to one conversation", "request %d continues the context of request %d", now.number, first.number)
		}
	}
}

// checkResource fails if a message has the resource of another buyer, or another one than its context.
func checkResource(w *world, now *request, m a2aserver.Message) {
	resource := m.Metadata.ResourceID
	if n, err := strconv.Atoi(strings.TrimPrefix(m.ContextID, "context-")); err == nil {
		if first := w.outside.Messages()[n-1].Metadata.ResourceID; first != resource {
			w.violate("a context keeps its resource", "request %d sends %q after %q", now.number, resource, first)
		}
	}
	if resource == "" {
		return
	}

	w.tally["resources of buyers"]++
	calls := stateOf[outsideCalls](w)
	if origin, known := calls.buyers[resource]; known && origin != now.origin {
		w.violate("a resource belongs to one buyer", "request %d sends that of organisation %d", now.number, origin)
	}
	put(&calls.buyers, resource, now.origin)
}

// outsideTasksSettled reports whether the leaders have no task left to poll or cancel.
func outsideTasksSettled(w *world) bool {
	settled := true
	for _, o := range w.orgs {
		o.read(func(s storage.Snapshot) error {
			return s.Scan(storage.Prefix("task-poll/"), func(string, []byte) bool { settled = false; return false })
		})
	}
	return settled
}

func checkOutsideTasks(w *world) {
	open := w.outside.Open()
	for callID, r := range stateOf[outsideCalls](w).awaited {
		if slices.Contains(open, callID) {
			w.violate("no task is left open", "%v has waited for the task of %s", r, callID)
		}
	}
	for _, o := range w.orgs {
		o.read(func(s storage.Snapshot) error {
			return s.Scan(storage.Prefix("tenant/"+busyTenantID+"/runs/"), func(key string, _ []byte) bool {
				if strings.HasSuffix(key, "/charges") {
					w.violate("slots and reservations return to zero", "%s has %s", o.name, key)
				}
				return true
			})
		})
	}
}
