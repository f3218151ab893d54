package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/document"
	"github.com/nexixai/agentos/agent/document/cellformat"
)

// meaning returns the lines of a file's passages, without empty lines, and then its warnings after "! ".
func meaning(t *testing.T, name, content string) string {
	t.Helper()
	converted, err := document.Split(t.Context(), name, pack(name, content), document.Options{CellFormats: cellformat.New})
	if err != nil {
		t.Fatal(err)
	}

	var lines []string
	for _, p := range converted.Passages {
		lines = append(lines, strings.FieldsFunc(p.Text, func(r rune) bool { return r == '\n' })...)
	}
	for _, warning := range converted.Warnings {
		lines = append(lines, "! "+warning)
	}
	return strings.Join(lines, "\n")
}

type meaningCase struct{ name, content, want string }

func checkMeanings(t *testing.T, file string, cases []meaningCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			if got := meaning(t, file, c.content); got != c.want {
				t.Errorf("got:\n%s\nwant:\n%s", got, c.want)
			}
		})
	}
}

// inlineCases mean the same in HTML and in Markdown.
var inlineCases = []meaningCase{
	{"exponents", "10<sup>6</sup>, 10<sup>-3</sup>, 2<sup>n+1</sup>, 2<sup>3<sup>4</sup></sup>", "10^6, 10^-3, 2^(n+1), 2^(3^4)"},
	{"note marks", "500<sup><a href=n>1</a>,2</sup> and <sup>3</sup>2024", "500^(1,2) and ^3 2024"},
	{"subscripts", "101<sub>2</sub>, log<sub>2</sub>8, x<sub>i</sub>", "101_2, log_2 8, x_i"},
	{"search terms", "1<sup>st</sup> H<sub>2</sub>O Acme<sup>®</sup>", "1st H2O Acme®"},
	{"change", "Notice <del>30</del><ins>60</ins> days", "Notice ~~30~~60 days"},
	{"strikes", "Is <s>not </s>due, <strike>1<b>0</b><sup>2</sup></strike>5", "Is ~~not~~ due, ~~10^2~~5"},
	{"styles", `A <b style="text-decoration: line-through">3</b>6<span style="vertical-align:super">1</span>`, "A ~~3~~6^1"},
	{"hidden", `A 1<b hidden>2<b>3</b>4</b><span style="display:none">5</span>`, "A 1"},
	{"boxes", "A <input type=checkbox checked> Alpha <input type=radio> Omega", "A [x] Alpha [ ] Omega"},
	{"aligned text", `A 5 <span style="position:relative; top:-1px">10</span> <b style="vertical-align:-.1em">kg</b>`, "A 5 10 kg"},
	{"one number", "A 1<b>2</b><span>3</span>", "A 123"},
}

func TestMeaning_markdown(t *testing.T) {
	checkMeanings(t, "a.md", inlineCases)
	checkMeanings(t, "a.md", []meaningCase{
		{"code and placeholders", "A `1<sup>2</sup>` <s> <input>", "A `1<sup>2</sup>` <s> <input>"},
		{"heading", "# **Limit** 2**8 and 10<sup>6</sup>", "# Limit 2**8 and 10^6"},
		{"struck paragraphs", "<del>\n\nOld.\n\n</del>", "<del>\nOld.\n</del>"},
	})
}

func TestMeaning_html(t *testing.T) {
	const fraction = "<math><mn>3</mn> <mfrac>\n<mn>1</mn>\n<mn>2</mn></mfrac></math>"

	checkMeanings(t, "a.html", inlineCases)
	checkMeanings(t, "a.html", []meaningCase{
		{"check list", "<ul><li><input type=checkbox checked> Alpha<li><input type=checkbox> Omega</ul>", "- [x] Alpha\n- [ ] Omega"},
		{"struck blocks", "<p><s>a<p>b</s>c<del><table><td>1<td>2</table></del>", "~~a~~\n~~b~~c\n| ~~1~~ | ~~2~~ |"},
		{
			"style sheet",
			"<style>/* a */ p .old, #x {text-decoration:line-through} p > i.up {position:relative; top:-.5em}</style>" +
				"<p><a class='b old'>30</a>60<i class=up>1</i></p><span class=old>90</span>",
			"~~30~~60^1\n90",
		},
		{
			"cascade",
			"<style>p.a {text-decoration:none} .a {text-decoration:line-through} @media print {p {display:none}}</style><p class=a>1",
			"1",
		},
		{
			"unevaluated rule", "<style>p:first-child {text-decoration:line-through}</style><p>1",
			"1\n! text that the style rule \"p:first-child\" strikes or raises isn't marked",
		},
		{"hidden by a rule", "<style>.a {display:none}</style><span class=a>30</span>60", "60"},
		{
			"collapsed", "<style>.a {display:none}</style><script></script><span class=a>30</span>60",
			"30 60\n! text that a style sheet hides is stored, because the page may show it on request",
		},
		{
			"linked style sheet", "<link rel=stylesheet href=a.css>19<small class=cents>99</small>",
			"1999\n! digits in adjacent elements are stored as one number; a linked style sheet, which isn't read, may separate them",
		},
		{"separate boxes", "<p style=display:flex><span>1</span><span>2</span><p><button>3</button><button>4</button>", "1 2\n3 4"},
		{"form", "<input value=5><input type=hidden value=6><select><option>7<option selected>8</select>", "5 8"},
		{"fractions", strings.Repeat(fraction+";", 20), strings.Repeat("3 1/2;", 20)},
		{
			"formula",
			"<math><semantics><mfrac><mrow><mi>a</mi><mo>+</mo><msup><mn>10</mn><mn>6</mn></msup></mrow>" +
				"<msqrt><mn>2</mn></msqrt></mfrac><annotation>7</annotation></semantics></math>",
			"(a+10^6)/(√(2))",
		},
		{"linked number", "<a href=#n>1</a>19 percent in 20<a name=b></a>24", "1 19 percent in 2024"},
		{"symbol font", "5 <font face=Symbol>m</font>g", "5 μg"},
		{"font within symbols", "5 <font face=Symbol>m<font face=Arial>g</font></font>", "5 μg"},
		{
			"shown by a handler", "<style>body {display:none}</style><body onload=\"this.style.display='block'\">a",
			"a\n! text that a style sheet hides is stored, because the page may show it on request",
		},
		{"lines of a cell", "<table><td>10<br>2<p>300<td>10\n200", "| 10; 2; 300 | 10 200 |"},
		{"early footer", "<table><tfoot><td>Sum<tbody><td>a", "| a |\n| Sum |"},
		{"mixed fraction", "1<sup>1</sup>/<sub>2</sub>", "1 1/2"},
		{"quoted mail", "No.<blockquote type=cite>900</blockquote>Ann", "No.\n> 900\nAnn"},
		{
			"icons", "<table><td><i class='fa fa-check'></i><td><svg aria-label=no><path/></svg><td><i aria-label=yes></i>",
			"|  | no | yes |\n! icons without a label are left out of tables",
		},
		{
			"inserted text", "<style>p:before {content:'€'}</style><p>1",
			"1\n! text that a style sheet inserts, such as a currency sign, is left out",
		},
		{"list values", "<ol start=0><li>a<li value=7>b<li hidden>c<li>d</ol><ol reversed><li>e<li>f</ol>", "0. a\n7. b\n8. d\n2. e\n1. f"},
		{
			"list types",
			"<ol type=A start=28><li><ol style='list-style:lower-roman' start=4><li>a</ol></ol><ol style=list-style:none><li>b",
			"AB. iv. a\n- b",
		},
		{"list in a cell", "<table><td><ol start=3><li>a<li>b</ol>", "| 3. a 4. b |"},
		{"invisible cell", "<table><td>a<td style=visibility:hidden>1<td>2", "| a |  | 2 |"},
		{
			"span after a short row", "<table><tr><td>a<td>1<td rowspan=0>2<tr><td>b<tr><td>c<td>3",
			"| a | 1 | 2 |\n| b |  | 2 |\n| c | 3 | 2 |",
		},
		{
			"subheaders", "<table><tr><th rowspan=2>Part<th colspan=2>2024<tr><th>Net<th>Gross<tr><td colspan=2>a<td>1",
			"| Part | 2024 | 2024 |\n| Part | Net | Gross |\n| a |  | 1 |",
		},
		{"headings as headers", "<table><tr><td><h3>Debit</h3><td><h3>Credit</h3><tr><td><td>1", "| Debit | Credit |\n|  | 1 |"},
		{"inner table", "<table><th>a<td><table><td>1<td><td>2</table>", `| a | \| 1 \| \| 2 \|; |`},
		{
			"misplaced end tags", strings.Repeat("<b style=float:left><p></b></p>", 600) + "a",
			"a\n! the styles of formatting tags such as <font> are ignored, because the tags are nested wrongly",
		},
		{"frame", "a<iframe src=b></iframe>", "a\n! frames and embedded objects are left out"},
	})
}

func TestMeaning_csv(t *testing.T) {
	checkMeanings(t, "a.tsv", []meaningCase{
		{
			"quoted word", "id\tname\tprice\n1\t\"Aurora\" lamp\t10\n2\tDesk\t20\n",
			"| id | name | price |\n| 1 | \"Aurora\" lamp | 10 |\n| 2 | Desk | 20 |",
		},
		{
			"unclosed quote", "a,b\n\"lamp,1\n\"desk, oak\",2",
			"| a | b |\n| \"lamp | 1 |\n| desk, oak | 2 |\n" + `! a quotation mark isn't closed, and is stored as text: "\"lamp,1"`,
		},
		{
			"ditto marks", "a\tb\n\"\t1\n\"\t2\n",
			"| a | b |\n| \" | 1 |\n| \" | 2 |\n" + `! a quotation mark isn't closed, and is stored as text: "\"\t1"`,
		},
		{"unescaped quotes", "a,b\n\"the \"A\" lamp, red\",1", "| a | b |\n| the \"A\" lamp, red | 1 |"},
		{"well-formed quotes", "a,b,c\n\"x,\n\"\"y\"\"\" ,\"\",1", "| a | b | c |\n| x, \"y\" |  | 1 |"},
		{"decimal commas", "Price\n1,50\n2,75\n", "| Price |\n| 1,50 |\n| 2,75 |"},
		{
			"surplus cell", "a,b\nlamp,1,200",
			"| a | b |\n| lamp | 1 | 200 |\n! row 2 has more cells than the header, so its values may be in the wrong columns",
		},
	})
}

// A passage is read alone, so a cut must not change what its text means.
func TestMeaning_acrossPassages(t *testing.T) {
	long := strings.Repeat("word ", 1000)
	for line := range strings.SplitSeq(meaning(t, "a.html", "<del>"+long+"</del>"), "\n") {
		if !strings.HasPrefix(line, "~~word") || !strings.HasSuffix(line, "word~~") {
			t.Errorf("got %q, want struck text", line)
		}
	}

	table := meaning(t, "a.csv", "Entry,Note,Debit,Credit\nAlpha,"+long+",,120")
	lastRow := table[strings.LastIndexByte(table, '\n')+1:]
	if got := strings.Split(lastRow, "|"); len(got) != 6 || got[4] != " 120 " {
		t.Errorf("got the cells %q, want 120 in the fourth column", got)
	}

	if got := strings.Count(meaning(t, "a.txt", strings.Repeat("123456,", 1000)), "123456"); got != 1000 {
		t.Errorf("got %d whole numbers, want 1000", got)
	}
}

func TestMeaning_wideTable(t *testing.T) {
	table := meaning(t, "a.csv", numbered("name%d,", 400)+"\n"+numbered("%d,", 400))
	lastRow := table[strings.LastIndexByte(table, '\n')+1:]

	var column int
	if _, err := fmt.Sscanf(lastRow, "[from column %d]", &column); err != nil {
		t.Fatalf("got %q, want the number of a column", lastRow)
	}
	if got := column + strings.Count(lastRow, "|") - 1; got != 400 {
		t.Errorf("got the last value in column %d, want 400", got)
	}
}

// The time must not be the product of the two lengths.
func TestMeaning_longFontName(t *testing.T) {
	const symbols = 100_000

	page := "<p face=" + strings.Repeat("A", 1<<20) + ">" + strings.Repeat("\uf041", symbols)
	text, _, _ := strings.Cut(meaning(t, "a.html", page), "!")
	if got := strings.Count(text, "\ufffd"); got != symbols {
		t.Errorf("got %d unknown symbols, want %d", got, symbols)
	}
}
