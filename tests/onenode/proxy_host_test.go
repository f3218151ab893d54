package onenode_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// A card and the link to an approval name the host that a trusted proxy reports, and no other sender's.
func TestForwardedHost(t *testing.T) {
	t.Parallel()
	const public = "agents.acme.example"
	headers := []string{"X-Forwarded-Host", public, "X-Forwarded-Proto", "https"}

	for proxies, trusted := range map[string]bool{"127.0.0.1": true, "10.1.0.0/16": false} {
		c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--trusted-proxies="+proxies)
		tn := harness.NewTenant(t, c.Admin(t, 0), nil)
		tn.Want(t, 201, "PUT", "/v1/agents/agt_bank", harness.JSON(`{"agent":{}}`))
		putRefund(t, tn, 201, "")
		tn.Want(t, 201, "PUT", "/v1/agents/agt_desk", harness.JSON(`{"agent":{"a2a":"tenant","tool_ids":["tool.refund"]}}`))

		want := strings.Replace(c.Nodes[0].URL(), "http:", "https:", 1)
		if trusted {
			want = "https://" + public
		}

		card := tn.Want(t, 200, "GET", "/a2a/agt_desk/.well-known/agent-card.json", nil, headers...)
		wantText(t, string(card.Body), want+"/a2a/agt_desk")
		wantText(t, strings.Join(card.Header.Values("Vary"), ", "), "X-Forwarded-Host")

		chat := harness.JSON(`{"model":"agent/agt_desk","messages":[{"role":"user","content":%q}]}`, refund500)
		wantText(t, string(tn.Do(t, "POST", "/v1/chat/completions", chat, headers...).Body), want+"/console/")
	}
}
