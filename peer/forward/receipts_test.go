package forward_test

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// fakeLedger has the commands by which a ledger acts on runs.
type fakeLedger struct {
	clear   storage.Call[facts.Marker, bool]
	correct storage.Call[correction, struct{}]
	refusal atomic.Pointer[string]
}

type correction struct {
	Estimate *run.Estimate
	Amount   negotiation.Amount
}

func newFakeLedger(reg *storage.Registry, commands *forward.Commands) *fakeLedger {
	l := &fakeLedger{clear: storage.Define(reg, "test.clear", facts.ClearMarker)}
	l.correct = storage.Define(reg, "test.correct", func(tx storage.Tx, c correction) (struct{}, error) {
		return struct{}{}, facts.CorrectCharge(tx, c.Estimate, c.Amount)
	})
	commands.CheckLedgerWith(func(storage.Reader, string, time.Time) (string, error) {
		return *cmp.Or(l.refusal.Load(), new("")), nil
	})
	return l
}

func view[T any](t *testing.T, c *cell, read func(storage.Reader) (T, error)) (v T) {
	t.Helper()
	err := c.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) (err error) {
		v, err = read(s)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func (c *cell) pending(t *testing.T) []facts.Facts {
	t.Helper()
	return view(t, c, func(r storage.Reader) ([]facts.Facts, error) {
		facts, _, err := facts.Pending(r, "", 100)
		return facts, err
	})
}

// facts waits for the cell's only marker, which at an executor has to be concluded.
func (c *cell) facts(t *testing.T) facts.Facts {
	t.Helper()
	var all []facts.Facts
	until(t, func() bool {
		all = c.pending(t)
		return len(all) > 0 && (all[0].Side == run.AsOrigin || all[0].Concluded)
	})
	if len(all) != 1 {
		t.Fatalf("%s has the markers %+v", c.name, all)
	}
	return all[0]
}

func (c *cell) clear(t *testing.T, m facts.Marker) bool {
	t.Helper()
	cleared, _, err := c.ledger.clear.Do(t.Context(), c.store, "", m)
	if err != nil {
		t.Fatal(err)
	}
	return cleared
}

// shared returns the facts that both sides must agree on.
func shared(f facts.Facts) facts.Facts {
	f.Marker, f.PeeringID, f.Estimate = facts.Marker{RunID: f.RunID}, "", nil
	return f
}

const cent = negotiation.Dollar / 100

// offered costs a cent per run, and a cent for the hundred output tokens of modelCall.
var offered = negotiation.Terms{Fee: cent, Output: 100 * negotiation.Dollar, Cap: 10 * cent}

const (
	runStarted = `{"status":"running","stack_id":"stk_globex_1","attempt":1}`
	modelCall  = `{"model_ref":"tier:fast","operation":"chat","status":"ok","latency_ms":3,"policy_outcome":null,"route":null,` +
		`"usage":{"input_tokens":12,"output_tokens":100,"total_tokens":112,"cost_usd":0.000042},` +
		`"output":{"type":"chat","message":{"role":"assistant","content":"secret"},"tool_calls":[]}}`
	runCompleted = `{"status":"completed","output":{"type":"text", "text":"<done> \u00e9"}}`
)

// sellingPair returns a pair in which acme has accepted twice the price at which globex offers its agent.
func sellingPair(t *testing.T, a toGlobex) *pair {
	t.Helper()
	a.finalAck, a.receipts = true, true
	return offeringPair(t, a)
}

// offeringPair is sellingPair with only the features that a names.
func offeringPair(t *testing.T, a toGlobex) *pair {
	t.Helper()
	a.terms = &negotiation.Terms{Fee: 2 * offered.Fee, Output: 2 * offered.Output, Cap: 2 * offered.Cap}
	p := newPair(t, a)
	p.wire.filtered = true
	raw, err := json.Marshal(registry.Offer{Conditions: registry.Conditions{Terms: offered, Journal: registry.JournalFull}})
	if err == nil {
		key := tenancy.TenantKey(tenantID, "offers", agentID, acmePeering.ID, tenantID)
		_, _, err = p.globex.put.Do(t.Context(), p.globex.store, "", [2]string{key, string(raw)})
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// work starts a run and makes one model call.
func (w *worker) work() bool {
	return w.add(event.RunStarted, runStarted) && w.add(event.ModelCompleted, modelCall)
}

func (p *pair) awaitTokens(t *testing.T, runID string) {
	t.Helper()
	until(t, func() bool { return p.acme.get(t, runID).Usage.OutputTokens > 0 })
}

func (c *cell) cancel(t *testing.T, runID string) {
	t.Helper()
	if _, _, _, err := c.runs.Service.Cancel(t.Context(), actor(), runID); err != nil {
		t.Fatal(err)
	}
}

func (c *cell) usage(t *testing.T) quota.UsageRow {
	t.Helper()
	return view(t, c, func(r storage.Reader) ([]quota.UsageRow, error) {
		return quota.UsageRows(r, tenantID, time.Now().Add(-24*time.Hour), time.Now(), "day", nil)
	})[0]
}

// TestReceipts_SameFacts checks that both sides compute the same line, however the run ends there.
func TestReceipts_SameFacts(t *testing.T) {
	const limitError = `{"code":"quota_exceeded","message":"No room.","retryable":false,"details":{"reason":"run_limit"}}`
	withhold := func(g *registry.Grant) { g.Journal = registry.JournalWithheld }
	for name, c := range map[string]struct {
		before, midway func(*registry.Grant)
		cancel         bool
		final          event.Type
		payload        string
		amount         negotiation.Amount
	}{
		"completed":       {final: event.RunCompleted, payload: runCompleted, amount: 2 * cent},
		"withheld":        {before: withhold, final: event.RunCompleted, payload: runCompleted, amount: 2 * cent},
		"withheld midway": {midway: withhold, final: event.RunCompleted, payload: runCompleted, amount: 2 * cent},
		"seller's quota":  {final: event.RunFailed, payload: `{"status":"failed","error":` + hidden + `}`, amount: cent},
		"buyer's limit":   {before: withhold, final: event.RunFailed, payload: `{"status":"failed","error":` + limitError + `}`, amount: 2 * cent},
		"canceled":        {cancel: true, final: event.RunCanceled, payload: `{"status":"canceled","by":"usr_one@acme.example"}`, amount: 2 * cent},
		"grant's limit": {
			before: func(g *registry.Grant) { g.Quotas = &registry.GrantQuotas{MaxRunCostUSD: new(0.015)} },
			final:  event.RunCompleted, payload: runCompleted, amount: 3 * cent / 2,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, workers := sellingPair(t, toGlobex{}), make(chan *worker, 1)
				if c.before != nil {
					p.regrant(t, c.before)
				}
				p.execute(t, func(w *worker) { w.work(); workers <- w })
				p.node(t, "stk_acme_1")
				runID := p.create(t, "").ID
				p.awaitTokens(t, runID)
				if c.midway != nil {
					p.regrant(t, c.midway)
				}
				if c.cancel {
					p.acme.cancel(t, runID)
					until(t, func() bool { return p.globex.get(t, runID).CancelRequestedAt != nil })
				}
				(<-workers).add(c.final, c.payload)
				ours, theirs := p.acme.facts(t), p.globex.facts(t)
				if !reflect.DeepEqual(shared(ours), shared(theirs)) || ours.Amount != c.amount || ours.Terms.Fee != offered.Fee {
					t.Fatalf("want the amount %v at both sides:\n%+v\n%+v", c.amount, ours, theirs)
				}
				for side, at := range map[run.Side]*cell{run.AsOrigin: p.acme, run.AsExecutor: p.globex} {
					if got := at.get(t, runID).ReceiptID; got != ours.ReceiptID {
						t.Errorf("the run at %s has the receipt %q, want %q", at.name, got, ours.ReceiptID)
					}
					checkContent(t, view(t, at, func(r storage.Reader) (*facts.Content, error) {
						return facts.ReadContent(r, tenantID, runID, side, ours.InputSHA256)
					}), &ours)
				}
			})
		})
	}
}

func checkContent(t *testing.T, c *facts.Content, f *facts.Facts) {
	t.Helper()
	hash := func(label string, content []byte) string {
		return fmt.Sprintf("%x", sha256.Sum256(slices.Concat(c.Salt, []byte(label+"\x00"), content)))
	}
	if len(c.Salt) != 32 || hash("input", c.Input) != f.InputSHA256 || hash("output", c.Output) != f.OutputSHA256 {
		t.Errorf("the content %q, %q doesn't have the hashes of %+v", c.Input, c.Output, f)
	}
	if !strings.Contains(string(c.Input), `"hi"`) || strings.Contains(string(c.Output), "<done>") != (f.Status == run.Completed) {
		t.Errorf("a run that is %s has the content %q, %q", f.Status, c.Input, c.Output)
	}
}

// TestReceipts_Corrected checks that the executor's amount replaces what the origin had to assume.
func TestReceipts_Corrected(t *testing.T) {
	for _, lost := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p, workers := sellingPair(t, toGlobex{lostAfterMS: 5000}), make(chan *worker, 1)
			var cut atomic.Bool
			p.wire.before = func(forward.Call) error { return map[bool]error{true: errLost}[cut.Load()] }
			p.execute(t, func(w *worker) { w.work(); workers <- w })
			p.node(t, "stk_acme_1")
			runID := p.create(t, "").ID
			p.awaitTokens(t, runID)
			assumed, want := 2*cent, cent
			cut.Store(true)
			p.wire.drop()
			if lost {
				assumed, want = offered.Cap, 2*cent
				p.ended(t, runID)
				(<-workers).add(event.RunCompleted, runCompleted)
			} else { // the seller cancels first
				p.globex.cancel(t, runID)
				p.acme.cancel(t, runID)
				(<-workers).add(event.RunCanceled, `{"status":"canceled","by":"usr_one"}`)
			}
			cut.Store(false)
			ours, theirs := p.acme.facts(t), p.globex.facts(t)
			if ours.Amount != assumed || theirs.Amount != want || ours.Superseded != lost || ours.Lost != lost ||
				ours.Attempt != theirs.Attempt || ours.Estimate.Covers(want) == lost || ours.Estimate.Covers(want-1) {
				t.Fatalf("lost %v: the sides have\n%+v\n%+v", lost, ours, theirs)
			}
			if got := p.acme.usage(t); got.CostNUSD != int64(assumed) || got.Estimated != lost {
				t.Errorf("lost %v: the usage is %+v before the receipt", lost, got)
			}
			for _, amount := range []negotiation.Amount{2 * offered.Cap, want} { // a higher one changes no cost
				if _, _, err := p.acme.ledger.correct.Do(t.Context(), p.acme.store, "", correction{ours.Estimate, amount}); err != nil {
					t.Fatal(err)
				}
			}
			if got := p.acme.usage(t); got.CostNUSD != int64(want) || got.Estimated || got.Requests != 1 {
				t.Errorf("lost %v: the usage is %+v after a receipt for %v", lost, got, want)
			}
		})
	}
}

// TestReceipts_LateConclusion checks that a line is taken once, whenever the origin's report comes.
func TestReceipts_LateConclusion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, takenBefore := range []bool{false, true} {
			p := sellingPair(t, toGlobex{})
			var report atomic.Bool
			p.wire.before = func(c forward.Call) error { return map[bool]error{true: errLost}[isConclude(c) && !report.Load()] }
			p.execute(t, (*worker).finish)
			p.node(t, "stk_acme_1")
			p.ended(t, p.create(t, "").ID)
			early := p.globex.pending(t)[0]
			if early.Concluded || takenBefore && !p.globex.clear(t, early.Marker) {
				t.Fatalf("before the report, the marker is %+v", early)
			}
			report.Store(true)
			late := p.globex.facts(t)
			if late.Repeated != takenBefore || p.globex.clear(t, early.Marker) {
				t.Errorf("taken before: %v; after the report, the marker is %+v", takenBefore, late)
			}
			if !p.globex.clear(t, late.Marker) || p.globex.clear(t, late.Marker) || len(p.globex.pending(t)) > 0 {
				t.Errorf("taken before: %v; the marker isn't cleared exactly once", takenBefore)
			}
		}
	})
}

// TestReceipts_KeepTheRun checks that retention and a tenant's deletion wait for the local line.
func TestReceipts_KeepTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := sellingPair(t, toGlobex{})
		p.execute(t, (*worker).finish)
		p.node(t, "stk_acme_1")
		runID := p.ended(t, p.create(t, "").ID).ID
		for _, c := range []*cell{p.acme, p.globex} {
			admin := actor()
			admin.Auth.Scopes = append(admin.Auth.Scopes, tenancy.PlatformAdmin)
			update := tenancy.TenantUpdate{RunRetentionMS: tenancy.Some(new(int64(1000)))}
			if _, _, err := c.tenants.UpdateTenant(t.Context(), admin, tenantID, update); err != nil {
				t.Fatal(err)
			}
			<-time.After(10 * time.Second)
			if left, err := c.runs.Retention.EndAll(t.Context(), tenantID, time.Now()); left != 1 || err != nil {
				t.Errorf("a deletion at %s waits for %d runs: %v", c.name, left, err)
			}
			if f := c.facts(t); f.Damaged || !c.clear(t, f.Marker) {
				t.Fatalf("%s has deleted the run before its line: %+v", c.name, f)
			}
			until(t, func() bool {
				_, _, err := c.runs.Query.Get(t.Context(), storage.Read{}, tenantID, runID)
				return fault.Is(err, fault.NotFound)
			})
		}
	})
}

// TestReceipts_None checks that no marker is left by a refused run or by a peer without receipts.
func TestReceipts_None(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, refusal := range []string{"", forward.LedgerStopped, forward.NotCountersigned} {
			p, reason := sellingPair(t, toGlobex{}), "not_forwarded"
			if refusal == "" {
				p, reason = newPair(t, toGlobex{finalAck: true}), "peer_without_receipts"
			}
			p.globex.ledger.refusal.Store(new(cmp.Or(refusal, forward.LedgerStopped))) // free runs pass anyway
			p.execute(t, (*worker).finish)
			p.node(t, "stk_acme_1")
			got := p.ended(t, p.create(t, "").ID)
			if refusal == "" && got.Error != nil || refusal != "" && (got.Error == nil || got.Error.Details["reason"] != refusal) {
				t.Errorf("want the refusal %q; the run has ended with %+v", refusal, got.Error)
			}
			why := view(t, p.acme, func(r storage.Reader) (error, error) { return facts.NoReceipt(r, tenantID, got.ID), nil })
			if why == nil || fault.Of(why).Details["reason"] != reason || got.ReceiptID != "" || len(p.acme.pending(t))+len(p.globex.pending(t)) > 0 {
				t.Errorf("refusal %q: the run has the receipt %q or a marker: %v", refusal, got.ReceiptID, why)
			}
		}
	})
}

// TestReceipts_TenantsTakeTurns checks that neither a busy tenant nor damaged runs delay other lines.
func TestReceipts_TenantsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCell(t, "acme", nil)
		for tenant, runs := range map[string]int{"tnt_a": 9, "tnt_a-b": 1, "tnt_c": 3} {
			for i := range runs {
				key := fmt.Sprintf("%s%s/run_%d/origin", run.MarkerKeys, tenant, i)
				if _, _, err := c.put.Do(t.Context(), c.store, "", [2]string{key, "\x00"}); err != nil {
					t.Fatal(err)
				}
			}
		}
		var after string
		var batches []string
		for range 8 {
			page := view(t, c, func(r storage.Reader) (page []facts.Facts, err error) {
				page, after, err = facts.Pending(r, after, 2)
				return page, err
			})
			batch := ""
			for _, f := range page {
				if batch += f.TenantID[len(f.TenantID)-1:]; !f.Damaged || !c.clear(t, f.Marker) {
					t.Errorf("the marker of a missing run is %+v", f)
				}
			}
			batches = append(batches, batch)
		}
		if want := []string{"ba", "ca", "ca", "ca", "aa", "aa", "a", ""}; !slices.Equal(batches, want) {
			t.Errorf("the batches are %q, want %q", batches, want)
		}
	})
}

// TestReceipts_Required checks that a buyer can't keep a priced run out of the statement by asking
// for no receipt.
func TestReceipts_Required(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := offeringPair(t, toGlobex{finalAck: true})
		p.execute(t, (*worker).finish)
		p.node(t, "stk_acme_1")
		if got := p.ended(t, p.create(t, "").ID); got.Error == nil || got.Error.Details["reason"] != forward.ReceiptRequired {
			t.Errorf("the run has ended with %+v", got.Error)
		}
	})
}
