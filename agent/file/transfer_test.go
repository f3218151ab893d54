package file_test

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"

	"github.com/nexixai/agentos/agent/file"
)

// FuzzDescription: what a partner says about a file is stored and shown, so a valid description
// must be within the limits of an upload.
func FuzzDescription(f *testing.F) {
	valid := `{"file_id":"file_1","name":"a.txt","media_type":"text/plain","bytes":15,"sha256":"` + strings.Repeat("0", 64) + `"}`
	f.Add(valid)
	for _, change := range [][2]string{{"a.txt", "../a"}, {"a.txt", `\u001b[2J`}, {":15", ":-1"}, {":15", ":16777217"}, {"file_1", "a/b"}, {"plain", `\n`}} {
		f.Add(strings.Replace(valid, change[0], change[1], 1))
	}
	f.Fuzz(func(t *testing.T, raw string) {
		var d file.Description
		if json.Unmarshal([]byte(raw), &d) != nil || d.Validate("file") != nil {
			if raw == valid {
				t.Error("a valid description is refused")
			}
			return
		}
		if d.Bytes < 1 || d.Bytes > file.MaxBytes || len(d.Name) > file.MaxName ||
			strings.ContainsAny(d.ID+d.Name, `/\`) || strings.ContainsFunc(d.Name+d.MediaType, unicode.IsControl) {
			t.Errorf("%+v is accepted", d)
		}
	})
}
