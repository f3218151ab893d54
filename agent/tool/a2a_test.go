package tool_test

import (
	"net/http"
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
