package run_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// meteredStore evaluates each command a second time beforehand, to measure what it costs the writer.
type meteredStore struct {
	storage.Store
	reg   *storage.Registry
	bytes int // read and written
	took  time.Duration
}

func (m *meteredStore) Do(ctx context.Context, cmd storage.Command) (any, uint64, error) {
	_ = m.View(ctx, storage.Read{}, func(s storage.Snapshot) error {
		g, began := storage.NewGroup(meteredReader{s, &m.bytes}, time.Now()), time.Now()
		_, err := m.reg.Evaluate(g, cmd)
		m.bytes, m.took = m.bytes+g.Bytes(), m.took+time.Since(began)
		return err
	})
	return m.Store.Do(ctx, cmd)
}

type meteredReader struct {
	storage.Reader
	bytes *int
}

func (r meteredReader) Get(key string) ([]byte, error) {
	value, err := r.Reader.Get(key)
	*r.bytes += len(key) + len(value)
	return value, err
}

func (r meteredReader) Scan(span storage.Range, visit func(string, []byte) bool) error {
	return r.Reader.Scan(span, func(key string, value []byte) bool {
		*r.bytes += len(key) + len(value)
		return visit(key, value)
	})
}

// writerCost lets a run make n calls, 16 for each answer of its model, and wait for them. It resolves
// each with r, ends the run, and returns what all that has cost the writer.
func writerCost(t *testing.T, n int, call service.OpenCall, r run.Resolve) *meteredStore {
	t.Helper()
	m := new(meteredStore)
	w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) { m.Store, o.Store = o.Store, m })
	m.reg = w.reg
	l := w.mustLease(t, text("x"))
	after := uint64(1)
	appendTo := func(a service.Append) {
		t.Helper()
		a.Lease, a.After = l, after
		var err error
		if after, err = w.runs.Append(t.Context(), a); err != nil {
			t.Fatal(err)
		}
	}
	resolve := func(c service.OpenCall, r run.Resolve) (*run.Call, error) {
		got, _, err := w.runs.ResolveCall(t.Context(), actor(tenantID), l.RunID, c.ID, r)
		return got, err
	}
	appendTo(service.Append{Events: []event.Draft{draft(event.RunStarted, `{}`)}})
	var all []service.OpenCall
	for range n / 16 {
		calls := slices.Repeat([]service.OpenCall{call}, 16)
		for i := range calls {
			calls[i].ID, calls[i].ToolID = id.New(id.ToolCall), "tool.crm"
		}
		appendTo(service.Append{Events: []event.Draft{draft(event.ModelRequested, `{}`)}, Open: calls, Park: true})
		for _, c := range calls {
			if _, err := resolve(c, r); err != nil {
				t.Fatal(err)
			}
			after++
		}
		all = append(all, calls...)
		l.Epoch++ // it was woken
	}
	if got, err := resolve(all[0], r); err != nil || string(got.Resolved.Output) != string(r.Output) || string(got.Input) != string(call.Input) {
		t.Errorf("the first outcome, given again: %v", err)
	}
	other := run.Resolve{Output: json.RawMessage(`"another"`)}
	if r.Decision != "" {
		other = run.Resolve{Decision: run.Deny}
	}
	if _, err := resolve(all[0], other); !fault.Is(err, fault.Conflict) {
		t.Errorf("another outcome for the first call: %v", err)
	}
	appendTo(service.Append{Events: []event.Draft{done()}})
	_ = w.store.View(t.Context(), storage.Read{}, func(s storage.Snapshot) error {
		return s.Scan(storage.Prefix("tenant/"+tenantID+"/runs/"), func(key string, _ []byte) bool {
			if strings.Contains(key, "calls/") {
				t.Errorf("the ended run still has %s", key)
			}
			return true
		})
	})
	return m
}

// What a call costs the store's writer doesn't depend on the calls before it. The times are only logged.
func TestCalls_WriterCost(t *testing.T) {
	result := work(false)
	result.Input = json.RawMessage(`{"q":1}`)
	large := json.RawMessage(fmt.Sprintf("%q", strings.Repeat("x", 100_000)))
	for name, c := range map[string]struct {
		call    service.OpenCall
		outcome run.Resolve
	}{
		"results":   {result, run.Resolve{Output: large}},
		"approvals": {service.OpenCall{Needs: run.NeedsApproval, Input: result.Input}, run.Resolve{Decision: run.Approve}},
	} {
		few, many := writerCost(t, 32, c.call, c.outcome), writerCost(t, 128, c.call, c.outcome)
		t.Logf("%s: 32 cost %d bytes and %v, 128 cost %d bytes and %v", name, few.bytes, few.took, many.bytes, many.took)
		if many.bytes > 5*few.bytes {
			t.Errorf("128 %s cost %.1f times as much as 32", name, float64(many.bytes)/float64(few.bytes))
		}
	}
}
