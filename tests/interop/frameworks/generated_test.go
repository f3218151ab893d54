package frameworks_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// TestGeneratedPython generates clients from the served OpenAPI documents with openapi-python-client, and
// lets them create, read and forward runs.
func TestGeneratedPython(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	m := openMarket(t, "generator")
	if m == nil {
		return
	}

	dir := t.TempDir()
	programs := filepath.Dir(m.python)
	for _, document := range []string{"stack-a", "stack-b", "federation"} {
		served := m.buyer.Want(t, 200, "GET", "/openapi/"+document+".yaml", nil)
		if err := os.WriteFile(filepath.Join(dir, document+".yaml"), served.Body, 0o600); err != nil {
			t.Fatal(err)
		}

		out := harness.Command(t, bound, dir, nil, "env", "-i", "PATH="+programs, "openapi-python-client", "generate",
			"--path", document+".yaml", "--meta", "none", "--output-path", strings.ReplaceAll(document, "-", "_"))
		if out.Code != 0 {
			t.Fatalf("generate %s: got the exit code %d, want 0\n%s%s", document, out.Code, out.Stdout, out.Stderr)
		}
	}

	argv := m.program(t, "generated_client.py", "PYTHONPATH="+dir, "AGENTOS_URL="+m.buyer.Base, "AGENTOS_KEY="+m.buyer.Key)
	if out := harness.Command(t, bound, dir, nil, argv...); out.Code != 0 {
		t.Errorf("got the exit code %d, want 0\n%s%s", out.Code, out.Stdout, out.Stderr)
	}
}
