//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/nexixai/agentos/agent/event"
)

// routineTool needs approvals, and has a rule that approves the calls with tags up to a limit.
const routineTool = "tool.routine"

// A rule approves some calls while its limit changes. Any other call has no effect without a person's
// approval, and only the readers of the rule's own tenant see the rule.
var _ = register(feature{
	name:     "auto_approve",
	needs:    []string{"readers"},
	counters: []string{"calls approved by a rule", "calls left to a person", seen("rule", readerSink)},
	setup: func(*draw) step {
		return newStep(func(w *world) {
			definition := httpTool(0)
			definition.Approval = "always"
			w.addTool(routineTool, definition)
			for org := range w.orgs {
				w.putRoutineRule(org, 1)
			}
		}, "the rule of %s approves the tag 1", routineTool)
	},
	actions:    []action{{4, decide}, {3, changeRoutineRule}},
	directives: []directive{{8, func(d *draw) string { return d.effectCall(routineTool) }}},
	flows: map[string]flowRule{"rule": func(_ *world, n []int, at sink) bool {
		return at.kind == readerSink && at.tenantID == busyTenantID && at.org.index == n[0]
	}},
	onEvent:  checkRuleApproval,
	onEffect: checkRoutineEffect,
})

type routineRules struct {
	limits   [3]setting[int] // in each organisation
	approved map[callKey]bool
	waited   map[string]bool // by call id, which a resumed run keeps
}

func changeRoutineRule(d *draw) step {
	org := d.org()
	limit := oneOf(d, 0, 1, 2, 100)
	return newStep(func(w *world) { w.putRoutineRule(org, limit) }, "the rule of %s approves tags up to %d", orgNames[org], limit)
}

func (w *world) putRoutineRule(org, limit int) {
	definition := httpTool(time.Second)
	definition.Approval = "always"
	definition.WaitMS = 8000
	definition.AutoApprove = fmt.Appendf(nil,
		`{"description":%q,"required":["tag"],"properties":{"tag":{"type":"integer","maximum":%d}}}`, mark("rule", org), limit)

	stateOf[routineRules](w).limits[org].change(w, limit, func() error {
		_, err := w.orgs[org].admin.PutTool(w.ctx(), routineTool, *definition)
		return err
	})
}

func checkRuleApproval(w *world, r *modelRun, e *journalEvent) {
	if r.forwarded {
		return
	}

	rules := stateOf[routineRules](w)
	for _, c := range e.Payload.Calls {
		if c.ToolID == routineTool {
			put(&rules.waited, c.ID, true)
			w.tally["calls left to a person"]++
		}
	}
	if e.Type != event.ToolCallRequested || !e.Payload.AutoApproved {
		return
	}

	var input effectInput
	w.must(json.Unmarshal(e.Payload.Input, &input))
	matched := rules.limits[r.org.index].ever(r.created.tick, e.tick, func(limit int) bool { return input.Tag <= limit })
	if !matched || e.Payload.ToolID != routineTool {
		w.violate("a rule approves only calls that match it", "call %d of %s by %v was approved", input.Tag, e.Payload.ToolID, r)
	}
	if rules.waited[e.Payload.CallID] {
		w.violate("a call that waits for a person keeps waiting", "a rule approved %s of %v", e.Payload.CallID, r)
	}

	put(&rules.approved, callKey{r.id, e.Payload.CallID}, true)
	w.tally["calls approved by a rule"]++
}

func checkRoutineEffect(w *world, e effect) {
	call := callKey{e.run.id, e.callID}
	approved := stateOf[routineRules](w).approved[call] || stateOf[approvals](w).decisions[call] == "approve"
	if e.toolID == routineTool && !approved {
		w.violate("no effect precedes its approval", "neither a rule nor a person approved %v", e)
	}
}
