package rest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// hostedSale is hosted-agent.mjs, sold to a customer for $0.25 a run.
type hostedSale struct {
	*world
	server   *harness.Client
	customer *harness.Tenant
	prices   map[string]float64 // that are expected, by run id
}

// TestHostedAgent connects an agent behind oidc-provider with the guide's command, and sells it.
//
// Requirements: P10, P11.
func TestHostedAgent(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "node")
	harness.NeedsFile(t, "../../js/node_modules/oidc-provider/package.json")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}

	w := newWorld(t)
	url := w.serve("hosted-agent.mjs")
	connect := connectCommand(url)

	w.write("client.secret", "wrong")
	w.cli(2, connect, "invalid_client")

	w.write("client.secret", "s3cret+/")
	w.cli(2, connect+" --allow-host other.example", "allowed_hosts must be omitted")
	w.cli(2, connect+" --oauth login", "--oauth client-credentials")
	w.cli(0, connect, "Orders 1.0.0")
	w.cli(0, "tools refresh tool.travel")
	w.cli(0, "tools get tool.travel --output json", `"client_secret": "********"`)

	seller := &harness.Tenant{Client: w.Client, ID: "tnt_demo", Agent: "agt_travel", Root: w.d.Admin(t)}
	s := hostedSale{w, harness.NewClient(url, ""), seller.Customer(t, "tnt_customer"), map[string]float64{}}
	s.outlastTokens()
	s.revokeToken()
	s.failTokenRequests()
	s.checkPrices()
}

// connectCommand returns the command that docs/how-to/tools.md describes for an agent that needs OAuth tokens.
func connectCommand(url string) string {
	return "agents connect agt_travel --a2a " + url + "/agents/orders/card --max-class internal" +
		" --oauth client-credentials --oauth-token-url " + url + "/token --oauth-scope orders" +
		" --oauth-client-id agentos --oauth-client-secret-file client.secret"
}

func (s hostedSale) count(name string) int64 {
	return s.server.Want(s.t, 200, "GET", "/ready", nil).Int(name)
}

func (s hostedSale) order(text string) (runID string) {
	return s.customer.Ask(s.t, s.customer.Agent, text)
}

// wantEnd waits for a run, checks what the customer reads of it, and notes the price for checkPrices.
func (s hostedSale) wantEnd(runID, text string, usd float64) {
	s.t.Helper()
	s.customer.Journal(s.t, runID)
	s.contains(string(s.customer.Want(s.t, 200, "GET", "/v1/runs/"+runID, nil).Body), text)
	s.prices[runID] = usd
}

func (s hostedSale) checkPrices() {
	for runID, want := range s.prices {
		var receipt harness.Answer
		s.await("an agreed receipt", func() bool {
			receipt = s.customer.Do(s.t, "GET", "/v1/runs/"+runID+"/receipt", nil)
			return receipt.Str("receipt.state") == "agreed"
		})

		if got := fmt.Sprint(receipt.At("receipt.cost_usd")); got != fmt.Sprint(want) {
			s.t.Errorf("%s: got the price $%s, want $%v", runID, got, want)
		}
	}
}

// outlastTokens polls one task and cancels another, long after their messages' token has expired.
func (s hostedSale) outlastTokens() {
	endless := s.order("endless")
	s.await("the task to begin", func() bool { return s.count("messages") == 1 })

	before := s.count("issued")
	s.wantEnd(s.order("slow"), "done: slow", 0.25)
	if got := s.count("issued") - before; got < 2 {
		s.t.Errorf("got %d new tokens during the task, want at least 2", got)
	}

	s.customer.Do(s.t, "POST", "/v1/runs/"+endless+":cancel", nil)
	s.await("the task to be canceled", func() bool { return s.count("canceled") == 1 })
}

// revokeToken has a message refused, which is then sent again with a new token.
func (s hostedSale) revokeToken() {
	before := s.count("messages")
	s.server.Want(s.t, 200, "POST", "/next/revoke", nil)

	s.wantEnd(s.order("lamp"), "done: lamp", 0.25)
	if got := s.count("messages") - before; got != 1 {
		s.t.Errorf("the agent got %d messages, want 1", got)
	}
}

// failTokenRequests breaks the token endpoint, first for a message and then for the card.
func (s hostedSale) failTokenRequests() {
	before := s.count("messages")
	for _, status := range []string{"401", "503"} {
		s.server.Want(s.t, 200, "POST", "/tokens/"+status, nil)
		for range 2 {
			s.wantEnd(s.order("desk"), "dependency_unavailable", 0)
		}
	}
	if got := s.count("messages") - before; got != 0 {
		s.t.Errorf("the agent got %d messages, want none", got)
	}

	s.server.Want(s.t, 200, "POST", "/tokens/200", nil)
	s.wantEnd(s.order("chair"), "done: chair", 0.25)
}
