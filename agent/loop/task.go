package loop

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A worker only sends the message of a call to an outside agent. If that leaves a task open, the
// call is registered with it, and the leader follows the task.

// taskState is the part of a State for such calls.
type taskState struct {
	updates     service.TaskUpdates // not journaled yet
	cancelUntil time.Time           // a canceled run waits for its tasks until then
}

// omitBlocked leaves out the outside agents that must not get the run's data and the tools that would
// share memory against the terms of a partner's offer.
func (p *Plan) omitBlocked(policy tenancy.PolicyContext, oversharing func(*agent.Tool) bool) {
	p.Tools = slices.DeleteFunc(p.Tools, func(t agent.Tool) bool {
		err := tool.CheckPolicy(&t, policy)
		if oversharing(&t) {
			err = fault.New(fault.Forbidden,
				"Cannot call the tool: it uses memory shared with other runs, which the agent's offer or grant does not allow. "+
					"To remember for a peer, the agent needs memory_owner: partner.")
		}
		if err == nil {
			return false
		}
		if p.Blocked == nil {
			p.Blocked = make(map[string]error)
		}
		p.Blocked[t.ID] = err
		p.ToolsOmitted = append(p.ToolsOmitted, payload.OmittedTool{ToolID: t.ID, Reason: "policy"})
		return true
	})
}

// price returns what to reserve for a call of t that s.intent announces, or nil.
func (s *State) price(c *toolCall, t *agent.Tool) *service.Charge {
	nusd := quota.NUSD(tool.A2AConfigOf(t).PerCallUSD)
	if nusd == 0 {
		return nil
	}
	s.intent[1].Body.(*payload.ToolCallRequested).PriceUSD = payload.USD(quota.USD(nusd))
	return &service.Charge{CallID: c.CallID, ToolID: c.ToolID, ReservationID: s.plan.Source.ID(id.Reservation), CostNUSD: nusd}
}

// recipient returns the outside agent that t stands for, or nil. It has only the host of the agent's URL,
// whose other parts may be secret.
func (s *State) recipient(t *agent.Tool) *service.Recipient {
	if t == nil || t.Card == nil {
		return nil
	}

	target, err := url.Parse(t.Card.URL)
	if err != nil { // then nothing can be sent
		return nil
	}
	return &service.Recipient{ToolID: t.ID, Host: strings.ToLower(target.Hostname()), WithInput: s.plan.OnlyCall != nil}
}

// settlePrice settles the price of a call with the next append. Only the first settlement counts.
func (s *State) settlePrice(c *toolCall, due bool) {
	u := &s.tasks.updates
	if _, known := u.Settle[c.CallID]; known || c.requested == nil || c.requested.PriceUSD == 0 {
		return
	}
	if u.Settle == nil {
		u.Settle = make(map[string]bool)
	}
	u.Settle[c.CallID] = due
}

// delegated records what a call has exchanged with an outside agent, and reports whether it waits for a task.
func (s *State) delegated(c *toolCall, in *Outcome) bool {
	s.settlePrice(c, in.Exchange.Delivered)
	if next := in.Exchange.Context; s.plan.Contexts != nil && next != nil && !bytes.Equal(next, s.plan.Contexts[c.ToolID]) {
		if s.tasks.updates.Contexts == nil {
			s.tasks.updates.Contexts = make(map[string]json.RawMessage)
		}
		s.plan.Contexts[c.ToolID], s.tasks.updates.Contexts[c.ToolID] = next, next
	}
	pending, ok := errors.AsType[*tool.Pending](in.Err)
	if ok {
		c.question = question{task: pending.State}
	}
	return ok
}

// unregisteredTask reports whether only this worker knows the call's task.
func (c *toolCall) unregisteredTask() bool { return c.task != nil && c.open() && c.outside == nil }

// registerTask stores a call's task. That precedes even the run's end, which could not cancel it otherwise.
func (s *State) registerTask(now time.Time, c *toolCall, ends bool) Action {
	open := service.OpenCall{
		ID: c.CallID, ToolID: c.ToolID, Needs: run.NeedsRun, Input: c.requested.Input, StepID: c.step.id, SpanID: c.step.span,
		Task: c.task,
	}
	if t := s.allowed(c.ToolID); t != nil && t.WaitMS > 0 {
		open.Until = now.Add(time.Duration(t.WaitMS) * time.Millisecond)
	}
	s.next, s.starting = Register, c
	if !ends {
		return s.leave(now, c, open)
	}
	c.outside = &run.WaitingCall{ID: c.CallID, ToolID: c.ToolID, Needs: open.Needs, Task: true}
	return s.appendAction(Action{Open: []service.OpenCall{open}})
}

// gaveUpTask reports whether a call has failed after an outside agent had opened a task for it. That
// task is canceled, and an agent that recognised the id of a repeated message would only return it.
func (s *State) gaveUpTask(c *toolCall, failure *payload.Error) bool {
	return failure.Details[run.CancelConfirmed] != nil || s.answeredAgent(c)
}

// answeredAgent reports whether a call has an answer for an outside agent.
func (s *State) answeredAgent(c *toolCall) bool {
	t := s.allowed(c.ToolID)
	return c.reply != nil && t != nil && t.Card != nil
}

// awaitsTask reports whether the leader follows the call's task.
func (c *toolCall) awaitsTask() bool { return c.outside != nil && c.outside.Task }

// awaitsCancels reports whether a canceled run still waits for the leader to cancel its tasks. It
// doesn't if it has children or calls for tool workers, which only its end stops.
func (s *State) awaitsCancels(now time.Time) bool {
	if s.leaving || s.find((*toolCall).awaitsTask) == nil || s.find((*toolCall).soon) != nil {
		return false
	}
	if s.tasks.cancelUntil.IsZero() {
		s.tasks.cancelUntil = now.Add(tool.CancelTimeout + time.Second)
	}
	return now.Before(s.tasks.cancelUntil)
}
