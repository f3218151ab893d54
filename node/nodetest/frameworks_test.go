package nodetest_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

const (
	frameworkAgent = "agt_shop"
	lampPrice      = "The lamp costs 10 euros."
)

// sellersSecrets matches the markers in the reasoning, tool calls, tool results, exceptions and skills of a2aserver.Replay.
var sellersSecrets = regexp.MustCompile(`THOUGHT|PREAMBLE|ARGUMENT|lookup|TOOLSECRET|hunter2|sk-SELLER|DOCSTRING|ConnectionError`)

// frameworkSale is an a2aserver.Replay that is sold as frameworkAgent for soldFee.
type frameworkSale struct {
	*market
	remote *a2aserver.Replay
	// withheld says that the buyer doesn't see the seller's journal.
	withheld bool
}

// forEachSale runs a test in both versions of the protocol, for a peer and for a customer, and with both kinds of journal.
func forEachSale(t *testing.T, test func(*testing.T, *frameworkSale)) {
	t.Parallel()

	var sales sync.WaitGroup // they mostly wait for polls, so -parallel need not limit them
	defer sales.Wait()
	for _, c := range []struct{ version, buyer, journal string }{
		{"1.0", "peer", "withheld"},
		{"1.0", "customer", "full"},
		{"0.3", "peer", "full"},
		{"0.3", "customer", "withheld"},
	} {
		name := c.version + " " + c.buyer + " " + c.journal
		sales.Go(func() {
			t.Run(name, func(t *testing.T) { test(t, newFrameworkSale(t, c.version, c.buyer, c.journal)) })
		})
	}
}

func newFrameworkSale(t *testing.T, version, buyer, journal string) *frameworkSale {
	s := &frameworkSale{remote: a2aserver.StartReplay(t, version), withheld: journal == "withheld"}
	config := fmt.Sprintf(`"kind":"a2a","config":{"url":%q,"max_data_classification":"internal"}`, s.remote.URL)
	offer := client.NewOffer{
		AgentID: frameworkAgent, ToolID: "tool.shop", Journal: journal, Terms: &client.Terms{PerRunUSD: soldFee},
		Budget: &client.GrantBudget{MaxCostUSD: 100, Window: "month"},
	}

	network := nodetest.NewNetwork(t)
	globex := network.NewOrg("globex", 1, loopbackTools)
	seller := &shop{trader: traderAt(t, globex, "globex", tenant), node: globex.Node(0)}
	seller.put(t, offer.ToolID, config)

	if buyer == "peer" {
		acme := network.NewOrg("acme", 1)
		pair(t, acme.Node(0), seller.node)
		s.market = &market{buyer: traderAt(t, acme, "acme", tenant).Client, seller: seller.Client}
		s.sell(t, offer)
		return s
	}

	offer.CustomerID = "tnt_customer"
	_, access, err := seller.AddCustomerOffer(t.Context(), offer)
	if err != nil {
		t.Fatal(err)
	}

	liftRateLimits(t, seller.node.Client(), offer.CustomerID)
	s.market = &market{buyer: seller.withKey(t, offer.CustomerID, access.Secret).Client, seller: seller.Client}
	return s
}

// orderAll starts a run for each text, and returns their ids by text.
func orderAll[T any](t *testing.T, s *frameworkSale, cases map[string]T) map[string]string {
	runIDs := map[string]string{}
	for text := range cases {
		runIDs[text] = s.order(t, frameworkAgent, input(text))
	}
	return runIDs
}

// finish returns a run of the buyer once it has ended. It checks the fee, and that neither the run
// nor its events nor its receipt have one of the seller's secrets.
func (s *frameworkSale) finish(t *testing.T, name, runID string, usd float64) *client.Run {
	t.Helper()
	r := awaitRun(t, s.buyer, runID, ended)
	if line := s.signedLine(t, runID); line.State != "agreed" || nanoDollars(line.CostUSD) != nanoDollars(usd) {
		t.Errorf("%s: got a line that is %s for %v, want agreed for %v", name, line.State, line.CostUSD, usd)
	}

	receipt := result(s.buyer.GetReceipt(t.Context(), runID, client.ReceiptQuery{}))(t)
	readable := []string{jsonOf(t, r), jsonOf(t, receipt)}
	for frame, err := range s.buyer.Follow(t.Context(), runID, 0) {
		readable = append(readable, string(result(frame, err)(t).Data))
	}

	for _, text := range readable {
		if secret := sellersSecrets.FindString(text); secret != "" {
			t.Errorf("%s: the buyer reads %s in %s", name, secret, text)
			break
		}
	}
	return r
}

func jsonOf(t *testing.T, v any) string { return string(result(json.Marshal(v))(t)) }

// wantOutput checks a run's text, and whether it has the file report.pdf.
func wantOutput(t *testing.T, name string, r *client.Run, text string, withFile bool) {
	t.Helper()
	if r.Output == nil {
		t.Errorf("%s: got the error %+v, want the output %q", name, r.Error, text)
		return
	}

	hasFile := strings.Contains(string(r.Output.Artifacts), "report.pdf")
	if r.Output.Text != text || hasFile != withFile {
		t.Errorf("%s: got %q with the files %s, want %q and a file: %v",
			name, r.Output.Text, r.Output.Artifacts, text, withFile)
	}
}

// A buyer gets the answer of a framework's agent, and none of its reasoning or tool calls.
//
// Requirements: P10.
func TestFrameworks_Answers(t *testing.T) {
	forEachSale(t, func(t *testing.T, s *frameworkSale) {
		cases := map[string]struct {
			text     string
			withFile bool
		}{
			"adk-thought":              {text: lampPrice},
			"working adk-thought":      {text: lampPrice},
			"adk-new-tools":            {text: lampPrice},
			"working adk-new-tools":    {text: lampPrice},
			"one-artifact":             {text: lampPrice},
			"code":                     {text: lampPrice},
			"thought-in-status":        {text: lampPrice},
			"thinking-in-history":      {text: lampPrice},
			"result-and-closing-words": {text: lampPrice},
			"java-thought":             {text: lampPrice},
			"kagent-thought":           {text: lampPrice},
			"kagent-code":              {text: lampPrice},
			"agentscope-thinking":      {text: lampPrice},
			"agentscope-call":          {text: lampPrice},
			"agentscope-result":        {text: lampPrice},
			"agentscope-later-result":  {text: lampPrice},
			"agentscope-status":        {text: lampPrice},
			"agentscope-history":       {text: lampPrice},
			"adk-call-without-result":  {text: lampPrice},
			"innocent-metadata":        {text: lampPrice},
			"file-beside-call":         {text: lampPrice, withFile: true},
			"adk-skip-summary":         {text: `{"id":"call_a911ae9ed186","name":"quiet","response":{"price":10}}`},
			"last-result":              {text: `{"id":"c2","name":"quiet","response":{"price":10}}`},
			"thought-artifact":         {text: lampPrice},
			"result-artifact":          {text: lampPrice},
			"no-content":               {},
		}
		runIDs := orderAll(t, s, cases)
		onlyFile := s.order(t, frameworkAgent, input("file-and-result"))
		rejected := s.order(t, frameworkAgent, input("rejected-with-thought"))
		canceled := s.order(t, frameworkAgent, input("canceled-at-call"))
		unanswered := orderAll(t, s, map[string]bool{
			"parallel-results": true, "result-then-thought": true, "only-thought-artifact": true, "only-thought-message": true,
		})

		for name, want := range cases {
			r := s.finish(t, name, runIDs[name], soldFee)
			if r.Output != nil && r.Output.Value != nil { // the versions differ in the order of members and in numbers
				var value any
				result(0, json.Unmarshal(r.Output.Value, &value))(t)
				r.Output.Text = jsonOf(t, value)
			}
			wantOutput(t, name, r, want.text, want.withFile)
		}

		s.finish(t, "only a file", onlyFile, soldFee)
		s.finish(t, "canceled", canceled, 0)

		for name, runID := range unanswered {
			if r := s.finish(t, name, runID, 0); r.Error == nil || r.Error.Code != "dependency_unavailable" {
				t.Errorf("%s: got the output %+v and the error %+v, want dependency_unavailable", name, r.Output, r.Error)
			}
		}

		r := s.finish(t, "rejected", rejected, soldFee)
		if r.Error == nil || r.Error.Details["agent_message"] != "We sell no desks." {
			t.Errorf("got the error %+v, want the agent's explanation", r.Error)
		}
	})
}

// The seller's own runs have everything that its agent sends.
//
// Requirements: P10.
func TestFrameworks_OwnRuns(t *testing.T) {
	t.Parallel()
	s := newFrameworkSale(t, "1.0", "customer", "withheld")
	seller := trader{Client: s.seller}
	for _, marker := range []string{"THOUGHT", "PREAMBLE", "lookup", "TOOLSECRET", lampPrice} {
		seller.wantAnswer(t, frameworkAgent, "adk-new-tools", marker, true)
	}
}

// A seller's model could repeat to the buyer whatever it gets from an outside agent.
//
// Requirements: P10.
func TestFrameworks_BelowSoldAgent(t *testing.T) {
	t.Parallel()
	s := newFrameworkSale(t, "1.0", "peer", "withheld")
	seller := trader{Client: s.seller}
	seller.put(t, "tool.child", `"kind":"agent","config":{"agent_id":"agt_shop"}`)
	seller.put(t, "agt_desk", `"tool_ids":["tool.shop","tool.child"]`)
	s.sell(t, client.NewOffer{AgentID: "agt_desk", Terms: &client.Terms{PerRunUSD: soldFee}})

	wanted := map[string]string{
		`/call tool.shop {"text":"adk-new-tools"}`:  lampPrice,
		`/call tool.child {"text":"adk-new-tools"}`: lampPrice,
		`/call tool.shop {"text":"adk-exception"}`:  "dependency_unavailable",
		`/call tool.child {"text":"adk-exception"}`: "dependency_unavailable",
	}
	runIDs := map[string]string{}
	for text := range wanted {
		runIDs[text] = s.order(t, "agt_desk", input(text))
	}

	for text, want := range wanted {
		r := s.finish(t, text, runIDs[text], soldFee)
		if got := jsonOf(t, r.Output); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q in it", text, got, want)
		}
	}
}
