package conformance_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/conformance"
	"github.com/nexixai/agentos/tests/harness"
)

// TestManual_NamesReleases keeps commit hashes, which mean nothing to a reader, out of the documents.
func TestManual_NamesReleases(t *testing.T) {
	report(t, conformance.ReleaseCommits(mustTree(t), harness.Releases()))
}

// TestManual_ListsEveryPage fails for a page that readers can't find from either index.
func TestManual_ListsEveryPage(t *testing.T) { report(t, conformance.Unlisted(mustTree(t))) }

// TestManual_UsesEveryPicture keeps pictures that no reader sees out of the repository.
func TestManual_UsesEveryPicture(t *testing.T) {
	got := conformance.UnusedPictures(mustTree(t).Put("docs/pictures/stray.png", ""))
	if want := "no page uses docs/pictures/stray.png"; len(got) != 1 || got[0] != want {
		t.Errorf("got %q, want only the planted %q", got, want)
	}
}

// TestManual_BeginsWithChangedDefaults keeps a release's table of changed defaults in one place: at the
// start of its upgrade notes. The changelog links there.
func TestManual_BeginsWithChangedDefaults(t *testing.T) {
	const header = "| what changes | who is affected | to keep the former behaviour |\n"
	tables := regexp.MustCompile(regexp.QuoteMeta(header))
	leading := regexp.MustCompile(`(?m)^#+ Upgrading to .*\n\n` + regexp.QuoteMeta(header))

	found := 0
	for _, page := range []string{"CHANGELOG.md", "docs/how-to/upgrade.md", "docs/changelog/preview-10.md"} {
		text, err := mustTree(t).Read(page)
		if err != nil {
			t.Fatal(err)
		}

		got := len(tables.FindAll(text, -1))
		want := len(leading.FindAll(text, -1))
		if got != want {
			t.Errorf("%s has %d tables of changed defaults, want only the %d that begin upgrade notes", page, got, want)
		}
		found += got
	}

	if found == 0 {
		t.Errorf("got no table with the header %q, want at least that of Preview 10", header)
	}
}

// A reference that grows with every feature is no longer read. Mechanisms belong in a DESIGN.md.
func TestManual_ReferenceIsShort(t *testing.T) {
	tree := mustTree(t)
	pages, err := filepath.Glob(filepath.Join(tree.Root, "docs/reference/*.md"))
	if err != nil || len(pages) == 0 {
		t.Fatalf("got the pages %v and the error %v, want the reference", pages, err)
	}

	words := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		words += len(strings.Fields(string(text)))
	}

	if words > 56_000 {
		t.Errorf("the reference has %d words, want at most 56,000", words)
	}
}

// Users read the whole changelog before an upgrade. Earlier releases belong in docs/changelog.
func TestManual_ChangelogIsShort(t *testing.T) {
	text, err := mustTree(t).Read("CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}

	if words := len(strings.Fields(string(text))); words > 2_500 {
		t.Errorf("the changelog has %d words, want at most 2,500", words)
	}
}

// TestManual_ChecksNameThePlace shows that each of these checks can fail.
func TestManual_ChecksNameThePlace(t *testing.T) {
	const index, tutorial, guide, releases = "docs/README.md", "docs/tutorials/a.md", "docs/how-to/b.md", "docs/stability.md"
	const contributors = "docs/contributors.md"
	tree := conformance.Tree{Root: t.TempDir()}.
		Put("README.md", "One two.\n").
		Put(tutorial, "Three four.\n").
		Put(guide, "Five\nsix.\n").
		Put(releases, "Preview 1 is abcdef12.\n").
		Put("peer/DESIGN.md", "Trust.\n").
		Put(index, "[a](tutorials/a.md) [b](how-to/b.md) [releases](stability.md#releases) [more](contributors.md)\n").
		Put(contributors, "[peer](../peer/DESIGN.md)\n")
	check := func(_ testing.TB, tree conformance.Tree) []string {
		return append(conformance.Unlisted(tree), conformance.ReleaseCommits(tree, []string{"abcdef12"})...)
	}
	seen(t, tree, check, []broken{
		{"commit", guide, "six", "abcdef1", []string{guide + ":2", "abcdef12"}},
		{"release without a name", releases, "abcdef12", "gone", []string{releases, "abcdef12"}},
		{"unlisted page", index, "[b](how-to/b.md)", "", []string{index, guide}},
		{"unlisted design note", contributors, "[peer](../peer/DESIGN.md)", "", []string{contributors, "peer/DESIGN.md"}},
		{"unlisted index", index, "[more](contributors.md)", "", []string{"lists " + contributors}},
	})
}
