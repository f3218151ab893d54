package federation_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// bookkeeper is a stub with receipts, whose pages a test writes. All fields are guarded by stub.mu.
type bookkeeper struct {
	*stub
	buyer   *harness.Tenant
	offers  map[string]saltedForward // by run
	parties ledgerParties            // of the ledger that was asked for last
	pages   []*ledgerPage
	// disputes has the reasons that the origin has signed, by page.
	disputes map[int64][]string
}

// saltedForward is what a line needs of a forward.
type saltedForward struct {
	Run struct {
		Input json.RawMessage
	} `json:"run_request"`
	Origin struct {
		RunID string `json:"run_id"`
		Salt  []byte `json:"receipt_salt"`
	}
}

func newBookkeeper(t *testing.T, name string, c *couple) *bookkeeper {
	t.Helper()
	b := &bookkeeper{stub: newStub(t, name), buyer: c.here, offers: map[string]saltedForward{}}
	b.grant(c.here.ID, nil)
	b.set(func() {
		supports := b.caps["supports"].(map[string]any)
		supports["receipts"], supports["final_ack"] = true, true
		b.instead["/v1/federation/ledger:sync"] = b.sync
		b.instead["/v1/federation/runs:forward"] = func(w http.ResponseWriter, r *http.Request) {
			raw, _ := io.ReadAll(r.Body)
			var body struct{ Forward saltedForward }
			_ = json.Unmarshal(raw, &body)
			b.set(func() { b.offers[body.Forward.Origin.RunID] = body.Forward })
			r.Body = io.NopCloser(bytes.NewReader(raw))
			b.forward(w, r)
		}
	})
	b.accept(c.here.Root.Want(t, 201, "POST", "/v1/federation/peerings", harness.JSON(`{}`)).Str("token"))
	c.here.Want(t, 201, "PUT", "/v1/federation/routes/rte_"+name, harness.JSON(
		`{"route":{"match":{"agent_id":%q},"targets":[{"organization":%q}]}}`, agentOf(b.stub), name))
	says(t, c.acme, "peers get "+name, "usable yes")
	return b
}

func (b *bookkeeper) sync(w http.ResponseWriter, r *http.Request) {
	var q syncRequest
	if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
		b.complain(err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.parties.Ledger != q.ledgerID() {
		b.pages, b.disputes, b.parties = nil, map[int64][]string{}, ledgerParties{
			Ledger:   q.ledgerID(),
			Origin:   ledgerParty{Organization: "acme", TrustDomain: b.theirs.domain, ClusterID: q.Ledger.Origin},
			Executor: ledgerParty{Organization: b.name, TrustDomain: b.domain, ClusterID: b.cluster},
		}
	}
	for _, c := range q.Countersignatures {
		b.disputes[c.Number] = []string{}
		for _, d := range c.Countersignature.Disputes {
			b.disputes[c.Number] = append(b.disputes[c.Number], d.Reason)
		}
	}
	a := syncResponse{
		Head: len(b.pages), Countersigned: len(b.disputes), Stopped: q.Stopped != "",
		Pages:   append([]*ledgerPage{}, b.pages[min(q.After, len(b.pages)):]...),
		Signers: []ledgerSigner{{Certificate: b.listenerCert.Certificate[0], CA: b.listenerCert.Certificate[1]}},
	}
	_ = json.NewEncoder(w).Encode(a)
}

// sell executes a run, waits until the origin asks for the ledger, and returns the run's true line.
func (b *bookkeeper) sell(t *testing.T) ledgerLine {
	t.Helper()
	runID := b.buyer.Ask(t, agentOf(b.stub), "hello")
	await(t, b.buyer.Client, runID, status("completed"))
	b.await(t, "a sync", func() bool { return b.parties.Ledger != "" })
	b.mu.Lock()
	defer b.mu.Unlock()
	offer, events := b.offers[runID], b.runs[runID].events
	hash := func(label string, data []byte) string {
		return hexHash(offer.Origin.Salt, []byte(label+"\x00"), data)
	}
	line := ledgerLine{
		RunID: runID, Attempt: 1, OriginTenant: b.buyer.ID, ExecutorTenant: stubTenant, AgentID: agentOf(b.stub),
		Status: "completed", InputTokens: 3, OutputTokens: 4, Input: hash("input", offer.Run.Input),
	}
	var journal []byte
	for _, e := range events {
		journal = fmt.Appendf(journal, "%v %s %s %s\n", e["sequence"], e["event_id"], e["type"], e["time"])
		if line.CompletedAt, _ = time.Parse(time.RFC3339, e["time"].(string)); e["type"] == "agentos.run.started" {
			line.StartedAt = line.CompletedAt
		}
	}
	output, _ := json.Marshal(harness.At(events[len(events)-1], "payload.output"))
	line.Events, line.Output = hash("events", journal), hash("output", output)
	return line
}

func (b *bookkeeper) await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	if !harness.Poll(bound, 20*time.Millisecond, func() (done bool) {
		b.set(func() { done = ok() })
		return done
	}) {
		t.Fatalf("%s waits in vain for %s", b.name, what)
	}
}

// page signs the page that follows prev, which may be nil. The caller must hold b.mu.
func (b *bookkeeper) page(prev *ledgerPage, lines ...ledgerLine) *ledgerPage {
	const payloadType = "application/vnd.agentos.ledger-head.v1+json"
	p, cert := unsignedPage(b.parties, prev, lines), b.listenerCert
	sum := sha256.Sum256(fmt.Appendf(nil, "DSSEv1 %d %s %d %s", len(payloadType), payloadType, len(p.Head), p.Head))
	value, err := ecdsa.SignASN1(rand.Reader, cert.PrivateKey.(*ecdsa.PrivateKey), sum[:])
	if err != nil {
		b.t.Error(err)
	}
	p.Signature.Signer, p.Signature.Value = hexHash(cert.Certificate[0], cert.Certificate[1]), value
	return p
}

// bill publishes a first page, and returns the reasons of the origin's disputes.
func (b *bookkeeper) bill(t *testing.T, lines ...ledgerLine) (reasons []string) {
	t.Helper()
	b.set(func() { b.pages = []*ledgerPage{b.page(nil, lines...)} })
	b.await(t, "a countersignature", func() bool {
		reasons = b.disputes[1]
		return reasons != nil
	})
	return reasons
}

// awaitProblems waits until a node counts so many ledgers with each problem, given as "NAME COUNT".
func awaitProblems(t *testing.T, n *harness.Node, want ...string) {
	t.Helper()
	admin := harness.NewClient(n.AdminURL(), "")
	defer admin.Close()
	var got []string
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		got = nil
		for line := range strings.Lines(string(admin.Want(t, 200, "GET", "/metrics", nil).Body)) {
			rest, ok := strings.CutPrefix(strings.TrimSpace(line), `agentos_ledger_problems{problem="`)
			if ok && !strings.HasSuffix(rest, " 0") {
				got = append(got, strings.Replace(rest, `"}`, "", 1))
			}
		}
		return slices.Equal(got, want)
	}) {
		t.Fatalf("the ledgers of %s have the problems %q, want %q", n.Name, got, want)
	}
}

// hostileExecutors lets each of five partners of acme cheat in its own way, while acme buys from globex.
func hostileExecutors(t *testing.T, m *market) {
	bought := []string{m.buy(t)}
	alters, repeats, reorders := newBookkeeper(t, "alters", m.couple), newBookkeeper(t, "repeats", m.couple), newBookkeeper(t, "reorders", m.couple)
	forks, withholds := newBookkeeper(t, "forks", m.couple), newBookkeeper(t, "withholds", m.couple)
	acme, admin := m.acme.Nodes[0], m.acme.AdminKey(t)

	honest, altered := alters.sell(t), alters.sell(t)
	altered.OutputTokens++
	if got := alters.bill(t, honest, altered); !slices.Equal(got, []string{"output_tokens"}) {
		t.Errorf("an altered line is disputed as %q", got)
	}
	awaitReceipt(t, m.here.Client, honest.RunID, "agreed")
	awaitReceipt(t, m.here.Client, altered.RunID, "disputed")
	line := repeats.sell(t)
	if got := repeats.bill(t, line, line); !slices.Equal(got, []string{"repeated"}) {
		t.Errorf("a repeated line is disputed as %q", got)
	}

	first, second := reorders.sell(t), reorders.sell(t)
	reorders.set(func() {
		p := reorders.page(nil, first, second)
		slices.Reverse(p.Lines)
		reorders.pages = []*ledgerPage{p}
	})
	withheld := withholds.sell(t)
	first = forks.sell(t)
	forks.bill(t, first)
	second = forks.sell(t)
	forks.set(func() {
		other := forks.page(nil, first, second)
		forks.pages = []*ledgerPage{other, forks.page(other, second)}
	})
	awaitProblems(t, acme, "disputed 2", "rejected 1", "stopped 1")
	reorders.set(func() { // in order now, but the second page comes first
		p := reorders.page(nil, first)
		reorders.pages = []*ledgerPage{reorders.page(p, second), p}
	})
	awaitProblems(t, acme, "disputed 2", "stopped 2")
	bought = append(bought, m.buy(t))

	says(t, m.acme, "peerings reattach forks --cluster "+forks.cluster, "state active")
	forks.set(func() { forks.parties = ledgerParties{} })
	if got := forks.bill(t, forks.sell(t)); len(got) > 0 {
		t.Errorf("the new ledger has the disputes %q", got)
	}
	mentions(t, operate(t, acme, admin, 0, "audit", "list", "--tenant", "platform"), "ledger.dispute", "ledger.stop", "peering.reattach")

	for _, runID := range bought {
		awaitReceipt(t, m.seller.Client, runID, "agreed")
	}
	acme.ShiftLedgerClock(t, 8*24*time.Hour+time.Minute)
	awaitProblems(t, acme, "missing 1", "stopped 1")
	if a := m.here.Want(t, 404, "GET", "/v1/runs/"+withheld.RunID+"/receipt", nil); a.Str("error.details.reason") != "missing" {
		t.Errorf("a withheld line: %s", a.Body)
	}
	awaitReceipt(t, m.buyer.Client, m.buy(t), "agreed")
	awaitProblems(t, m.globex.Nodes[0])
}
