package loop

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/excerpt"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// The gateway applies a run's ruleset to its model calls. This file applies it to what passes no model.

// rules returns the ruleset of a run's model calls.
func (r *Runtime) rules(of model.Caller) (*policy.Rules, error) {
	return r.o.Rulesets.Compiled(r.ctx, of.Tenant.ID, cmp.Or(of.PolicyID, of.Tenant.DefaultPolicyID))
}

// planOnlyPolicy applies deny rules to the input of an only_tool run, and plans the same for its output.
// A call that may have begun is left to end, so that its outcome is recorded.
func (w *worker) planOnlyPolicy(p *Plan, input json.RawMessage) error {
	if w.r.o.Rulesets == nil {
		return nil
	}
	begun := slices.ContainsFunc(w.work.Journal, func(e event.Envelope) bool {
		if e.Type != event.RunWaiting {
			return e.Type == event.ToolCallRequested
		}
		var wait payload.RunWaiting
		sent := func(c payload.WaitingCall) bool { return run.Needs(c.Needs) != run.NeedsApproval }
		return json.Unmarshal(e.Payload, &wait) != nil || slices.ContainsFunc(wait.Calls, sent)
	})
	rules, err := w.r.rules(w.caller)
	switch {
	case begun && fault.Is(err, fault.NotFound):
		p.CheckOutput = func(json.RawMessage) *fault.Error { return new(*fault.Of(err)) }
		return nil
	case err != nil:
		return err
	}
	p.CheckOutput = rules.CheckOutput
	if blocked := rules.CheckOutbound([]string{p.Input}, input); blocked != nil && !begun {
		blocked.Message = "Nothing was sent to the tool. " + blocked.Message
		return blocked
	}
	return nil
}

// deniedOutput applies Plan.CheckOutput, which may be nil.
func deniedOutput(check func(json.RawMessage) *fault.Error, output json.RawMessage) error {
	if check == nil {
		return nil
	}
	blocked := check(output)
	if blocked == nil {
		return nil
	}
	blocked.Message = "The tool was called, and its output can't be the answer. " + blocked.Message
	blocked.Code = fault.PolicyBlocked // also for a deleted ruleset: nobody may repeat the call
	return blocked
}

// withExcerpt adds what a failed tool has answered to its error, as far as the run's ruleset allows.
func (r *Runtime) withExcerpt(of model.Caller, failure error) error {
	body, ok := errors.AsType[*excerpt.Body](failure)
	if !ok || r.o.Rulesets == nil {
		return failure
	}
	rules, err := r.rules(of)
	if err != nil {
		return failure
	}
	shown := *fault.Of(failure)
	quoted, _ := json.Marshal(body.Text) // strings always encode
	if rules.CheckOutbound([]string{body.Text}) != nil || rules.CheckOutput(quoted) != nil {
		shown.Message += " Policy withholds its answer."
	} else {
		shown.Message += excerpt.Quote(rules.Redact(body.Text))
	}
	return shown.Because(failure)
}
