package offer

import (
	"cmp"
	"context"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// putTool creates the tool that u asks for, or updates the one that an earlier use has created, and notes
// it in target. It returns nil if there is neither.
func (c *Catalog) putTool(ctx context.Context, by tenancy.Actor, e *Entry, target *placement.Target, u *Use) (*agent.Tool, error) {
	toolID := cmp.Or(u.AsTool, target.ToolID)
	target.ToolID = ""
	if toolID == "" {
		return nil, nil
	}
	t, _, err := c.o.Agents.GetTool(ctx, storage.Read{}, by.Auth.TenantID, toolID)
	missing := fault.Is(err, fault.NotFound)
	if err != nil && !missing {
		return nil, err
	}
	var config tool.AgentConfig
	switch {
	case !missing && u.mayUpdate(t, e):
		config = tool.AgentConfigOf(t)
	case u.AsTool == "": // it was deleted or replaced since
		return nil, nil
	case !missing:
		return nil, fault.New(fault.Conflict, "Tool %s already exists in the tenant; choose a different id.",
			toolID).With("field", "use.as_tool")
	default:
		t = &agent.Tool{ID: toolID, Kind: tool.KindAgent}
		config.Files = e.sellerID != ""
	}
	if e.sellerID == "" && config.Organization != e.Organization { // the files were allowed for others
		config.Files = false
	}
	if u.AsTool != "" {
		if u.NoFiles != nil {
			config.Files = !*u.NoFiles
			config.FilesWithinOrganization = false
		}
		config.Files = config.Files && target.Pinned.Kind != agent.KindTool
		config.History = *cmp.Or(u.History, &config.History)
	}
	config.AgentID, config.Organization, config.OutputSchema = e.AgentID, e.Organization, target.Pinned.OutputSchema
	if u.bindsSchema {
		config.AcceptedDigest = config.SchemaDigest()
	}
	if t.Config, err = rawjson.Marshal(config); err != nil {
		return nil, err
	}
	t.Description, t.InputSchema, target.ToolID = target.Pinned.Description, target.Pinned.InputSchema, toolID

	by.Editions = tenancy.NoEdition
	if !missing {
		by.Editions = tenancy.Edition(t.UpdatedAt)
	}
	t, _, _, err = c.o.Agents.PutTool(ctx, by, *t)
	return t, err
}

// mayUpdate reports whether an existing tool stands for e, or for the offer that e succeeds.
func (u *Use) mayUpdate(t *agent.Tool, e *Entry) bool {
	agentID := tool.AgentOf(t)
	return agentID != "" && slices.Contains([]string{e.AgentID, u.formerAgentID}, agentID)
}

// takeOverTool reports whether u moves a tool from another offer of e's seller to e. The tool's calls
// keep their redaction and their class limit, unless u or a route for e has its own.
func (u *Use) takeOverTool(existing *agent.Tool, routes map[string]*placement.Route, e *Entry) bool {
	agentID := tool.AgentOf(existing)
	route := routes[agentID]
	i := e.targetIn(route)
	if agentID == e.AgentID || i < 0 || route.Targets[i].ToolID != existing.ID {
		return false
	}

	u.formerAgentID = agentID
	if e.targetIn(routes[e.AgentID]) >= 0 {
		return true
	}

	former := &route.Targets[i]
	u.RequireReceipts = u.RequireReceipts || route.RequireReceipts
	u.MaxDataClassification = cmp.Or(u.MaxDataClassification, route.Definition().Targets[i].MaxDataClassification)
	if !u.NoRedact && u.PolicyID == "" {
		u.PolicyID = route.RedactionOf(former)
		u.NoRedact = u.PolicyID == ""
	}
	return true
}
