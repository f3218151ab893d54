package federation_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// settlement is a market in which acme has bought three runs, and the files that it has saved.
type settlement struct {
	*market
	runs   []string
	dir    string
	month  string
	expect []string // the flags with the fingerprints of the pairing day
}

// TestSettling follows docs/how-to/settle.md from a priced run to a verified statement, across a CA
// rotation. The steps build on each other.
//
// Requirements: P8.
func TestSettling(t *testing.T) {
	t.Parallel()
	binary := harness.LedgerClockBinary(t)
	s := &settlement{market: pairOf(t, binary, binary, 1).market(t), dir: t.TempDir(), month: time.Now().UTC().Format("2006-01")}
	peering := s.acme.Admin(t, 0).Want(t, 200, "GET", "/v1/federation/peerings/globex", nil)
	s.expect = []string{
		"--expect", "acme=" + peering.Str("peering.fingerprints.ours"), "--expect", "globex=" + peering.Str("peering.fingerprints.theirs"),
	}
	putAgent(t, s.seller, "agt_x", offeredAgent{Instructions: "Answer."})
	s.add(t, true, "agt_x", "--per-run", "0.02")
	s.offers(t, true, "use", "globex/agt_x")
	s.buy(t, 2) // they usually share a page
	commandAs(t, s.globex, s.globex.AdminKey(t), true, "cluster", "rotate-ca")
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		now := s.acme.Admin(t, 0).Want(t, 200, "GET", "/v1/federation/peerings/globex", nil)
		return now.Str("peering.fingerprints.theirs") != peering.Str("peering.fingerprints.theirs")
	}) {
		t.Fatal("acme doesn't learn of globex's new CA")
	}
	s.buy(t, 1)
	for _, step := range []func(*testing.T){s.receiptFile, s.isolation, s.provisional, s.afterExpiry, s.final, s.tampered, s.afterRevocation} {
		step(t)
	}
}

// buy makes runs, and waits until both sides have their receipts with both signatures.
func (s *settlement) buy(t *testing.T, count int) {
	t.Helper()
	for range count {
		s.runs = append(s.runs, s.buyer.Ask(t, "agt_x", "/say Grüße <b>"))
	}
	for _, runID := range s.runs {
		for _, side := range []*harness.Tenant{s.buyer, s.seller} {
			var last harness.Answer
			if !harness.Poll(bound, 50*time.Millisecond, func() bool {
				last = side.Do(t, "GET", "/v1/runs/"+runID+"/receipt", nil)
				return last.Str("receipt.state") == "agreed"
			}) {
				t.Fatalf("no agreed receipt: %s", last.Body)
			}
		}
	}
}

func (s *settlement) path(name string) string { return filepath.Join(s.dir, name) }

func (s *settlement) read(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(s.path(name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// write replaces a file, or removes it if data is nil.
func (s *settlement) write(t *testing.T, name string, data []byte) {
	t.Helper()
	err := os.WriteFile(s.path(name), data, 0o600)
	if data == nil {
		err = os.Remove(s.path(name))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// verify runs "receipts verify" with the two fingerprints, and without a node or a key.
func (s *settlement) verify(t *testing.T, code int, name string) string {
	t.Helper()
	out := harness.Command(t, bound, s.dir, nil, append([]string{suite.Binary(t), "receipts", "verify", name}, s.expect...)...)
	if out.Code != code {
		t.Errorf("receipts verify %s: want exit code %d, got %+v", name, code, out)
	}
	return out.Stdout + out.Stderr
}

func (s *settlement) receiptFile(t *testing.T) {
	last := s.runs[2]
	commandAs(t, s.acme, s.buyer.Key, true, "receipts", "get", last, "--content", "--out", s.path("bought.json"))
	commandAs(t, s.globex, s.seller.Key, true, "receipts", "get", last, "--content", "--out", s.path("sold.json"))
	receiptID := s.buyer.Want(t, 200, "GET", "/v1/runs/"+last, nil).Str("run.receipt_id")
	for _, name := range []string{"bought.json", "sold.json"} {
		mentions(t, s.verify(t, 0, name), receiptID, "$0.02", "agreed", "input and output as signed", "as expected")
	}
	s.write(t, "response.json", s.buyer.Want(t, 200, "GET", "/v1/runs/"+last+"/receipt", nil).Body)
	s.verify(t, 0, "response.json")
	for _, c := range [][3]string{
		{`"cost_usd": 0.02,`, `"cost_usd": 0.01,`, "receipt.cost_usd"},
		{`Grüße`, `Gruesse`, "content.input"},
		{`\"amount\":\"2`, `\"amount\":\"1`, "does not match the signed ledger page"},
	} {
		s.write(t, "changed.json", bytes.Replace(s.read(t, "bought.json"), []byte(c[0]), []byte(c[1]), 1))
		mentions(t, s.verify(t, 1, "changed.json"), c[2])
	}
}

// isolation checks that a tenant lists its own receipts, and gets nobody else's.
func (s *settlement) isolation(t *testing.T) {
	var listed []string
	for query := "?limit=2"; query != ""; {
		a := s.buyer.Want(t, 200, "GET", "/v1/federation/receipts"+query, nil)
		for i := 0; a.At(fmt.Sprint("receipts.", i)) != nil; i++ {
			listed = append(listed, a.Str(fmt.Sprint("receipts.", i, ".receipt.run_id")))
		}
		if query = ""; a.At("next_cursor") != nil {
			query = "?limit=2&cursor=" + a.Str("next_cursor")
		}
	}
	if slices.Reverse(listed); !slices.Equal(listed, s.runs) {
		t.Errorf("listed %v, want %v", listed, s.runs)
	}
	for _, other := range []*harness.Tenant{s.here, s.there} {
		if a := other.Want(t, 404, "GET", "/v1/runs/"+s.runs[0]+"/receipt", nil); a.At("error.details.reason") != nil {
			t.Errorf("another tenant learns of the run: %s", a.Body)
		}
		if a := other.Want(t, 200, "GET", "/v1/federation/receipts", nil); a.At("receipts.0") != nil {
			t.Errorf("another tenant lists %s", a.Body)
		}
		other.Want(t, 403, "GET", "/v1/federation/peerings/"+s.peering+"/statements", nil)
	}
	if a := s.buyer.Want(t, 404, "GET", "/v1/runs/"+s.runs[0]+"/receipt?role=executor", nil); a.Str("error.details.reason") != "not_forwarded" {
		t.Errorf("as the executor, the buyer gets %s", a.Body)
	}
}

// afterExpiry checks that a receipt outlasts its run, and the content doesn't.
func (s *settlement) afterExpiry(t *testing.T) {
	run := "/v1/runs/" + s.runs[0]
	s.buyer.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+s.buyer.ID, harness.JSON(`{"tenant_update":{"run_retention_ms":1000}}`))
	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return s.buyer.Do(t, "GET", run, nil).Status == 404 }) {
		t.Fatal("the run doesn't expire")
	}
	commandAs(t, s.acme, s.buyer.Key, true, "receipts", "get", s.runs[0], "--out", s.path("expired.json"))
	mentions(t, s.verify(t, 0, "expired.json"), s.runs[0], "agreed")
	mentions(t, commandAs(t, s.acme, s.buyer.Key, true, "receipts", "list"), s.runs...)
	if a := s.buyer.Want(t, 404, "GET", run+"/receipt?content=true", nil); a.Str("error.details.reason") != "content_deleted" {
		t.Errorf("the content of an expired run: %s", a.Body)
	}
}

func (s *settlement) export(t *testing.T, at *harness.Cluster, partner, name string) string {
	t.Helper()
	return commandAs(t, at, at.AdminKey(t), true,
		"peerings", "statement", partner, "--month", s.month, "--csv", s.path(name+".csv"), "--export", s.path(name))
}

// files returns the names of an export's files that match a pattern, in order.
func (s *settlement) files(t *testing.T, pattern string) []string {
	t.Helper()
	paths, _ := filepath.Glob(s.path(pattern))
	if len(paths) == 0 {
		t.Fatalf("there is no %s", pattern)
	}
	for i, path := range paths {
		paths[i] = strings.TrimPrefix(path, s.dir+"/")
	}
	return paths
}

func (s *settlement) provisional(t *testing.T) {
	mentions(t, s.export(t, s.acme, "globex", "early"), "provisional", "$0.06 for 3 runs", "$0.02 per run")
	mentions(t, s.verify(t, 0, "early"), "provisional", "$0.06 for 3 runs")
	pages := s.files(t, "early/*/page-*")
	s.write(t, pages[len(pages)-1], nil)
	mentions(t, s.verify(t, 1, "early"), filepath.Base(pages[len(pages)-1]), "missing")
}

func (s *settlement) final(t *testing.T) {
	for _, at := range []*harness.Cluster{s.acme, s.globex} {
		at.Nodes[0].ShiftLedgerClock(t, harness.UntilStatement())
	}
	var last harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		last = s.globex.Admin(t, 0).Want(t, 200, "GET", "/v1/federation/peerings/acme/statements?month="+s.month, nil)
		return last.Str("statements.0.state") == "agreed"
	}) {
		t.Fatalf("the statement is not agreed: %s", last.Body)
	}
	s.export(t, s.acme, "globex", "acme")
	s.export(t, s.globex, "acme", "globex")
	for _, name := range []string{"acme", "globex"} {
		mentions(t, s.verify(t, 0, name), "both sides have signed", "$0.06 for 3 runs", last.Str("statements.0.sha256"))
	}
	if !bytes.Equal(s.read(t, s.files(t, "acme/*/statement.json")[0]), s.read(t, s.files(t, "globex/*/statement.json")[0])) {
		t.Error("the two sides' statements differ")
	}
	served := s.globex.Admin(t, 0).Want(t, 200, "GET", "/v1/federation/peerings/acme/statements?format=csv&month="+s.month, nil)
	if csv := s.read(t, "acme.csv"); !bytes.Equal(csv, served.Body) || !bytes.Contains(csv, []byte("\r\n0.060000000,acme/"+s.buyer.ID)) {
		t.Errorf("acme's CSV is\n%s\nand globex's\n%s", csv, served.Body)
	}
}

// exportedPage is the file of a page.
type exportedPage struct {
	Head             string          `json:"head"`
	Lines            []string        `json:"lines"`
	Sums             string          `json:"sums"`
	Signature        json.RawMessage `json:"signature"`
	Countersignature json.RawMessage `json:"countersignature,omitempty"`
}

// tampered changes each page and each other file of the final export.
func (s *settlement) tampered(t *testing.T) {
	refuses := func(name string, data []byte) {
		t.Helper()
		before := s.read(t, name)
		s.write(t, name, data)
		mentions(t, s.verify(t, 1, "acme"), filepath.Base(name))
		s.write(t, name, before)
	}
	pages := s.files(t, "acme/*/page-*")
	for i, name := range pages {
		refuses(name, nil)
		refuses(name, s.read(t, pages[(i+1)%len(pages)]))
		changes := []func(*exportedPage){
			func(p *exportedPage) { p.Lines[0] = strings.Replace(p.Lines[0], `"amount":"`, `"amount":"1`, 1) },
			func(p *exportedPage) { p.Lines = p.Lines[1:] },
			func(p *exportedPage) { p.Lines = append(p.Lines, p.Lines[0]) },
			func(p *exportedPage) { p.Countersignature = nil },
		}
		if bytes.Count(s.read(t, name), []byte("run_id")) > 1 {
			changes = append(changes, func(p *exportedPage) { slices.Reverse(p.Lines) })
		}
		for _, change := range changes {
			var p exportedPage
			if err := json.Unmarshal(s.read(t, name), &p); err != nil {
				t.Fatal(err)
			}
			change(&p)
			data, _ := json.Marshal(p)
			refuses(name, data)
		}
	}
	for _, name := range append(s.files(t, "acme/*/statement.json"), "acme/statement.csv") {
		refuses(name, bytes.Replace(s.read(t, name), []byte("60000000"), []byte("90000000"), 1))
	}
	s.verify(t, 0, "acme")
}

// afterRevocation checks that receipts and statements outlast their peering.
func (s *settlement) afterRevocation(t *testing.T) {
	s.acme.Admin(t, 0).Want(t, 204, "DELETE", "/v1/federation/peerings/globex", nil)
	s.buyer.Want(t, 200, "GET", "/v1/runs/"+s.runs[0]+"/receipt", nil)
	s.export(t, s.acme, "globex", "late")
	s.verify(t, 0, "late")
}
