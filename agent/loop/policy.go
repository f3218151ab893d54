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
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// The gateway applies a run's ruleset to its model calls. This file applies it to what passes no model.

// rules returns the ruleset of a run's model calls.
func (r *Runtime) rules(of model.Caller) (*policy.Rules, error) {
	return r.o.Rulesets.Compiled(r.ctx, of.Tenant.ID, cmp.Or(of.PolicyID, of.Tenant.DefaultPolicyID))
}

// screen returns tool.Invocation.Screen for a call. Restored values get their placeholders back first,
// because the model may have put them where no rule finds them.
func (w *worker) screen(restored []model.Restored) func(json.RawMessage) json.RawMessage {
	if w.r.o.Rulesets == nil {
		return nil
	}
	// Such a run gets the values that its parent's ruleset has restored, and doesn't know that ruleset.
	r, of, inherits := w.r, w.caller, w.work.Child && w.state.plan.OnlyCall != nil
	return func(value json.RawMessage) json.RawMessage {
		own, err := r.rules(of)
		rules := policy.Screens{own}
		if err == nil && inherits {
			rules, err = r.o.Rulesets.All(r.ctx, of.Tenant.ID)
		}
		if err != nil {
			return nil
		}
		return rules.Screen(withPlaceholders(value, restored))
	}
}

// withPlaceholders is policy.WithPlaceholders for the strings and numbers of a JSON value, however they
// are escaped.
func withPlaceholders(value json.RawMessage, restored []model.Restored) json.RawMessage {
	if len(restored) == 0 {
		return value
	}
	var out json.RawMessage
	done := 0
	for token := range rawjson.Tokens(value) {
		if token.Kind != '"' && token.Kind != '0' {
			continue
		}
		text := rawjson.TextOrRaw(value[token.From:token.To])
		if concealed := policy.WithPlaceholders(text, restored); concealed != text {
			out, done = append(append(out, value[done:token.From]...), rawjson.Quote(concealed)...), token.To
		}
	}
	return append(out, value[done:]...)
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
	blocked.Message = "The tool was called, but policy blocked its output. " + blocked.Message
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
		shown.Message += " The tool's response is withheld by policy."
	} else {
		shown.Message += excerpt.Quote(rules.Redact(body.Text))
	}
	return shown.Because(failure)
}
