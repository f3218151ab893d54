package nodetest_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

const agentToken = "token-for-the-travel-agent"

// tokenGate is an a2aserver.Agent that needs agentToken, with a token endpoint.
type tokenGate struct {
	a2aserver.Agent
	url string
	// expire, unless 0, refuses the token of the next message or poll. It is the status with which
	// the next request for a token then fails.
	expire, tokenStatus atomic.Int64
	// failed says that such a request has failed. With deleted, all tokens and requests for one are refused.
	failed, deleted atomic.Bool
	// down expires all tokens, and fails the requests for new ones, which outages counts.
	down    atomic.Bool
	outages atomic.Int64
	// cardPath, if set, is the only path at which a GET isn't refused.
	cardPath atomic.Pointer[string]
}

func startTokenGate(t *testing.T) *tokenGate {
	g := new(tokenGate)
	server := httptest.NewServer(g)
	t.Cleanup(server.Close)

	g.url = server.URL
	return g
}

// tool returns the agent as a tool whose oauth has these further members.
func (g *tokenGate) tool(oauth string) client.Tool {
	return client.Tool{Kind: "a2a", Config: fmt.Appendf(nil, `{"url":%q,"max_data_classification":"internal",
		"oauth":{"client_id":"agentos","client_secret":"secret",%s}}`, g.url, oauth)}
}

func (g *tokenGate) validOAuth() string {
	return `"grant":"client_credentials","token_url":"` + g.url + `/token"`
}

func (g *tokenGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	cardPath := g.cardPath.Load()

	switch {
	case g.down.Load() && r.URL.Path == "/token":
		g.outages.Add(1)
		w.WriteHeader(http.StatusServiceUnavailable)
	case g.down.Load():
		w.WriteHeader(http.StatusUnauthorized)
	case cardPath != nil && r.URL.Path == *cardPath:
		fmt.Fprint(w, a2aserver.Card("Plans trips.", g.url))
	case cardPath != nil && r.Method == http.MethodGet:
		w.WriteHeader(http.StatusUnauthorized)
	case g.deleted.Load():
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(w, `{"error":"invalid_client"}`)
	case r.URL.Path == "/token" && g.tokenStatus.Load() != 0:
		w.WriteHeader(int(g.tokenStatus.Swap(0)))
		g.failed.Store(true)
		fmt.Fprint(w, `{"error":"unauthorized_client"}`)
	case r.URL.Path == "/token":
		fmt.Fprintf(w, `{"access_token":%q,"token_type":"bearer","expires_in":600}`, agentToken)
	case r.Header.Get("Authorization") != "Bearer "+agentToken:
		w.WriteHeader(http.StatusUnauthorized)
	case r.Method == http.MethodPost && g.expire.Load() != 0:
		g.tokenStatus.Store(g.expire.Swap(0))
		w.WriteHeader(http.StatusUnauthorized)
	default:
		g.Agent.ServeHTTP(w, r)
	}
}

// An outside agent's token reaches neither another origin nor a run's readers, and a message without
// a token doesn't cost a conversation its context.
func TestOutsideAgent_OAuth(t *testing.T) {
	t.Parallel()
	s := newShop(t, loopbackTools)
	gate := startTokenGate(t)
	wantRefusal := func(oauth, want string) {
		t.Helper()
		_, err := s.PutTool(t.Context(), outsideTool, gate.tool(oauth))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", oauth, err, want)
		}
	}

	wantRefusal(`"grant":"personal"`, "must be client_credentials")
	wantRefusal(`"grant":"client_credentials"`, "token_url")
	gate.SetCard(a2aserver.Card("Plans trips.", "http://other.invalid"))
	wantRefusal(gate.validOAuth(), "OAuth tokens go only to the host")

	gate.SetCard("")
	result(s.PutTool(t.Context(), outsideTool, gate.tool(gate.validOAuth())))(t)
	s.put(t, "agt_travel", `"only_tool":"`+outsideTool+`"`)

	quoting := jsonOf(t, s.run(t, "agt_travel", input("refuse")).Error)
	if !strings.Contains(quoting, "No trips for") || strings.Contains(quoting, agentToken) {
		t.Errorf("got the error %s, want the agent's words without its token", quoting)
	}

	turn := input("say hello")
	turn.Conversation = &client.Conversation{ID: "cnv_trip"}
	s.run(t, "agt_travel", turn)

	gate.expire.Store(http.StatusBadRequest)
	s.run(t, "agt_travel", turn)
	s.run(t, "agt_travel", turn)
	for _, m := range gate.Messages()[2:] {
		if m.ContextID != "context-2" {
			t.Errorf("a later turn has the context %q, want context-2", m.ContextID)
		}
	}
}

// A task survives an outage of the token endpoint. If that refuses the client, the buyer pays nothing.
//
// Requirements: P11.
func TestOutsideAgent_TokenFailsDuringTask(t *testing.T) {
	t.Parallel()
	s := newFrameworkSale(t, "1.0", "peer", "withheld")
	gate := startTokenGate(t)
	result(s.seller.PutTool(t.Context(), "tool.shop", gate.tool(gate.validOAuth())))(t)

	runID := s.order(t, frameworkAgent, input("work"))
	eventually(t, time.Minute, func(context.Context) error {
		if len(gate.Open()) == 0 {
			return errors.New("the agent has no task")
		}
		return nil
	})

	gate.expire.Store(http.StatusServiceUnavailable)
	eventually(t, time.Minute, func(context.Context) error {
		if !gate.failed.Load() {
			return errors.New("no request for a token has failed")
		}
		return nil
	})

	gate.deleted.Store(true)
	if r := s.finish(t, "refused client", runID, 0); r.Error == nil || r.Error.Code != "dependency_unavailable" {
		t.Errorf("got the error %+v, want dependency_unavailable", r.Error)
	}
	if got := jsonOf(t, awaitRun(t, s.seller, runID, ended).Error); !strings.Contains(got, "invalid_client") {
		t.Errorf("the seller got the error %s, want invalid_client, and not the earlier outage", got)
	}
}

// A gateway may refuse the token at every path that it doesn't know, such as the well-known ones.
func TestOutsideAgent_OAuthCardAsGiven(t *testing.T) {
	t.Parallel()
	s := newShop(t, loopbackTools)
	gate := startTokenGate(t)
	gate.cardPath.Store(new("/agents/travel/card"))

	hosted := gate.tool(gate.validOAuth())
	hosted.Config = bytes.Replace(hosted.Config, []byte(gate.url), []byte(gate.url+"/agents/travel/card"), 1)
	if stored := result(s.PutTool(t.Context(), outsideTool, hosted))(t); stored.Card == nil {
		t.Error("got a tool without a card, want the agent's")
	}
}

// A token has often expired when a person answers. If there is no new one, the task must not be lost.
func TestOutsideAgent_TokenFailsAtAnswer(t *testing.T) {
	t.Parallel()
	s := newFrameworkSale(t, "1.0", "peer", "withheld")
	gate := startTokenGate(t)
	result(s.seller.PutTool(t.Context(), "tool.shop", gate.tool(gate.validOAuth())))(t)

	runID := s.order(t, frameworkAgent, input("ask"))
	awaitRun(t, s.buyer, runID, func(r *client.Run) bool {
		return r.Waiting != nil && len(r.Waiting.Calls) > 0 && r.Waiting.Calls[0].Needs == "answer"
	})

	gate.down.Store(true)
	s.answer(t, runID, exchange{"Where to?", `"lost"`})
	eventually(t, time.Minute, func(context.Context) error {
		if gate.outages.Load() <= 4 { // an answer takes a poll and three attempts, so the next request is a poll's
			return errors.New("the node hasn't given the answer up")
		}
		return nil
	})

	gate.down.Store(false)
	s.answer(t, runID, exchange{"Where to?", `"Oslo"`})
	s.answer(t, runID, exchange{"When?", `"Monday"`})
	if got := jsonOf(t, s.finish(t, "outage", runID, soldFee).Output); !strings.Contains(got, "Oslo") {
		t.Errorf("got the output %s, want one with the repeated answer", got)
	}
}
