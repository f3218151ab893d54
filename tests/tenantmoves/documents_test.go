package tenantmoves_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// load makes the namespace kb hold exactly these files.
func (n *tenant) load(t *testing.T, files map[string]string, flags ...string) {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		writeFile(t, filepath.Join(dir, name), content)
	}
	n.run(t, 0, append([]string{"memory", "load", "kb", dir, "--prune"}, flags...)...)
}

// versions returns all keys, texts and metadata of each file in the namespace kb, as one text.
func (n *tenant) versions(t *testing.T) map[string]string {
	t.Helper()
	files := make(map[string]string)

	for cursor, first := "", true; first || cursor != ""; first = false {
		var page struct {
			Memories []struct {
				Key, Value string
				Metadata   map[string]string
			}
			NextCursor string `json:"next_cursor"`
		}
		body := n.Want(t, 200, "GET", "/v1/memory/kb?consistency=linearizable&cursor="+url.QueryEscape(cursor), nil).Body
		if err := json.Unmarshal(body, &page); err != nil {
			t.Fatal(err)
		}

		for _, m := range page.Memories {
			files[m.Metadata["source"]] += fmt.Sprintf("%s %v %q\n", m.Key, m.Metadata, m.Value)
		}
		cursor = page.NextCursor
	}
	return files
}

func priceList(articles, cents int) string {
	list := "article,price\n"
	for i := range articles {
		list += fmt.Sprintf("Article %d,%d.%02d\n", i, 10+i, cents)
	}
	return list
}

// Recovering one file leaves the edited ones as they are, and says so.
func TestImport_EditedDocuments(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	const terms = "# Terms\n\n## Payment\n\nPay within %d days.\n"
	n.load(t, map[string]string{
		"prices.csv": priceList(400, 10), "terms.md": fmt.Sprintf(terms, 30) + "\n## Discount\n\nTen percent.\n",
		"shipping.md": "# Shipping\n\nIt is free.\n",
	})
	exported := n.versions(t)
	dir := n.export(t)

	n.load(t, map[string]string{"prices.csv": priceList(400, 99), "terms.md": fmt.Sprintf(terms, 14)})
	want := n.versions(t)
	want["shipping.md"] = exported["shipping.md"]

	const kept = " differs, and the tenant's version is kept"
	n.writesNothing(t, func() {
		n.importFrom(t, dir, 0, "--only", "memory/kb", "--dry-run").says("prices.csv"+kept, "terms.md"+kept, "shipping.md is missing")
	})

	n.importFrom(t, dir, 0, "--only", "memory/kb").says("prices.csv"+kept, "terms.md"+kept).omits("shipping.md", "what differs in")
	wantEqual(t, "the files", n.versions(t), want)

	n.importFrom(t, dir, 0, "--only", "memory/kb", "--overwrite").
		says("prices.csv"+kept, "memory unload", "terms.md differs, and is replaced by the export's version")
	want["terms.md"] = exported["terms.md"]
	wantEqual(t, "the files after --overwrite", n.versions(t), want)

	n.run(t, 0, "memory", "unload", "kb", "--yes-really")
	n.importFrom(t, dir, 0, "--only", "memory/kb").omits("warning")
	wantEqual(t, "the files after an unload", n.versions(t), exported)

	n.run(t, 0, "memory", "unload", "kb", "--yes-really")
	n.load(t, map[string]string{"prices.csv": priceList(3, 50)}, "--metadata", "year=next")
	exported["prices.csv"] = n.versions(t)["prices.csv"]
	for _, flag := range []string{"--overwrite=false", "--overwrite"} {
		n.importFrom(t, dir, 0, "--only", "memory/kb", flag).says("prices.csv"+kept, "other metadata").omits("what differs in")
		wantEqual(t, "the files after a load with other metadata", n.versions(t), exported)
	}
}

// Passages that may be outdated are announced before they are written, so an interruption can't lose the warning.
func TestImport_PartialDocument(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	const terms = "# Terms\n\n## Payment\n\nPay within 30 days.\n"
	n.load(t, map[string]string{"terms.md": terms + "\n## Discount\n\nTen percent.\n"})
	dir := n.export(t)
	n.load(t, map[string]string{"terms.md": terms})

	n.through(t, func(w http.ResponseWriter, r *http.Request) bool {
		if isWrite(r) {
			http.Error(w, "interrupted", http.StatusForbidden)
		}
		return isWrite(r)
	})
	n.importFrom(t, dir, 4, "--only", "memory/kb").says("warning: memory/kb: terms.md lacks passages", "may be outdated")
}

// A file that somebody loads while it is imported is named.
func TestImport_ConcurrentLoad(t *testing.T) {
	t.Parallel()
	n := sharedSite(t).newTenant(t)
	n.load(t, map[string]string{"prices.csv": priceList(100, 10)})
	dir := n.export(t)
	n.run(t, 0, "memory", "unload", "kb", "--yes-really")

	var once sync.Once
	colleague := *n
	n.through(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if isWrite(r) {
			once.Do(func() { colleague.load(t, map[string]string{"prices.csv": priceList(100, 99)}) })
		}
		return false
	})
	n.importFrom(t, dir, 0, "--only", "memory/kb").says("prices.csv was changed during the import")
}

// shelf has the sections of each Markdown file.
type shelf map[string][]section

type section struct{ heading, text string }

// randomText is sometimes long enough for several passages.
func randomText(chance *rand.Rand) (text string) {
	for range []int{1, 1, 3, 12}[chance.IntN(4)] {
		text += strings.Repeat(fmt.Sprintf("Part %d costs %d. ", chance.IntN(1000), chance.IntN(1000)), 1+chance.IntN(20)) + "\n\n"
	}
	return text
}

func randomSection(chance *rand.Rand) section {
	return section{fmt.Sprint("Topic ", chance.IntN(20)), randomText(chance)} // headings may repeat
}

func (s shelf) addFile(chance *rand.Rand) {
	name := fmt.Sprintf("dir %d/file-%d.md", chance.IntN(2), chance.Uint32())
	for range 1 + chance.IntN(5) {
		s[name] = append(s[name], randomSection(chance))
	}
}

// edit changes, deletes or keeps each file, and adds one.
func (s shelf) edit(chance *rand.Rand) {
	for _, name := range slices.Sorted(maps.Keys(s)) {
		for range chance.IntN(3) {
			sections := s[name]
			i := chance.IntN(len(sections))

			switch chance.IntN(5) {
			case 0:
				sections[i].text = randomText(chance)
			case 1:
				sections[i].text = "New. " + sections[i].text
			case 2:
				sections[i].heading += " (new)"
			case 3:
				s[name] = slices.Insert(sections, i, randomSection(chance))
			case 4:
				s[name] = slices.Delete(sections, i, min(i+1, len(sections)-1))
			}
		}

		if chance.IntN(4) == 0 {
			delete(s, name)
		}
	}
	s.addFile(chance)
}

func (s shelf) files() map[string]string {
	files := make(map[string]string)
	for name, sections := range s {
		files[name] = "# Manual\n\n"
		for _, one := range sections {
			files[name] += "## " + one.heading + "\n\n" + one.text
		}
	}
	return files
}

// versionAfterImport returns the version of a file that an import must leave.
func versionAfterImport(exported, stored string, overwrite bool) string {
	for passage := range strings.Lines(stored) {
		key, _, _ := strings.Cut(passage, " ")
		replaceable := overwrite && strings.Contains(exported, key+" ")
		if !strings.Contains(exported, passage) && !replaceable {
			return stored
		}
	}
	return exported
}

// Whatever has happened to the documents since an export, each file has exactly the passages of one
// version after its import, also if that was interrupted. The dry run names each file that differs.
func TestImport_DocumentsSeeded(t *testing.T) {
	t.Parallel()
	chance := seed.Rand(t)

	for round := range form.Pick(4, 60) {
		n := sharedSite(t).newTenant(t)
		flags := []string{"--only", "memory/kb"}
		overwrite := round%2 == 1
		if overwrite {
			flags = append(flags, "--overwrite")
		}

		files := shelf{}
		for range 14 {
			files.addFile(chance)
		}
		n.load(t, files.files())
		exported := n.versions(t)
		dir := n.export(t)
		if round%4 >= 2 {
			shuffleLines(t, chance, filepath.Join(dir, "memory.jsonl"))
		}

		files.edit(chance)
		n.load(t, files.files())
		stored := n.versions(t)

		want := maps.Clone(stored)
		dryRun := n.importFrom(t, dir, 0, append(flags, "--dry-run")...)
		for name := range exported {
			want[name] = versionAfterImport(exported[name], stored[name], overwrite)
			if exported[name] == stored[name] {
				dryRun.omits(name)
			} else {
				dryRun.says(name)
			}
		}

		interruptions := n.importWithInterruptions(t, chance, dir, flags)
		got := n.versions(t)
		if len(exported) != 14 || !maps.Equal(got, want) {
			t.Fatalf("round %d, after %d interruptions:\n got %q\nwant %q", round, interruptions, got, want)
		}
	}
}

// importWithInterruptions repeats an import that fails after a few writes, until it succeeds.
func (n *tenant) importWithInterruptions(t *testing.T, chance *rand.Rand, dir string, flags []string) (interruptions int) {
	t.Helper()
	var allowed atomic.Int64
	n.through(t, func(w http.ResponseWriter, r *http.Request) bool {
		refused := isWrite(r) && allowed.Add(-1) < 0
		if refused {
			http.Error(w, "interrupted", http.StatusForbidden)
		}
		return refused
	})

	argv := slices.Concat([]string{n.site.binary, "tenants", "import", n.ID, "--from", dir}, flags)
	for ; ; interruptions++ {
		allowed.Store(1 + chance.Int64N(8))
		out := harness.Command(t, bound, n.dir, n.environment(t, n.Key), argv...)

		switch interrupted := allowed.Load() < 0; {
		case interrupted == (out.Code == 0):
			t.Fatalf("got %+v, want a failure only after an interruption", out)
		case !interrupted:
			return interruptions
		}
	}
}

func shuffleLines(t *testing.T, chance *rand.Rand, path string) {
	t.Helper()
	lines := slices.Collect(strings.Lines(readFile(t, path)))
	chance.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
	writeFile(t, path, strings.Join(lines, ""))
}
