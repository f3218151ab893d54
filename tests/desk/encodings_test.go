package desk_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// savedText is a text, and the encoding in which somebody saves it.
type savedText struct {
	name     string // the value of --charset, if the encoding needs one and is supported
	encoding encoding.Encoding
	words    string
	// isMarked says that a byte order mark makes the file readable. isUnsupported says that nothing does.
	isMarked, isUnsupported bool
}

const manyScripts = "Gdańsk Şahin 540 € товар 注文"

var savedTexts = []savedText{
	{name: "utf-8 with a mark", encoding: unicode.UTF8BOM, words: manyScripts, isMarked: true},
	{name: "utf-16le with a mark", encoding: unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), words: manyScripts, isMarked: true},
	{name: "utf-16be with a mark", encoding: unicode.UTF16(unicode.BigEndian, unicode.UseBOM), words: manyScripts, isMarked: true},
	{name: "utf-32", encoding: utf32.UTF32(utf32.LittleEndian, utf32.UseBOM), words: manyScripts, isUnsupported: true},
	{name: "utf-16le", encoding: unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), words: "Gdansk"},
	{name: "utf-16be", encoding: unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), words: manyScripts},
	{name: "windows-1252", encoding: charmap.Windows1252, words: "Größe 12 €"},
	{name: "windows-1250", encoding: charmap.Windows1250, words: "Gdańsk Poznań Horvatić Marić"},
	{name: "windows-1251", encoding: charmap.Windows1251, words: "товар цена"},
	{name: "windows-1254", encoding: charmap.Windows1254, words: "Şahin Beşiktaş Doğan"},
	{name: "iso-8859-15", encoding: charmap.ISO8859_15, words: "540 €"},
	{name: "macintosh", encoding: charmap.Macintosh, words: "Müller Köln"},
	{name: "shift_jis", encoding: japanese.ShiftJIS, words: "商品の価格"},
	{name: "gbk", encoding: simplifiedchinese.GBK, words: "商品价格"},
	{name: "big5", encoding: traditionalchinese.Big5, words: "商品價格"},
	{name: "euc-kr", encoding: korean.EUCKR, words: "상품 가격"},
}

// fileKind is a kind of file that users bring. WORDS in its text stands for those of a savedText.
type fileKind struct {
	file, text, command string
	takesCharset        bool
	// refusal is the exit code of a refusal. A load skips the file, and finds no other.
	refusal int
	// result returns what the command has made of the file, if its output doesn't show that.
	result func(r *repository) string
}

var fileKinds = map[string]fileKind{
	"table": {
		file: "kb/a.csv", text: "city;price\r\nWORDS;1,50\r\n", command: "memory load kb kb --prune",
		takesCharset: true, refusal: 2, result: takePassages,
	},
	"text": {
		file: "notes/a.txt", text: "We ship to WORDS.\r\n", command: "memory load kb notes --prune",
		takesCharset: true, refusal: 2, result: takePassages,
	},
	"attachment": {
		file: "a.csv", text: "city;price\nWORDS;1,50\n", command: "runs create --agent agt_echo --watch --file a.csv",
		takesCharset: true, refusal: 2, result: lastAnswer,
	},
	"price list": {
		file: "prices.yaml", text: "models:\n  own/WORDS: {input_usd_per_million: 1.5, output_usd_per_million: 2}\n",
		command: "models prices --file prices.yaml --key-file admin", refusal: 2,
	},
	"settings": {
		file: "node.yaml", text: "data_dir: /srv/WORDS\n", command: "node config --print --config node.yaml", refusal: 2,
	},
	"definition": {
		file: "agent.yaml", text: "agent:\n  agent_id: agt_a\n  instructions: WORDS\n", command: "apply --file agent.yaml", refusal: 2,
		result: func(r *repository) string {
			defer r.Do(r.t, "DELETE", "/v1/agents/agt_a", nil)
			return r.Want(r.t, 200, "GET", "/v1/agents/agt_a", nil).Str("agent.instructions")
		},
	},
}

// takePassages returns the only passage of the namespace kb, and deletes it.
func takePassages(r *repository) string {
	stored := r.Want(r.t, 200, "GET", "/v1/memory/kb", nil)
	r.Do(r.t, "DELETE", "/v1/memory/kb/"+stored.Str("memories.0.key"), nil)
	return stored.Str("memories.0.value")
}

// lastAnswer returns the output of the newest run.
func lastAnswer(r *repository) string {
	runID := r.Want(r.t, 200, "GET", "/v1/runs?limit=1", nil).Str("runs.0.run_id")
	return r.Want(r.t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.output.text")
}

// read saves a file, and returns what its command makes of it.
func (k fileKind) read(r *repository, content, flags string) string {
	r.t.Helper()
	r.write(k.file, content)
	out := r.run(0, k.command+flags)
	if k.result == nil {
		return out.Stdout
	}
	return k.result(r)
}

// TestEncodings checks that each file gives the result of its UTF-8 form, or a refusal that names the encoding.
// The short form tries each encoding with one kind of file, and the long form with every kind.
func TestEncodings(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, suite.Binary(t), &starter, 1)

	for turn, name := range slices.Sorted(maps.Keys(fileKinds)) {
		t.Run(name, func(t *testing.T) {
			r := newRepository(t, cluster)
			r.write("admin", cluster.AdminKey(t))
			r.Want(t, 201, "PUT", "/v1/agents/agt_echo", `{"agent":{"model_ref":"builtin/echo-1"}}`)

			results := map[string]string{} // of the UTF-8 forms
			for i, saved := range savedTexts {
				if form.Long() || i%len(fileKinds) == turn {
					checkEncoding(r, fileKinds[name], saved, results)
				}
			}
		})
	}
}

func checkEncoding(r *repository, kind fileKind, saved savedText, results map[string]string) {
	text := strings.ReplaceAll(kind.text, "WORDS", saved.words)
	content, err := saved.encoding.NewEncoder().String(text)
	if err != nil {
		r.t.Fatal(err)
	}

	flags := ""
	if !saved.isMarked {
		r.write(kind.file, content)
		r.run(kind.refusal, kind.command, "encoding", "as UTF-8")
		if !kind.takesCharset || saved.isUnsupported {
			return
		}
		flags = " --charset " + saved.name
	}

	if results[text] == "" {
		results[text] = kind.read(r, text, flags) // the flag must not change a file in UTF-8
	}
	got := kind.read(r, content, flags)
	if got != results[text] || !strings.Contains(got, saved.words) {
		r.t.Errorf("%s: got %q, want %q with %q", saved.name, got, results[text], saved.words)
	}
}
