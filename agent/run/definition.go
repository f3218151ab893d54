package run

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/agent"
)

// Replay makes a new run repeat one that has ended, with the tool results in its journal.
type Replay struct {
	// Of is the id of that run, the source.
	Of string `json:"of"`
	// LooseTools get their next recorded result whatever the arguments.
	LooseTools []string `json:"loose_tools,omitempty"`
}

// Agents looks up agents and their tools. The results are shared and must not be modified.
type Agents interface {
	// Agent returns an agent and those of its tools that exist.
	Agent(ctx context.Context, tenantID, agentID string) (*agent.Agent, []agent.Tool, error)
	// ToolsOf returns those of a definition's tools that exist.
	ToolsOf(ctx context.Context, a *agent.Agent) ([]agent.Tool, error)
}

// Agent returns the definition by which the run works now, and those of its tools that exist.
//
// A pinned run still needs its agent, and takes the agent's present ruleset: deleting the agent or
// giving it a stricter ruleset has to reach runs that wait. With another ruleset comes the present
// model, because the former one may only have been trusted with what the former ruleset let through.
func (a *Assignment) Agent(ctx context.Context, agents Agents) (*agent.Agent, []agent.Tool, error) {
	if a.Definition == nil && a.Sold != nil {
		return a.soldAgent(ctx, agents)
	}
	if a.Definition == nil {
		return agents.Agent(ctx, a.TenantID, a.AgentID)
	}
	own := *a.Definition
	if !a.Candidate {
		current, _, err := agents.Agent(ctx, a.TenantID, a.AgentID)
		if err != nil {
			return nil, nil, err
		}
		followRuleset(&own, current)
	}
	tools, err := agents.ToolsOf(ctx, &own)
	return &own, tools, err
}

func followRuleset(kept, current *agent.Agent) {
	if kept.PolicyID != current.PolicyID {
		kept.PolicyID = current.PolicyID
		kept.ModelRef = current.ModelRef
	}
}

// soldAgent is Agent for a run under an offer. The seller's corrections reach the run, unless they come
// with an output schema that its buyer can't take. Even then, it loses the tools that the agent has lost.
func (a *Assignment) soldAgent(ctx context.Context, agents Agents) (*agent.Agent, []agent.Tool, error) {
	current, currentTools, err := agents.Agent(ctx, a.TenantID, a.AgentID)
	if err != nil {
		return nil, nil, err
	}

	if agent.ExtendsSchema(a.Sold.OutputSchema, current.OutputSchema) {
		own := *current
		own.InputSchema = a.Sold.InputSchema // the input has been accepted
		return &own, currentTools, nil
	}

	own := *a.Sold
	followRuleset(&own, current)
	formerTools, err := agents.ToolsOf(ctx, &own)

	var tools []agent.Tool
	own.ToolIDs = nil
	for _, former := range formerTools {
		if slices.ContainsFunc(currentTools, func(t agent.Tool) bool { return t.ID == former.ID }) {
			tools = append(tools, former)
			own.ToolIDs = append(own.ToolIDs, former.ID)
		}
	}
	return &own, tools, err
}
