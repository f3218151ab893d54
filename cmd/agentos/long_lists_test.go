package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/nexixai/agentos/tenancy"
)

// watchedOutput is a command's standard output, whose size a server may ask for meanwhile.
type watchedOutput struct {
	text bytes.Buffer
	size atomic.Int64
}

func (w *watchedOutput) Write(p []byte) (int, error) {
	w.size.Add(int64(len(p)))
	return w.text.Write(p)
}

// callPaged runs a command against a node that has so many pages, and returns its exit code.
func callPaged(t *testing.T, out *watchedOutput, pages int, page func(n int) string, args ...string) int {
	t.Helper()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n, _ := strconv.Atoi(r.URL.Query().Get("cursor"))
		members, next := page(n), `"`+strconv.Itoa(n+1)+`"`
		if members == "" {
			http.Error(w, `{"error":{"code":"forbidden","message":"Revoked."}}`, http.StatusForbidden)
			return
		}
		if n == pages-1 {
			next = "null"
		}
		fmt.Fprintf(w, `{%s,"next_cursor":%s}`, members, next)
	}))
	defer node.Close()

	keyFile := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(keyFile, []byte("aos_key"), 0o600); err != nil {
		t.Fatal(err)
	}

	var messages bytes.Buffer
	a := newApp(strings.NewReader(""), out, &serialWriter{w: &messages}, func(string) (string, bool) { return "", false })
	code := a.Run(t.Context(), append(args, "--api-url", node.URL, "--key-file", keyFile))
	t.Logf("%v: %s", args, &messages)
	return code
}

// A long list is printed while it is read, in each format, and has every item once.
func TestLongLists(t *testing.T) {
	t.Parallel()
	const pages, perPage = 30, 20
	agentID := strings.Repeat("a", 4000)

	for _, format := range []string{"table", "json", "yaml"} {
		var out watchedOutput
		printedEarly := false
		page := func(n int) string {
			printedEarly = out.size.Load() > 0

			var receipts, lines []string
			for i := range perPage {
				number := 2 * (pages*perPage - n*perPage - i)
				receipts = append(receipts, fmt.Sprintf(`{"receipt":{"run_id":"run_%05d","agent_id":%q}}`, number, agentID))
				lines = append(lines, fmt.Sprintf(`{"run_id":"run_%05d","agent_id":%q}`, number-1, agentID))
			}
			return `"receipts":[` + strings.Join(receipts, ",") + `],"unsigned_lines":[` + strings.Join(lines, ",") + `]`
		}

		code := callPaged(t, &out, pages, page, "receipts", "list", "--all", "--output", format)
		if code != 0 || !printedEarly {
			t.Errorf("%s: got the exit code %d, and output before the last page: %t", format, code, printedEarly)
		}
		if format == "json" && !json.Valid(out.text.Bytes()) {
			t.Error("got invalid JSON")
		}

		seen := make(map[string]bool)
		parts := strings.Split(out.text.String(), "run_0")[1:]
		for i, part := range parts {
			seen[part[:4]] = true
			if want := fmt.Sprintf("%04d", 2*pages*perPage-i); format == "table" && part[:4] != want {
				t.Fatalf("row %d: got the run %s, want %s", i, part[:4], want)
			}
		}
		if len(parts) != 2*pages*perPage || len(seen) != len(parts) {
			t.Errorf("%s: got %d items, %d of them different, want %d", format, len(parts), len(seen), 2*pages*perPage)
		}
	}
}

// The list of conversations takes one request for each page of runs.
func TestLongLists_Conversations(t *testing.T) {
	t.Parallel()
	var out watchedOutput
	requests := 0
	page := func(n int) string {
		requests++
		return fmt.Sprintf(`"runs":[{"run_id":"run_%[1]d","conversation_id":"case-%[1]d","conversation_deleted":false},
			{"run_id":"run_older","conversation_id":"case-0","conversation_deleted":false},
			{"run_id":"run_gone","conversation_id":"gone-%[1]d","conversation_deleted":true},{"run_id":"run_alone"}]`, n)
	}

	code := callPaged(t, &out, 3, page, "conversations", "list", "--all", "--output", "json")
	got := regexp.MustCompile(`run_\w+"`).FindAllString(strings.ReplaceAll(out.text.String(), "last_run_", ""), -1)
	if want := []string{`run_0"`, `run_1"`, `run_2"`}; code != 0 || requests != 3 || !slices.Equal(got, want) {
		t.Errorf("got the exit code %d, %d requests and %v, want 0, 3 and %v", code, requests, got, want)
	}
}

// A list that breaks off is no valid document, and isn't begun again.
func TestLongLists_BrokenOff(t *testing.T) {
	t.Parallel()
	records, _ := auditRecords(t, 3)
	long := fmt.Sprintf(`"receipts":[{"receipt":{"agent_id":%q}}],"unsigned_lines":[]`, strings.Repeat("a", 600_000))

	for _, command := range []string{
		"receipts list --output json", "receipts list --output yaml", "audit list --lines", "audit list --lines --output yaml",
	} {
		var out watchedOutput
		firstPages := 0
		page := func(n int) string {
			if n == 0 {
				firstPages++
			}
			if n == len(records) {
				return ""
			}
			if strings.HasPrefix(command, "audit") {
				return `"records":[` + records[n] + "]"
			}
			return long
		}

		args := append(strings.Fields(command), "--all", "--tenant", "tnt_a")
		if code := callPaged(t, &out, 5, page, args...); code == 0 || firstPages != 1 {
			t.Errorf("%s: got the exit code %d after %d attempts, want a failure after one", command, code, firstPages)
		}

		text := out.text.Bytes()
		if !bytes.HasSuffix(text, []byte("\n@ This list is incomplete, because the command has failed.\n")) {
			t.Errorf("%s: got the end %q, want a line that calls the list incomplete", command, text[max(len(text)-80, 0):])
		}
		if decodesWhole(json.NewDecoder(bytes.NewReader(text))) || decodesWhole(yaml.NewDecoder(bytes.NewReader(text))) {
			t.Errorf("%s: got valid JSON or YAML", command)
		}

		if command == "audit list --lines" {
			file := filepath.Join(t.TempDir(), "audit.jsonl")
			if err := os.WriteFile(file, text, 0o600); err != nil {
				t.Fatal(err)
			}
			if code := callPaged(t, new(watchedOutput), 0, nil, "audit", "verify", "--file", file); code != 1 {
				t.Errorf("got the exit code %d from the verification, want 1", code)
			}
		}

		var nothing watchedOutput
		if code := callPaged(t, &nothing, 5, func(int) string { return "" }, args...); code == 0 || nothing.size.Load() > 0 {
			t.Errorf("%s: got the exit code %d and %q without a first page, want only a failure", command, code, &nothing.text)
		}
	}
}

// decodesWhole reports whether all documents of a stream are valid.
func decodesWhole(d interface{ Decode(any) error }) bool {
	for {
		if err := d.Decode(new(any)); err != nil {
			return errors.Is(err, io.EOF)
		}
	}
}

// auditRecords returns a valid chain.
func auditRecords(t *testing.T, n int) (records []string, head tenancy.AuditHead) {
	head.Hash = tenancy.NoHash
	for range n {
		r := tenancy.AuditRecord{Sequence: head.Sequence + 1, TenantID: "tnt_a", Action: "agent.put", PrevHash: head.Hash}

		var err error
		if r.Hash, r.ID, err = tenancy.AuditSum(r); err != nil {
			t.Fatal(err)
		}
		raw, _ := json.Marshal(r)
		records = append(records, string(raw))
		head = tenancy.AuditHead{Sequence: r.Sequence, Hash: r.Hash}
	}
	return records, head
}

// The verification of a log finds a fault on any page, and in any part of a file.
func TestAuditVerify_InParts(t *testing.T) {
	t.Parallel()
	records, head := auditRecords(t, 6)
	headText, _ := json.Marshal(head)

	for name, c := range map[string]struct {
		pages [][]string
		code  int
	}{
		"whole":          {[][]string{records[:2], {}, records[2:]}, 0},
		"gap":            {[][]string{records[:2], records[3:]}, 1},
		"end is missing": {[][]string{records[:2], records[2:5]}, 1},
		"page refused":   {[][]string{records[:2], nil}, 4},
	} {
		page := func(n int) string {
			if c.pages[n] == nil {
				return ""
			}
			return fmt.Sprintf(`"records":[%s],"head":%s`, strings.Join(c.pages[n], ","), headText)
		}
		if got := callPaged(t, new(watchedOutput), len(c.pages), page, "audit", "verify", "--tenant", "tnt_a"); got != c.code {
			t.Errorf("%s: got the exit code %d, want %d", name, got, c.code)
		}
	}

	list := "[\n" + strings.Join(records, ",\n") + "]"
	for text, want := range map[string]int{
		strings.Join(records, "\r\n"):                            0,
		"\ufeff" + `{"next_cursor":null,"records":` + list + "}": 0,
		`{"records":` + list + `,"head":{"sequence":6}}` + "\n":  0,
		`{"records":` + list:                                     1,
		`{"records":[` + records[0] + ",":                        1,
		`{"records":` + list + `,"records":[]}`:                  1,
		`{"records":` + list + "}\n" + records[0]:                1,
		`{"records":[]}`:                                         1,
	} {
		file := filepath.Join(t.TempDir(), "audit.json")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := callPaged(t, new(watchedOutput), 0, nil, "audit", "verify", "--file", file); got != want {
			t.Errorf("got the exit code %d, want %d for %.30q…%q", got, want, text, text[max(len(text)-40, 0):])
		}
	}
}
