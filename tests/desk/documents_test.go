package desk_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// TestDocuments loads a directory as it changes, and lets an agent search it.
//
// Requirements: A8.
func TestDocuments(t *testing.T) {
	t.Parallel()
	r := newRepository(t, harness.NewCluster(t, suite.Binary(t), &starter, 1))
	const load = "memory load notes docs --output json"
	counts := func(written, unchanged, deleted int) []string {
		return []string{fmt.Sprintf(`"written": %d,`, written), fmt.Sprintf(`"unchanged": %d,`, unchanged), fmt.Sprintf(`"deleted": %d,`, deleted)}
	}
	search := func(query string) string {
		t.Helper()
		runID := r.Ask(t, "agt_search", fmt.Sprintf(`{"query":%q}`, query))
		r.Journal(t, runID)
		return r.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.output.text")
	}
	r.Want(t, 201, "PUT", "/v1/tools/tool.notes", `{"tool":{"kind":"search","config":{"namespace":"notes","mode":"keyword","limit":50}}}`)
	r.Want(t, 201, "PUT", "/v1/agents/agt_search", `{"agent":{"only_tool":"tool.notes"}}`)

	r.write("docs/a/faq.md", "\ufeff# Returns\r\n\r\nWithin 30 days.\r\n\r\n# Warranty\r\n\r\nTwo years.\r\n")
	r.write("docs/b/faq.md", "# Returns\n\nWithin 30 days.\n")
	r.write("docs/wide.txt", "\xff\xfeZ\x00e\x00b\x00r\x00a\x00")
	r.write("docs/a/faq.md~", "# Returns\n\nNever.")
	r.write("docs/.env", "secret-of-the-shop")
	r.write("docs/scan.pdf", "%PDF-1.7")
	r.write("docs/logo.png", "\x89PNG\x00")
	r.write("docs/cyrillic.txt", "\xd6\xe5\xed\xe0")
	r.write("private.txt", "secret-of-the-shop")
	if err := os.Symlink("../private.txt", filepath.Join(r.dir, "docs", "link.txt")); err != nil {
		t.Fatal(err)
	}
	r.run(1, load, append(counts(4, 0, 0), "skipped scan.pdf: ", "skipped logo.png", "skipped cyrillic.txt: line 1 contains bytes that are not UTF-8", "points outside the directory")...)
	r.remove("docs/cyrillic.txt") // the other skipped files don't fail a load
	if got := search("returns zebra secret"); strings.Count(got, `"source":`) != 3 || !strings.Contains(got, `"source":"b/faq.md","title":"Returns"`) {
		t.Errorf("%s", got)
	}
	before := r.state()
	if r.run(0, load, counts(0, 4, 0)...); r.state() != before {
		t.Error("the second load has written something")
	}

	r.Want(t, 201, "PUT", "/v1/memory/notes/by-hand", `{"value":"Kept.","metadata":{"source":"b/faq.md"}}`)
	r.run(0, load+" --metadata team=b", counts(4, 0, 0)...)
	r.write("docs/a/faq.md", "# Returns\n\nWithin 14 days.\n")
	r.remove("docs/b")
	r.run(0, load, counts(1, 1, 1)...)
	r.run(0, load+" --prune", counts(0, 2, 1)...)
	if got := search("warranty kept"); strings.Count(got, `"key":`) != 2 || !strings.Contains(got, `"team":"b"`) {
		t.Errorf("only the other load and the other value should be left: %s", got)
	}
	r.run(0, "memory unload notes --metadata team=b --yes-really --output json", counts(0, 0, 4)...)
	r.write("docs/wide.txt", "\xd6\xe5\xed\xe0")
	r.run(1, load+" --prune", append(counts(0, 1, 0), "still return the previously loaded content of wide.txt")...)
	r.remove("docs/wide.txt")
	r.write("empty/.keep", "")
	r.run(2, "memory load notes empty --prune", "no text documents found")

	r.write("docs/long.txt", strings.Repeat("A long line about lamps.\n", 50_000)) // more than a page
	r.Root.Want(t, 200, "PUT", "/v1/admin/tenants/"+r.ID+"/quotas", `{"quota_config":{"storage":{"max_memory_bytes":20000}}}`)
	r.run(6, load, "repeat the command to resume")
	r.Root.Want(t, 200, "PUT", "/v1/admin/tenants/"+r.ID+"/quotas", `{"quota_config":{"storage":{"max_memory_bytes":9000000}}}`)
	r.run(0, load)
	r.run(0, load, `"written": 0,`, `"deleted": 0,`)
	if got := search("lamps"); len(got) > 32<<10 || len(got) < 30<<10 {
		t.Errorf("the results have %d bytes", len(got))
	}
}
