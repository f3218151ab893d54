package nodetest_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
)

const cardFile = ".well-known/agent-card.json"

// servedCard is what the tests read of a node's agent card.
type servedCard struct {
	URL               string
	DefaultInputModes []string
}

// card returns the card below a base path.
func (c rawClient) card(t *testing.T, base string) (card servedCard) {
	t.Helper()
	response := c.send(t, base+cardFile, nil, "")
	if response.status != http.StatusOK {
		t.Fatalf("the card below %s: got %d %s, want 200", base, response.status, response.body)
	}

	result(0, json.Unmarshal([]byte(response.body), &card))(t)
	return card
}

// artifactUpdate is an event of a stream that changes the answer.
type artifactUpdate struct {
	Artifact          *struct{ Parts []struct{ Text string } }
	Append, LastChunk bool
}

// streamAnswer sends a message to an endpoint, and returns the updates of the answer.
func (c rawClient) streamAnswer(t *testing.T, path, version, text string) (updates []artifactUpdate) {
	t.Helper()
	method := "SendStreamingMessage"
	if version == "0.3" {
		method = "message/stream"
	}

	body := fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":{"message":`+
		`{"messageId":%q,"role":"user","parts":[{"text":%q}]}}}`, method, rand.Text(), text)
	response := c.send(t, path, map[string]string{"A2A-Version": version}, body)

	for line := range strings.Lines(response.body) {
		data, isData := strings.CutPrefix(line, "data: ")
		if !isData {
			continue
		}

		var event struct {
			Result struct {
				artifactUpdate                 // version 0.3
				Wrapped        *artifactUpdate `json:"artifactUpdate"`
			}
		}
		result(0, json.Unmarshal([]byte(data), &event))(t)

		if event.Result.Wrapped != nil {
			updates = append(updates, *event.Result.Wrapped)
		} else if event.Result.Artifact != nil {
			updates = append(updates, event.Result.artifactUpdate)
		}
	}
	return updates
}

// Frameworks take the last update for the answer, or join all updates in ways of their own. So the
// last one is complete at every address, and the only one where the answer is sent whole.
//
// Requirements: P10, P11.
func TestA2AClient_StreamedAnswer(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	m := newClientMarket(t)

	result(m.seller.PutAgent(ctx, "agt_shop", client.Agent{A2A: "public"}))(t)
	offer := client.NewOffer{AgentID: "agt_shop", Stream: new(true), Terms: &client.Terms{PerRunUSD: 0.02}}
	m.sellKnown(t, offer)

	offer.CustomerID = "tnt_smith"
	_, access, err := m.seller.AddCustomerOffer(ctx, offer)
	result(0, err)(t)
	liftRateLimits(t, m.sellerNode.Client(), offer.CustomerID)

	customer := newRawClient(t, m.sellerNode, access.Secret)
	if want := strings.TrimSuffix(access.A2AURL, "/") + ":whole/"; access.A2AWholeURL != want {
		t.Errorf("the customer is given the address %q, want %q", access.A2AWholeURL, want)
	}

	for name, c := range map[string]struct {
		client rawClient
		base   string
		whole  bool
	}{
		"own":             {m.atSeller, "/a2a/agt_shop/", false},
		"own, whole":      {m.atSeller, "/a2a/agt_shop:whole/", true},
		"public":          {m.atSeller, "/a2a/" + tenant + "/agt_shop/", false},
		"public, whole":   {m.atSeller, "/a2a/" + tenant + "/agt_shop:whole/", true},
		"customer":        {customer, "/a2a/agt_shop/", false},
		"customer, whole": {customer, "/a2a/agt_shop:whole/", true},
		"bought":          {m.atBuyer, "/a2a/agt_shop/", true},
		"bought, whole":   {m.atBuyer, "/a2a/agt_shop:whole/", true},
	} {
		for version, slash := range map[string]string{"1.0": "", "0.3": "/"} {
			t.Run(name+" "+version, func(t *testing.T) {
				t.Parallel()
				endpoint := strings.TrimPrefix(c.client.card(t, c.base).URL, c.client.base) + slash

				wantUpdates := 2
				if c.whole {
					wantUpdates = 1
				}

				var updates []artifactUpdate
				eventually(t, time.Minute, func(context.Context) error { // a run may be quicker than its stream
					updates = c.client.streamAnswer(t, endpoint, version, "/wait 300ms\n/tokens 3")
					if len(updates) < wantUpdates {
						return fmt.Errorf("got %d updates, want at least %d", len(updates), wantUpdates)
					}
					return nil
				})

				last := updates[len(updates)-1]
				if last.Append || !last.LastChunk || last.Artifact.Parts[0].Text != "w1 w2 w3" {
					t.Errorf("got the last update %+v with %+v, want all of the answer", last, *last.Artifact)
				}
				if c.whole && len(updates) > 1 {
					t.Errorf("got %d updates, want one", len(updates))
				}
			})
		}
	}
}

// An agent that another organisation sells is served only to its buyer, and not if the buyer has
// an agent with that id which it doesn't offer.
//
// Requirements: P10, T2.
func TestA2AClient_BoughtAgentIsHidden(t *testing.T) {
	t.Parallel()
	m := newClientMarket(t)
	m.sellKnown(t, client.NewOffer{AgentID: "agt_shop", ModelRef: "builtin/echo-1"})

	wantStatus := func(c rawClient, path, body string, want int) {
		t.Helper()
		if got := c.send(t, path, nil, body); got.status != want {
			t.Errorf("%s: got %d %s, want %d", path, got.status, got.body, want)
		}
	}

	anonymous := m.atBuyer
	anonymous.key = ""
	for _, base := range []string{"agt_shop/", "agt_shop:whole/"} {
		wantStatus(m.atBuyer, "/a2a/"+base+cardFile, "", 200)
		wantStatus(anonymous, "/a2a/"+base+cardFile, "", 401)
		wantStatus(m.atBuyer, "/a2a/"+tenant+"/"+base+cardFile, "", 404)
	}

	result(m.buyer.PutAgent(t.Context(), "agt_shop", client.Agent{A2A: "none"}))(t)
	for _, base := range []string{"/a2a/agt_shop/", "/a2a/agt_shop:whole/"} {
		wantStatus(m.atBuyer, base+cardFile, "", 404)
		wantStatus(m.atBuyer, base, `{"jsonrpc":"2.0","id":1,"method":"tasks/get","params":{"id":"run_a"}}`, 404)
	}
}
