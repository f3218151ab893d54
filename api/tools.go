package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/agentcheck"
	"github.com/nexixai/agentos/agent/rule"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// tools describes how a tenant's tools are read and written.
func (c *call) tools() resource[agent.Tool, agent.Tool] {
	var login []member
	var loginWarnings []string
	return resource[agent.Tool, agent.Tool]{
		noun: "tool", plural: "tools", param: "tool_id",
		get: func(ctx context.Context, r storage.Read, tenantID, toolID string) (*agent.Tool, uint64, error) {
			t, index, err := c.s.o.Catalog.GetTool(ctx, r, tenantID, toolID)
			if status := c.s.o.ToolLogins.Status(ctx, t, agent.LoginOwner(c.auth)); status != nil { // it needs the unredacted config
				login = []member{{"login_status", status}}
			}
			return redacted(t), index, err
		},
		list: func(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) ([]agent.Tool, string, uint64, error) {
			tools, next, index, err := c.s.o.Catalog.ListTools(ctx, r, tenantID, cursor, limit)
			for i := range tools {
				redacted(&tools[i])
				tools[i].Offers = slices.Clone(tools[i].Offers)
				for j := range tools[i].Offers {
					tools[i].Offers[j].InputSchema = nil // they could make a page very long
				}
			}
			return tools, next, index, err
		},
		put: func(ctx context.Context, by tenancy.Actor, t agent.Tool) (*agent.Tool, bool, uint64, error) {
			_, err := c.flag("keep_secrets") // a put always keeps masked secrets
			if err == nil {
				err = c.s.o.Catalog.KeepSecrets(ctx, &by, &t)
			}
			if err != nil {
				return nil, false, 0, err
			}

			before, _, _ := c.s.o.Catalog.GetTool(ctx, storage.Read{}, by.Auth.TenantID, t.ID) // a new tool has no logins
			stored, isNew, index, err := c.s.o.Catalog.PutTool(ctx, by, t)
			if err == nil { // these need the unredacted tools
				loginWarnings = append(c.keptOffersWarnings(stored), toolauth.ChangeWarnings(before, stored)...)
			}
			return redacted(stored), isNew, index, err
		},
		status:  func(*agent.Tool) []member { return login },
		delete:  c.s.o.Catalog.DeleteTool,
		updated: func(v *agent.Tool) time.Time { return v.UpdatedAt },
		owner:   func(t *agent.Tool) (id, tenantID *string) { return &t.ID, &t.TenantID },
		check: func(t *agent.Tool) error {
			c.bodyWarnings = append(c.bodyWarnings, t.NormalizeCase()...)
			if err := checkIndentedApproval(t); err != nil {
				return err
			}
			c.bodyWarnings = append(c.bodyWarnings, toolVariableWarnings(t.Config)...)
			c.bodyWarnings = append(c.bodyWarnings, c.namespaceWarnings(tool.SearchedNamespace(t))...)
			if !id.ValidTool(t.ID) {
				return fault.Invalid("tool_id", "tool_id must have the form tool.NAME, such as tool.crm.search.")
			}
			return c.checkToolConfig(t)
		},
		warnings: func(t *agent.Tool) []string {
			if c.planned != nil && (t.Kind != agent.KindREST || !t.IsServer()) { // the others need the tool's server
				return slices.Concat(tool.Unchecked(t.InputSchema), tool.WebhookWarnings(t), rule.ToolWarnings(t), c.agentToolWarnings(t))
			}
			return slices.Concat(c.s.o.Catalog.ToolWarnings(c.ctx(), t), rule.ToolWarnings(t), c.agentToolWarnings(t), loginWarnings)
		},
		notices:      c.toolNotices,
		consequences: c.toolImpact,
		plan:         c.toolPlanner(),
	}
}

func (c *call) toolNotices(t *agent.Tool) []string {
	if c.planned != nil {
		return c.s.o.Catalog.PlannedSecretNotices(c.ctx(), t)
	}
	return c.s.o.Catalog.SecretNotices(c.ctx(), c.auth.TenantID, t.ID)
}

// agentToolWarnings warns of a tool that stands for an agent which isn't there, here or elsewhere. It may come later.
func (c *call) agentToolWarnings(t *agent.Tool) []string {
	agentID := tool.AgentOf(t)
	if !c.agentMissing(agentID) {
		return nil
	}
	return []string{fmt.Sprintf("Agent %s not found; calls to this tool will fail until the agent is created.", agentID)}
}

// refreshTool takes over what an MCP server offers now.
func (c *call) refreshTool() error {
	toolID, err := c.ident("tool_id")
	if err != nil {
		return err
	}
	done, index, err := c.s.o.Catalog.RefreshTool(c.ctx(), c.actor(), toolID)
	if err != nil {
		return err
	}
	changes := map[string][]string{"added": done.Added, "removed": done.Removed, "changed": done.Changed}
	members := []member{{"tool", redacted(&done.Tool)}, {"changes", changes}}
	members = append(members, warnings(rule.ToolWarnings(&done.Tool)))
	return c.result(index, nil, http.StatusOK, members...)
}

// checkTool tries an outside agent as its buyers would meet it.
func (c *call) checkTool() error {
	toolID, err := c.ident("tool_id")
	if err != nil {
		return err
	}

	var body struct {
		Check struct {
			Message string `json:"message"`
		} `json:"check"`
	}
	if err := c.optionalBody(&body); err != nil {
		return err
	}

	t, index, err := c.s.o.Catalog.GetTool(c.ctx(), storage.Read{}, c.auth.TenantID, toolID)
	if err != nil {
		return err
	}

	tenant, err := c.s.o.Tenants.Tenant(c.ctx(), c.auth.TenantID)
	if err != nil {
		return err
	}

	report, err := c.s.o.AgentChecker.Check(c.ctx(), agentcheck.Request{
		Auth: c.auth, Tenant: tenant, Tool: t, Traceparent: c.traceparent, Message: body.Check.Message,
	})
	return c.result(index, err, http.StatusOK, member{"check", report})
}

// redacted removes the secrets from a tool, which may be nil, and returns it.
func redacted(t *agent.Tool) *agent.Tool {
	if t != nil {
		agent.Redact(t)
	}
	return t
}
