package nodetest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

// echoSale is an a2aserver.Echo that globex sells as frameworkAgent to acme and to a customer.
type echoSale struct {
	url                    string
	seller, peer, customer *market
}

func newEchoSale(t *testing.T, echo *a2aserver.Echo) *echoSale {
	network := nodetest.NewNetwork(t)
	acme := network.NewOrg("acme", 1)
	globex := network.NewOrg("globex", 1, loopbackTools)
	seller := &shop{trader: traderAt(t, globex, "globex", tenant), node: globex.Node(0)}
	pair(t, acme.Node(0), seller.node)

	s := &echoSale{
		url:    echo.Start(t),
		seller: &market{buyer: seller.Client, seller: seller.Client},
		peer:   &market{buyer: traderAt(t, acme, "acme", tenant).Client, seller: seller.Client},
	}
	s.connect(t, client.Tool{}, "")

	offer := client.NewOffer{AgentID: frameworkAgent, ToolID: "tool.shop", Terms: &client.Terms{}}
	s.peer.sell(t, offer)

	offer.CustomerID = "tnt_customer"
	_, access, err := seller.AddCustomerOffer(t.Context(), offer)
	if err != nil {
		t.Fatal(err)
	}

	liftRateLimits(t, seller.node.Client(), offer.CustomerID)
	s.customer = &market{buyer: seller.withKey(t, offer.CustomerID, access.Secret).Client, seller: seller.Client}
	return s
}

// connect puts the tool. options are further members of its config, each after a comma.
func (s *echoSale) connect(t *testing.T, v client.Tool, options string) {
	t.Helper()
	v.Kind = "a2a"
	v.Config = json.RawMessage(fmt.Sprintf(`{"url":%q,"max_data_classification":"internal"%s}`, s.url, options))
	result(s.seller.seller.PutTool(t.Context(), "tool.shop", v))(t)
}

// say returns the answer to a turn of the buyer's conversation.
func (m *market) say(t *testing.T, conversationID, text string) string {
	t.Helper()
	request := input(text)
	request.Conversation = &client.Conversation{ID: conversationID}

	r := awaitRun(t, m.buyer, m.order(t, frameworkAgent, request), ended)
	if r.Output == nil {
		t.Fatalf("%s: got the error %+v, want an answer", text, r.Error)
	}
	return r.Output.Text
}

func wantText(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("got the answer %q, want %q", got, want)
	}
}

// An agent that keeps its memory by resource, as Mastra does, must not show one buyer's words to another.
//
// Requirements: P10.
func TestFrameworks_Resources(t *testing.T) {
	t.Parallel()
	echo := &a2aserver.Echo{Memory: a2aserver.ByResource}
	s := newEchoSale(t, echo)

	wantText(t, s.seller.say(t, "cnv_own", "own"), "own")
	wantText(t, s.peer.say(t, "cnv_a", "secret"), "secret")
	wantText(t, s.peer.say(t, "cnv_a", "again"), "secret\nagain")
	wantText(t, s.peer.say(t, "cnv_b", "unlinked"), "unlinked")
	wantText(t, s.customer.say(t, "cnv_a", "what"), "what")

	s.connect(t, client.Tool{SendCaller: true}, "")
	wantText(t, s.peer.say(t, "cnv_c", "monday"), "monday")
	wantText(t, s.peer.say(t, "cnv_d", "tuesday"), "monday\ntuesday")
	wantText(t, s.customer.say(t, "cnv_c", "other"), "other")
	wantText(t, s.peer.say(t, "cnv_b", "kept"), "unlinked\nkept")

	s.connect(t, client.Tool{}, `,"share_memory":true`)
	wantText(t, s.peer.say(t, "cnv_e", "shared"), "own\nshared")
	wantText(t, s.customer.say(t, "cnv_a", "private"), "what\nprivate")

	s.connect(t, client.Tool{}, "")
	wantText(t, s.peer.say(t, "cnv_e", "without"), "own\nshared\nwithout")

	if all := strings.Join(echo.Resources(), " "); strings.Contains(all, "tnt_") || strings.Contains(all, "globex") {
		t.Errorf("got the resources %s, want opaque ones", all)
	}
}

const firstTurn = "Before this message, the conversation was:\n\nuser: one\n\nassistant: one"

// An agent that stores nothing under its contexts gets both turns, whichever parts it reads.
//
// Requirements: P10.
func TestFrameworks_Stateless(t *testing.T) {
	t.Parallel()
	s := newEchoSale(t, new(a2aserver.Echo))

	for i, c := range []struct {
		reads         a2aserver.Reading
		options, want string
	}{
		{a2aserver.AllParts, "", "two"},
		{a2aserver.AllParts, `,"stateless":true`, "two\n" + firstTurn},
		{a2aserver.FirstPart, `,"stateless":true,"repeat_message":true`, "two"},
		{a2aserver.LastPart, `,"stateless":true,"repeat_message":true`, firstTurn + "\n\nThe new message is:\n\ntwo"},
	} {
		s.url = (&a2aserver.Echo{Reads: c.reads}).Start(t)
		s.connect(t, client.Tool{}, c.options)

		for _, buyer := range []*market{s.peer, s.customer} {
			wantText(t, buyer.say(t, fmt.Sprint("cnv_", i), "one"), "one")
			wantText(t, buyer.say(t, fmt.Sprint("cnv_", i), "two"), c.want)
		}
	}
}
