package desk_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// load writes a file to the directory kb, and loads that into the namespace kb.
func (r *repository) load(name, content string, output ...string) {
	r.t.Helper()
	r.write("kb/"+name, content)
	r.run(0, "memory load kb kb --prune --output json", output...)
}

// stored checks how often the namespace kb contains a text.
func (r *repository) stored(text string, want int) {
	r.t.Helper()
	all := string(r.Want(r.t, 200, "GET", "/v1/memory/kb?limit=500", nil).Body)
	if got := strings.Count(strings.ReplaceAll(all, `\u003e`, ">"), text); got != want {
		r.t.Errorf("got %q %d times, want %d: %.500s", text, got, want, all)
	}
}

// putByPosition stores a passage under the key that Preview 4 gave it.
func (r *repository) putByPosition(source, text string) {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q{}", source))
	r.Want(r.t, 201, "PUT", fmt.Sprintf("/v1/memory/kb/%x.00000", sum[:16]),
		harness.JSON(`{"value":%q,"metadata":{"source":%q,"title":"t"}}`, text, source))
}

func (r *repository) contentOf(path string) string {
	content, err := os.ReadFile(path)
	if err != nil {
		r.t.Fatal(err)
	}
	return string(content)
}

var loadCases = map[string]func(r *repository){
	"section": func(r *repository) {
		r.load("a.md", "# Garnet lamp\n\nRed.\n\n## Warranty\n\nTwo years.")
		r.stored(`"section":"Garnet lamp > Warranty"`, 1)
		r.run(0, "memory load kb kb --metadata section=sales")
		r.stored(`"section":"sales"`, 2)
	},
	"visible": func(r *repository) {
		r.load("a.html", `<script>track()</script><p class="lead">Pr&uuml;fung</p>`)
		r.stored(`"Prüfung"`, 1)
		r.load("b.md", "![Plan](data:image/png;base64,"+strings.Repeat("QUJD", 150_000)+")", `"written": 1,`)
	},
	"spreadsheets": func(r *repository) {
		r.load("a.csv", "Ware,Preis\ngrün,\"1,50\"\n")
		for _, saved := range []string{
			"Ware;Preis\r\ngrün;1,50\r\n;\r\n", "\ufeffsep=|\rWare|Preis\rgrün|1,50",
			"\xff\xfe" + strings.Join(strings.Split("Ware\tPreis\ngr\xfcn\t1,50", ""), "\x00") + "\x00",
		} {
			r.load("a.csv", saved, `"written": 0,`, `"unchanged": 1,`)
		}
		r.write("kb/b.csv", "\xd6\xe5\xed\xe0;\xd2\xee\xe2\xe0\xf0")
		r.run(1, "memory load kb kb", "add --charset")
		r.run(0, "memory load kb kb --charset windows-1251")
		r.stored("Цена | Товар", 1)
	},
	"docx": func(r *repository) {
		content := r.contentOf("../../agent/document/testdata/lamp.docx")
		r.load("a.docx", content)
		r.finds("How long does the warranty last?", "Garnet lamp > Warranty")
		r.write("kb/a.docx", content[:3000])
		r.load("b.txt", "More.", "a.docx: the DOCX file is damaged", `"written": 1,`, `"deleted": 0,`)
	},
	"office":       loadOffice,
	"office quota": loadOfficeAtQuota,
	"upload":       uploadOffice,
	"credentials": func(r *repository) {
		r.putByPosition("prod.env", "PASSWORD=hunter2")
		r.write("kb/prod.env", "PASSWORD=hunter2")
		r.write("kb/a.txt", "Text.")
		r.run(0, "memory load kb kb", "previously loaded content of prod.env")
		r.load("app.conf", "port=1", "skipped prod.env: credential file", `"written": 1,`)
		r.stored("hunter2", 0)
	},
	"full quota": func(r *repository) {
		r.Root.Want(r.t, 200, "PUT", "/v1/admin/tenants/"+r.ID+"/quotas", `{"quota_config":{"storage":{"max_memory_bytes":5000}}}`)
		r.putByPosition("a.txt", "Short.")
		r.putByPosition("z.txt", "Still here.")
		r.write("kb/a.txt", strings.Repeat("Too long. ", 1000))
		r.write("kb/z.txt", "Still here.")
		r.run(6, "memory load kb kb")
		r.stored("Still here.", 1)
	},
	"header": func(r *repository) {
		r.load("a.csv", "Part,Price\n"+strings.Repeat("lamp,100\n", 400))
		r.stored("Price", strings.Count(r.run(0, "memory list kb").Stdout, "a.csv"))
	},
	"fence": func(r *repository) {
		r.load("a.md", "# Shell\n\n````\n```\n# remark\n```\n````\n")
		r.stored(`"title":"remark"`, 0)
	},
	"keys": func(r *repository) {
		sections := ""
		for i := range 40 {
			sections += fmt.Sprintf("## Part %d\n\nText %d.\n\n", i, i)
		}
		r.putByPosition("a.md", "Text 7.")
		r.load("a.md", "# Manual\n\n"+sections)
		r.stored("Text 7.", 1)
		r.load("a.md", "# Manual\n\n## New\n\nText.\n\n"+sections, `"written": 1,`, `"deleted": 0,`)
	},
	"collision": func(r *repository) {
		r.write("hr/README.md", "# Leave\nAsk.\n# Pay\nMonthly.")
		r.run(0, "memory load kb hr")
		r.write("hr/README.md", "# Leave\nAsk.\n# Pay\nWeekly.")
		r.run(0, "memory load kb hr")
		r.write("it/README.md", "# Printer\nRestart it.\n# Pay\nWeekly.")
		r.run(5, "memory load kb it", "--metadata")
		r.stored("Ask.", 1)
	},
}

// TestLoad checks what "memory load" stores of each kind of file.
func TestLoad(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	for name, check := range loadCases {
		t.Run(name, func(t *testing.T) { check(newRepository(t, cluster)) })
	}
}

// finds checks that a section is among the first three results.
func (r *repository) finds(question, section string) {
	r.t.Helper()
	var found struct {
		Results []struct{ Metadata struct{ Section string } }
	}
	body := r.Want(r.t, 200, "POST", "/v1/memory/kb:search", harness.JSON(`{"query":%q,"limit":3,"mode":"keyword"}`, question)).Body
	if err := json.Unmarshal(body, &found); err != nil || !strings.Contains(fmt.Sprint(found), section+"}") {
		r.t.Errorf("%s: got %v (error %v), want %q", question, found, err, section)
	}
}

// TestLoad_manual asks questions of both editions of Debian's package maint-guide.
func TestLoad_manual(t *testing.T) {
	t.Parallel()
	const manual = "/usr/share/doc/maint-guide/"
	harness.Needs(t, "pdftotext")
	harness.NeedsFile(t, manual+"maint-guide.en.pdf")
	r := newRepository(t, harness.NewCluster(t, suite.Binary(t), &starter, 1))
	r.env = append(r.env, "PATH="+os.Getenv("PATH"))
	r.write("pdf/guide.pdf", r.contentOf(manual+"maint-guide.en.pdf"))
	for _, dir := range []string{"pdf", manual + "html"} {
		r.run(0, "memory load kb --prune "+dir)
		r.finds("How do I keep changed configuration files when a package is upgraded?", "conffiles")
		r.finds("How do I set up quilt?", "Setting up quilt")
		r.run(0, "memory unload kb --yes-really")
	}
}
