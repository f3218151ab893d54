package released_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/harness"
)

// TestReleased_OutsideContexts continues a buyer's conversations with a connected agent through an upgrade
// from Preview 7. The agent fails a context whose resource changes, as Mastra does.
func TestReleased_OutsideContexts(t *testing.T) {
	t.Parallel()
	echo := &a2aserver.Echo{Memory: a2aserver.ByResource}
	w := newSecretsWorld(t, harness.ReleasedBinary(t, preview7), 1)

	w.tenant.Want(t, 201, "PUT", "/v1/tools/tool.lamps", harness.JSON(
		`{"tool":{"kind":"a2a","config":{"url":%q,"max_data_classification":"internal"}}}`, echo.Start(t)))
	offer := w.tenant.Root.Want(t, 201, "POST", "/v1/federation/offers", harness.JSON(
		`{"offer":{"tenant_id":%q,"tool_id":"tool.lamps","agent_id":"agt_lamps","customer_id":"tnt_buyer","terms":{"per_run_usd":0}}}`,
		w.tenant.ID))

	histories := map[string]string{} // a call that doesn't repeat its history begins the conversation anew
	say := func(conversation, text, want string) {
		t.Helper()
		buyer := w.cluster.Nodes[0].Client(offer.Str("customer.secret"))
		defer buyer.Close()

		messages := histories[conversation] + fmt.Sprintf(`{"role":"user","content":%q}`, text)
		histories[conversation] = messages + fmt.Sprintf(`,{"role":"assistant","content":%q},`, want)

		request := harness.JSON(`{"model":"agent/agt_lamps","messages":[%s]}`, messages)
		answer := buyer.Want(t, 200, "POST", "/v1/chat/completions", request, "X-AgentOS-Conversation-Id", conversation)
		if got := answer.Str("choices.0.message.content"); got != want {
			t.Errorf("got the answer %q, want %q", got, want)
		}
	}

	say("old", "one", "one")

	w.upgrade(w.cluster.Nodes[0])
	say("old", "two", "one\ntwo")
	say("old", "three", "one\ntwo\nthree")
	say("new", "four", "four")

	if got := echo.Resources(); len(got) != 4 || !slices.Equal(got[:3], []string{"", "", ""}) || got[3] == "" {
		t.Errorf("got the resources %q, want one only in the new conversation", got)
	}
}
