package tools_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// limitOnly compiles only if a run's options don't have to override the agent's defaults.
const limitOnly = `import type { components } from "./types";
export const options: components["schemas"]["RunCreate"]["run_options"] = { max_cost_usd: 1 };
`

// TestTypeScriptClients gives two generators nothing but one document that a node serves, and then
// compiles and runs the manual's example.
//
// Requirements: Q1.
func TestTypeScriptClients(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "npm", "node")
	dir, tn := harness.NodeModules(t, "."), suite.Tenant(t, nil)
	guide, err := os.ReadFile("../../../docs/how-to/call-the-api.md")
	example := regexp.MustCompile("(?s)## Generate a client.*?```ts\n(.*?)```").FindSubmatch(guide)
	if example == nil {
		t.Fatalf("got no example from the guide (error %v), want one in TypeScript", err)
	}
	for name, text := range map[string][]byte{
		"stack-a.yaml": tn.Want(t, 200, "GET", "/openapi/stack-a.yaml", nil).Body,
		"example.ts":   example[1],
		"options.ts":   []byte(limitOnly),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, command := range []string{
		"openapi-typescript stack-a.yaml -o types.ts",
		"openapi-ts -i ./stack-a.yaml -o agentos",
		"tsc --strict --skipLibCheck --target es2022 --module commonjs example.ts options.ts",
	} {
		argv := strings.Fields(command)
		argv[0] = filepath.Join(dir, "node_modules", ".bin", argv[0])
		run(t, dir, quiet(), argv...)
	}
	const script = `require("./example").ask(...process.argv.slice(1)).then(console.log)`
	if got := run(t, dir, nil, "node", "-e", script, tn.Base, tn.Key, tn.Agent, "/say hello").Stdout; got != "hello\n" {
		t.Errorf("the example printed %q, want %q", got, "hello\n")
	}
}
