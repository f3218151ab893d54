package tenants

import (
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
)

// An export that a node gives up is an error that says why.
//
// Requirements: T8.
func TestWriteExport_Error(t *testing.T) {
	t.Parallel()
	_, err := writeExport(t.TempDir(), func(w io.Writer) error {
		_, err := io.WriteString(w, `{"tenant":{}}`+"\n"+`{"error":{"code":"conflict","message":"It is being deleted."}}`+"\n")
		return err
	})
	if err == nil || !strings.Contains(err.Error(), "It is being deleted.") {
		t.Errorf("the error is %v", err)
	}
}

// Every kind of line that the appendix lists gets a file. The command would drop the others silently.
//
// Requirements: T8.
func TestWriteExport_AllMembers(t *testing.T) {
	t.Parallel()
	appendix, err := os.ReadFile("../../../../docs/product/agentos-prs/v1.02-schemas-appendix.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(appendix), "/export` answers with `application/jsonl`")
	table, _, _ = strings.Cut(table, "More members may come")
	var members []string
	for _, cell := range regexp.MustCompile("(?m)^\\| `[^|]*").FindAllString(table, -1) {
		members = append(members, regexp.MustCompile("[a-z_]+").FindAllString(cell, -1)...)
	}
	lines, err := writeExport(t.TempDir(), func(w io.Writer) error {
		_, err := io.WriteString(w, `{"`+strings.Join(members, `":{}}{"`)+`":{}}`)
		return err
	})
	if err != nil || len(lines) != len(members) || len(members) != len(exportdir.Kinds()) {
		t.Errorf("of the members %q, %v were written to %d files: %v", members, lines, len(exportdir.Kinds()), err)
	}
}
