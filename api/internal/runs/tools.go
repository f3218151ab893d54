package runs

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/agentcheck"
	"github.com/nexixai/agentos/agent/rule"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/api/internal/warnings"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Tools describes how a tenant's tools are read and written.
func (h Handler) Tools() request.Resource[agent.Tool, agent.Tool] {
	var login []reply.Field
	var loginWarnings []string
	return request.Resource[agent.Tool, agent.Tool]{
		Noun: "tool", Plural: "tools", Param: "tool_id",
		Get: func(ctx context.Context, r storage.Read, tenantID, toolID string) (*agent.Tool, uint64, error) {
			t, index, err := h.services.Catalog.GetTool(ctx, r, tenantID, toolID)
			// The status needs the unredacted config.
			if status := h.services.ToolLogins.Status(ctx, t, agent.LoginOwner(h.Auth)); status != nil {
				login = []reply.Field{reply.Of("login_status", status)}
			}
			return redacted(t), index, err
		},
		List: func(
			ctx context.Context, r storage.Read, tenantID, cursor string, limit int,
		) ([]agent.Tool, string, uint64, error) {
			tools, next, index, err := h.services.Catalog.ListTools(ctx, r, tenantID, cursor, limit)
			for i := range tools {
				redacted(&tools[i])
				tools[i].Offers = slices.Clone(tools[i].Offers)
				for j := range tools[i].Offers {
					tools[i].Offers[j].InputSchema = nil // the schemas could make a page very long
				}
			}
			return tools, next, index, err
		},
		Put: func(ctx context.Context, by tenancy.Actor, t agent.Tool) (*agent.Tool, bool, uint64, error) {
			_, err := h.Flag("keep_secrets") // a put always keeps masked secrets
			if err == nil {
				err = h.services.Catalog.KeepSecrets(ctx, &by, &t)
			}
			if err != nil {
				return nil, false, 0, err
			}

			// The error is ignored, because a new tool has no logins.
			before, _, _ := h.services.Catalog.GetTool(ctx, storage.Read{}, by.Auth.TenantID, t.ID)
			stored, isNew, index, err := h.services.Catalog.PutTool(ctx, by, t)
			if err == nil { // these warnings need the unredacted tools
				loginWarnings = append(h.keptOffersWarnings(stored), toolauth.ChangeWarnings(before, stored)...)
			}
			return redacted(stored), isNew, index, err
		},
		Status:  func(*agent.Tool) []reply.Field { return login },
		Delete:  h.services.Catalog.DeleteTool,
		Updated: func(v *agent.Tool) time.Time { return v.UpdatedAt },
		Owner:   func(t *agent.Tool) (id, tenantID *string) { return &t.ID, &t.TenantID },
		Check: func(t *agent.Tool) error {
			h.BodyWarnings = append(h.BodyWarnings, t.NormalizeCase()...)
			if err := checkIndentedApproval(t); err != nil {
				return err
			}
			h.BodyWarnings = append(h.BodyWarnings, toolVariableWarnings(t.Config)...)
			h.BodyWarnings = append(h.BodyWarnings, h.namespaceWarnings(tool.SearchedNamespace(t))...)
			if !id.ValidTool(t.ID) {
				return fault.Invalid("tool_id", "tool_id must have the form tool.NAME, such as tool.crm.search.")
			}
			return h.checkToolConfig(t)
		},
		Warnings: func(t *agent.Tool) []string {
			isRESTServer := t.Kind == agent.KindREST && t.IsServer()
			if h.Planned != nil && !isRESTServer { // the other warnings need the tool's server
				return slices.Concat(tool.Unchecked(t.InputSchema), tool.WebhookWarnings(t), rule.ToolWarnings(t),
					h.agentToolWarnings(t))
			}
			return slices.Concat(h.services.Catalog.ToolWarnings(h.Context(), t), rule.ToolWarnings(t),
				h.agentToolWarnings(t), loginWarnings)
		},
		Notices:      h.toolNotices,
		Consequences: h.toolImpact,
		Plan:         h.toolPlanner(),
	}
}

func (h Handler) toolNotices(t *agent.Tool) []string {
	if h.Planned != nil {
		return h.services.Catalog.PlannedSecretNotices(h.Context(), t)
	}
	return h.services.Catalog.SecretNotices(h.Context(), h.Auth.TenantID, t.ID)
}

// agentToolWarnings warns of a tool that stands for an agent which exists neither here nor
// elsewhere. That is not an error, because the agent may be created later.
func (h Handler) agentToolWarnings(t *agent.Tool) []string {
	agentID := tool.AgentOf(t)
	if !h.warnings().AgentMissing(agentID) {
		return nil
	}
	return []string{
		fmt.Sprintf("Agent %s not found; calls to this tool will fail until the agent is created.", agentID),
	}
}

// RefreshTool stores the tools that an MCP server offers now, and responds with the changes.
func (h Handler) RefreshTool() error {
	toolID, err := h.PathID("tool_id")
	if err != nil {
		return err
	}
	done, index, err := h.services.Catalog.RefreshTool(h.Context(), h.Actor(), toolID)
	if err != nil {
		return err
	}
	changes := map[string][]string{"added": done.Added, "removed": done.Removed, "changed": done.Changed}
	return h.Result(index, nil, http.StatusOK,
		reply.Of("tool", redacted(&done.Tool)), reply.Of("changes", changes),
		reply.Warnings(rule.ToolWarnings(&done.Tool)))
}

// CheckTool tries an outside agent as its buyers would meet it.
func (h Handler) CheckTool() error {
	toolID, err := h.PathID("tool_id")
	if err != nil {
		return err
	}

	var body struct {
		Check struct {
			Message string `json:"message"`
		} `json:"check"`
	}
	if err := h.DecodeOptionalBody(&body); err != nil {
		return err
	}

	t, index, err := h.services.Catalog.GetTool(h.Context(), storage.Read{}, h.Auth.TenantID, toolID)
	if err != nil {
		return err
	}

	tenant, err := h.services.Tenants.Tenant(h.Context(), h.Auth.TenantID)
	if err != nil {
		return err
	}

	report, err := h.services.AgentChecker.Check(h.Context(), agentcheck.Request{
		Auth: h.Auth, Tenant: tenant, Tool: t, Traceparent: h.Traceparent, Message: body.Check.Message,
	})
	return h.Result(index, err, http.StatusOK, reply.Of("check", report))
}

// redacted removes the secrets from a tool, which may be nil, and returns the tool.
func redacted(t *agent.Tool) *agent.Tool {
	if t != nil {
		agent.Redact(t)
	}
	return t
}

// toolVariableWarnings warns of the values in a tool's config that refer to a variable. The
// config's secrets must not be masked yet.
func toolVariableWarnings(raw json.RawMessage) []string {
	var config struct {
		URL           string            `json:"url"`
		SigningSecret string            `json:"signing_secret"`
		Headers       map[string]string `json:"headers"`
		OAuth         struct {
			ClientSecret string `json:"client_secret"`
		} `json:"oauth"`
	}
	_ = json.Unmarshal(raw, &config) // the tool's kind reports an invalid config
	const remedy = "use the literal value, or set the whole value to {from_env: NAME} or {from_file: PATH} " +
		"with 'agentos apply'"
	secrets := map[string]string{
		"signing_secret": config.SigningSecret, "oauth.client_secret": config.OAuth.ClientSecret,
	}
	return slices.Concat(
		warnings.OfVariables("config.", map[string]string{"url": config.URL}, "use the literal value"),
		warnings.OfVariables("config.", secrets, remedy),
		warnings.OfVariables("config.headers.", config.Headers, remedy),
	)
}
