package policy_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

var spelledAddress = regexp.MustCompile(`[a-z]{12}@hidden\.example\.com`)

// read returns the request that a model reads, and the answer that the caller gets if the model says said.
func (x *exchange) read(t *testing.T, ownServer bool, said model.Message) (read *model.ChatRequest, answer model.Message) {
	t.Helper()
	resp, err := x.Rules.(model.PlaceholderRules).Chat(x.sent, ownServer, nil,
		func(req *model.ChatRequest, _ model.Sink) (*model.ChatResponse, error) {
			read = req
			return &model.ChatResponse{Message: said}, nil
		})
	if err != nil {
		t.Fatal(err)
	}

	answer, _ = x.answer(t, resp.Message)
	return read, answer
}

// An own server reads the values, except those that the rules keep from it. An e-mail address that stays
// hidden reads as an address.
//
// Requirements: B4.
func TestSpelling(t *testing.T) {
	t.Parallel()
	const text = "ann@globex.com, 10.20.30.40, sk-zq7Hc2LmX9vB4nT6yR1wE8uK, 771234, [EMAIL_qhzkrwmtbxpa]"
	fetching, sold := userSays(text), userSays(text)
	fetching.Tools = []model.Tool{{ID: policy.FetchTool, Name: "http_fetch"}}
	sold.Buyer = &model.Buyer{Texts: []string{"10.20.30.40"}, SharesValues: true}

	for name, c := range map[string]struct {
		req       model.ChatRequest
		ownServer bool
		want      string
	}{
		"a hosted service":    {userSays(text), false, "@, $, $, $, @"},
		"an own server":       {userSays(text), true, "ann@globex.com, 10.20.30.40, $, $, @"},
		"a call with a fetch": {fetching, true, "@, $, $, $, @"},
		"a buyer's run":       {sold, true, "@, 10.20.30.40, $, $, @"},
	} {
		read, _ := send(t, reversibleEngine(t), "tnt_a", c.req).read(t, c.ownServer, model.Message{})

		got := placeholders.ReplaceAllString(spelledAddress.ReplaceAllString(read.Messages[0].Content, "@"), "$$")
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// What an own server has thought or kept goes to other models later, so it has placeholders.
func TestSpelling_Thoughts(t *testing.T) {
	t.Parallel()
	x := send(t, builtInEngine, "tnt_a", userSays(guardedValue))
	state := &model.VendorState{Data: json.RawMessage(`{"reasoning":"to ` + guardedValue + `"}`)}

	_, answer := x.read(t, true, model.Message{Reasoning: "to " + guardedValue, Vendor: state})
	if want := "to " + x.found[0]; answer.Reasoning != want || string(answer.Vendor.Data) != `{"reasoning":"`+want+`"}` {
		t.Errorf("got the thoughts %q and the state %s, want %q in both", answer.Reasoning, answer.Vendor.Data, want)
	}

	// A hosted service signs its thoughts, and gets them back unchanged.
	read, _ := x.read(t, false, model.Message{})
	thought := model.Message{Role: "assistant", Reasoning: "to " + read.Messages[0].Content, Vendor: &model.VendorState{Quotes: true}}
	_, answer = x.read(t, false, thought)

	next := send(t, builtInEngine, "tnt_a", model.ChatRequest{Messages: []model.Message{answer}})
	if read, _ = next.read(t, false, model.Message{}); read.Messages[0].Reasoning != thought.Reasoning || read.Messages[0].Vendor == nil {
		t.Errorf("got %+v, want the thought %q with its state", read.Messages[0], thought.Reasoning)
	}
}

// A grammar loses only the constraints that could keep a model from writing a placeholder.
func TestSpelling_Schemas(t *testing.T) {
	t.Parallel()
	const kept = `"currency":{"pattern":"^[A-Z]{3}$"},"slug":{"pattern":"^[a-z-]+$"},"day":{"format":"date"},` +
		`"pattern":{"minLength":1,"maxLength":500}`
	const schema = `{"properties":{` + kept + `,"ip":{"format":"ipv4","maxLength":15},"net":{"pattern":"^[0-9./]+$"}}}`
	const loose = `{"properties":{` + kept + `,"ip":{"description":"(format: \"ipv4\") (maxLength: 15)"},` +
		`"net":{"description":"(pattern: \"^[0-9./]+$\")"}}}`

	for _, c := range []struct {
		text      string
		ownServer bool
		want      string
	}{{"Block 203.0.113.77", false, loose}, {"Block 203.0.113.77", true, schema}, {"Block the printer", false, schema}} {
		req := userSays(c.text)
		req.Tools = []model.Tool{{Name: "block", InputSchema: json.RawMessage(schema)}}
		req.ResponseFormat = json.RawMessage(`{"json_schema":{"schema":` + schema + `}}`)

		read, _ := send(t, builtInEngine, "tnt_a", req).read(t, c.ownServer, model.Message{})
		if string(read.Tools[0].InputSchema) != c.want || !strings.Contains(string(read.ResponseFormat), c.want) {
			t.Errorf("%q: got %s and %s, want %s", c.text, read.Tools[0].InputSchema, read.ResponseFormat, c.want)
		}
		if string(req.Tools[0].InputSchema) != schema {
			t.Errorf("got the caller's schema %s, want it unchanged", req.Tools[0].InputSchema)
		}
	}
}
