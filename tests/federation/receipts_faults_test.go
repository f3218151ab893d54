package federation_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const pricedAgent = "agt_priced"

// trade is a seller's tenant at globex and two buyers at acme, one of which is deleted on the way.
type trade struct {
	*market
	doomed  *harness.Tenant
	proxies []*harness.Proxy // one before each node of globex
	// expect has the flags that name the CAs of the day of the pairing.
	expect []string

	mu      sync.Mutex
	created []string // the runs of the remaining buyer that were acknowledged and not canceled
}

// TestFaults_Receipts buys priced runs while nodes are killed, the link is cut, both CAs are replaced
// and a tenant is deleted, with a retention of one second. Each run must have exactly one agreed line,
// the sums must be those of both sides' usage, and both sides must hold the same signed statement.
//
// Requirements: P8.
func TestFaults_Receipts(t *testing.T) {
	form.RequireLong(t) // too slow for CI
	t.Parallel()
	runs := form.Pick(50, 1000)
	harness.Poll(time.Hour, time.Second, func() bool { // all runs have to end in one month
		now := time.Now().UTC()
		return now.Month() == now.Add(time.Duration(form.Pick(5, 30))*time.Minute).Month()
	})
	tr, month := newTrade(t, form.Pick(1, 3)), thisMonth()

	ctx, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop()
	var next atomic.Int64
	for i := range form.Pick(8, 16) {
		buyer := []*harness.Tenant{tr.buyer, tr.buyer, tr.buyer, tr.doomed}[i%4]
		callers.Go(func() {
			for ctx.Err() == nil {
				tr.buy(ctx, buyer, int(next.Add(1)))
			}
		})
	}
	faults := tr.faults(t, form.Pick(1, 6))
	for i, fault := range faults {
		tr.awaitRuns(t, runs/(len(faults)+1))
		t.Logf("fault %d after %d runs", i+1, tr.count())
		fault()
	}
	for tr.awaitRuns(t, 10); tr.count() < runs; {
		tr.awaitRuns(t, 10)
	}
	stop()
	callers.Wait()

	tr.awaitExpiry(t)
	tr.awaitStatement(t, tr.acme, month, func(s standing) bool { return s.Statement.total("unsettled").Runs == 0 })
	for _, n := range slices.Concat(tr.acme.Nodes, tr.globex.Nodes) {
		n.ShiftLedgerClock(t, harness.UntilStatement())
	}
	agreed := func(s standing) bool { return s.State == "agreed" }
	ours, statement := tr.awaitStatement(t, tr.acme, month, agreed)
	theirs, _ := tr.awaitStatement(t, tr.globex, month, agreed)
	lines := sameLedger(t, ours, theirs, statement)
	tr.checkLines(t, lines)
	tr.checkSums(t, statement)
	t.Logf("%d lines on %d pages, for %d nano-dollars", len(lines), statement.LastPage, statement.total("agreed").Amount)
}

func newTrade(t *testing.T, nodes int) *trade {
	binary := harness.LedgerClockBinary(t)
	c := &couple{
		acme: harness.NewOrganization(t, binary, &starter, "acme"), globex: harness.NewOrganization(t, binary, &starter, "globex"),
	}
	tr, timing := new(trade), "--timing=fast"
	if nodes > 1 {
		timing = "--timing=standard" // on a busy machine, six nodes would hold elections all the time
	}
	for i := range nodes {
		proxy := harness.NewProxy(t)
		proxy.To(c.globex.AddNode(t, fmt.Sprint("stk_globex_", i+1), timing, "--federation-advertise="+proxy.Addr()).FederationAddr())
		c.acme.AddNode(t, fmt.Sprint("stk_acme_", i+1), timing)
		tr.proxies = append(tr.proxies, proxy)
	}
	c.acme.AwaitVoters(t, nodes)
	c.globex.AwaitVoters(t, nodes)
	c.peering = invite(t, c.acme.Admin(t, 0), c.globex.Admin(t, 0))
	tr.market, tr.doomed = c.market(t), harness.NewTenant(t, c.acme.Admin(t, 0), nil)
	peering := c.acme.Admin(t, 0).Want(t, 200, "GET", "/v1/federation/peerings/"+c.peering, nil)
	tr.expect = []string{
		"--expect=acme=" + peering.Str("peering.fingerprints.ours"), "--expect=globex=" + peering.Str("peering.fingerprints.theirs"),
	}
	putAgent(t, tr.seller, pricedAgent, offeredAgent{Instructions: "Answer.", ToolIDs: []string{"tool.echo"}})
	for _, buyer := range []*harness.Tenant{tr.buyer, tr.doomed} {
		m := market{c, tr.seller, buyer}
		m.add(t, true, pricedAgent, "--per-run", "0.02", "--per-million-in", "3.3", "--per-million-out", "15.7", "--cap", "0.50")
		insist(t, buyer.Client, "POST", "/v1/federation/catalog/globex/"+pricedAgent+":use", harness.JSON(`{"use":{}}`))
	}
	for _, tenant := range []*harness.Tenant{tr.seller, tr.buyer, tr.doomed} {
		tenant.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+tenant.ID, harness.JSON(`{"tenant_update":{"run_retention_ms":1000}}`))
	}
	return tr
}

// faults returns the faults in their order. Kills and cuts come in each round.
func (tr *trade) faults(t *testing.T, rounds int) (all []func()) {
	random := seeded(t)
	outage := func() { <-time.After(time.Duration(200+random.IntN(1500)) * time.Millisecond) }
	kill := func(c *harness.Cluster) func() {
		return func() {
			n := c.Leader(t)
			if random.IntN(3) == 0 {
				n = c.Nodes[random.IntN(len(c.Nodes))]
			}
			n.Kill(t)
			outage()
			n.Launch(t)
			n.AwaitReady(t)
			c.AwaitVoters(t, len(c.Nodes))
		}
	}
	cut := func() {
		for _, p := range tr.proxies {
			p.Cut()
			defer p.Heal()
		}
		outage()
	}
	for round := range rounds {
		all = append(all, kill(tr.globex), cut, kill(tr.acme))
		if round == rounds/3 {
			all = append(all, func() {
				insist(t, tr.globex.Admin(t, 0), "POST", "/v1/admin/cluster:rotate-ca")
				insist(t, tr.acme.Admin(t, 0), "POST", "/v1/admin/cluster:rotate-ca")
			})
		}
		if round == rounds/2 {
			all = append(all, func() {
				insist(t, tr.acme.Admin(t, 0), "POST", "/v1/admin/tenants/"+tr.doomed.ID+":disable")
				insist(t, tr.acme.Admin(t, 0), "DELETE", "/v1/admin/tenants/"+tr.doomed.ID)
			})
		}
	}
	return all
}

// insist repeats a call, which may have a body, until it succeeds.
func insist(t *testing.T, c *harness.Client, method, path string, body ...any) (a harness.Answer) {
	t.Helper()
	var err error
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		a, err = c.Try(t.Context(), method, path, append(body, nil)[0])
		return err == nil && a.Status/100 == 2
	}) {
		t.Fatalf("%s %s: %d %s %v", method, path, a.Status, a.Body, err)
	}
	return a
}

// buy creates the nth run and waits for its end. It has no idempotency key, which would keep it from
// expiring, so a create whose answer is lost may leave a run that only the seller's audit log names.
func (tr *trade) buy(ctx context.Context, buyer *harness.Tenant, n int) {
	c := tr.acme.Nodes[n%len(tr.acme.Nodes)].Client(buyer.Key)
	defer c.Close()
	text, options, cancels := "/wait 200ms\n/call tool.echo {}\n/say done", "", false
	switch n % 10 {
	case 0:
		text, cancels = "/wait 1s\n/say done", true
	case 1:
		text, options = "/tokens 1000", `,"max_tokens":50`
	}
	body := harness.Question(text, `"run_options":{"timeout_ms":900000`+options+`}`)
	a, err := c.Try(ctx, "POST", "/v1/agents/"+pricedAgent+"/runs", body)
	if err != nil || a.Status != 201 {
		<-time.After(200 * time.Millisecond)
		return
	}
	runID := a.Str("run.run_id")
	if buyer == tr.buyer && !cancels {
		tr.mu.Lock()
		tr.created = append(tr.created, runID)
		tr.mu.Unlock()
	}
	harness.Poll(bound, 100*time.Millisecond, func() bool {
		a, err := c.Try(ctx, "GET", "/v1/runs/"+runID, nil)
		if cancels && a.Str("run.status") == "running" {
			_, _ = c.Try(ctx, "POST", "/v1/runs/"+runID+":cancel", nil)
		}
		return ctx.Err() != nil || err == nil && (a.Status/100 == 4 || final(a))
	})
}

func (tr *trade) count() int {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return len(tr.created)
}

// awaitRuns waits until n more runs have been created.
func (tr *trade) awaitRuns(t *testing.T, n int) {
	t.Helper()
	if want := tr.count() + n; !harness.Poll(5*bound, 20*time.Millisecond, func() bool { return tr.count() >= want }) {
		t.Fatalf("the runs have stalled at %d", tr.count())
	}
}

// awaitExpiry waits until all runs and the doomed tenant have been deleted.
func (tr *trade) awaitExpiry(t *testing.T) {
	t.Helper()
	var left [3]harness.Answer
	if !harness.Poll(3*bound, 200*time.Millisecond, func() bool {
		left = [...]harness.Answer{
			insist(t, tr.buyer.Client, "GET", "/v1/runs?limit=1"), insist(t, tr.seller.Client, "GET", "/v1/runs?limit=1"),
			insist(t, tr.buyer.Root, "GET", "/v1/admin/tenant-deletions"),
		}
		return left[0].At("runs.0") == nil && left[1].At("runs.0") == nil && left[2].At("tenant_deletions.0.removed_at") != nil
	}) {
		t.Fatalf("something stays:\nat the buyer: %s\nat the seller: %s\n%s", left[0].Body, left[1].Body, left[2].Body)
	}
}

// awaitStatement waits until a cluster's statement is ready, and returns it and its verified export.
func (tr *trade) awaitStatement(
	t *testing.T, at *harness.Cluster, month string, ready func(standing) bool,
) (dir string, s *ledgerStatement) {
	t.Helper()
	var last harness.Answer
	if !harness.Poll(bound, 200*time.Millisecond, func() bool {
		last = insist(t, at.Admin(t, 0), "GET", "/v1/federation/peerings/"+tr.peering+"/statements?month="+month)
		all := decoded[[]standing](t, last, "statements")
		if len(all) != 1 {
			t.Fatalf("the statements of %s: %s", at.Organization, last.Body)
		}
		s = &all[0].Statement
		return ready(all[0])
	}) {
		t.Fatalf("the statement of %s isn't ready:\n%s", at.Organization, last.Body)
	}
	dir = filepath.Join(t.TempDir(), "export")
	commandAs(t, at, at.AdminKey(t), true, "peerings", "statement", tr.peering, "--month", month, "--export", dir)
	commandAs(t, at, "", true, append([]string{"receipts", "verify", dir}, tr.expect...)...)
	return dir, s
}

// standing is a statement, and how far it is signed.
type standing struct {
	State     string
	Statement ledgerStatement
}

// sameLedger checks that two exports have the same statement and signed pages, byte for byte, and
// that no line is disputed. It returns how many lines each run has.
func sameLedger(t *testing.T, ours, theirs string, s *ledgerStatement) map[string]int {
	t.Helper()
	read := func(name string) []byte {
		a, err := os.ReadFile(filepath.Join(ours, name))
		b, other := os.ReadFile(filepath.Join(theirs, name))
		if err != nil || other != nil || string(a) != string(b) {
			t.Fatalf("%s differs (%v, %v):\n%s\n%s", name, err, other, a, b)
		}
		return a
	}
	pageFile := func(number int64) string { return fmt.Sprintf("%s/page-%012d.json", s.Ledger, number) }
	read(s.Ledger + "/statement.json")
	read(pageFile(s.LastPage + 1))
	lines := map[string]int{}
	for number := int64(1); number <= s.LastPage; number++ {
		var page ledgerPage
		if err := json.Unmarshal(read(pageFile(number)), &page); err != nil {
			t.Fatal(err)
		}
		if c := page.Countersignature; c == nil || len(c.Disputes) > 0 {
			t.Errorf("page %d is not agreed: %+v", number, c)
		}
		for _, text := range page.Lines {
			var line ledgerLine
			if err := json.Unmarshal([]byte(text), &line); err != nil {
				t.Fatal(err)
			}
			lines[line.RunID]++
		}
	}
	return lines
}

// checkLines checks that the runs in the seller's audit log, and no others, have one line each.
func (tr *trade) checkLines(t *testing.T, lines map[string]int) {
	t.Helper()
	accepted := map[string]int{}
	for cursor, more := "", true; more; more = cursor != "" {
		a := insist(t, tr.seller.Client, "GET", "/v1/admin/audit?action=run.create&limit=500&cursor="+cursor)
		for _, record := range decoded[[]struct{ Resource string }](t, a, "records") {
			accepted[strings.TrimPrefix(record.Resource, "run/")]++
		}
		cursor = a.Str("next_cursor")
	}
	for _, runID := range slices.Concat(tr.created, slices.Collect(maps.Keys(accepted)), slices.Collect(maps.Keys(lines))) {
		if lines[runID] != 1 || accepted[runID] != 1 {
			t.Errorf("%s was accepted %d times, and has %d lines", runID, accepted[runID], lines[runID])
		}
	}
}

// checkSums compares the statement with the usage of both sides.
func (tr *trade) checkSums(t *testing.T, s *ledgerStatement) {
	t.Helper()
	stated, sold := map[string]int64{}, map[string]int64{}
	for _, row := range s.Rows {
		if stated[row.OriginTenant] += row.Amount; row.State != "agreed" {
			t.Errorf("the statement has the row %+v", row)
		}
	}
	type usage struct {
		Sales []struct {
			PartnerTenantID string  `json:"partner_tenant_id"`
			ChargedUSD      float64 `json:"charged_usd"`
		}
	}
	for _, sale := range decoded[usage](t, insist(t, tr.seller.Client, "GET", "/v1/usage?window=month"), "usage").Sales {
		sold[sale.PartnerTenantID] += nanoDollars(sale.ChargedUSD)
	}
	_, bought := spending(t, tr.buyer, "peer/globex")
	if !maps.Equal(stated, sold) || stated[tr.buyer.ID] != bought || stated[tr.doomed.ID] == 0 {
		t.Errorf("the statement has %v, the seller's usage %v, and that of %s %d", stated, sold, tr.buyer.ID, bought)
	}
}
