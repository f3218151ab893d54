package tenantimport

import (
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
	"github.com/nexixai/agentos/internal/id"
)

// Every exported kind says whether it is imported, and the command imports exactly those that say so.
// TestWriteExport_AllMembers fails for a kind that a node exports and exportdir lacks.
func TestKinds(t *testing.T) {
	t.Parallel()

	var declared []string
	for _, k := range exportdir.Kinds() {
		if k.Use == 0 {
			t.Errorf("the kind %s has no Use, want it declared as imported or not", k.Member)
		}
		if k.Use == exportdir.Imported {
			declared = append(declared, k.Member)
		}
	}

	slices.Sort(declared)
	if written := slices.Sorted(slices.Values(importedKinds())); !slices.Equal(written, declared) {
		t.Errorf("the command imports %v, want the declared kinds %v", written, declared)
	}
}

// Whatever a file of an export holds, no id can leave its path, and no error can control a terminal.
func FuzzReadSource(f *testing.F) {
	kinds := append(importedKinds(), "tenant", "customer_memory", "audit_record", "audit_head")
	for i := range kinds {
		f.Add(uint8(i), `{"policy_id":"p","budget_id":"..","tool_id":"tool.a","agent_id":"a/b","namespace":"a","key":"k","value":1}`)
		f.Add(uint8(i), `{"budget_id":"b","per":"user"}`)
		f.Add(uint8(i), `{"sequence":1,"principal":"a@b.local-tenant","namespaces":["kv.user-1"],"route_id":"\u001b"}`)
	}

	f.Fuzz(func(t *testing.T, kind uint8, content string) {
		dir := exportdir.Dir(t.TempDir())
		files := map[string]string{
			"tenant": `{"tenant_id":"tnt_a","created_at":"2026-01-01T00:00:00Z"}`,
			"memory": `{"namespace":"kv.user-1","key":"k","value":1}`,
		}
		files[kinds[int(kind)%len(kinds)]] = content
		for member, text := range files {
			if err := os.WriteFile(dir.Path(member), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}

		s, err := readSource(t.Context(), &cli.App{Err: io.Discard}, dir, &selection{all: true})
		if err != nil {
			if strings.ContainsFunc(err.Error(), unicode.IsControl) {
				t.Errorf("got the error %q, want no control character", err)
			}
			return
		}

		for _, d := range s.definitions {
			if !id.Valid(d.ID) {
				t.Errorf("got the id %q, want a valid one", d.ID)
			}
		}

		checkPath := func(r record) error {
			if path.Clean(r.path) != r.path || strings.ContainsAny(r.path, "?#%:") {
				t.Errorf("got the path %q, want a plain one", r.path)
			}
			return nil
		}
		for _, b := range s.budgets {
			_ = checkPath(b)
		}
		if err := s.eachValue(t.Context(), checkPath); err != nil {
			t.Errorf("the second reading failed with %v, want the first to have found that", err)
		}
	})
}
