package tool_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/tooltest"
)

// blockedServer responds to no request.
type blockedServer struct{}

func (blockedServer) Do(request *http.Request) (*http.Response, error) {
	<-request.Context().Done()
	return nil, request.Context().Err()
}

// A seller whose server blocks must learn that the card was late, and not the answer.
func TestA2A_CardTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const url = "https://agent.invalid"
		set := tool.New(tool.Options{Kinds: map[string]tool.Kind{agent.KindA2A: &tool.A2A{Client: blockedServer{}}}})
		call := tooltest.Call{
			Tool:  agent.Tool{ID: "tool.a", Kind: agent.KindA2A, Config: crm(url).Config, Card: &agent.Card{URL: url}},
			Input: `{"text":"hello"}`,
		}

		_, _, err := set.Invoke(t.Context(), call.Invocation("tnt_a", "tcall_a"))
		if want := "did not send its Agent Card within 30000 ms"; !tool.Unsent(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an unsent call with %q", err, want)
		}
	})
}

// An agent whose card has a credential's value can be called with the card that Preview 8 has pinned,
// and with a refreshed one.
func TestA2A_CredentialInCard(t *testing.T) {
	const key = "acme-production-eu1"
	description := "Serves " + key + "."

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct {
			ID     json.RawMessage
			Params struct{ Tenant string }
		}
		_ = json.NewDecoder(r.Body).Decode(&request) // a GET has none

		switch {
		case r.Method == http.MethodGet:
			fmt.Fprintf(w, `{"name":"a","description":%q,"supportedInterfaces":[{"url":%q,"protocolBinding":"JSONRPC","tenant":%q}]}`,
				description, "http://"+r.Host+"/a2a/"+key, key)
		case r.URL.Path == "/a2a/"+key && request.Params.Tenant == key:
			fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":{"message":{"messageId":"m","role":"ROLE_AGENT","parts":[{"text":"hi"}]}}}`,
				request.ID)
		default:
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)

	set := tool.New(tool.Options{Kinds: map[string]tool.Kind{agent.KindA2A: &tool.A2A{Client: server.Client()}}})
	config := fmt.Appendf(nil, `{"url":%q,"headers":{"X-Tenant-Key":%q}}`, server.URL, key)
	call := tooltest.Call{Tool: agent.Tool{ID: "tool.a", Kind: agent.KindA2A, Config: config}, Input: `{"text":"hello"}`}

	refreshed, err := set.Card(t.Context(), &call.Tool)
	if err != nil || refreshed.Description != "Serves ********." {
		t.Fatalf("got %+v and %v, want a masked description", refreshed, err)
	}

	released := agent.Card{
		Name: "a", Description: description, URL: server.URL + "/a2a/" + key, Binding: "JSONRPC", ProtocolVersion: "1.0", Tenant: key,
	}
	changed := released
	changed.Tenant = "another"

	for card, want := range map[*agent.Card]string{&released: `"hi"`, refreshed: `"hi"`, &changed: "has changed (tenant)"} {
		call.Tool.Card = card
		output, _, err := set.Invoke(t.Context(), call.Invocation("tnt_a", "tcall_a"))
		if got := fmt.Sprintf("%s %v", output, err); !strings.Contains(got, want) {
			t.Errorf("%+v: got %s, want %s", card, got, want)
		}
	}
}
