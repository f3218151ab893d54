package clients_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// TestAnthropicSDK runs anthropic.test.mjs with Anthropic's published npm package, against fakes of
// services that refuse a tool loop unless their reasoning returns to them.
//
// Requirements: B1, Q2.
func TestAnthropicSDK(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "node")
	if !harness.InNamespace(t, suite.Binary(t), 3*time.Minute) {
		return
	}
	tn := suite.Tenant(t, nil)
	servers := map[string]*vendors.Server{}
	for _, service := range []string{"anthropic", "openai", "bedrock", "gemini", "deepseek"} {
		s := vendors.Start(t, service)
		servers[service] = s
		region := ""
		if service == "bedrock" {
			region = "us-east-1"
		}
		tn.Root.Want(t, 201, "PUT", "/v1/admin/backends/"+service,
			harness.JSON(`{"backend":{"url":%q,"key":%q,"region":%q},"tenants":[%q]}`, s.URL, s.Key, region, tn.ID))
	}
	tn.Want(t, 201, "PUT", "/v1/agents/agt_desk", harness.JSON(`{"agent":{"name":"desk","model_ref":"anthropic/claude-opus-5"}}`))
	quotas := harness.UnlimitedQuotas()
	quotas["models"] = harness.JSON(`{"token_budget":{"window":"day","max_tokens":1}}`)
	node(t, "@anthropic-ai/sdk", "anthropic.test.mjs",
		"AGENTOS_URL="+tn.Base, "AGENTOS_KEY="+tn.Key, "KEY_WITHOUT_BUDGET="+suite.Tenant(t, quotas).Key)

	for _, service := range []string{"anthropic", "openai"} {
		if !slices.ContainsFunc(servers[service].Calls(), func(c vendors.Call) bool {
			return len(c.Files) == 2 && c.Files[0].MediaType == "image/png" && c.Files[1].MediaType == "application/pdf"
		}) {
			t.Errorf("%s didn't get the image and the document", service)
		}
	}
	if !slices.ContainsFunc(servers["anthropic"].Calls(), func(c vendors.Call) bool {
		return strings.Contains(string(c.Body), `"text":"Cached.","cache_control":{"type":"ephemeral","ttl":"1h"}`)
	}) {
		t.Error("anthropic didn't get the cache mark")
	}
	for service, s := range servers {
		for _, c := range s.Calls() { // the node repeats some refused calls, which would hide a lost signature
			if strings.Contains(c.Refused, "thinking") || strings.Contains(c.Refused, "signature") {
				t.Errorf("%s refused a call: %s", service, c.Refused)
			}
		}
	}
}
