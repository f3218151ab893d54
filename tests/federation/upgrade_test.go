package federation_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	findButton   = `/call tool.manual {"query":"button"}`
	findDiscount = `/call tool.contracts {"query":"discount"}`
	// othersDiscount is in the contract of another partner, and tenantsNote in the seller's own memory.
	othersDiscount, tenantsNote = "ninety percent", "our margin"
	embeddingModel              = "own/mistral-embed"
)

// The fourth release knows these commands only by their former names.
const (
	formerPut      = "add"
	formerDelete   = "revoke"
	formerPeerings = "peering"
)

// peeringsCommand returns the name of the command peerings in the binary that c runs.
func peeringsCommand(t *testing.T, c *harness.Cluster) string {
	if c.Nodes[0].Binary == suite.Binary(t) {
		return "peerings"
	}
	return formerPeerings
}

// library is a market whose seller offers a manual, each partner's contracts, and memory.
type library struct {
	*settlement
	backend *vendors.Server
}

// TestUpgrade_TradeOfRelease checks that the offers, memory, documents, vectors, backends and receipts which
// the fourth release has stored work after the upgrade of each side.
//
// Requirements: N5, P8, P11.
func TestUpgrade_TradeOfRelease(t *testing.T) {
	t.Parallel()
	released := harness.ReleasedBinary(t, harness.FourthRelease)
	m := pairOf(t, released, released, 1).market(t)
	l := &library{backend: vendors.Start(t, "mistral"), settlement: &settlement{
		market: m, dir: t.TempDir(), month: thisMonth(), expect: m.fingerprints(t),
	}}
	l.stock(t)
	l.offer(t)
	closedVerifies := l.closeLedger(t, released)
	l.works(t, "released")
	for _, c := range []*harness.Cluster{l.globex, l.acme} {
		n := c.Nodes[0]
		n.Stop(t)
		n.Binary = suite.Binary(t)
		n.Launch(t)
		n.AwaitReady(t)
		l.works(t, c.Organization+"-upgraded")
	}
	closedVerifies("closed-upgraded")
	l.wantShared(t, "manual", "none")

	l.seller.Want(t, 200, "PUT", "/v1/tools/tool.contracts", harness.JSON(
		`{"tool":{"kind":"search","config":{"namespace":"contracts"}}}`))
	l.seller.Want(t, 200, "PUT", "/v1/agents/agt_library", harness.JSON(`{"agent":{%s}}`, libraryTools))
	l.wantAnswer(t, "agt_library", "ann", findButton, "red button")
	l.wantAnswer(t, "agt_library", "ann", findDiscount, "")
	l.wantAnswer(t, "agt_library", "ann", getNote, "")
}

// atSeller runs an operator's command of the seller's present release, for its tenant.
func (l *library) atSeller(t *testing.T, args ...string) string {
	t.Helper()
	return commandOf(t, l.globex.Nodes[0].Binary, l.globex, l.globex.AdminKey(t), true, append(args, "--tenant", l.seller.ID)...)
}

// load stores a document.
func (l *library) load(t *testing.T, namespace, name, text string, flags ...string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name+".md"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	args := append([]string{"memory", "load", namespace, dir}, flags...)
	commandOf(t, l.globex.Nodes[0].Binary, l.globex, l.seller.Key, true, args...)
}

// stock connects an embedding model, and loads the documents. No tier names the model's backend, so
// today's nodes wouldn't choose it.
func (l *library) stock(t *testing.T) {
	l.write(t, "backend.key", []byte(l.backend.Key))
	l.atSeller(t, "models", "put", "own", "--kind", "mistral", "--url", l.backend.URL, "--key-file", l.path("backend.key"))
	for _, tier := range []string{"fast", "balanced", "premium"} {
		l.atSeller(t, "models", "tier", tier, "builtin/echo-1")
	}
	l.load(t, "manual", "start", "Press the red button.")
	l.load(t, "contracts", "acme", "A discount of five percent.", "--metadata", "partner=acme.agentos.internal/"+l.buyer.ID)
	l.load(t, "contracts", "hooli", "A discount of "+othersDiscount, "--metadata", "partner=hooli.agentos.internal/tnt_h")
	l.seller.Want(t, 201, "PUT", "/v1/memory/kv/note", harness.JSON(`{"value":%q}`, tenantsNote))
	l.awaitVector(t, "manual", "red button")
	l.awaitVector(t, "contracts", "five percent")
}

const libraryTools = `"tool_ids":["tool.manual","tool.contracts","tool.kv.get","tool.kv.put"]`

// offer sells an agent with partner memory and one with user memory, and has the buyer fill both.
func (l *library) offer(t *testing.T) {
	l.seller.Want(t, 201, "PUT", "/v1/tools/tool.manual", harness.JSON(
		`{"tool":{"kind":"search","config":{"namespace":"manual"}}}`))
	l.seller.Want(t, 201, "PUT", "/v1/tools/tool.contracts", harness.JSON(
		`{"tool":{"kind":"search","config":{"namespace":"contracts"},
		"bind":{"partner":"partner"},"input_schema":{"properties":{"query":{},"partner":{"type":"string"}}}}}`))
	l.seller.Want(t, 201, "PUT", "/v1/agents/agt_library", harness.JSON(`{"agent":{%s,"memory_owner":"partner"}}`, libraryTools))
	l.seller.Want(t, 201, "PUT", "/v1/agents/agt_diary", harness.JSON(
		`{"agent":{"tool_ids":["tool.kv.get","tool.kv.put"],"memory_owner":"user"}}`))
	l.atSeller(t, "offers", formerPut, "agt_library", "--to", "acme/"+l.buyer.ID, "--per-run", "0.02", "--share-memory")
	l.atSeller(t, "offers", formerPut, "agt_diary", "--to", "acme/"+l.buyer.ID, "--per-run", "0.02")
	for _, agentID := range []string{"agt_library", "agt_diary"} {
		commandOf(t, l.acme.Nodes[0].Binary, l.acme, l.buyer.Key, true, "offers", "use", "globex/"+agentID)
	}
	const putNote = `/call tool.kv.put {"key":"note","value":%q}`
	l.wantAnswer(t, "agt_library", "ann", fmt.Sprintf(putNote, "of the partner"), "ok")
	for _, user := range []string{"ann", "bob"} {
		l.wantAnswer(t, "agt_diary", user, fmt.Sprintf(putNote, "of "+user), "ok")
	}
}

// closeLedger has a third organisation sell a run to globex, and both sign a closing statement. It
// returns a function that exports that statement again, and verifies it.
func (l *library) closeLedger(t *testing.T, released string) (verifies func(name string)) {
	initech := newCompany(t, released, "initech")
	supplier, admin := harness.NewTenant(t, initech.Admin(t, 0), nil), l.globex.Admin(t, 0)
	peeringID := invite(t, admin, initech.Admin(t, 0))
	p := admin.Want(t, 200, "GET", "/v1/federation/peerings/"+peeringID, nil)
	closed := &settlement{dir: l.dir, expect: []string{
		"--expect", "globex=" + p.Str("peering.fingerprints.ours"), "--expect", "initech=" + p.Str("peering.fingerprints.theirs"),
	}}
	putAgent(t, supplier, "agt_x", offeredAgent{Instructions: "Answer."})
	commandOf(t, released, initech.Cluster, initech.AdminKey(t), true,
		"offers", formerPut, "agt_x", "--tenant", supplier.ID, "--to", "globex/"+l.seller.ID, "--per-run", "0.25")
	commandOf(t, released, l.globex, l.seller.Key, true, "offers", "use", "initech/agt_x")
	signedLine(t, l.seller, l.seller.Ask(t, "agt_x", "hi"), "agreed", quarter)
	mentions(t, commandOf(t, released, l.globex, l.globex.AdminKey(t), true, formerPeerings, formerDelete, "initech", "--yes-really"),
		"signed the closing statement")
	verifies = func(name string) {
		commandOf(t, l.globex.Nodes[0].Binary, l.globex, l.globex.AdminKey(t), true,
			peeringsCommand(t, l.globex), "statement", peeringID, "--month", l.month, "--export", l.path(name))
		mentions(t, closed.verify(t, 0, name), "both sides have signed", "$0.25 for 1 run")
	}
	verifies("closed-released")
	return verifies
}

// wantAnswer buys a run for a user. Its answer must contain want, and nothing that isn't the buyer's.
func (l *library) wantAnswer(t *testing.T, agentID, user, text, want string) {
	t.Helper()
	runID := l.buyer.Ask(t, agentID, text, fmt.Sprintf(`"context":{"user_id":%q}`, user))
	l.runs = append(l.runs, runID)
	events := tell(t, l.buyer.Client, runID)
	last := events[len(events)-1]
	got := last.Str("output.text")
	if got == "" || !strings.Contains(got, want) || strings.Contains(got, othersDiscount) || strings.Contains(got, tenantsNote) {
		t.Errorf("%s: got %s, want an answer with %q and nobody else's data", text, last.Raw, want)
	}
}

// awaitVector waits until the connected model's vectors find a text.
func (l *library) awaitVector(t *testing.T, namespace, text string) {
	t.Helper()
	var last harness.Answer
	if !harness.Poll(bound, 20*time.Millisecond, func() bool {
		last = l.seller.Do(t, "POST", "/v1/memory/"+namespace+":search", harness.JSON(`{"query":%q,"mode":"vector"}`, text))
		return last.Str("model") == embeddingModel && strings.Contains(string(last.Body), text)
	}) {
		t.Fatalf("got %s, want %q by a vector of %s", last.Body, text, embeddingModel)
	}
}

// works checks the stored data in a stage of the upgrade, and adds a document and lines to it.
func (l *library) works(t *testing.T, stage string) {
	t.Run(stage, func(t *testing.T) {
		l.wantAnswer(t, "agt_library", "bob", getNote, "of the partner")
		l.wantAnswer(t, "agt_diary", "ann", getNote, "of ann")
		l.wantAnswer(t, "agt_diary", "bob", getNote, "of bob")
		l.wantAnswer(t, "agt_library", "ann", findButton, "red button")
		l.wantAnswer(t, "agt_library", "ann", findDiscount, "five percent")

		l.awaitVector(t, "manual", "red button")
		l.load(t, stage, "news", "News of "+stage)
		l.awaitVector(t, stage, "News of "+stage)
		l.seller.Want(t, 200, "POST", "/v1/chat/completions", harness.JSON(
			`{"model":"own/%s","messages":[{"role":"user","content":"hello"}]}`, l.backend.Model))
		l.ledgerContinues(t, stage)
	})
}

// ledgerContinues checks that the ledger has all runs so far and still begins with the released pages,
// and that today's command line verifies the files of each side without a node.
func (l *library) ledgerContinues(t *testing.T, stage string) {
	l.agreed(t, l.runs...)
	for partner, c := range map[string]*harness.Cluster{"globex": l.acme, "acme": l.globex} {
		binary, name := c.Nodes[0].Binary, stage+"-at-"+c.Organization
		key := map[string]string{"acme": l.buyer.Key, "globex": l.seller.Key}[c.Organization]
		commandOf(t, binary, c, key, true, "receipts", "get", l.runs[0], "--content", "--out", l.path(name+".json"))
		commandOf(t, binary, c, c.AdminKey(t), true,
			peeringsCommand(t, c), "statement", partner, "--month", l.month, "--export", l.path(name))
		mentions(t, l.verify(t, 0, name+".json"), "$0.02", "agreed", "input and output as signed")
		mentions(t, l.verify(t, 0, name), fmt.Sprintf("$%.2f for %d runs", 0.02*float64(len(l.runs)), len(l.runs)))
		first := "released-at-" + c.Organization
		for _, page := range l.files(t, first+"/*/page-*") {
			if got, want := l.read(t, name+strings.TrimPrefix(page, first)), l.read(t, page); string(got) != string(want) {
				t.Errorf("got the page %s, want it as before the upgrade: %s", got, want)
			}
		}
	}
}

// wantShared checks what the offers of agt_library and agt_diary show as their shared memory.
func (l *library) wantShared(t *testing.T, ofLibrary, ofDiary string) {
	t.Helper()
	offers := decoded[[]struct {
		OfferID string `json:"offer_id"`
		AgentID string `json:"agent_id"`
	}](t, l.seller.Root.Want(t, 200, "GET", "/v1/federation/offers", nil), "offers")
	if len(offers) != 2 {
		t.Fatalf("got the offers %v, want two", offers)
	}
	for _, o := range offers {
		_, rest, _ := strings.Cut(l.atSeller(t, "offers", "get", o.OfferID), "shared memory")
		got, _, _ := strings.Cut(strings.TrimSpace(rest), "\n")
		if want := map[string]string{"agt_library": ofLibrary, "agt_diary": ofDiary}[o.AgentID]; got != want {
			t.Errorf("%s: got the shared memory %q, want %q", o.AgentID, got, want)
		}
	}
}
