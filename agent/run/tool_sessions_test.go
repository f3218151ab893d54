package run_test

import (
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
)

// After a wait, a run with a session returns to its node, though another has more free workers.
// The record of the session ends with the run.
func TestService_SaveToolSession(t *testing.T) {
	w, ctx := mustWorld(t, tenancy.Quotas{}), t.Context()
	l := w.mustLeaseOf(t, 1, text("works"))
	w.mustSession(t, "stk_idle", 100)
	if err := w.runs.SaveToolSession(ctx, tenantID, l.RunID, "tool.s", json.RawMessage(`"s1"`)); err != nil {
		t.Fatal(err)
	}
	c := service.OpenCall{ID: id.New(id.ToolCall), ToolID: "tool.ask", Needs: run.NeedsAnswer, Input: json.RawMessage(`{"question":"Well?"}`)}
	_, err := w.runs.Append(ctx, service.Append{Lease: l, After: 1, Open: []service.OpenCall{c}, Park: true, Events: []event.Draft{
		draft(event.RunStarted, `{"status":"running","stack_id":"a","attempt":1}`),
		draft(event.ToolCallRequested, `{}`),
		draft(event.RunWaiting, `{"calls":[]}`),
	}})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := w.runs.ResolveCall(ctx, actor(tenantID), l.RunID, c.ID, run.Resolve{Output: json.RawMessage(`"yes"`)}); err != nil {
		t.Fatal(err)
	}
	if got, err := w.runs.ToolSession(ctx, tenantID, l.RunID, "tool.s"); err != nil || string(got) != `"s1"` {
		t.Errorf("the session is %s, %v", got, err)
	}
	l.Epoch++
	if _, err := w.runs.Append(ctx, service.Append{Lease: l, After: 5, Events: []event.Draft{draft(event.RunCompleted, `{"status":"completed"}`)}}); err != nil {
		t.Fatalf("the run's former node can't end it: %v", err)
	}
	if got, err := w.runs.ToolSession(ctx, tenantID, l.RunID, "tool.s"); err != nil || got != nil {
		t.Errorf("after the run's end, the session is %s, %v", got, err)
	}
	if err := w.runs.SaveToolSession(ctx, tenantID, l.RunID, "tool.s", json.RawMessage(`"s2"`)); !fault.Is(err, fault.Conflict) {
		t.Errorf("a session of a run that has ended: %v", err)
	}
}
