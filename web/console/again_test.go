package console_test

import (
	"encoding/json"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/api/client"
)

// fill gives every field below v a value, so that one that is lost shows.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	case reflect.Slice:
		if v.Type() == reflect.TypeFor[json.RawMessage]() {
			v.SetBytes([]byte(`{"type":"object"}`))
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Map:
		value := reflect.New(v.Type().Elem()).Elem()
		fill(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("k"), value)
	case reflect.Interface:
		v.Set(reflect.ValueOf("any"))
	case reflect.String:
		v.SetString("x")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Float64:
		v.SetFloat(0.5)
	default:
		v.SetInt(7)
	}
}

// bound returns a request with every field set, its members, and an API whose run run_1 was created by it.
func bound(t *testing.T) (members map[string]any, api *answers) {
	t.Helper()
	var req client.RunCreate
	fill(reflect.ValueOf(&req).Elem())
	req.Options.DryRun = false // such a request creates no run
	req.Conversation.IfBusy = ""
	if err := json.Unmarshal(must(json.Marshal(req)), &members); err != nil {
		t.Fatal(err)
	}
	run := map[string]any{"run_id": "run_1", "agent_id": "agt_a", "status": "completed", "conversation_id": "x", "labels": map[string]string{"k": "x"}}
	for name, value := range members {
		if name != "conversation" {
			run[name] = value
		}
	}
	one := string(must(json.Marshal(run)))
	return members, of(map[string]string{
		"GET /v1/runs": `{"runs":[{"run_id":"run_1","agent_id":"agt_a","status":"completed","conversation_id":"x"}],"next_cursor":null}`, "GET /v1/agents": `{"agents":[],"next_cursor":null}`,
		"GET /v1/runs/run_1": `{"run":` + one + `}`, "GET /v1/runs/run_1/context": `{"context":{"messages":[]}}`, "GET /v1/runs/run_1/events": "event: x\n\n", "POST /v1/agents/agt_a/runs": `{"run":{"run_id":"run_2"}}`,
	})
}

// created returns the members of the only request that was made, which has to be for a run.
func created(t *testing.T, api *answers) (members map[string]any) {
	t.Helper()
	if len(api.asked) != 1 {
		t.Fatalf("the node is asked for %q", api.asked)
	}
	body, ok := strings.CutPrefix(api.asked[0], "POST /v1/agents/agt_a/runs ")
	if err := json.Unmarshal([]byte(body), &members); !ok || err != nil {
		t.Fatalf("the node is asked for %q: %v", api.asked, err)
	}
	api.asked = nil
	return members
}

// A run that is run again is bound by all that the first one was bound by, also by what requests get in the future.
func TestRun_Again(t *testing.T) {
	want, api := bound(t)
	b, base := signedIn(t, api)
	b.do("POST", base+"/runs/run_1/again", url.Values{"token": {token(t, b.page(base+"/runs/new"))}})
	if diff := cmp.Diff(want, created(t, api)); diff != "" {
		t.Errorf("the first request against the second: %s", diff)
	}
}

// So is the next turn of a conversation, but for what the form says.
func TestTalk_Bound(t *testing.T) {
	want, api := bound(t)
	b, base := signedIn(t, api)
	page := b.page(base + "/conversations/x")
	if !strings.Contains(page, `name="like" value="run_1"`) {
		t.Fatalf("the form doesn't name the run before:\n%s", page)
	}
	form := url.Values{"token": {token(t, page)}, "agent": {"agt_a"}, "conversation": {"x"}, "busy": {"enqueue"}, "like": {"run_1"}, "text": {"and now?"}, "back": {"/console/conversations/x"}}
	b.do("POST", base+"/runs/new", form)
	want["input"], want["conversation"] = map[string]any{"type": "text", "text": "and now?"}, map[string]any{"id": "x", "if_busy": "enqueue"}
	if diff := cmp.Diff(want, created(t, api)); diff != "" {
		t.Errorf("going on: the first request against the second: %s", diff)
	}
	api.fixed["POST /v1/agents/agt_a/runs"] = "!429 rate_limited"
	if _, page := b.do("POST", base+"/runs/new", form); !strings.Contains(page, `name="like" value="run_1"`) || !strings.Contains(page, `name="user" value="x"`) {
		t.Errorf("the form to send once more has lost what binds:\n%s", page)
	}
	api.asked = nil
	delete(api.fixed, "GET /v1/runs/run_1")
	if status, page := b.do("POST", base+"/runs/new", form); status != 400 || !strings.Contains(page, "no longer exists") || len(api.asked) != 0 {
		t.Errorf("like a run that was deleted: %d, asked for %q\n%s", status, api.asked, page)
	}
}

// Reply shows what it takes over, and a new run can say whom it is for and how confidential its input is.
func TestNewRun_Bound(t *testing.T) {
	want, api := bound(t)
	b, base := signedIn(t, api)
	page := b.page(base + "/runs/new?like=run_1")
	for _, part := range []string{`name="like" value="run_1"`, `name="user" value="x"`, `name="conversation" value="x"`, `name="agent" value="agt_a"`, `name="label" value="k:x"`} {
		if !strings.Contains(page, part) {
			t.Errorf("the form lacks %s:\n%s", part, page)
		}
	}
	form := url.Values{"token": {token(t, page)}, "agent": {"agt_a"}, "text": {"hi"}, "user": {"ann"}, "class": {"confidential"}, "label": {""}, "conversation": {""}}
	b.do("POST", base+"/runs/new", form)
	alone := map[string]any{"input": map[string]any{"type": "text", "text": "hi"}, "context": map[string]any{"user_id": "ann"}, "policy_context": map[string]any{"data_classification": "confidential"}}
	if diff := cmp.Diff(alone, created(t, api)); diff != "" {
		t.Errorf("a new run: %s", diff)
	}
	form.Set("like", "run_1")
	b.do("POST", base+"/runs/new", form)
	if got := created(t, api); got["conversation"] != nil || !cmp.Equal(got["tooling"], want["tooling"]) || got["policy_context"].(map[string]any)["region"] != "x" || got["context"].(map[string]any)["user_id"] != "ann" {
		t.Errorf("like another, but for what the form says: %v", got)
	}
}

// A live run with the input of a replay would repeat the effects of the original.
func TestRun_ReplayIsNotRunAgain(t *testing.T) {
	b, base := signedIn(t, of(map[string]string{
		"GET /v1/runs/run_2/events": "event: x\n\n", "POST /v1/agents/agt_a/runs": `{"run":{"run_id":"run_3"}}`,
		"GET /v1/runs/run_2": `{"run":{"run_id":"run_2","agent_id":"agt_a","status":"failed","replay_of":"run_1",
			"input":{"type":"text","text":"Refund."}}}`,
	}))
	page := b.page(base + "/runs/run_2")
	if strings.Contains(page, "Run again") || !strings.Contains(page, "Replay of") {
		t.Errorf("a replay is shown as an ordinary run:\n%s", page)
	}
	if status, _ := b.do("POST", base+"/runs/run_2/again", url.Values{"token": {token(t, page)}}); status != 409 {
		t.Errorf("status %d", status)
	}
}

func TestRun_Resume(t *testing.T) {
	api := of(map[string]string{
		"GET /v1/runs/run_1/events": "event: x\n\n", "GET /v1/runs/run_2/events": "event: x\n\n",
		"GET /v1/runs/run_1":         `{"run":{"run_id":"run_1","agent_id":"agt_a","status":"failed","resumed_by":"run_2"}}`,
		"GET /v1/runs/run_2":         `{"run":{"run_id":"run_2","agent_id":"agt_a","status":"failed","resume_of":"run_1"}}`,
		"POST /v1/runs/run_2:resume": `{"run":{"run_id":"run_3"}}`,
		"GET /v1/runs/run_3":         `{"run":{"run_id":"run_3","status":"completed"}}`, "GET /v1/runs/run_3/events": "event: x\n\n",
	})
	b, base := signedIn(t, api)
	if page := b.page(base + "/runs/run_1"); strings.Contains(page, "/resume") || !strings.Contains(page, "Resumed by") {
		t.Errorf("got %s, want a link to the successor, and no button", page)
	}
	page := b.page(base + "/runs/run_2")
	status, next := b.do("POST", base+"/runs/run_2/resume", url.Values{"token": {token(t, page)}, "max_steps": {"60"}})
	if got, want := strings.Join(api.asked, "\n"), `{"run_options":{"max_steps":60}}`; !strings.Contains(got, want) {
		t.Errorf("got the requests %s, want one with %s", got, want)
	}
	if !strings.Contains(page, "/runs/run_2/resume") || status != 200 || !strings.Contains(next, "run_3") {
		t.Errorf("got %d after %s, want a button that redirects to the new run", status, page)
	}
}
