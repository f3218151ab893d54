//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// The seller's part of a priced run fails: its tool's server, its worker, its outside agent or its
// model. The invariants of the feature billing say what that may cost.
var _ = register(feature{
	name:       "seller_failures",
	needs:      []string{"forwarding", "offers"},
	counters:   []string{"lines of failed sellers", "lines of rejected inputs"},
	setup:      func(d *draw) step { return sellTools(d, soldTools()) },
	actions:    []action{{10, func(d *draw) step { return buySoldTool(d, soldTools()) }}, {4, buyBrokenAnswer}},
	onReceived: logSoldCall,
})

// diesHeader makes the outside agent unreachable once it has taken a task.
const diesHeader = "X-Dies"

// closesHeader makes the outside agent close the connection of each message.
const closesHeader = "X-Closes"

// soldTool is a tool that the second organisation sells as an agent.
type soldTool struct{ name, kind, config string }

func soldTools() []soldTool {
	const outside = `{"url":"https://` + outsideHost + `","max_data_classification":"confidential","headers":{%q:"1"}}`
	tools := []soldTool{
		{"unserved", "worker", `{"queue":"nobody"}`},
		{"dying", "a2a", fmt.Sprintf(outside, diesHeader)},
		{"slow", "a2a", fmt.Sprintf(outside, "X-Lives")},
	}
	for _, status := range []int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusInternalServerError} {
		tools = append(tools, respondingWith(status))
	}
	return tools
}

func respondingWith(status int) soldTool {
	return soldTool{fmt.Sprint("status", status), "http", fmt.Sprintf(`{"url":%q}`, endpoint("/sold", status, 0))}
}

func (t soldTool) agentID() string { return "agt_" + t.name }

func sellTools(d *draw, tools []soldTool) step {
	if !sells(d) {
		return newStep(func(*world) {}, "no tool is sold")
	}
	return newStep(func(w *world) {
		buyer, seller := w.orgs[0], w.orgs[1]
		terms := &client.Terms{PerRunUSD: offeredFee, CapUSD: offeredFee}
		for _, t := range tools {
			_, err := seller.admin.PutTool(w.ctx(), "tool."+t.name, client.Tool{Kind: t.kind, Config: json.RawMessage(t.config)})
			w.must(err)
			_, err = seller.operator.AddOffer(w.ctx(), client.NewOffer{
				TenantID: busyTenantID, AgentID: t.agentID(), ToolID: "tool." + t.name, Organization: buyer.name,
				KeepGrant: true, Terms: terms,
			})
			w.must(err)
			_, err = buyer.admin.PutRoute(w.ctx(), "rte_"+t.name, withoutDefaults(client.Route{
				Match:   client.RouteMatch{AgentID: t.agentID()},
				Targets: []client.RouteTarget{{Organization: seller.name, Terms: terms}},
			}))
			w.must(err)
		}
		granted := stateOf[grants](w)[seller.index]
		w.grant(seller.index, granted[len(granted)-1].value) // without the scopes that the offers have added
	}, "%s sells tools that fail", orgNames[1])
}

// newPlainPurchase draws a request to the second organisation with nothing but a text and a time limit.
func newPlainPurchase(d *draw, text string) *request {
	r := &request{number: len(d.plan.requests), host: 1}
	r.create = client.RunCreate{
		Input: client.Text{Type: "text", Text: text + "\n" + r.marker()}, Context: &client.RunContext{},
		Options: &client.RunOptions{TimeoutMS: oneOf[int64](d, 1500, 5000)},
	}
	d.plan.requests = append(d.plan.requests, r)
	return r
}

func buySoldTool(d *draw, tools []soldTool) step {
	if !sells(d) {
		return instead(passTime(d))
	}
	t, r := oneOf(d, tools...), newPlainPurchase(d, "work for ever")
	return newStep(func(w *world) {
		if u, ok := w.user(0, 0); ok {
			run, err := u.client.CreateRun(w.ctx(), t.agentID(), r.create)
			w.recordCreation(u, run, err)
			w.pass(time.Second)
		}
	}, "buy "+t.agentID()+" with %v", r)
}

func buyBrokenAnswer(d *draw) step {
	if !sells(d) {
		return instead(passTime(d))
	}
	r := newPlainPurchase(d, "/cut 3")
	return newStep(func(w *world) {
		w.acceptTerms(w.orgs[0], w.orgs[1], offeredFee)
		w.prepared()
		w.submit(r)
	}, "buy %v, whose answers break off", r)
}

// logSoldCall records how the server of a sold tool treats a call, in the terms of billing.md.
func logSoldCall(w *world, r received) {
	var v verdict
	switch status, _ := strconv.Atoi(r.url.Query().Get("status")); {
	case r.url.Path == "/sold" && status == http.StatusBadRequest:
		v = rejectedInput
	case r.url.Path == "/sold" && slices.Contains(refusalStatuses, status):
		v = refusedCall
	case r.url.Path == "/sold":
		v = serverFailed
	case r.header.Get(diesHeader) != "":
		v = died
	case r.header.Get("X-Lives") != "":
		v = atWork
	default:
		return
	}
	for _, asked := range w.requestsIn(r.body) {
		put(&stateOf[served](w).sold, asked, v)
		put(&stateOf[served](w).soldAt, asked, r.time)
	}
}
