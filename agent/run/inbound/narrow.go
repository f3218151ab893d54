package inbound

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// A partner doesn't have the owner's power over an agent. The command that accepts its run narrows
// the request, and everything that derives from the run reads the narrowed one.

// inboundTooling is the part of an Inbound that only requests with lists of tools have.
type inboundTooling struct {
	// Explicit says that the lists were written for this run, and not inherited from a run above it.
	Explicit bool `json:"explicit,omitempty"`
	// UnknownTool is set if require_approval names a tool that the agent can't call. It is reported
	// only if the partner may know the agent's tools.
	UnknownTool *run.Error `json:"unknown_tool,omitempty"`
}

// inboundTooling returns nil if the request has no lists of tools.
func (a *Arrival) inboundTooling() *inboundTooling {
	if a.Request.Tooling.Empty() {
		return nil
	}
	tooling := &inboundTooling{Explicit: a.Meta.ExplicitTooling}
	if a.Meta.UnknownTool != nil {
		f := fault.Of(a.Meta.UnknownTool)
		tooling.UnknownTool = &run.Error{Code: string(f.Code), Message: f.Message, Details: f.Details}
	}
	return tooling
}

// narrow reduces a partner's request, whose complete options are o, to what the partner may ask for.
func (c *Commands) narrow(r storage.Reader, in *Inbound, o *run.RunOptions) error {
	own, err := c.runs.RunDefaults(r, &in.Create)
	if err != nil {
		return err
	}
	lowerOptions(o, own, in.Terms != nil)
	switch t := in.Tooling; {
	case t == nil:
	case in.Withheld && (t.Explicit || in.Settlement): // an earlier origin doesn't always say which lists it needs
		return restrictTooling(&in.Create, t.Explicit)
	case t.UnknownTool != nil:
		return &fault.Error{Code: fault.Code(t.UnknownTool.Code), Message: t.UnknownTool.Message, Details: t.UnknownTool.Details}
	}
	return nil
}

// lowerOptions lowers o to the agent's defaults. The terms of an offer were set for the runs that the agent
// makes by itself, so there the platform's defaults count too. Waiting takes no slot, and is bounded
// only by an agent that says so.
func lowerOptions(o *run.RunOptions, own agent.RunDefaults, offered bool) {
	if offered {
		own.TimeoutMS = cmp.Or(own.TimeoutMS, new(int64(run.DefaultTimeoutMS)))
		own.MaxSteps = cmp.Or(own.MaxSteps, new(run.DefaultMaxSteps))
		own.MaxParallelCalls = cmp.Or(own.MaxParallelCalls, new(1))
	}
	if most := own.TimeoutMS; most != nil && o.TimeoutMS > *most { // the rest may have been meant for waiting
		o.TimeoutMS, o.MaxWaitMS = *most, min(o.MaxWaitMS+o.TimeoutMS-*most, agent.MaxWaitMS)
	}
	lower(&o.MaxWaitMS, own.MaxWaitMS)
	lower(&o.MaxSteps, own.MaxSteps)
	lower(&o.MaxParallelCalls, own.MaxParallelCalls)
	highest := *cmp.Or(own.Priority, new(run.DefaultPriority))
	asked, _ := queue.ParsePriority(o.Priority)
	if rank, _ := queue.ParsePriority(highest); asked < rank { // High is the smallest
		o.Priority = highest
	}
}

func lower[T cmp.Ordered](option, most *T) {
	if most != nil {
		*option = min(*option, *most)
	}
}

// restrictTooling restricts the lists of tools of a withheld run to the built-in tools. Any effect
// on one of the host's own would confirm its name. Explicit lists that need more are refused.
func restrictTooling(a *service.CreateArgs, explicit bool) error {
	var rec state.Record
	var req run.Request
	err := json.Unmarshal(a.Record, &rec)
	if err == nil {
		err = json.Unmarshal(rec.Request, &req)
	}
	if err != nil {
		return err
	}
	asked := req.Tooling
	others := slices.Concat(asked.Denymap, asked.RequireApproval)
	req.Tooling = run.Tooling{}
	for _, t := range tool.Builtins() {
		if t.In(asked.Denymap) || asked.Allowlist != nil && !t.In(asked.Allowlist) {
			req.Tooling.Denymap = append(req.Tooling.Denymap, t.ID)
		}
		if t.In(asked.RequireApproval) {
			req.Tooling.RequireApproval = append(req.Tooling.RequireApproval, t.ID)
		}
		others = slices.DeleteFunc(others, func(toolID string) bool { return toolID == t.ID })
	}
	if explicit && (asked.Allowlist != nil || len(others) > 0) {
		return fault.Invalid("tooling", "The agent's tools are withheld, so the run can have no tool_allowlist, "+
			"and tool_denymap and require_approval can name only built-in tools.")
	}
	if rec.Request, err = storage.Encode(&req); err == nil {
		a.Record, err = storage.Encode(&rec)
	}
	return err
}
