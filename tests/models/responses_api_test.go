package models_test

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

type servedResponse struct {
	ID     string
	Output []json.RawMessage
}

// respond calls the node's Responses API with the tools f and g, and returns the complete response.
func (b *backend) respond(t *testing.T, stream bool, previous string, input []json.RawMessage) (r servedResponse) {
	t.Helper()
	items, _ := json.Marshal(input)
	body := b.Want(t, 200, "POST", "/v1/responses", harness.JSON(`{"model":%q,"stream":%t,"previous_response_id":%q,"input":%s,
		"tools":[{"type":"namespace","name":"n","tools":[{"type":"function","name":"f"}]},{"type":"custom","name":"g"}]}`,
		b.ref(), stream, previous, items)).Body
	var into any = &r
	if stream {
		_, last, _ := strings.Cut(string(body), "event: response.completed\ndata: ")
		body, into = []byte(last), &struct{ Response *servedResponse }{&r}
	}
	if err := json.Unmarshal(body, into); err != nil {
		t.Fatal(err)
	}
	return r
}

// TestServedResponses_ToolLoop checks that every service gets its reasoning back, however a client
// of the Responses API keeps the history. The fakes refuse a loop that has lost it.
//
// Requirements: B1, B2.
func TestServedResponses_ToolLoop(t *testing.T) {
	t.Parallel()
	each(t, nil, func(t *testing.T, b *backend) {
		if b.Service().Responses {
			b.Add(vendors.Model{ID: "our-coder", Context: 400_000, Thinks: true, Responses: vendors.Always})
			b.Model = "our-coder"
		}
		for i, history := range []string{"items", "previous_response_id", "references"} {
			input, previous, last := []json.RawMessage{harness.JSON(`{"role":"user","content":"/tools"}`)}, "", ""
			for turn := range 3 {
				r := b.respond(t, (i+turn)%2 == 0, previous, input)
				if history == "previous_response_id" {
					input, previous = nil, r.ID
				}
				for _, raw := range r.Output {
					var item struct {
						Type, ID string
						CallID   string `json:"call_id"`
					}
					if err := json.Unmarshal(raw, &item); err != nil {
						t.Fatal(err)
					}
					switch history {
					case "items":
						input = append(input, raw)
					case "references":
						input = append(input, harness.JSON(`{"type":"item_reference","id":%q}`, item.ID))
					}
					if item.CallID != "" {
						input = append(input, harness.JSON(`{"type":"%s_output","call_id":%q,"output":"ok"}`, item.Type, item.CallID))
					} else if item.Type == "message" {
						last = string(raw)
					}
				}
			}
			if !strings.Contains(last, `"done: ok; ok"`) {
				t.Errorf("with %s, the loop ends with %s", history, last)
			}
		}
	})
}

// TestChat_Images checks that each service gets a chat's image, also one that a tool has returned.
//
// Requirements: B1, B2.
func TestChat_Images(t *testing.T) {
	t.Parallel()
	each(t, nil, func(t *testing.T, b *backend) {
		image := harness.JSON(`[{"type":"image_url","image_url":{"url":"data:image/png;base64,%s"}}]`,
			base64.StdEncoding.EncodeToString([]byte(png)))
		b.Want(t, 200, "POST", "/v1/chat/completions", harness.JSON(`{"model":%q,"messages":[{"role":"user","content":%s},
			{"role":"assistant","tool_calls":[{"id":"call_1","function":{"name":"f"}}]},
			{"role":"tool","tool_call_id":"call_1","content":%[2]s}]}`, b.ref(), image))
		got := b.Calls()[len(b.Calls())-1].Files
		if len(got) != 2 || slices.ContainsFunc(got, func(f vendors.File) bool { return string(f.Content) != png }) {
			t.Errorf("the model gets %q", got)
		}
	})
}

// Under a reversible ruleset, a value from a stored turn is hidden from the model and restored in its answer.
func TestServedResponses_Reversible(t *testing.T) {
	t.Parallel()
	b := connect(t, "vllm")
	b.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_wary", harness.JSON(`{"ruleset":{"trust_own_servers":false}}`))
	b.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+b.ID, harness.JSON(`{"tenant_update":{"default_policy_id":"pol_wary"}}`))
	b.Play(func(conversation []vendors.Message, _ []string) vendors.Reply {
		return vendors.Reply{Text: conversation[0].Text}
	})
	first := b.respond(t, false, "", []json.RawMessage{harness.JSON(`{"role":"user","content":"ann@example.com"}`)})
	second := b.respond(t, true, first.ID, []json.RawMessage{harness.JSON(`{"role":"user","content":"Again."}`)})
	sent := b.Calls()[len(b.Calls())-1].Body
	if !strings.Contains(string(second.Output[0]), `"ann@example.com"`) || strings.Contains(string(sent), "ann@") {
		t.Errorf("the model gets %s, and the client %s", sent, second.Output)
	}
}
