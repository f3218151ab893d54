package receipt_test

import (
	"encoding/csv"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
)

// Both sides, of any release, must encode a line to the same bytes.
func TestLine_Encode(t *testing.T) {
	l := line(1, "2025-12")
	l.StartedAt = l.StartedAt.In(time.FixedZone("", 3600))
	want := `{"run_id":"run_1","attempt":1,"origin_tenant":"tnt_sales","executor_tenant":"tnt_partner","agent_id":"agt_1",` +
		`"status":"completed","started_at":"2025-12-15T00:00:00Z","completed_at":"2025-12-15T00:00:01.5Z",` +
		`"input_tokens":17,"output_tokens":2,` +
		`"terms":{"per_run":"20000000","per_million_input":"3000000000","per_million_output":"0","cap":"500000000"},` +
		fmt.Sprintf(`"amount":"20051000","input_sha256":"%s","output_sha256":"%s","events_sha256":"%s"}`, l.Input, l.Output, l.Events)
	if got := l.Encode(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestDecodeLine_refuses(t *testing.T) {
	good := line(1, "2025-12").Encode()
	for _, change := range [][2]string{
		{`"20051000"`, `"-1"`},
		{`"20051000"`, `20051000`},
		{`"20051000"`, `"020051000"`},
		{`"20051000"`, `"1000000000000001"`},
		{`"20051000"`, `"9223372036854775808"`},
		{`"500000000"`, `"1000000000000001"`},
		{`:17`, `:-17`},
		{`:17`, `:1000000000000001`},
		{`"attempt":1`, `"attempt":1,"attempt":1`},
		{`"attempt":1,`, ``},
		{`"attempt"`, `"Attempt"`},
		{`{"run_id"`, `{"note":"","run_id"`},
		{`{"run_id"`, `{ "run_id"`},
		{`agt_1`, `=cmd()`},
		{`tnt_sales`, ``},
		{`"completed",`, `"running",`},
		{`01.5Z`, `01.5+01:00`},
		{`2025`, `0001`},
		{`"input_sha256"`, `"fee":"maybe","input_sha256"`},
		{`"input_sha256"`, `"capped":true,"input_sha256"`},
	} {
		if _, err := receipt.DecodeLine(strings.Replace(good, change[0], change[1], 1)); err == nil {
			t.Errorf("accepted with %s in place of %s", change[1], change[0])
		}
	}
}

// A member that Diff forgets would be accepted with any value.
func TestLine_Diff(t *testing.T) {
	own := line(1, "2025-12")
	own.Fee, own.Capped, own.Adjusts.Page = receipt.FeeDue, true, 1
	own.Credit = true
	for _, f := range reflect.VisibleFields(reflect.TypeOf(own)) {
		theirs := own
		reflect.ValueOf(&theirs).Elem().FieldByIndex(f.Index).SetZero()
		if want, _, _ := strings.Cut(f.Tag.Get("json"), ","); own.Diff(theirs) != want {
			t.Errorf("a different %s is reported as %q", want, own.Diff(theirs))
		}
	}
	if name := own.Diff(own); name != "" {
		t.Errorf("a line differs from itself in %s", name)
	}
}

// Every line of a full page has a proof, which holds for no other position.
func TestPage_full(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	var texts []string
	var positions []int
	for i := range receipt.MaxLines {
		texts, positions = append(texts, line(i, "2025-12").Encode()), append(positions, i)
	}
	for i, r := range must(w.add(receipt.KindLines, texts).Receipts(&w.certs, positions...)) {
		if i%37 != 0 && i != receipt.MaxLines-1 {
			continue
		}
		if _, err := r.Verify(w.expect); err != nil || len(r.Proof.Path) > 10 {
			t.Fatalf("position %d: %d hashes, %v", i, len(r.Proof.Path), err)
		}
		r.Proof.Position ^= 1
		if _, err := r.Verify(w.expect); err == nil {
			t.Fatalf("the proof of position %d holds for its neighbour", i)
		}
	}
	h := receipt.Head{Parties: parties(), Number: 1, Kind: receipt.KindLines, Time: time.Now()}
	for _, lines := range [][]string{nil, append(texts, texts[0])} {
		if _, err := receipt.NewPage(h, lines, salt()); err == nil {
			t.Errorf("made a page of %d lines", len(lines))
		}
	}
}

// A page may be signed with a younger certificate, but not with one that had expired, and only by
// its own side.
func TestSigner_Verify(t *testing.T) {
	w := newWorld(t)
	for _, c := range []struct {
		name string
		age  time.Duration
		key  *trust.Credentials
		ok   bool
	}{
		{"a page of last year", 365 * 24 * time.Hour, w.executor, true},
		{"a page from after the certificate", -2 * trust.CertificateLife, w.executor, false},
		{"the origin as executor", 0, w.origin, false},
	} {
		h := receipt.Head{Parties: parties(), Number: 1, Kind: receipt.KindLines, Time: time.Now().Add(-c.age)}
		p := must(receipt.NewPage(h, encoded(line(1, "2025-12")), salt()))
		if err := must(p.Sign(c.key)).VerifyHead(p.Head, p.Signature); (err == nil) != c.ok {
			t.Errorf("%s: %v", c.name, err)
		}
	}
	p := w.add(receipt.KindLines, encoded(line(1, "2025-12"), line(2, "2025-12")))
	for _, disputes := range [][]receipt.Dispute{
		{{Position: 2, Reason: "amount"}},
		{{Position: -1, Reason: "amount"}},
		{{Reason: "a <b> c"}},
		{{}},
		{{Position: 1, Reason: "amount"}, {Position: 0, Reason: "amount"}},
	} {
		c, signer, _ := receipt.Countersign(w.origin, p.Head, disputes)
		if signer.VerifyCountersignature(p.Head, c) == nil {
			t.Errorf("accepted the disputes %v", disputes)
		}
	}
	signer := w.certs.Signer(p.Signature.Signer)
	if !signer.In(w.globex.CA.CertificatePEM()) || signer.In(trusttest.New(t, "globex.test").CA.CertificatePEM()) {
		t.Error("In doesn't tell the signer's CA from another of its name")
	}
}

// A hostile peer's amounts and ids neither wrap a sum around nor make a statement too large to sign.
func TestTally_limits(t *testing.T) {
	tally, long := receipt.Tally{}, strings.Repeat("x", 120)
	for i := range 3 * receipt.MaxRows {
		l := line(i, "2025-12")
		l.AgentID, l.OriginTenant, l.ExecutorTenant = fmt.Sprint(long, i), long, long
		l.Terms = receipt.Terms{Fee: receipt.MaxAmount, Input: receipt.MaxAmount, Output: receipt.MaxAmount, Cap: receipt.MaxAmount}
		tally.Add(l.Group(receipt.States()[i%2]), receipt.Total{Runs: 1, InputTokens: math.MaxInt64, Amount: math.MaxInt64 / 2})
	}
	s := must(receipt.DecodeStatement(receipt.Statement{Parties: parties(), Month: "2025-12", FirstPage: 1, Rows: tally.Rows("2025-12")}.Encode()))
	want := receipt.Total{Runs: 1500, InputTokens: math.MaxInt64, Amount: math.MaxInt64}
	if len(s.Rows) != receipt.MaxRows+2 || s.Total(receipt.Agreed) != want || s.Total(receipt.Disputed) != want {
		t.Errorf("%d rows, agreed %+v, disputed %+v", len(s.Rows), s.Total(receipt.Agreed), s.Total(receipt.Disputed))
	}
}

func TestCSV(t *testing.T) {
	s := newWorld(t).december(t)
	s.Executor.Organization, s.Rows[1].AgentID = `=HYPERLINK("x");@y`, "-2-3"
	records := must(csv.NewReader(strings.NewReader(string(receipt.CSV([]receipt.Standing{{Statement: s, State: receipt.Agreed}})))).ReadAll())
	mandatory := strings.Fields(`BilledCost BillingAccountId BillingAccountName BillingCurrency BillingPeriodEnd
		BillingPeriodStart ChargeCategory ChargeClass ChargeDescription ChargePeriodEnd ChargePeriodStart ContractedCost
		EffectiveCost InvoiceIssuerName ListCost PricingQuantity PricingUnit ProviderName PublisherName ServiceCategory ServiceName`)
	standard := slices.DeleteFunc(slices.Clone(records[0]), func(name string) bool { return strings.HasPrefix(name, "x_") })
	if !slices.Equal(standard, mandatory) {
		t.Errorf("the columns without x_ are %v", standard)
	}
	for name, want := range map[string]string{
		"BilledCost":        "0.020051000|0.040102000|0.000000000|0.000000000",
		"x_Amount":          "0.020051000|0.040102000|0.020051000|0.060153000",
		"x_State":           "agreed|agreed|disputed|missing",
		"ChargeClass":       "Correction|||",
		"ChargePeriodEnd":   "2025-12-01T00:00:00Z" + strings.Repeat("|2026-01-01T00:00:00Z", 3),
		"ServiceName":       "agt_0|'-2-3|agt_1|agt_1",
		"InvoiceIssuerName": strings.Repeat(`|'=HYPERLINK("x");'@y`, 4)[1:],
	} {
		var got []string
		for _, record := range records[1:] {
			got = append(got, record[slices.Index(records[0], name)])
		}
		if strings.Join(got, "|") != want {
			t.Errorf("%s: got %q, want %s", name, got, want)
		}
	}
}
