package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

// awaitFiles waits until a tenant has a number of files.
func awaitFiles(t *testing.T, at *client.Client, want int) {
	t.Helper()
	eventually(t, time.Minute, func(ctx context.Context) error {
		page, err := at.Files().Page(ctx, "", 100)
		if err == nil && len(page.Items) != want {
			err = fmt.Errorf("got the files %+v, want %d", page.Items, want)
		}
		return err
	})
}

// A result takes the seller's quota only until the buyer has it, and goes with its run wherever a
// model has called the outside agent.
//
// Requirements: P10.
func TestOutsideAgent_ResultsGo(t *testing.T) {
	t.Parallel()
	const callTravel = `/call tool.travel {"text":"ticket"}`
	newSeller := func(t *testing.T) *market {
		m := newOutsideMarket(t)
		child := client.Tool{Kind: "agent", Config: json.RawMessage(`{"agent_id":"agt_ticket"}`)}
		result(m.seller.PutAgent(t.Context(), "agt_ticket", client.Agent{OnlyTool: outsideTool}))(t)
		result(m.seller.PutTool(t.Context(), "tool.ticket", child))(t)
		result(m.seller.PutAgent(t.Context(), "agt_desk", client.Agent{ToolIDs: []string{outsideTool, "tool.ticket"}}))(t)
		return m
	}
	for name, c := range map[string]struct {
		agentID, text string
		atBuyer       int
	}{
		"sold as it is":     {"agt_ticket", "ticket", 1},
		"called by a model": {"agt_desk", callTravel, 0},
		"in a child run":    {"agt_desk", `/call tool.ticket {"text":"ticket"}`, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := newSeller(t)
			m.sell(t, client.NewOffer{AgentID: c.agentID})
			r := awaitRun(t, m.buyer, m.order(t, c.agentID, input(c.text)), ended)
			if got := string(result(json.Marshal(r.Output))(t)); !strings.Contains(got, "seat") {
				t.Fatalf("got the output %s and the error %+v, want the seat in the output", got, r.Error)
			}
			awaitFiles(t, m.seller, 0)
			awaitFiles(t, m.buyer, c.atBuyer)
		})
	}
	t.Run("of a deleted run", func(t *testing.T) {
		t.Parallel()
		m := newSeller(t)
		// CreateRun would add an idempotency key, which keeps the run for a day.
		create := client.Request{Method: "POST", Path: "/v1/agents/agt_desk/runs", Body: input(callTravel)}
		result(m.seller.Do(t.Context(), create))(t)
		awaitFiles(t, m.seller, 1)
		result(m.seller.PutAgent(t.Context(), "agt_desk", client.Agent{
			ToolIDs: []string{outsideTool}, RunRetentionMS: new(int64(1000)),
		}))(t)
		awaitFiles(t, m.seller, 0)
	})
}

// An outside agent gets the types that its card lists, and models still get only those that they read.
//
// Requirements: P10.
func TestOutsideAgent_FileTypes(t *testing.T) {
	t.Parallel()
	const xlsx = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"
	ctx, remote := t.Context(), a2aserver.Start(t)
	remote.SetCard(`{"defaultInputModes":["` + xlsx + `"],` + a2aserver.Card("Reads sheets.", remote.URL+"/rpc")[1:])
	m := newMarket(t, func(o *node.Options) { o.ToolNetworks = []string{"127.0.0.1"} })
	config := fmt.Appendf(nil, `{"url":%q,"max_data_classification":"internal"}`, remote.URL)
	result(m.seller.PutTool(ctx, outsideTool, client.Tool{Kind: "a2a", Config: config}))(t)
	m.sell(t, client.NewOffer{AgentID: "agt_sheets", ToolID: outsideTool})
	m.sell(t, client.NewOffer{AgentID: "agt_model", ModelRef: "builtin/echo-1"})
	stopRedacting(t, m.buyer, "rte_globex_agt_sheets") // or only the sheet's text would be sent
	withFile := func(at *client.Client, name string) client.RunCreate {
		f := result(at.CreateFile(ctx, name, []byte("PK\x03\x04\x00\xff\xfe\x81")))(t)
		return client.RunCreate{Input: client.Text{Type: "messages", Messages: []client.InputMessage{{
			Role: "user", Content: []client.InputPart{{Type: "text", Text: "say read"}, {Type: "file", FileID: f.ID}},
		}}}}
	}
	wantError := func(r *client.Run, want string) {
		t.Helper()
		if r.Error == nil || r.Error.Code != fault.InvalidRequest || !strings.Contains(r.Error.Message, want) {
			t.Errorf("got a run that is %s with the error %+v, want invalid_request with %q", r.Status, r.Error, want)
		}
	}

	own := result(m.seller.CreateRun(ctx, "agt_sheets", withFile(m.seller, "plan.xlsx")))(t).ID
	bought := m.order(t, "agt_sheets", withFile(m.buyer, "plan.xlsx"))
	for at, runID := range map[*client.Client]string{m.seller: own, m.buyer: bought} {
		if r := awaitRun(t, at, runID, ended); r.Status != "completed" {
			t.Fatalf("got a run that is %s with the error %+v, want completed", r.Status, r.Error)
		}
	}
	for _, message := range remote.Messages() {
		if got := message.Parts[len(message.Parts)-1].MediaType; got != xlsx {
			t.Errorf("the agent got a last part of the type %q, want %q", got, xlsx)
		}
	}
	wantError(awaitRun(t, m.buyer, m.order(t, "agt_sheets", withFile(m.buyer, "all.zip")), ended), "accepts only")
	wantError(awaitRun(t, m.buyer, m.order(t, "agt_model", withFile(m.buyer, "plan.ods")), ended), "unsupported type")
	if _, err := m.seller.CreateRun(ctx, "agt_model", withFile(m.seller, "plan.ods")); !client.Is(err, fault.InvalidRequest) {
		t.Errorf("a run of a model with a sheet: got %v, want invalid_request", err)
	}
}
