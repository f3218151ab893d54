package runs

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
)

func errMisplacedApproval(path string) error {
	return fault.Invalid(path,
		"The field %q is not supported. To require approval, set \"approval\" on the tool, or "+
			"tooling.require_approval on the run. For one tool of an MCP server or a REST API, set "+
			"config.tools.NAME.approval.", path)
}

// checkIndentedApproval refuses a tool's approval that is indented too far, into an object that
// accepts fields of any name.
func checkIndentedApproval(t *agent.Tool) error {
	type setting struct {
		Approval string `json:"approval"`
	}
	var schema setting
	var config struct {
		Headers    setting `json:"headers"`
		Operations []struct {
			Schema setting `json:"input_schema"`
		} `json:"operations"`
	}
	_ = json.Unmarshal(t.Config, &config) // fields of other types are skipped
	for i, o := range config.Operations {
		if t.Kind == agent.KindREST && o.Schema.Approval == agent.Always {
			return errMisplacedApproval(fmt.Sprintf("tool.config.operations[%d].input_schema.approval", i))
		}
	}
	switch {
	case json.Unmarshal(t.InputSchema, &schema) == nil && schema.Approval == agent.Always:
		return errMisplacedApproval("tool.input_schema.approval")
	case config.Headers.Approval == agent.Always:
		return errMisplacedApproval("tool.config.headers.approval")
	}
	return nil
}

// checkScheduleApprovals checks the approval settings in a schedule's run request. The schedule's
// service reports a request that can't be decoded.
func (h Handler) checkScheduleApprovals(v *schedule.Schedule) error {
	var req struct {
		AgentID string      `json:"agent_id"`
		Tooling run.Tooling `json:"tooling"`
	}
	_ = strictjson.Decode(v.RunRequest, &req)
	return h.CheckRequiredApprovals("schedule.run_request.", req.AgentID, req.Tooling.RequireApproval)
}

// CheckRequiredApprovals refuses an entry of tooling.require_approval that names no tool. Child
// runs inherit the list, so an entry passes if the run or one of its descendants may go to another
// organisation, whose tools are unknown here. prefix locates the run request in the body.
func (h Handler) CheckRequiredApprovals(prefix, agentID string, toolIDs []string) error {
	for i, toolID := range toolIDs {
		if h.Planned.HasTool(toolID) {
			continue
		}
		t, _, err := h.services.Catalog.GetTool(h.Context(), storage.Read{}, h.Auth.TenantID, toolID)
		// A peer or a member must not learn which other tools the tenant has.
		restricted := h.Peer != nil || h.Auth.Owner() != ""
		hidden := err == nil && restricted && t.Kind != tool.KindBuiltin
		if fault.Is(err, fault.NotFound) || hidden {
			var possible bool
			possible, err = h.mayHaveTool(agentID, cmp.Or(t, &agent.Tool{ID: toolID}))
			if err == nil && !possible {
				err = fault.Invalid(fmt.Sprintf("%stooling.require_approval[%d]", prefix, i),
					"Unknown tool %.200q in require_approval; see GET /v1/tools for the available tools.", toolID)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// mayHaveTool reports whether an agent, or any agent that it can call, names the tool or isn't
// certain to run in this cluster.
func (h Handler) mayHaveTool(agentID string, wanted *agent.Tool) (bool, error) {
	seen := map[string]bool{agentID: true}
	for next := []string{agentID}; len(next) > 0; next = next[1:] {
		hosted, err := h.services.Placement.RemoteAgent(h.Context(), h.Auth, next[0])
		if err != nil || hosted != nil {
			return true, err
		}
		a, _, err := h.services.Catalog.GetAgent(h.Context(), storage.Read{}, h.Auth.TenantID, next[0])
		if fault.Is(err, fault.NotFound) {
			return true, nil
		}
		if err != nil || wanted.In(a.ToolIDs) {
			return true, err
		}
		for _, own := range a.ToolIDs {
			t, _, err := h.services.Catalog.GetTool(h.Context(), storage.Read{}, h.Auth.TenantID, own)
			if fault.Is(err, fault.NotFound) {
				continue
			}
			if err != nil {
				return false, err
			}
			if t.Server == wanted.ID {
				return true, nil
			}
			if child := tool.AgentOf(t); child != "" && !seen[child] {
				seen[child], next = true, append(next, child)
			}
		}
	}
	return false, nil
}
