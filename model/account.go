package model

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy/quota"
)

// usage is the one account of an attempt, however it has ended: what the backend has reported, and
// the node's count of the rest. A response without a finish reason is unfinished, so its output
// count is at best one from the beginning of the answer.
func (c *chatCall) usage(m *candidate, resp *ChatResponse, finished bool) Usage {
	reported := resp.Usage
	if reported != nil && finished && (reported.OutputTokens > 0 || !resp.Message.hasOutput()) {
		return *reported
	}
	output, exact := c.meter().CountMessage(m.Backend, m.Model, &resp.Message)
	if reported == nil {
		input := m.likelyInput(c.meter())
		return Usage{InputTokens: input, OutputTokens: output, Estimated: !exact || !m.exact}
	}
	u := *reported
	u.Estimated = u.Estimated || !exact || !finished && output > u.OutputTokens
	u.OutputTokens = max(u.OutputTokens, output)
	return u
}

// markUnreported records which tokens of the last attempt the backend has not reported.
func (c *chatCall) markUnreported(r *ChatResult, m *candidate, used Usage, resp *ChatResponse) {
	switch reported := resp.Usage; {
	case reported == nil:
		r.Guessed, r.CountedOutput = r.Guessed.plus(Usage{InputTokens: used.InputTokens}), used.OutputTokens
	case reported.Estimated: // by a program's own provider
		r.Guessed = r.Guessed.plus(used)
	default:
		r.CountedOutput = used.OutputTokens - reported.OutputTokens
	}
	if r.CountedOutput == 0 {
		return
	}
	if _, exact := c.meter().CountMessage(m.Backend, m.Model, &resp.Message); !exact {
		r.Guessed, r.CountedOutput = r.Guessed.plus(Usage{OutputTokens: r.CountedOutput}), 0
	}
}

func (m *Message) hasOutput() bool {
	return m.Content != "" || m.Reasoning != "" || len(m.ToolCalls) > 0 || len(m.Commentary) > 0
}

// chargeLost charges an attempt of which nothing has reached the caller, if the backend has worked on it.
func (c *chatCall) chargeLost(t *try, m *candidate, result *ChatResult, failure error) {
	arrived := cmp.Or(t.resp, t.trace.Partial, &ChatResponse{})
	produced := arrived.Message.hasOutput() || arrived.Usage != nil && arrived.Usage.OutputTokens > 0
	if !produced && t.abandoned == 0 && !brokeOff(failure) {
		return
	}
	u := c.usage(m, arrived, arrived.FinishReason != "")
	if !produced {
		u.OutputTokens, u.Estimated = m.unseen(t.abandoned), true
	}
	c.charge(result, m.Info, u, t.trace.Billing)
	result.Guessed = result.Guessed.plus(u)
}

// abandoned reports whether a backend did not answer before the caller, the gateway or the provider stopped waiting for it. A backend
// that itself reports a timeout has answered.
func abandoned(callCtx context.Context, err error) bool {
	return err != nil && (callCtx.Err() != nil || fault.Is(err, fault.Timeout) && errors.Is(err, context.DeadlineExceeded))
}

// brokeOff reports whether a backend had taken the call and then failed to answer it. It charges the input all the same.
func brokeOff(err error) bool {
	return fault.Is(err, fault.Unavailable) && ScopeOf(err) == ScopeRequest
}

// pace is the assumed speed of a backend whose output nobody has seen, in tokens per second: that of a fast model, so that a budget is
// rather exhausted too early than exceeded.
const pace = 100

// unseen estimates the output tokens that a backend has produced in d.
func (m *candidate) unseen(d time.Duration) int64 {
	return min(int64(math.Ceil(d.Seconds()*pace)), m.reserve)
}

// charge adds what the call has spent at m to the result and its settlement.
func (c *chatCall) charge(result *ChatResult, m Info, u Usage, b Billing) {
	u = c.g.withinLimits(&c.funds, m, c.g.priced(m, u, b), result.Usage)
	result.Releases = c.funds.releases
	result.Usage, result.Settlement = c.g.booked(c.caller, m, OpChat, u, result.Usage, c.reservation.ID)
}

// booked adds what the call has spent before at other backends to the priced usage u, and returns
// the sum with the matching settlement.
func (g *Gateway) booked(caller Caller, m Info, op string, u, before Usage, reservationID string) (Usage, quota.Settlement) {
	g.o.Observer.Charged(m.Backend, m.Model, u.CostNUSD)

	u = u.plus(before)
	return u, quota.Settlement{ReservationID: reservationID, Usage: &quota.Usage{
		PrincipalID: caller.Auth.Principal.ID, AgentID: caller.AgentID, RunID: caller.RunID,
		Model: m.Backend + "/" + m.Model, Operation: op, Requests: 1,
		InputTokens: u.InputTokens, OutputTokens: u.OutputTokens, CostNUSD: u.CostNUSD, Estimated: u.Estimated,
	}}
}

func (u Usage) plus(o Usage) Usage {
	return Usage{
		InputTokens: satAdd(u.InputTokens, o.InputTokens), OutputTokens: satAdd(u.OutputTokens, o.OutputTokens),
		TotalTokens: satAdd(u.TotalTokens, o.TotalTokens), CachedInputTokens: satAdd(u.CachedInputTokens, o.CachedInputTokens),
		CacheWriteTokens: satAdd(u.CacheWriteTokens, o.CacheWriteTokens), ReasoningTokens: satAdd(u.ReasoningTokens, o.ReasoningTokens),
		CostNUSD: satAdd(u.CostNUSD, o.CostNUSD), Estimated: u.Estimated || o.Estimated,
	}
}
