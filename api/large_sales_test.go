package api_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust/trusttest"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/mem"
)

// storeForwarded stores two runs of globex: one waits with the largest call, and the other has the
// largest file as its result.
func storeForwarded(t *testing.T) *largeContent {
	c := newLargeContent(t, nil)
	p := peeringWith("globex")
	p.Exports = []registry.Grant{{TenantID: "tnt_a", LocalTenantID: "tnt_a", Scopes: runScopes()}}
	c.putPeering(p)

	origin := newWorldOf(t, "globex", nil)
	c.values["waiting_id"] = c.forwardRun(origin, largeCall("tool.echo")+`,"tooling":{"require_approval":["tool.echo"]}`)
	c.settle()
	c.values["tool_call_id"] = c.waitingCall(c.values["waiting_id"])

	c.stopWorkers()
	c.values["run_id"] = c.forwardRun(origin, `"input":{"text":"x"}`)
	c.values["file_id"] = c.completeWithFile()
	return c
}

// forwardRun sends a run with these members of a request, and with the first event of one at origin.
func (c *largeContent) forwardRun(origin *world, members string) (runID string) {
	runID = origin.create("x")

	var created json.RawMessage
	c.report(origin.store.View(c.t.Context(), storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix(event.JournalPrefix("tnt_a", runID)), func(key string, raw []byte) bool {
			for _, envelope := range event.Unpack(key, raw) {
				created = append(created, envelope...)
				break
			}
			return false
		})
	}))

	sent := forward.Request{
		Run: json.RawMessage(`{"agent_id":"agt_a",` + members + `}`),
		Origin: &forward.Sender{
			ClusterID: "clu_globex", StackID: "stk_g", TenantID: "tnt_a", RunID: runID, Attempt: 1, RemainingMS: 300_000,
			RunWaiting: true, Journal: []json.RawMessage{created},
		},
	}
	c.call("POST", contentRow{path: "/v1/federation/runs:forward", body: `{"forward":` + asJSON(sent) + `}`, from: fromPeer})
	return runID
}

// completeWithFile executes the next run in place of the node's workers.
func (c *largeContent) completeWithFile() (fileID string) {
	ctx := c.t.Context()

	var lease run.Lease
	select {
	case lease = <-c.sessions.Leases():
	case <-time.After(time.Minute):
		c.t.Fatal("no run was leased")
	}

	result, err := c.files.SaveResult(ctx, file.Result{
		TenantID: lease.TenantID, RunID: lease.RunID, Name: "a.txt", Content: []byte(words(file.MaxBytes)), ForPartner: true,
	})
	c.must(err)
	work, err := c.runs.Service.Load(ctx, lease)
	c.must(err)

	started := `{"status":"running","stack_id":"stk_a","attempt":1}`
	completed := fmt.Sprintf(`{"status":"completed","output":{"type":"text","text":"x","artifacts":[%s]}}`, asJSON(result))
	_, err = c.runs.Service.Append(ctx, service.Append{Lease: lease, After: uint64(len(work.Journal)), Events: []event.Draft{
		{ID: "evt_started", Type: event.RunStarted, Payload: json.RawMessage(started)},
		{ID: "evt_completed", Type: event.RunCompleted, Payload: json.RawMessage(completed)},
	}})
	c.report(err)
	return result.ID
}

// storedFacts stands in for the runs of a ledger: a marker is a key whose value is a run's facts.
type storedFacts struct{ ledger.StoredRuns }

func (storedFacts) PendingFacts(r storage.Reader, _ string, limit int) (pending []facts.Facts, _ string, err error) {
	err = r.Scan(storage.Prefix(run.MarkerKeys), func(key string, raw []byte) bool {
		var f facts.Facts
		_ = jsonkv.Decode(key, raw, &f) // a list that lacks the run fails the test
		pending = append(pending, f)
		return len(pending) < limit
	})
	return pending, "", err
}

func (storedFacts) ClearMarker(tx storage.Tx, m facts.Marker) (bool, error) {
	tx.Delete(run.MarkerKeys + m.RunID)
	return true, nil
}

// storeLedger stores a ledger with full pages, whose statement has the most rows. It has a store of
// its own, so that it needs no runs.
func storeLedger(t *testing.T) *largeContent {
	reg := storage.NewRegistry()
	commands := ledger.Define(reg, storedFacts{})
	edit := defineEdit(reg)
	store := mem.New(mem.Options{Registry: reg})

	acme := trusttest.New(t, "acme.test")
	known := registry.NewPeeringCache(store, nil)
	ledgers := ledger.New(ledger.Options{Store: store, Commands: commands, ClusterID: "clu_acme", Key: acme.Node("stk_a"), Peerings: known})
	store.Start()
	t.Cleanup(func() {
		store.Close()
		ledgers.Close()
		known.Close()
	})

	c := newLargeContent(t, func(o *api.Options) { o.Ledger = ledgers })
	p := peeringWith("globex")
	c.putPeering(p)

	name := ledger.Name{PeeringID: p.ID, OriginClusterID: p.ClusterID, ExecutorClusterID: "clu_acme"}
	c.values["ledger_id"] = name.LedgerID()
	c.values["sync"] = asJSON(ledger.SyncRequest{Ledger: name})

	runIDs := append(longIDs("run_a", 2*receipt.MaxLines), longIDs("run_b", receipt.MaxRows)...)
	c.expect("receipts", runIDs...)
	c.values["run_id"] = runIDs[0]

	set := func(key string, value any) {
		_, _, err := edit.Do(t.Context(), store, "", func(tx storage.Tx) error { return jsonkv.Set(tx, key, value) })
		c.must(err)
	}
	set("cluster/record", registry.Cluster{ID: "clu_acme", Organization: "acme", TrustDomain: "acme.test", CA: acme.CA.CertificatePEM()})
	set(registry.PeeringKeys+p.ID, p)

	// The first runs share a row of the statement, so that they fill their pages.
	agentIDs := longIDs("agt_", receipt.MaxRows)
	for i, runID := range runIDs {
		set(run.MarkerKeys+runID, soldRun(name, runID, agentIDs[max(i-2*receipt.MaxLines, 0)]))
	}

	c.settle()
	return c
}

func soldRun(name ledger.Name, runID, agentID string) facts.Facts {
	hash := strings.Repeat("ab", 32)
	now := time.Now().UnixMilli()
	return facts.Facts{
		Marker:    facts.Marker{TenantID: "tnt_a", RunID: runID, Side: run.AsExecutor, Concluded: true},
		PeeringID: name.PeeringID, OriginClusterID: name.OriginClusterID, ExecutorClusterID: name.ExecutorClusterID,
		OriginTenantID: longIDs("tnt_", 1)[0], ExecutorTenantID: "tnt_a", AgentID: agentID, Attempt: 1,
		Status: run.Completed, StartedMS: now, CompletedMS: now, Terms: new(smallFee()), Amount: smallFee().Fee,
		InputSHA256: hash, OutputSHA256: hash, EventsSHA256: hash,
	}
}
