package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/listprint"
)

// A list that is printed item by item is the text that printing it at once gives.
func TestListPrinter(t *testing.T) {
	untidy := []json.RawMessage{
		[]byte(`{"text":"ends with line breaks\n\n"}`), []byte(`{ "a": [], "b": {"c": [1, {"d": null}]}, "n": 1e400 }`),
		[]byte(`"end: 0\n"`), []byte(`{"text":"<\u202e\u009b> ü"}`), []byte(`[]`), []byte(`{"text":"last\n\n"}`),
	}

	for _, yaml := range []bool{false, true} {
		for n := range len(untidy) + 1 {
			var got, want bytes.Buffer
			first, second := untidy[:n], untidy[n:]

			whole := map[string]any{"a_runs": first, "b_lines": second, "next_cursor": nil}
			if err := (&App{Out: &want, yaml: yaml}).PrintJSON(whole); err != nil {
				t.Fatal(err)
			}

			p := (&App{Out: &got, yaml: yaml}).NewListPrinter("a_runs")
			_ = p.Print(first...)
			p.BeginList("b_lines")
			_ = p.Print(second...)
			if err := p.End(map[string]any{"next_cursor": nil}); err != nil || got.String() != want.String() {
				t.Errorf("got %v and\n%s\nwant\n%s", err, &got, &want)
			}
		}
	}
}

// The parts of a long table have one header, and their columns never become narrower.
func TestTable_FlushIfLong(t *testing.T) {
	var out bytes.Buffer
	table := newTable(&out, "id", "state")
	table.Row("a-long-first-id", "ok")

	const rows = 40_000
	for i := range rows {
		table.Row(i, "ok")
		if err := table.FlushIfLong(); err != nil {
			t.Fatal(err)
		}
	}
	if out.Len() == 0 {
		t.Error("got no output before the end")
	}
	if err := table.Flush(); err != nil {
		t.Fatal(err)
	}

	var want strings.Builder
	want.WriteString("ID               STATE\na-long-first-id  ok\n")
	for i := range rows {
		fmt.Fprintf(&want, "%-17dok\n", i)
	}
	if out.String() != want.String() {
		t.Errorf("got %d bytes that end with %q, want %d", out.Len(), out.Bytes()[out.Len()-50:], want.Len())
	}
}

// A pipe gets a long text whole, and no other row is padded to its length, also in later parts of the table.
func TestTable_longCell(t *testing.T) {
	var out bytes.Buffer
	table := newTable(&out, "id", "outcome", "principal")
	long := strings.Repeat("word ", listprint.Held/5) + "end"

	for i, outcome := range []string{"hello", long, "bye"} {
		table.Row(i, outcome, "usr_ann")
		if err := table.FlushIfLong(); err != nil {
			t.Fatal(err)
		}
	}
	if err := table.Flush(); err != nil {
		t.Fatal(err)
	}

	const want = "ID  OUTCOME  PRINCIPAL\n0   hello    usr_ann\n1   LONG  usr_ann\n2   bye      usr_ann\n"
	if got := strings.Replace(out.String(), long, "LONG", 1); got != want {
		t.Errorf("got %d bytes that begin with %.200q, want %q", len(got), got, want)
	}
}
