//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// transferTool needs the approval of someone other than its requester.
const transferTool = "tool.transfer"

// Requesters, their colleagues and administrators approve calls, at the origin or at the executor, and
// edit their inputs, while the tool is redefined. No requester approves, and the tool gets the input of
// the latest edit.
var _ = register(feature{
	name:     "approvers",
	needs:    []string{"forwarding"},
	counters: []string{"edits", resultsOf + transferTool},
	setup: func(d *draw) step {
		definition := drawTransferTool(d)
		return newStep(func(w *world) { w.addTool(transferTool, definition) }, "%s is %s", transferTool, toJSON(definition))
	},
	actions:    []action{{8, approveTransfer}, {1, redefineTransferTool}},
	directives: []directive{{5, func(d *draw) string { return d.effectCall(transferTool) }}},
	onEvent:    recordApprover,
	onReceived: checkTransferInput,
})

type transferInput struct {
	effectInput
	Amount int `json:"amount,omitempty"` // only edits have one
}

// approvers is what the executors' journals say about the approvals of calls.
type approvers struct {
	by      map[callKey]string
	amounts map[callKey]int
}

func drawTransferTool(d *draw) *client.Tool {
	t := httpTool(oneOf(d, 0, time.Second))
	t.Approval, t.SeparateApprover, t.WaitMS = "always", true, oneOf[int64](d, 8000, 30_000)
	t.InputSchema = json.RawMessage(`{"type":"object","properties":{"amount":{"minimum":1}}}`)
	return t
}

func redefineTransferTool(d *draw) step {
	org, definition := d.org(), drawTransferTool(d)
	return newStep(func(w *world) {
		_, err := w.orgs[org].admin.PutTool(w.ctx(), transferTool, *definition)
		w.accepted(err)
	}, "%s redefines %s as %s", orgNames[org], transferTool, toJSON(definition))
}

func approveTransfer(d *draw) step {
	choice, who := d.choice(), oneOf(d, "the requester", "the origin's administrator", "the executor's administrator")
	amount := oneOf(d, 0, -1, 1+d.below(100), 1+d.below(100))
	return newStep(func(w *world) {
		waiting := slices.DeleteFunc(slices.Clone(w.unfinished()), func(r *modelRun) bool {
			return r.request == nil || r.forwarded || !slices.ContainsFunc(r.waitsFor, func(c openCall) bool { return c.ToolID == transferTool })
		})
		if len(waiting) == 0 {
			return
		}
		r := waiting[choice%len(waiting)]
		approver, runID := r.org.admin, r.id
		if root := r.root(); who != "the executor's administrator" && root.creator != nil {
			if approver, runID = w.orgs[root.request.origin].admin, root.id; who == "the requester" {
				approver = root.creator.client
			}
		}
		page, err := approver.Calls(client.CallFilter{RunID: runID, Needs: "approval"}).Page(w.ctx(), "", 0)
		if !w.accepted(err) {
			return
		}
		for i := range page.Items {
			if call := &page.Items[i]; call.ToolID == transferTool {
				w.approveWithAmount(approver, call, amount)
				return
			}
		}
	}, "%s approves a transfer with the amount %d", who, amount)
}

// approveWithAmount approves a call, with an edit unless amount is 0. A negative one doesn't fit.
func (w *world) approveWithAmount(approver *client.Client, call *client.OpenCall, amount int) {
	outcome := client.Resolve{Decision: "approve"}
	var input transferInput
	if w.must(json.Unmarshal(call.Input, &input)); amount != 0 && len(call.Input) < 64<<10 {
		input.Amount = amount
		outcome.Input = json.RawMessage(toJSON(input))
	}
	w.log("    %s of %s", call.ID, call.RunID)
	if _, err := approver.ResolveCall(w.ctx(), call.RunID, call.ID, outcome); amount >= 0 || !fault.Is(err, fault.InvalidRequest) {
		w.accepted(err)
	}
}

func recordApprover(w *world, r *modelRun, e *journalEvent) {
	if e.Type != event.ToolCallDecided || e.Payload.Decision != "approve" || r.forwarded {
		return
	}
	a, call := stateOf[approvers](w), callKey{r.id, e.Payload.CallID}
	put(&a.by, call, e.Payload.By)
	if len(e.Payload.Input) > 0 {
		var input transferInput
		w.must(json.Unmarshal(e.Payload.Input, &input))
		put(&a.amounts, call, input.Amount)
		w.tally["edits"]++
	}
}

func checkTransferInput(w *world, got received) {
	var call client.FetchedCall
	if got.url.Path != "/tool" || json.Unmarshal(got.body, &call) != nil || call.ToolID != transferTool {
		return
	}
	var input transferInput
	w.must(json.Unmarshal(call.Input, &input))
	a, key := stateOf[approvers](w), callKey{call.RunID, call.ID}
	if input.Amount != a.amounts[key] || input.Amount < 0 {
		w.violate("a tool gets the valid input that was approved", "%s has the amount %d, approved %d", call.ID, input.Amount, a.amounts[key])
	}

	r := w.byID[runKey{got.org, call.RunID}]
	if a.by[key] == "" || r != nil && isRequester(r, a.by[key]) {
		w.violate("someone other than the requester approves", "%s was approved by %q", call.ID, a.by[key])
	}
}

// isRequester reports whether a principal, as the journal of r names it, has created the root of r.
// The administrators of all organisations have the same id, so the id alone doesn't tell.
func isRequester(r *modelRun, principal string) bool {
	root := r.root()
	if root.creator == nil {
		return false
	}

	id, _, isForeign := strings.Cut(principal, "@")
	belongsToOrigin := isForeign || r.org.index == root.request.origin
	return belongsToOrigin && id == root.creator.principalID
}
