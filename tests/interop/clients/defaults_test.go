package clients_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// TestDefaults runs the AI SDK, the Agents SDK and OpenAI's library with their defaults against
// backends of two kinds. They run in a network namespace that has nothing but loopback.
//
// Requirements: B1, Q2.
func TestDefaults(t *testing.T) {
	t.Parallel()
	needsPackage(t, "@openai/agents")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	tn := suite.Tenant(t, nil)
	var servers []*vendors.Server
	var models []string
	for _, kind := range []string{"openai", "anthropic"} {
		s := vendors.Start(t, kind)
		tn.Root.Want(t, 201, "PUT", "/v1/admin/backends/"+kind,
			harness.JSON(`{"backend":{"kind":%q,"url":%q,"key":%q},"tenants":[%q]}`, kind, s.URL, s.Key, tn.ID))
		servers, models = append(servers, s), append(models, kind+"/"+s.Model)
	}
	node(t, "@openai/agents", "defaults.test.mjs", "OPENAI_BASE_URL="+tn.Base+"/v1", "OPENAI_API_KEY="+tn.Key,
		"OPENAI_AGENTS_DISABLE_TRACING=1", "AGENTOS_MODELS="+strings.Join(models, ","))
	const clients = 4
	for _, s := range servers {
		images := slices.DeleteFunc(s.Calls(), func(c vendors.Call) bool { return len(c.Files) != 1 || c.Status != 200 })
		if len(images) != clients {
			t.Errorf("%s got %d images from %d clients", s.Service().Name, len(images), clients)
		}
	}
}

// needsPackage leaves the test out unless node and this npm package are installed.
func needsPackage(t *testing.T, name string) {
	t.Helper()
	harness.Needs(t, "node")
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	harness.NeedsFile(t, root+"/tests/js/node_modules/"+name+"/package.json")
}
