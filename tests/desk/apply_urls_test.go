package desk_test

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/nexixai/agentos/tests/harness"
)

// exportSecretURLs checks that neither export nor diff writes a secret that is part of a URL.
func exportSecretURLs(r *repository) {
	t := r.t
	const (
		base    = "http://127.0.0.1:3002/"
		inQuery = base + "find?api_key=secret-of-the-shop"
		inPath  = base + "services/T01/secret-of-the-hook-7Hq2x9"
		plain   = base + "customer-relationship-management/v2?lang=de"
	)
	for toolID, address := range map[string]string{"tool.query": inQuery, "tool.plain": plain} {
		r.Want(t, 201, "PUT", "/v1/tools/"+toolID, harness.JSON(`{"tool":{"kind":"http","config":{"url":%q}}}`, address))
	}
	r.Want(t, 201, "PUT", "/v1/webhooks/whk_path", harness.JSON(`{"webhook":{"url":%q,"agent_ids":[]}}`, inPath))
	r.Want(t, 201, "PUT", "/v1/agents/agt_text", `{"agent":{"instructions":"Read\npostgres://ann:pw@db.invalid/shop."}}`)
	r.run(0, "export out", "TOOL_QUERY_URL, WHK_PATH_URL",
		"warning: agent agt_text: instructions has a URL that may contain a secret")
	for file, want := range map[string]string{
		"tools/tool.query.yaml": "from_env: TOOL_QUERY_URL", "webhooks/whk_path.yaml": "from_env: WHK_PATH_URL",
		"tools/tool.plain.yaml": plain,
	} {
		got, err := os.ReadFile(filepath.Join(r.dir, "out", file))
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(got), want) || strings.Contains(string(got), "secret-of-the") {
			t.Errorf("%s: got %s, want %q and no secret", file, got, want)
		}
	}
	r.run(2, "diff -f out", "TOOL_QUERY_URL isn't set")
	r.env = append(r.env, "TOOL_QUERY_URL="+inQuery, "WHK_PATH_URL="+inPath)
	r.run(0, "diff --exit-code -f out")

	// run fails if a command prints a secret.
	r.env = append(r.env, "TOOL_QUERY_URL="+base, "WHK_PATH_URL="+base+"secret-of-the-day")
	r.run(0, "diff -f out", "~ config.url: (secret)", "~ url: (secret)")
	r.write("new.yaml", "tool: {tool_id: tool.new, kind: http, config: {url: {from_env: WHK_PATH_URL}}}")
	r.run(0, "diff -f new.yaml", "+ config.url: (secret)")
	r.write("out/tools/tool.query.yaml", "tool: {tool_id: tool.query, kind: http, config: {url: '"+base+"'}}")
	r.run(0, "apply -f out --output json")
	got := r.Want(t, 200, "GET", "/v1/webhooks/whk_path", nil).Str("webhook.url")
	if want := base + "secret-of-the-day"; got != want {
		t.Errorf("got the URL %q, want %q", got, want)
	}
	// The node refuses to connect to this private address.
	for _, start := range []string{"mcp, config: {", "a2a, config: {max_data_classification: public, "} {
		r.write("new.yaml", "tool: {tool_id: tool.new, kind: "+start+"url: '"+inQuery+"'}}")
		r.run(4, "apply -f new.yaml", "tool tool.new")
	}
}
