package ledger_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/form"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	day = 24 * time.Hour
	// Virtual time begins on 2000-01-01.
	january, february receipt.Month = "2000-01", "2000-02"
	fee                             = 20_000_000
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// pass lets virtual time pass, and the ledgers do what is due.
func pass(d time.Duration) {
	retry.Wait(context.Background(), nil, d)
	synctest.Wait()
}

// passUntil lets virtual time pass until a minute after a day of 2000 has begun.
func passUntil(month time.Month, dayOfMonth int) {
	pass(time.Until(time.Date(2000, month, dayOfMonth, 0, 1, 0, 0, time.UTC)))
}

// skipToLateJanuary shortens a test that waits for January's statement: a ledger costs processor
// time for each virtual hour of its life. The long form lives through the whole month.
func skipToLateJanuary(dayOfMonth int) {
	if !form.Long() {
		passUntil(time.January, dayOfMonth)
	}
}

// markers stands in for package run: a marker is a key whose value is the facts.
type markers struct{}

func markerKey(m facts.Marker) string {
	return run.MarkerKeys + m.TenantID + "/" + m.RunID + "/" + string(m.Side)
}

func (markers) PendingFacts(r storage.Reader, _ string, limit int) (pending []facts.Facts, _ string, err error) {
	err = r.Scan(storage.Prefix(run.MarkerKeys), func(key string, raw []byte) bool {
		var f facts.Facts
		_ = jsonkv.Decode(key, raw, &f)
		pending = append(pending, f)
		return len(pending) < limit
	})
	return pending, "", err
}

func (markers) ClearMarker(tx storage.Tx, m facts.Marker) (bool, error) {
	f, err := jsonkv.Find[facts.Facts](tx, markerKey(m))
	if f == nil || f.Concluded != m.Concluded {
		return false, err
	}
	tx.Delete(markerKey(m))
	return true, nil
}

func (markers) OpenAtOrigin(r storage.Reader, tenantID, runID string) (bool, error) {
	open, _ := r.Get("test/open/" + runID)
	marker, err := r.Get(markerKey(facts.Marker{TenantID: tenantID, RunID: runID, Side: run.AsOrigin}))
	return open != nil || marker != nil, err
}

func (markers) CorrectCharge(tx storage.Tx, _ *run.Estimate, amount negotiation.Amount) error {
	before, err := tx.Get("test/corrections")
	tx.Set("test/corrections", fmt.Appendf(bytes.Clone(before), "%d ", amount))
	return err
}

// org is a cluster of one node with a ledger service.
type org struct {
	*ledger.Service
	t     *testing.T
	name  string
	reg   *storage.Registry
	store *mem.Store
	edit  storage.Call[func(storage.Tx) error, bool]
	key   *trust.Credentials
	ca    *trust.Authority

	mu    sync.Mutex
	pairs map[string]*pair
	// settlement says that the feature of that name is negotiated with all peers.
	settlement bool
}

func (o *org) negotiated(string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.settlement
}

func newOrg(t *testing.T, name string) *org {
	o := &org{t: t, name: name, reg: storage.NewRegistry(), pairs: map[string]*pair{}}
	commands := ledger.Define(o.reg, markers{})
	o.edit = storage.Define(o.reg, "test.edit", func(tx storage.Tx, do func(storage.Tx) error) (bool, error) { return true, do(tx) })
	o.store = mem.New(mem.Options{Registry: o.reg})
	o.ca = must(trust.NewAuthority(name, name+".test", time.Now()))
	cert, key := o.issue()
	o.key = must(trust.NewCredentials(cert, key, o.ca.CertificatePEM(), nil))
	peerings := registry.NewPeeringCache(o.store, nil)
	o.Service = ledger.New(ledger.Options{
		Store: o.store, Commands: commands, ClusterID: "clu_" + name, Key: o.key, Peerings: peerings, Links: o,
		Addresses: func(string) []string { return []string{"peer:8421"} }, Settlement: o.negotiated,
	})
	o.store.Start()
	t.Cleanup(func() {
		o.store.Close()
		o.Close()
		peerings.Close()
	})
	o.set("cluster/record", registry.Cluster{ID: "clu_" + name, Organization: name, TrustDomain: name + ".test", CA: o.ca.CertificatePEM()})
	return o
}

// issue returns a node's certificate and key from the present CA.
func (o *org) issue() (cert, keyPEM []byte) {
	key, keyPEM, _ := trust.NewKey()
	node := trust.ID{TrustDomain: o.name + ".test", Role: trust.Node, Name: "node"}
	return must(o.ca.Sign(trust.Request{ID: node, Public: key.Public()}, time.Now())), keyPEM
}

func (o *org) do(edit func(storage.Tx) error) {
	if _, _, err := o.edit.Do(context.Background(), o.store, "", edit); err != nil {
		o.t.Fatal(err)
	}
}

func (o *org) set(key string, v any) {
	o.do(func(tx storage.Tx) error { return jsonkv.Set(tx, key, v) })
}

func (o *org) view(read func(storage.Snapshot) error) {
	if err := o.store.View(context.Background(), storage.Read{}, read); err != nil {
		o.t.Error(err)
	}
}

// values returns the values under a prefix.
func (o *org) values(prefix string) (all []string) {
	o.view(func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix(prefix), func(_ string, raw []byte) bool {
			all = append(all, string(raw))
			return true
		})
	})
	return all
}

// audited counts the platform's audit records with an action.
func (o *org) audited(action string) int {
	return strings.Count(strings.Join(o.values(tenancy.ChainPrefix("")), ""), `"`+action+`"`)
}

func (o *org) peering(id string) (p registry.Peering) {
	o.view(func(r storage.Snapshot) (err error) {
		p, err = registry.GetPeering(r, id)
		return err
	})
	return p
}

// mark leaves the markers of runs that have ended.
func (o *org) mark(side run.Side, list ...facts.Facts) {
	for part := range slices.Chunk(list, 500) {
		o.do(func(tx storage.Tx) (err error) {
			for _, f := range part {
				if f.Side, f.TenantID = side, f.OriginTenantID; side == run.AsExecutor {
					f.TenantID = f.ExecutorTenantID
				}
				err = errors.Join(err, jsonkv.Set(tx, markerKey(f.Marker), f))
			}
			return err
		})
	}
}

// network is what happens to the calls of a pair. All fields are optional.
type network struct {
	silent, cut bool
	request     func(*ledger.SyncRequest)
	response    func(*ledger.SyncResponse)
}

// pair is a buyer and a seller with a peering.
type pair struct {
	t             *testing.T
	id            string
	buyer, seller *org
	runs          int

	mu      sync.Mutex
	network network
	calls   int
	failure error // of the last call, at the seller
}

func newPair(t *testing.T) *pair { return connect(newOrg(t, "acme"), newOrg(t, "globex")) }

func connect(buyer, seller *org) *pair {
	p := &pair{t: buyer.t, id: "prg_" + seller.name, buyer: buyer, seller: seller}
	buyer.mu.Lock()
	buyer.pairs[p.id] = p
	buyer.mu.Unlock()
	for o, other := range map[*org]*org{buyer: seller, seller: buyer} {
		o.set(registry.PeeringKeys+p.id, registry.Peering{
			ID: p.id, Organization: other.name, TrustDomain: other.name + ".test", ClusterID: "clu_" + other.name,
			State: registry.PeeringActive, Bundle: other.ca.CertificatePEM(), CreatedAt: time.Now(),
		})
	}
	synctest.Wait()
	return p
}

// use changes the network. It first lets the ledgers make the calls that are due, so that the
// scheduler doesn't decide which network a call meets.
func (p *pair) use(n network) {
	synctest.Wait()

	p.mu.Lock()
	defer p.mu.Unlock()
	p.network = n
}

// traffic returns how many calls the buyer has made, and how the last one failed at the seller.
func (p *pair) traffic() (calls int, failure error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.calls, p.failure
}

// Do implements ledger.Links.
func (o *org) Do(ctx context.Context, to link.Target, r link.Request) (*http.Response, error) {
	o.mu.Lock()
	p := o.pairs[to.PeeringID]
	o.mu.Unlock()
	p.mu.Lock()
	n := p.network
	p.calls++
	p.mu.Unlock()
	if n.silent {
		<-ctx.Done()
	}
	if n.silent || n.cut {
		return nil, errors.New("no route")
	}
	var q ledger.SyncRequest
	if err := strictjson.Decode(r.Body, &q); err != nil {
		return nil, err
	}
	if n.request != nil {
		n.request(&q)
	}
	a, err := p.seller.Serve(ctx, new(p.seller.peering(p.id)), &q)
	p.mu.Lock()
	p.failure = err
	p.mu.Unlock()
	if err != nil {
		body := fmt.Sprintf(`{"error":{"details":%s}}`, must(json.Marshal(fault.Of(err).Details)))
		return &http.Response{StatusCode: http.StatusBadRequest, Body: io.NopCloser(strings.NewReader(body))}, nil
	}
	if n.response != nil {
		n.response(a)
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(must(json.Marshal(a))))}, nil
}

// facts returns those of n new runs that complete now.
func (p *pair) facts(n int) (all []facts.Facts) {
	hash := strings.Repeat("ab", 32)
	for range n {
		p.runs++
		all = append(all, facts.Facts{
			Marker:    facts.Marker{RunID: fmt.Sprintf("run_%s_%06d", p.seller.name, p.runs), Concluded: true},
			PeeringID: p.id, OriginClusterID: "clu_" + p.buyer.name, ExecutorClusterID: "clu_" + p.seller.name,
			OriginTenantID: "tnt_buyer", ExecutorTenantID: "tnt_seller", AgentID: "agt_sold", Attempt: 1, Status: run.Completed,
			StartedMS: time.Now().UnixMilli(), CompletedMS: time.Now().UnixMilli(), InputTokens: 17, OutputTokens: 2,
			Terms: &negotiation.Terms{Fee: fee, Cap: fee}, Amount: fee,
			InputSHA256: hash, OutputSHA256: hash, EventsSHA256: hash,
		})
	}
	return all
}

// end ends runs at both sides, and lets the ledgers settle.
func (p *pair) end(facts []facts.Facts) []facts.Facts {
	p.buyer.mark(run.AsOrigin, facts...)
	p.seller.mark(run.AsExecutor, facts...)
	pass(10 * time.Second)
	return facts
}

func (p *pair) name() ledger.Name {
	return ledger.Name{PeeringID: p.id, OriginClusterID: "clu_" + p.buyer.name, ExecutorClusterID: "clu_" + p.seller.name}
}

func (p *pair) statement(at *org, month receipt.Month) *ledger.Statement {
	return must(at.Statement(context.Background(), storage.Read{}, p.id, p.name().LedgerID(), month))
}

func (p *pair) ledger(at *org) *ledger.Ledger { return p.statement(at, january).Ledger }

// wantRows checks a month's rows at one side, each given as "STATE MONTH RUNS".
func (p *pair) wantRows(at *org, month receipt.Month, want ...string) {
	p.t.Helper()
	var got []string
	for _, r := range p.statement(at, month).Statement.Rows {
		got = append(got, fmt.Sprintf("%s %s %d", r.State, r.Month, r.Runs))
	}
	if !slices.Equal(got, want) {
		p.t.Errorf("%s has for %s the rows %q, not %q", at.name, month, got, want)
	}
}

// wantStatement checks that both sides hold the same statement with both signatures, and its rows.
func (p *pair) wantStatement(month receipt.Month, rows ...string) {
	p.t.Helper()
	bought, sold := p.statement(p.buyer, month).Page, p.statement(p.seller, month).Page
	if state, _ := cmp.Or(sold, &receipt.Page{}).Countersignature.State(0); state != receipt.Agreed ||
		!bytes.Equal(must(json.Marshal(bought)), must(json.Marshal(sold))) {
		p.t.Fatalf("the statements of %s are not agreed and the same:\n%+v\n%+v", month, bought, sold)
	}
	p.wantRows(p.buyer, month, rows...)
}

// wantProblems checks the names of the ledger's problems at one side.
func (p *pair) wantProblems(at *org, want ...string) {
	p.t.Helper()
	var got []string
	for _, problem := range p.ledger(at).Problems(time.Now()) {
		got = append(got, problem.Name)
	}
	if !slices.Equal(got, want) {
		p.t.Errorf("%s has the problems %q, not %q", at.name, got, want)
	}
}

// record returns the only line of a run at one side.
func (p *pair) record(at *org, f facts.Facts) ledger.Record {
	p.t.Helper()
	tenantID := f.OriginTenantID
	if at == p.seller {
		tenantID = f.ExecutorTenantID
	}
	records := must(at.Receipts(context.Background(), storage.Read{}, tenantID, f.RunID))
	if len(records) != 1 {
		p.t.Fatalf("%s has %d lines of %s", at.name, len(records), f.RunID)
	}
	return records[0]
}

func (p *pair) refusal() (reason string) {
	p.seller.view(func(r storage.Snapshot) (err error) {
		reason, err = ledger.Refusal(r, p.id)
		return err
	})
	return reason
}

// forge returns a page that the seller signs, although its ledger has none such.
func (p *pair) forge(a *ledger.SyncResponse, head receipt.Head, lines ...string) *receipt.Page {
	page := must(receipt.NewPage(head, lines, make([]byte, receipt.SaltSize)))
	a.Signers = []receipt.Signer{must(page.Sign(p.seller.key))}
	return page
}
