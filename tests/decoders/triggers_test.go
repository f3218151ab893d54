package decoders_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"testing"
)

const (
	hookRoute   = "POST /hooks/{tenant_id}/{schedule_id}"
	sampleRoute = "POST /v1/schedules/{schedule_id}:trigger"
)

// triggerPerByte allows for the check of the condition, and for the whole run. An event has at most 256 KiB.
const triggerPerByte = 450

var (
	hookURL = regexp.MustCompile(`"hook_url":"([^"]+)"`)
	runID   = regexp.MustCompile(`"run_id":"([^"]+)"`)
)

// putTrigger creates a trigger with a condition, and returns the route of its events. The trigger's
// secret is the node's key, and the field "a" of an event chooses the conversation.
func putTrigger(t *testing.T, n *testNode, scheduleID string, when json.RawMessage) string {
	body := fmt.Appendf(nil, `{"schedule":{"run_request":{"agent_id":"agt_x","input":{"type":"text","text":"a"}},`+
		`"event":{"verify":"bearer","secret":%q,"when":%s,"conversation":"/a"}}}`, n.key(), when)
	_, response := n.send(t, "PUT /v1/schedules/"+scheduleID, jsonType, body)

	found := hookURL.FindStringSubmatch(response)
	if found == nil {
		t.Fatalf("got %s, want a trigger", response)
	}
	address, err := url.Parse(found[1])
	must(t, err)
	return "POST " + address.Path
}

// triggerRows returns the rows of events that pass a trigger's condition and start a run, and of events
// in which every item fails the condition.
func triggerRows(t *testing.T) []row {
	n := startNode(t)
	n.mustAccept(t, "PUT /v1/agents/agt_x", `{"agent":{"name":"X","model_ref":"tier:fast"}}`)

	// A fast machine would exceed the default rate.
	n.mustAccept(t, "PUT /v1/admin/tenants/tnt_demo/quotas",
		`{"quota_config":{"runs":{"run_create_qps":1000,"run_create_burst":1000}}}`)

	matching := putTrigger(t, n, "sch_all", json.RawMessage(`{"required":["a"],"properties":{"a":{"type":"array"}}}`))
	failing := putTrigger(t, n, "sch_none",
		json.RawMessage(`{"required":["a"],"properties":{"a":{"type":"array","minItems":1,"items":{"type":"boolean"}}}}`))

	deliver := func(route string) func(*testing.T, []byte) {
		return func(t *testing.T, data []byte) {
			status, response := n.send(t, route, jsonType, data)
			if status/100 != 2 && status != http.StatusBadRequest {
				t.Fatalf("got %d %.200s, want the event accepted or refused as invalid", status, response)
			}
			if started := runID.FindStringSubmatch(response); started != nil {
				awaitRun(t, n, started[1])
			}
		}
	}
	events := fill(`{"a":HOLE}`, requestSize)
	samples := fill(`{"event":{"a":HOLE}}`, requestSize)

	return []row{
		{hookRoute + " that matches", events, deliver(matching), triggerPerByte},
		{hookRoute + " that doesn't match", events, deliver(failing), triggerPerByte},
		{sampleRoute, samples, deliver("POST /v1/schedules/sch_all:trigger"), triggerPerByte},
	}
}

// awaitRun reads a run's events to their end, so that the run doesn't allocate during the next input.
func awaitRun(t *testing.T, n *testNode, id string) {
	status, response := n.send(t, "GET /v1/runs/"+id+"/events", jsonType, nil)
	if status != http.StatusOK {
		t.Fatalf("got %d %.200s, want the run's events", status, response)
	}
}
