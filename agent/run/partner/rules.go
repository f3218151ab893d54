package partner

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
)

// Options lowers the complete options o to the agent's defaults. The terms of an offer were set for
// the runs that the agent makes by itself, so there the platform's defaults count too. Waiting takes no
// slot, and is bounded only by an agent that says so.
func Options(o run.RunOptions, own agent.RunDefaults, offered bool) run.RunOptions {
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
	return o
}

// LimitSources returns whose limits a run has. o are its complete options, before the origin's
// deadline has lowered them. A limit is the seller's if no request could raise it.
func LimitSources(o *run.RunOptions, own agent.RunDefaults, offered bool) (sources run.LimitSources) {
	unbounded := run.RunOptions{TimeoutMS: agent.MaxTimeoutMS, MaxWaitMS: agent.MaxWaitMS, MaxSteps: math.MaxInt}
	most := Options(unbounded, own, offered)

	if o.TimeoutMS >= most.TimeoutMS {
		sources.Time = run.SetBySeller
	}
	if o.MaxWaitMS >= most.MaxWaitMS {
		sources.Wait = run.SetBySeller
	}
	if o.MaxSteps >= most.MaxSteps {
		sources.Steps = run.SetBySeller
	}
	return sources
}

func lower[T cmp.Ordered](option, most *T) {
	if most != nil {
		*option = min(*option, *most)
	}
}

// Offer has what an offer says about the requests under it.
type Offer struct {
	Terms       negotiation.Terms
	FixedSchema bool
	Stream      bool
	// Contacts are the values of the agent's instructions that the buyer may read.
	Contacts []string
	// HowToAccept completes the sentence "Accept the change" for a buyer that has named a schema.
	HowToAccept string
}

// Host has the facts under which a run is accepted.
type Host struct {
	// Offer is nil if the run has none.
	Offer *Offer
	// OutputSchema is the agent's, and PassesOn says that another organisation may execute the run.
	OutputSchema json.RawMessage
	PassesOn     bool
	// HidesTools says that the partner may not learn the agent's tools, and ExplicitTooling that it
	// has written its lists of tools for this run.
	HidesTools, ExplicitTooling bool
}

// ignoresEffort reports whether the host alone would pay for longer reasoning.
func (h *Host) ignoresEffort() bool {
	return h.Offer != nil && h.Offer.Terms.Input == 0 && h.Offer.Terms.Output == 0
}

// sendsSchema reports whether the run needs the agent's schema as its own, because the next
// organisation checks only one.
func (h *Host) sendsSchema() bool {
	return h.Offer != nil && h.Offer.FixedSchema && h.PassesOn && len(h.OutputSchema) > 0
}

// MayChange reports whether Accept may change the request in an encoded record. For most runs it
// saves the leader from decoding that.
func (h *Host) MayChange(record []byte) bool {
	return h.HidesTools || h.sendsSchema() || h.ignoresEffort() && bytes.Contains(record, []byte(`"reasoning_effort"`))
}

// Accept returns the request that the run is stored with, or fault.InvalidRequest.
func (h *Host) Accept(asked *run.Request) (req run.Request, err error) {
	req = Request(asked)
	if p := req.Input.Parameters; p != nil && h.ignoresEffort() {
		p.ReasoningEffort = ""
	}
	if h.sendsSchema() {
		if len(req.OutputSchema) > 0 && !agent.ExtendsSchema(req.OutputSchema, h.OutputSchema) {
			return req, fault.Invalid("output_schema",
				"The offer for this agent does not allow a custom output_schema; omit the field.")
		}
		// The arguments of the partner's tools would be an answer that no schema binds.
		req.OutputSchema, req.Input.Tools, req.Input.ToolChoice = h.OutputSchema, nil, ""
	}
	if h.HidesTools {
		req.Tooling, err = builtinTooling(req.Tooling, h.ExplicitTooling)
	}
	return req, err
}

// builtinTooling returns what asked says about the built-in tools. Any effect on one of the host's own
// would confirm its name. Explicit lists that need more are refused.
func builtinTooling(asked run.Tooling, explicit bool) (tooling run.Tooling, err error) {
	others := slices.Concat(asked.Denymap, asked.RequireApproval)
	for _, t := range tool.Builtins() {
		if t.In(asked.Denymap) || asked.Allowlist != nil && !t.In(asked.Allowlist) {
			tooling.Denymap = append(tooling.Denymap, t.ID)
		}
		if asked.ApproveAll || t.In(asked.RequireApproval) {
			tooling.RequireApproval = append(tooling.RequireApproval, t.ID)
		}
		others = slices.DeleteFunc(others, func(toolID string) bool { return toolID == t.ID })
	}
	if explicit && (asked.Allowlist != nil || asked.ApproveAll || len(others) > 0) {
		err = fault.Invalid("tooling",
			"Cannot override the tool settings of another organisation's agent. Omit tool_allowlist and approve_all. In "+
				"tool_denymap and require_approval, list only built-in tools.")
	}
	return tooling, err
}

// renamePrefix is put before the name of a partner's call that looks like one of the agent's.
const renamePrefix = "client_"

// Agent has the facts under which a run is executed.
type Agent struct {
	// Tools are all of the agent's, also those that the run may not call.
	Tools []agent.Tool
	// Withheld says that the partner doesn't see the agent's work, and FixedSchema that its answers
	// must fit the agent's output schema.
	Withheld, FixedSchema bool
}

// Input returns the input that the agent's model gets. Nothing in it passes for one of the agent's tools.
func (a *Agent) Input(asked *run.Input) run.Input {
	in := input(asked)
	in.Tools = slices.DeleteFunc(in.Tools, func(t run.ClientTool) bool { return a.FixedSchema || a.hasTool(t.Name) })
	// A forced choice hides the agent's tools, and would show which of the partner's were left out.
	if a.Withheld && len(a.Tools) > 0 && in.ToolChoice != "none" {
		in.ToolChoice = ""
	}
	for _, m := range in.Messages {
		for i := range m.ToolCalls {
			for c := &m.ToolCalls[i]; a.hasTool(c.Name); {
				c.Name = renamePrefix + agent.ToolName(c.Name)
			}
		}
	}
	return in
}

// hasTool reports whether a model could take name for that of one of the agent's tools.
func (a *Agent) hasTool(name string) bool {
	return slices.ContainsFunc(a.Tools, func(t agent.Tool) bool { return strings.EqualFold(agent.ToolName(name), tool.NameOf(&t)) })
}
