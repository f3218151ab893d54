package responses_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/api/responses"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/responsestore"
)

func storedAnswer(text string) responsestore.Content {
	return responsestore.Content{
		Input:  []byte(`{"role":"user","content":"x"}` + "\n"),
		Output: fmt.Appendf(nil, `{"output":[{"type":"message","role":"assistant","content":%q}]}`, text),
	}
}

// A small request must not make the node copy a large item without bound.
func TestRepeatedReferences(t *testing.T) {
	body := `{"model":"m","input":[` + strings.Repeat(`{"id":"msg_a_0"},`, 1000) + `{"id":"msg_a_0"}]}`
	_, err := responses.DecodeWith([]byte(body), storedAnswer(strings.Repeat("x", 1<<20)))
	if !fault.Is(err, fault.PayloadTooLarge) || !strings.Contains(err.Error(), "33554432") {
		t.Errorf("got %v", err)
	}
}

// An answer's items, sent back, are the message that the model wrote, unless policy has changed it.
func TestRoundTrip(t *testing.T) {
	answer := model.Message{
		Role: "assistant", Content: "Let me look.", Reasoning: "Hm.",
		ToolCalls: []model.ToolCall{{ID: "a", Name: "f", Arguments: json.RawMessage(`{"a": 1}`)}},
		Vendor:    &model.VendorState{Dialect: "anthropic", Data: json.RawMessage(`[{"own":{"signature":"s"}}]`)},
	}
	returned := func(r *model.ChatResult, deltas ...model.Delta) model.Message {
		x, _ := responses.DecodeWith([]byte(`{"model":"m","input":"x","stream":true}`), responsestore.Content{})
		x.First(models.AnswerInfo{})
		for _, d := range deltas {
			x.Delta(d)
		}
		var response struct{ Output json.RawMessage }
		if err := json.Unmarshal(x.Whole(r, models.AnswerInfo{}), &response); err != nil {
			t.Fatal(err)
		}
		x, err := responses.DecodeWith(fmt.Appendf(nil, `{"model":"m","input":%s}`, response.Output), responsestore.Content{})
		if err != nil || len(x.Ignored()) > 0 || len(x.Request().Messages) != 1 {
			t.Fatalf("%s: %v, ignoring %v", response.Output, err, x.Ignored())
		}
		return x.Request().Messages[0]
	}
	for _, deltas := range [][]model.Delta{nil, {{Reasoning: "Hm"}}, {{Reasoning: "Hm."}, {Text: "Let"}, {Text: " me"}}} {
		if got := returned(&model.ChatResult{Message: answer}, deltas...); !reflect.DeepEqual(got, answer) {
			t.Errorf("after %v: %+v", deltas, got)
		}
	}
	redacted := model.PolicyOutcome{Redactions: []model.Redaction{{Path: "output.message.reasoning_content"}}}
	if got := returned(&model.ChatResult{Message: answer, PolicyOutcome: redacted}); got.Vendor.Dialect == "anthropic" {
		t.Error("the client gets the state of a redacted answer")
	}
}

// FuzzDecode checks that a request is refused as the client's fault, or gives well-formed events.
func FuzzDecode(f *testing.F) {
	for _, members := range []string{
		`"input":"x","instructions":"\ud800","metadata":{"a":"b"},"previous_response_id":"resp_a"`,
		`"input":[{"id":"msg_a_0"},{"id":"_"},{"type":"reasoning","summary":[{"text":"t"}],"encrypted_content":"agentos:e30"}]`,
		`"input":[{"type":"function_call","call_id":"a","name":"f","arguments":"{"},{"role":"user","content":[]},
			{"type":"function_call_output","call_id":"a","output":[{"type":"input_file","file_data":"eA"}]}]`,
		`"input":"x","tools":[{"type":"namespace","name":"n","tools":[{"type":"custom","name":"f","format":{"type":"text"}}]},
			{"type":"function","name":"f","parameters":{` + "\r\n" + `}}],"tool_choice":{"type":"function","name":"f"}`,
		`"input":"x","text":{"format":{"type":"json_schema","name":"n","schema":{` + "\n" + `}}},"reasoning":{"effort":"low"}`,
	} {
		f.Add([]byte(`{"model":"m","stream":true,`+members+`}`), `{"input":"\n"}`)
	}
	f.Fuzz(func(t *testing.T, body []byte, said string) {
		x, err := responses.DecodeWith(body, storedAnswer("y"))
		if err != nil {
			if fault.Is(err, fault.Internal) {
				t.Fatalf("%s: %v", body, err)
			}
			return
		}
		r := &model.ChatResult{Message: model.Message{Content: said}}
		for _, tool := range x.Request().Tools {
			r.Message.ToolCalls = append(r.Message.ToolCalls, model.ToolCall{Name: tool.Name, Arguments: []byte(said)})
		}
		var info models.AnswerInfo
		stream := bytes.Join([][]byte{x.First(info), x.Delta(model.Delta{Reasoning: said}), x.KeepAlive(), x.Last(r, info)}, nil)
		for line := range bytes.Lines(stream) {
			data, isData := bytes.CutPrefix(line, []byte("data: "))
			if isData && !json.Valid(data) || !isData && len(line) > 1 && !bytes.HasPrefix(line, []byte("event: response.")) {
				t.Fatalf("%s gives the line %s", body, line)
			}
		}
	})
}
