package trained_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// soldLibrary is a library at globex, whose reader is acme.
type soldLibrary struct {
	library
	sale *sale
}

// newSoldLibrary creates the library's tenant with these quotas, and without documents.
func newSoldLibrary(t *testing.T, quotas map[string]any) soldLibrary {
	t.Helper()
	s := newSale(t, 1)
	s.command(t, "grants", "delete", "acme/tnt_demo", "--org", "globex") // a buyer has one grant at a seller

	s.Admin(t).Want(t, 200, "PATCH", "/v1/admin/tenants/tnt_demo",
		`{"tenant_update":{"quotas":{"runs":{"run_create_qps":null,"run_create_burst":null}}}}`)

	globex := s.Org(t, "globex")
	root := harness.NewClient(globex.Nodes[0].APIURL, globex.Key(t, "", "platform_admin"))
	t.Cleanup(root.Close)

	return soldLibrary{library: library{Tenant: harness.NewTenant(t, root, quotas), reader: s.Client}, sale: s}
}

// offer sells an agent to acme, which sends its questions without redacting them.
func (l soldLibrary) offer(t *testing.T, agentID string) {
	t.Helper()
	keyFile := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(keyFile, []byte(l.Root.Key), 0o600); err != nil {
		t.Fatal(err)
	}

	l.sale.command(t, "offers", "put", agentID, "--org", "globex", "--key-file", keyFile, "--tenant", l.ID,
		"--to", "acme/tnt_demo", "--per-run", "0.01", "--share-memory")
	l.sale.use(t, "globex/"+agentID, "--no-redact")
}
