package cli

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
)

const (
	anID    = "run_01KD0000000000000000000001"
	another = "run_01KD0000000000000000000002"
)

// runsTable returns a table like that of runs, for a terminal of so many columns.
func runsTable(columns int, rows ...[]any) string {
	var b bytes.Buffer
	t := newTable(&b, "run", "agent", "status", "created", "tokens", "outcome")
	t.screen, t.now = columns, time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	t.Layout = Layout{Optional: []string{"tokens", "created"}, Below: []string{"outcome"}, MaxLines: 1}
	for _, r := range rows {
		t.Row(r...)
	}
	if err := t.Flush(); err != nil {
		panic(err)
	}
	return b.String()
}

// TestTable_fit: a table uses the room that there is. Columns give way in their order, and identifiers are never cut.
func TestTable_fit(t *testing.T) {
	then := time.Date(2026, 1, 2, 2, 4, 5, 0, time.UTC)
	short, long := "echo: hello", strings.Repeat("word ", 60)+"end"
	for _, c := range []struct {
		name    string
		columns int
		rows    [][]any
		want    string
	}{
		{"a pipe gets everything", 0, [][]any{{anID, "agt_a", "completed", then, 7, long}}, `
RUN                             AGENT  STATUS     CREATED               TOKENS  OUTCOME
` + anID + `  agt_a  completed  2026-01-02T02:04:05Z  7       ` + long + `
`},
		{"a pipe gets empty columns", 0, [][]any{{anID, "agt_a", "queued", then, nil, nil}}, `
RUN                             AGENT  STATUS  CREATED               TOKENS  OUTCOME
` + anID + `  agt_a  queued  2026-01-02T02:04:05Z  -       -
`},
		{"a terminal gets no empty columns", 80, [][]any{{anID, "agt_a", "queued", then, nil, nil}}, `
RUN                             AGENT  STATUS  CREATED
` + anID + `  agt_a  queued  1h ago
`},
		{"less important columns go first", 80, [][]any{{anID, "agt_sample_echo_v1", "completed", then, 7, short}}, `
RUN                             AGENT               STATUS     OUTCOME
` + anID + `  agt_sample_echo_v1  completed  echo: hello
`},
		{"a long text has its own line", 80, [][]any{{anID, "agt_sample_echo_v1", "completed", then, 7, long}, {another, "agt_b", "queued", then, 0, ""}}, `
RUN                             AGENT               STATUS     CREATED  TOKENS
  OUTCOME
` + anID + `  agt_sample_echo_v1  completed  1h ago   7
  ` + long[:75] + `…
` + another + `  agt_b               queued     1h ago   0
`},
		{"a long text uses the rest of a wide screen", 200, [][]any{{anID, "agt_a", "completed", then, 7, long}}, `
RUN                             AGENT  STATUS     CREATED  TOKENS  OUTCOME
` + anID + `  agt_a  completed  1h ago   7       ` + long[:130] + `…
`},
		{"an identifier is never cut", 20, [][]any{{anID, "agt_sample_echo_v1", "completed", then, 7, "x"}}, `
RUN
  AGENT
  STATUS     OUTCOME
` + anID + `
  agt_sample_echo_v1
  completed  x
`},
		{"long identifiers go below, too", 80, [][]any{{anID, "agt_customer_service_for_deliveries_and_invoices", "completed", then, 7, short}, {another, "agt_b", "queued", then, 0, ""}}, `
RUN                             STATUS     CREATED  TOKENS
  AGENT                                             OUTCOME
` + anID + `  completed  1h ago   7
  agt_customer_service_for_deliveries_and_invoices  echo: hello
` + another + `  queued     1h ago   0
  agt_b                                             -
`},
		{"an error is shown to its end", 100, [][]any{{anID, "agt_a", "failed", then, 7, Untruncated(long[:80] + "the end")}, {another, "agt_b", "completed", then, 0, long}}, `
RUN                             AGENT  STATUS     CREATED  OUTCOME
` + anID + `  agt_a  failed     1h ago   ` + long[:39] + `
                                                           ` + long[:39] + `
                                                           the end
` + another + `  agt_b  completed  1h ago   ` + long[:40] + `…
`},
		{"wide characters take two columns", 80, [][]any{{anID, "日本", "queued", then, 1, "é"}, {another, "abcde", "queued", then, 1, "👍"}}, `
RUN                             AGENT  STATUS  CREATED  TOKENS  OUTCOME
` + anID + `  日本   queued  1h ago   1       é
` + another + `  abcde  queued  1h ago   1       👍
`},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := "\n" + runsTable(c.columns, c.rows...); got != c.want {
				t.Errorf("%d columns:%s\nwant:%s", c.columns, got, c.want)
			}
		})
	}
}

// TestTable_reason: why something failed is never cut, because people need all of it.
func TestTable_reason(t *testing.T) {
	var b bytes.Buffer
	tab := newTable(&b, "check", "result", "detail")
	tab.screen, tab.Layout.Below = 40, []string{"detail"}
	tab.Row("stk_a /healthz", "FAILED", "dial tcp 127.0.0.1:1: connect: connection refused")
	if err := tab.Flush(); err != nil {
		t.Fatal(err)
	}
	want := `CHECK           RESULT
  DETAIL
stk_a /healthz  FAILED
  dial tcp 127.0.0.1:1: connect:
  connection refused
`
	if got := b.String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// TestTable_widths: on every terminal, only a word that is longer than a line doesn't fit, and nothing is lost of what isn't cut.
func TestTable_widths(t *testing.T) {
	texts := []string{"", "yes", "stk_acme_node_01", "agt_customer_service_for_deliveries_and_invoices", strings.Repeat("some words, ", 9), strings.Repeat("宽", 45), "a,b,c"}
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var b bytes.Buffer
		tab := newTable(&b, "one", "two", "three", "four", "five")
		tab.screen, tab.Layout = 40+random.IntN(160), Layout{Below: []string{"five", "three"}[:random.IntN(3)]}
		var all string
		for range 2 {
			var row []any
			for range tab.Heads {
				text := texts[random.IntN(len(texts))]
				row, all = append(row, text), all+text
			}
			tab.Row(row...)
		}
		if err := tab.Flush(); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(b.String()) {
			if line = strings.TrimSpace(line); terminal.TextWidth(line) > tab.screen && len(strings.Fields(line)) > 1 {
				t.Fatalf("%d columns are too few for %q in\n%s", tab.screen, line, b.String())
			}
		}
		for _, r := range "宽_w" {
			if got, want := strings.Count(b.String(), string(r)), strings.Count(all, string(r)); got != want {
				t.Fatalf("%d of %d %c are left in %d columns:\n%s", got, want, r, tab.screen, b.String())
			}
		}
	}
}

// TestTable_pairs: the values of an object are folded at spaces, while a command that people copy stays whole.
func TestTable_pairs(t *testing.T) {
	var b bytes.Buffer
	tab := newTable(&b)
	tab.screen = 30
	tab.Row("status", "running")
	tab.Row("waits for", "an approval for tool.echo, which nobody gave; agentos calls approve run_1 tcall_1")
	if err := tab.Flush(); err != nil {
		t.Fatal(err)
	}
	want := `status     running
waits for  an approval for
           tool.echo, which
           nobody gave;
           agentos calls approve run_1 tcall_1
`
	if got := b.String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// Nothing fails on a terminal that is narrower than any text.
func TestFold_narrow(t *testing.T) {
	for most := -30; most <= 30; most++ {
		if got := strings.Join(terminal.Wrap("needs tool.crm.find,tool.crm.put,tool.crm.delete and an approval; agentos calls list", most), ""); !strings.Contains(got, "agentos calls list") {
			t.Errorf("in %d columns: %q", most, got)
		}
	}
}
