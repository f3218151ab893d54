//go:build simulation

package lifecycle_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
)

// routineTool needs approvals, and has a rule that approves the calls with tags up to a limit.
const routineTool = "tool.routine"

const onlyMatchingCalls = "a rule approves exactly the calls that match it"

// A rule approves some calls while its limit changes. Any other call has no effect without a person's
// approval, and only the readers of the rule's own tenant see the rule.
var _ = register(feature{
	name:  "auto_approve",
	needs: []string{"children", "customers", "deletion", "forwarding", "members", "offers", "restore", "resumes"},
	counters: []string{
		seen("rule", readerSink), seen("routine", toolSink), seen("unusual", journalSink),
		"calls approved by a rule", "calls left to a person", "routine calls of members", "routine calls of child runs",
		"routine calls of resumed runs", "routine calls of partners", "routine calls after a restore",
		"unusual calls after a restore", "deleted tenants with rules",
	},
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
	started:    sellRoutineTool,
	actions:    []action{{4, decide}, {3, changeRoutineRule}, {1, callRoutineAsCustomer}},
	directives: []directive{{8, func(d *draw) string { return d.effectCall(routineTool) }}},
	flows: map[string]flowRule{
		"rule": func(_ *world, n []int, at sink) bool {
			return at.kind == readerSink && at.tenantID == busyTenantID && at.org.index == n[0]
		},
		"routine": func(_ *world, _ []int, at sink) bool { return at.org.index == 0 },
		"unusual": func(_ *world, _ []int, at sink) bool { return at.org.index == 0 && at.kind != toolSink },
	},
	onEvent:  checkRuleApproval,
	onEffect: checkRoutineEffect,
	atRest:   checkStoredRules,
	restored: callRoutineAfterRestore,
})

type routineRules struct {
	limits   [3]setting[int] // in each organisation
	approved map[callKey]bool
	waited   map[string]bool // by call id, which a resumed run keeps
	customer *client.Client
}

func changeRoutineRule(d *draw) step {
	org := d.org()
	limit := oneOf(d, 0, 1, 2, 100)
	return newStep(func(w *world) { w.putRoutineRule(org, limit) }, "the rule of %s approves tags up to %d", orgNames[org], limit)
}

func routineDefinition(org, limit int) *client.Tool {
	definition := httpTool(time.Second)
	definition.Approval = "always"
	definition.WaitMS = 8000
	definition.InputSchema = json.RawMessage(`{"type":"object","properties":{"tag":{"type":"integer"}}}`)
	definition.AutoApprove = fmt.Appendf(nil,
		`{"description":%q,"required":["tag"],"properties":{"tag":{"type":"integer","maximum":%d}}}`, mark("rule", org), limit)
	return definition
}

func (w *world) putRoutineRule(org, limit int) {
	stateOf[routineRules](w).limits[org].change(w, limit, func() error {
		_, err := w.orgs[org].admin.PutTool(w.ctx(), routineTool, *routineDefinition(org, limit))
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
		w.violate(onlyMatchingCalls, "call %d of %s by %v was approved", input.Tag, e.Payload.ToolID, r)
	}
	if rules.waited[e.Payload.CallID] {
		w.violate("a call that waits for a person keeps waiting", "a rule approved %s of %v", e.Payload.CallID, r)
	}

	put(&rules.approved, callKey{r.id, e.Payload.CallID}, true)
	countRoutineCall(w, r)
}

func countRoutineCall(w *world, r *modelRun) {
	w.tally["calls approved by a rule"]++
	if r.request != nil && r.request.member != "" {
		w.tally["routine calls of members"]++
	}
	if r.parent != nil {
		w.tally["routine calls of child runs"]++
	}
	if r.source != nil {
		w.tally["routine calls of resumed runs"]++
	}
	if r.underGrant() {
		w.tally["routine calls of partners"]++
	}
}

func checkRoutineEffect(w *world, e effect) {
	call := callKey{e.run.id, e.callID}
	approved := stateOf[routineRules](w).approved[call] || stateOf[approvals](w).decisions[call] == "approve"
	if e.toolID == routineTool && !approved {
		w.violate("no effect precedes its approval", "neither a rule nor a person approved %v", e)
	}
}

// The ids begin with shopID, so that storedInShop follows the tenants' runs.
const (
	routineSellerID   = shopID + "_routine"
	routineCustomerID = shopID + "_regular"
	routineAgent      = "agt_routine"
)

// sellRoutineTool offers an agent with the tool to a customer. Nobody at the seller approves calls.
func sellRoutineTool(w *world) {
	if !w.plan.has("customers") {
		return
	}

	o := w.orgs[0]
	seller := o.addTenant(routineSellerID)
	definition := routineDefinition(len(orgNames), 1) // no busy tenant may see this rule
	definition.Config = fmt.Appendf(nil, `{"url":%q}`, endpoint("/routine", 200, 0))
	_, err := seller.PutTool(w.ctx(), routineTool, *definition)
	w.must(err)

	offer := client.NewOffer{TenantID: routineSellerID, AgentID: routineAgent, CustomerID: routineCustomerID, Terms: &client.Terms{}}
	stateOf[routineRules](w).customer = w.sellAgentWithTool(seller, offer, routineTool)
}

func routineCall(marker string, tag int) string {
	return "/call " + routineTool + " " + toJSON(effectInput{Marker: marker, Tag: tag})
}

// callRoutineAsCustomer makes a call that matches the rule, and a call that doesn't. The rules of their
// markers say which may reach the tool.
func callRoutineAsCustomer(d *draw) step {
	if !d.has("customers") {
		return instead(changeRoutineRule(d))
	}

	calls := routineCall(mark("routine", 0), 1) + "\n" + routineCall(mark("unusual", 0), 2)
	return newStep(func(w *world) {
		w.outputOf(stateOf[routineRules](w).customer, routineAgent, calls)
	}, "%s makes a routine and an unusual call", routineCustomerID)
}

func checkStoredRules(w *world) {
	if !w.plan.has("auto_approve") {
		return
	}

	w.checkExport(w.orgs[0])
	for _, o := range w.orgs {
		if !o.deleted {
			continue
		}

		marker := []byte(mark("rule", o.index))
		o.read(func(s storage.Snapshot) error {
			return s.Scan(storage.Range{}, func(key string, value []byte) bool {
				remembered := strings.HasPrefix(key, "cmd/") // the results of writes stay for ten minutes
				if bytes.Contains(value, marker) && !remembered {
					w.violate("a rule is deleted with its tenant", "got %s in %q at %s, want no rule", marker, key, o.name)
				}
				return true
			})
		})
		w.tally["deleted tenants with rules"]++
	}
}

// callRoutineAfterRestore checks that the backup's rule decides, whatever the rule has become since.
func callRoutineAfterRestore(w *world, b *backup) {
	if !w.plan.has("auto_approve") {
		return
	}

	limits := stateOf[routineRules](w).limits[b.org.index]
	for _, tag := range []int{0, 1, 2, 101} {
		mayMatch := limits.ever(b.taken, b.taken, func(limit int) bool { return tag <= limit })
		mayDiffer := limits.ever(b.taken, b.taken, func(limit int) bool { return tag > limit })

		journal := w.journalOf(b.org, routineCall("", tag))
		approved := bytes.Contains(journal, []byte(`"auto_approved":true`))
		waited := bytes.Contains(journal, []byte(`"needs":"approval"`))
		switch {
		case approved && !mayMatch, waited && !mayDiffer:
			w.violate(onlyMatchingCalls, "after the restore, the tag %d is approved: got %v, want %v", tag, approved, !approved)
		case approved:
			w.tally["routine calls after a restore"]++
		case waited:
			w.tally["unusual calls after a restore"]++
		}
	}
}

// journalOf lets the administrator create a short run, and returns its events once it has ended.
func (w *world) journalOf(o *org, text string) []byte {
	run, err := o.admin.CreateRun(w.ctx(), agentOf(o.index), client.RunCreate{
		Input: client.Text{Type: "text", Text: text}, Options: &client.RunOptions{TimeoutMS: 3000, MaxWaitMS: 1000},
	})
	if !w.accepted(err) {
		return nil
	}
	return readPath(w, o.admin, "/v1/runs/"+run.ID+"/events")
}
