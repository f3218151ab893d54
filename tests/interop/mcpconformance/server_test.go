package mcpconformance_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestServer uses a cluster's agents as MCP tools: with the server scenarios of the conformance suite
// that apply to them, and with the official JavaScript clients. Each request goes to another node.
//
// Requirements: A4.
func TestServer(t *testing.T) {
	harness.Needs(t, "npm", "node")
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	modules := filepath.Join(root, "tests", "js", "node_modules")
	harness.NeedsFile(t, filepath.Join(modules, "@modelcontextprotocol", "client", "package.json"))
	dir := install(t) // first outside the namespace, where npm reaches its registry
	if !harness.InNamespace(t, suite.Binary(t), 2*bound) {
		return
	}
	cleanEnvironment(t, dir)
	d := harness.NewDeployment(t, suite.Binary(t))
	d.Shape = []string{}
	d.Up(t)
	d.Admin(t).Want(t, 200, "PUT", "/v1/admin/tenants/tnt_demo/quotas", harness.JSON(`{"quota_config":{
		"runs":{"max_concurrent_runs":null,"run_create_qps":null,"run_create_burst":null}}}`))
	putAgents(t, d)
	key, nodes := d.Key(t, "tnt_demo", "tenant_user"), d.Org(t, "acme").Nodes

	t.Run("scenarios", func(t *testing.T) {
		withKey := balance(t, nodes, key) // the suite has no option for a credential
		for _, scenario := range []string{
			"server-initialize", "ping", "tools-list", "tools-call-simple-text", "tools-call-error", "tools-call-with-progress",
		} {
			runScenario(t, dir, withKey+"/mcp", scenario)
		}
	})
	t.Run("clients", func(t *testing.T) {
		clients := filepath.Join(dir, "clients")
		if err := os.Symlink(modules, filepath.Join(clients, "node_modules")); err != nil {
			t.Fatal(err)
		}
		env := []string{"AGENTOS_URL=" + balance(t, nodes, ""), "AGENTOS_KEY=" + key}
		if out := harness.Command(t, bound, clients, env, "node", "--test", "agents.test.mjs"); out.Code != 0 {
			t.Errorf("exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
		}
	})
}

// putAgents creates the agents that the scenarios and the clients call, and uses two offers of globex.
func putAgents(t *testing.T, d *harness.Deployment) {
	admin := d.Client(d.Key(t, "tnt_demo", "tenant_admin"))
	for agentID, definition := range map[string]string{
		"test_simple_text":        `{"input_schema":{"type":"object"}}`,
		"test_tool_with_progress": `{"input_schema":{"type":"object"}}`,
		"test_error_handling":     `{"input_schema":{"type":"object"},"model_ref":"none/such"}`,
		"agt_plain":               `{"tool_ids":["tool.ask","tool.asks"]}`,
		"agt_list":                `{"output_schema":{"type":"array","items":{"$ref":"#/$defs/n"},"$defs":{"n":{"type":"integer"}}}}`,
		"agt_odd":                 `{"input_schema":{"properties":{"a":true}},"output_schema":{"type":"string","pattern":"(?i)a"}}`,
	} {
		admin.Want(t, 201, "PUT", "/v1/agents/"+agentID, harness.JSON(`{"agent":%s}`, definition))
	}
	globex := d.Org(t, "globex")
	seller := harness.NewClient(globex.Nodes[0].APIURL, globex.Key(t, "", "platform_admin"))
	const order = `{"type":"object","properties":{"order":{"type":"integer"}},"required":["order"]}`
	seller.Want(t, 201, "PUT", "/v1/agents/agt_sold", harness.JSON(`{"agent":{"description":"Looks up an order.",
		"only_tool":"tool.echo","input_schema":%s,"output_schema":%[1]s}}`, order))
	seller.Want(t, 201, "PUT", "/v1/agents/agt_asks", harness.JSON(`{"agent":{"tool_ids":["tool.ask"]}}`))
	for _, name := range []string{"asks", "sold"} {
		seller.Want(t, 201, "POST", "/v1/federation/offers", harness.JSON(`{"offer":{"tenant_id":"tnt_demo",
			"agent_id":"agt_%s","organization":"acme","partner_tenant_id":"tnt_demo","keep_grant":true}}`, name))
		admin.Want(t, 200, "POST", "/v1/federation/catalog/globex/agt_"+name+":use", harness.JSON(`{"use":{"as_tool":"tool.%s"}}`, name))
	}
	for _, n := range d.Org(t, "acme").Nodes {
		at := harness.NewClient(n.APIURL, admin.Key)
		for deadline := time.After(bound); at.Do(t, "GET", "/v1/agents/agt_sold", nil).Status != http.StatusOK; {
			select {
			case <-time.After(100 * time.Millisecond):
			case <-deadline:
				t.Fatalf("%s doesn't learn of the offer", n.APIURL)
			}
		}
	}
}

// balance starts a proxy that sends each request to the next node, with key if that isn't empty.
func balance(t *testing.T, nodes []harness.AccessNode, key string) string {
	var requests atomic.Int64
	proxy := httptest.NewServer(harness.ReverseProxy(func(r *httputil.ProxyRequest) {
		target, _ := url.Parse(nodes[int(requests.Add(1))%len(nodes)].APIURL)
		if r.SetURL(target); key != "" {
			r.Out.Header.Set("Authorization", "Bearer "+key)
		}
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

func runScenario(t *testing.T, dir, server, scenario string) {
	results := t.TempDir()
	out := harness.Command(t, bound, dir, nil, "node",
		"node_modules/@modelcontextprotocol/conformance/dist/index.js", "server",
		"--url", server, "--scenario", scenario, "--output-dir", results)
	files, _ := filepath.Glob(filepath.Join(results, "*", "checks.json"))
	var checks []check
	if len(files) != 1 || json.Unmarshal([]byte(read(t, files[0], "")), &checks) != nil || len(checks) == 0 {
		t.Fatalf("%s has no checks:\n%s\n%s", scenario, out.Stdout, out.Stderr)
	}
	for _, c := range checks {
		// The suite takes the text of an error for a simple text too.
		refused := scenario != "tools-call-error" && strings.Contains(string(c.Details), `"isError"`)
		if c.Status != "SUCCESS" || refused {
			t.Errorf("%s: %s %s %s", c.ID, c.Status, c.ErrorMessage, c.Details)
		}
	}
}
