package runbooks_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/internal/runbooks"
)

func TestPages(t *testing.T) {
	t.Parallel()
	pages, err := runbooks.Pages([]byte("# Runbooks\n\nAll.\n\n## First\n\nRead <b>this</b>:\n\n```console\n$ do it\n```\n\n## Second\n\nThat `disk`\nis full. Now.\n"))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"": `<a href="Second">Second</a><dd>That disk is full.`, "First": "<code class=\"language-console\">$ do it", "Second": "<p>That <code>disk</code>", "page.css": "body {"} {
		if !strings.Contains(string(pages[name]), want) {
			t.Errorf("page %q has no %s:\n%s", name, want, pages[name])
		}
	}
	if first := string(pages["First"]); strings.Contains(first, "is full") || strings.Contains(first, "<b>") {
		t.Errorf("the first page has more than its own text:\n%s", first)
	}
	if len(pages) != 4 {
		t.Errorf("there are %d pages, want 4", len(pages))
	}
}

func TestPages_LinkToManual(t *testing.T) {
	t.Parallel()
	pages, err := runbooks.Pages([]byte("# Runbooks\n\n## Disk\n\nIt is full. See [the\nguide](how-to/recover.md#a-full-disk).\n"))
	if err != nil {
		t.Fatal(err)
	}
	if want := "See the\nguide (<code>docs/how-to/recover.md</code>)."; !strings.Contains(string(pages["Disk"]), want) {
		t.Errorf("the page has no %q:\n%s", want, pages["Disk"])
	}
}
