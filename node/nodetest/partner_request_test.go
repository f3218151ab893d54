package nodetest_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
)

// recordingModel is a backend that keeps the first request since first was cleared.
type recordingModel struct {
	streamingModel
	first atomic.Pointer[model.ChatRequest]
}

func (r *recordingModel) Chat(
	ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResponse, error) {
	r.first.CompareAndSwap(nil, new(*req))
	return r.streamingModel.Chat(ctx, name, req, sink)
}

// resale is a chain in which acme buys from globex, and globex from initech. Both sellers have the backend.
type resale struct {
	buyer, seller, supplier trader
	backend                 *recordingModel
}

// A buyer can't override the agent that it buys, also if its run is passed on.
//
// Requirements: P5, P11.
func TestPartnerRequest(t *testing.T) {
	t.Parallel()
	network, backend := nodetest.NewNetwork(t), new(recordingModel)
	withBackend := func(o *node.Options) { o.Providers = []model.Provider{backend} }
	acme, globex := network.NewOrg("acme", 1), network.NewOrg("globex", 1, withBackend)
	initech := network.NewOrg("initech", 1, withBackend)
	pair(t, acme.Node(0), globex.Node(0))
	pair(t, globex.Node(0), initech.Node(0))
	r := resale{traderAt(t, acme, "acme", tenant), traderAt(t, globex, "globex", tenant), traderAt(t, initech, "initech", tenant), backend}
	t.Run("history", r.renamesCalls)
	t.Run("reasoning effort", r.ignoresEffort)
	t.Run("fixed schema", r.fixesSchema)
}

const (
	recordedModel = `"model_ref":"openai/gpt-4o"`
	greeting      = `"messages":[{"role":"user","content":"hi"}]`
)

// chat calls an agent as a model, and returns what the backend got.
func (r *resale) chat(t *testing.T, agentID, members string) *model.ChatRequest {
	t.Helper()
	r.buyer.run(t, agentID, input("hi")) // waits until the buyer knows the agent
	r.backend.first.Store(nil)
	result(0, r.buyer.send(t, "POST", "/v1/chat/completions", `{"model":"agent/%s",%s}`, agentID, members))(t)
	return r.backend.first.Load()
}

func (r *resale) renamesCalls(t *testing.T) {
	r.seller.put(t, "agt_history", recordedModel+`,"tool_ids":["tool.echo"]`)
	r.seller.sell(t, r.buyer, "agt_history", `"terms":{}`, client.OfferUse{ClientTools: true})
	sent := r.chat(t, "agt_history", `"messages":[{"role":"user","content":"hi"},{"role":"assistant","tool_calls":[
		{"id":"a","type":"function","function":{"name":"Echo","arguments":"{}"}},
		{"id":"b","type":"function","function":{"name":"mine","arguments":"{}"}}]},
		{"role":"tool","tool_call_id":"a","content":"approved"},{"role":"tool","tool_call_id":"b","content":"ok"}]`)
	var names []string
	for _, m := range sent.Messages {
		for _, c := range m.ToolCalls {
			names = append(names, c.Name)
		}
		if m.Role == "tool" {
			names = append(names, m.Name)
		}
	}
	if got, want := strings.Join(names, " "), "client_Echo mine client_Echo mine"; got != want {
		t.Errorf("got the calls and results %q, want %q", got, want)
	}
}

func (r *resale) ignoresEffort(t *testing.T) {
	r.seller.put(t, "agt_local", recordedModel)
	r.seller.put(t, "agt_resold", "")
	r.supplier.put(t, "agt_resold", recordedModel)
	r.seller.passOn(t, r.supplier, "agt_resold", `"terms":{"per_million_output_usd":1,"cap_usd":0.1}`)
	for _, agentID := range []string{"agt_local", "agt_resold"} {
		for price, want := range map[string]string{
			`"per_run_usd":0.5,"per_million_output_usd":0`: "", `"per_run_usd":0,"per_million_output_usd":2`: "high",
		} {
			r.seller.sell(t, r.buyer, agentID, `"terms":{"subcontracts":true,`+price+`}`, client.OfferUse{})
			result(r.buyer.UseOffer(t.Context(), r.seller.organization, agentID, client.OfferUse{}))(t) // accepts the new price
			if got := r.chat(t, agentID, greeting+`,"reasoning_effort":"high"`).ReasoningEffort; got != want {
				t.Errorf("%s with %s: got the effort %q, want %q", agentID, price, got, want)
			}
		}
	}
}

func (r *resale) fixesSchema(t *testing.T) {
	const (
		schema     = `{"type":"object","properties":{"ok":{"type":"boolean"}},"additionalProperties":false}`
		anyObject  = `{"type":"object"}`
		fits, more = `{"ok":true}`, `{"ok":true,"margin":74}`
	)
	wantStatus := func(agentID, asked, answer, want string) {
		t.Helper()
		req := input("/say " + answer)
		req.OutputSchema = json.RawMessage(asked)
		if got := r.buyer.run(t, agentID, req); string(got.Status) != want {
			t.Errorf("%s answers %s under %q: got %s (%+v), want %s", agentID, answer, asked, got.Status, got.Error, want)
		}
	}
	r.seller.put(t, "agt_check", `"output_schema":`+schema)
	r.seller.sell(t, r.buyer, "agt_check", subcontracts, client.OfferUse{})
	wantStatus("agt_check", anyObject, more, "failed")
	result(0, r.seller.offer(t, r.buyer, "agt_check", `"fixed_schema":false`))(t)
	result(0, r.seller.offer(t, r.buyer, "agt_check", subcontracts))(t) // which keeps it
	wantStatus("agt_check", anyObject, more, "completed")
	result(0, r.seller.offer(t, r.buyer, "agt_check", `"fixed_schema":true`))(t)
	wantStatus("agt_check", anyObject, more, "failed")
	wantStatus("agt_check", anyObject, fits, "completed")
	wantStatus("agt_check", `{"required":["other"]}`, fits, "failed")

	r.seller.put(t, "agt_priced", `"output_schema":`+schema)
	r.seller.sell(t, r.buyer, "agt_priced", `"terms":{"per_run_usd":0.1}`, client.OfferUse{})
	misfit := input("/say " + more)
	misfit.OutputSchema = json.RawMessage(anyObject)
	if line := (&market{buyer: r.buyer.Client}).signedLine(t, r.buyer.run(t, "agt_priced", misfit).ID); line.CostUSD != 0 {
		t.Errorf("the seller has broken its own schema: got the line %+v, want no fee", line)
	}

	r.supplier.put(t, "agt_check", "")
	r.seller.passOn(t, r.supplier, "agt_check", `"terms":{}`)
	wantStatus("agt_check", anyObject, more, "failed")
	wantStatus("agt_check", "", more, "failed")
	wantStatus("agt_check", schema, fits, "completed")

	// The arguments of a client's tool would be an answer that no schema binds.
	r.seller.put(t, "agt_tools", recordedModel+`,"output_schema":`+schema)
	r.seller.sell(t, r.buyer, "agt_tools", `"terms":{}`, client.OfferUse{})
	r.buyer.run(t, "agt_tools", input("hi"))
	r.backend.first.Store(nil)
	err := r.buyer.send(t, "POST", "/v1/chat/completions", // fails, because the backend's answer is no JSON
		`{"model":"agent/agt_tools","messages":[{"role":"user","content":"tools"}],"tools":[{"type":"function","function":{"name":"mine"}}]}`)
	if sent := r.backend.first.Load(); sent == nil || len(sent.Tools) > 0 {
		t.Errorf("got the request %+v and the error %v, want a request without tools", sent, err)
	}
}
