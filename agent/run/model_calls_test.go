package run_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
)

// registered is a call that a worker has left to others.
type registered struct {
	runID, callID string
	needs         run.Needs
}

// leave registers calls like a worker, and often parks the run, for them or for its model.
func (c *chaos) leave(r *rapid.T) {
	c.collect()
	held := slices.DeleteFunc(slices.Clone(c.leases), func(l run.Lease) bool {
		hot := c.hot(r, l.RunID)
		return hot.Status.Final() || hot.Lease != l || hot.CancelMS != 0
	})
	if len(held) == 0 {
		return
	}
	l := rapid.SampledFrom(held).Draw(r, "lease")
	a := service.Append{Lease: l, After: c.hot(r, l.RunID).Sequence, Park: rapid.Bool().Draw(r, "park"), Events: []event.Draft{draft(event.RunStarted, `{}`)}}
	if a.Park && rapid.IntRange(0, 3).Draw(r, "for the model") == 0 {
		a.PauseMS = rapid.Int64Range(1, 10_000).Draw(r, "pause")
	} else {
		for range rapid.IntRange(1, 3).Draw(r, "calls") {
			one := service.OpenCall{ID: id.New(id.ToolCall), ToolID: "tool.x", Input: json.RawMessage(`{}`), StepID: id.New(id.Step)}
			one.Needs = rapid.SampledFrom([]run.Needs{run.NeedsAnswer, run.NeedsApproval, run.NeedsTimer}).Draw(r, "needs")
			if one.Needs == run.NeedsTimer || rapid.Bool().Draw(r, "bounded") {
				one.Until = time.Now().Add(time.Duration(c.ahead.Load()) + time.Duration(rapid.IntRange(0, 8000).Draw(r, "until"))*time.Millisecond)
			}
			if one.Needs == run.NeedsApproval {
				one.StepID = ""
			} else {
				a.Events = append(a.Events, draft(event.StepStarted, `{}`), draft(event.ToolCallRequested, fmt.Sprintf(`{"tool_call_id":%q}`, one.ID)))
			}
			a.Open = append(a.Open, one)
		}
	}
	for i := range a.Events {
		a.Events[i].ID = id.New(id.Event)
	}
	last, err := c.world.runs.Append(c.t.Context(), a)
	if err != nil {
		r.Fatalf("the holder's append of calls was refused: %v", err)
	}
	c.appends = append(c.appends, acknowledged{a, last})
	for _, one := range a.Open {
		c.calls = append(c.calls, registered{l.RunID, one.ID, one.Needs})
	}
}

// resolve gives any call an outcome, at any time.
func (c *chaos) resolve(r *rapid.T) {
	if len(c.calls) == 0 {
		return
	}
	one := rapid.SampledFrom(c.calls).Draw(r, "call")
	outcome := run.Resolve{Output: json.RawMessage(`1`)}
	if one.needs == run.NeedsApproval {
		outcome = run.Resolve{Decision: rapid.SampledFrom([]string{run.Approve, run.Deny}).Draw(r, "decision")}
	}
	_, _, err := c.world.runs.ResolveCall(c.t.Context(), actor(tenantID), one.runID, one.callID, outcome)
	if err != nil && !fault.Is(err, fault.Conflict) {
		r.Fatal(err)
	}
}

// judgeCalls checks that each call that has begun has exactly one outcome in the journal of an ended run. If its last worker has ended the run, that
// was for it to see to.
func (c *chaos) judgeCalls(runID string, journal []event.Envelope) error {
	final := journal[len(journal)-1].ID
	for _, a := range c.appends {
		if a.append.RunID == runID && slices.ContainsFunc(a.append.Events, func(d event.Draft) bool { return d.ID == final }) {
			return nil
		}
	}
	outcomes := map[string]int{}
	for _, e := range journal {
		var p struct {
			CallID string `json:"tool_call_id"`
		}
		if json.Unmarshal(e.Payload, &p) == nil && p.CallID != "" && e.Type == event.ToolCallCompleted {
			outcomes[p.CallID]++
		}
	}
	for _, one := range c.calls {
		if n := outcomes[one.callID]; one.runID == runID && one.needs != run.NeedsApproval && n != 1 {
			return fmt.Errorf("call %s of %s, which needs %s, has %d outcomes", one.callID, runID, one.needs, n)
		}
	}
	return nil
}
