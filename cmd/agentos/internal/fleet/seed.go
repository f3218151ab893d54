package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/tenancy"
)

// An agent that only one organisation has, so that others forward runs to it.
const (
	summarizerID  = "agt_globex_summarizer_v1"
	summarizerOrg = "globex"
)

// agentsOf returns the agents of an organisation's default tenant.
func (f *Fleet) agentsOf(org planOrg) []agent.Agent {
	agents := []agent.Agent{node.SampleAgent(node.DefaultTenantID)}
	if org.Organization == summarizerOrg {
		agents = append(agents, agent.Agent{
			ID: summarizerID, TenantID: node.DefaultTenantID, Name: "Summarizer", Version: "1.0.0", Status: "active", ModelRef: "tier:fast",
			Description:  "Summarises a text, for this organisation and those it is paired with. With the built-in model, which is no language model, it gives the text back.",
			Instructions: "Summarise what the user sends in one short paragraph. Keep names and numbers, and add nothing.",
		})
	}
	if f.hasEditor(org) {
		agents = append(agents, editor())
	}
	return agents
}

// seed creates the sample tenants, agents and keys that are missing, and leaves existing ones alone.
func (f *Fleet) seed(ctx context.Context, p *phase) error {
	for _, org := range f.plan.Organizations {
		p.Total += len(node.SampleTenants()) + len(identities) + len(f.agentsOf(org))
		if f.hasEditor(org) {
			p.Total++
		}
	}
	err := f.each(func(org planOrg) error {
		err := f.seedOrg(ctx, p, org)
		if err == nil {
			return nil
		}
		return f.withLog(p.failed("seed "+org.Organization, err, f.after(err, org.Nodes[0], f.command("up"))), org.Nodes[0], 8)
	})
	if err != nil {
		return err
	}
	seeded := node.Samples()
	f.plan.Seeded = &seeded
	return f.plan.save(f.o.StateDir)
}

func (f *Fleet) seedOrg(ctx context.Context, p *phase, org planOrg) error {
	if err := f.movePlatformKey(org); err != nil {
		return err
	}
	if _, err := f.ensureKey(ctx, org, nil, platformAdmin); err != nil {
		return err
	}
	admin, err := f.client(org, org.Nodes[0], platformAdmin)
	if err != nil {
		return err
	}
	seeded := func(what string, made bool, err error) error {
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		p.step("%s: %s %s", org.Organization, what, madeOrThere(made))
		return nil
	}
	for _, t := range node.SampleTenants() {
		made, err := createTenant(ctx, admin, t)
		if err := seeded("tenant "+t.ID, made, err); err != nil {
			return err
		}
	}
	for _, who := range identities {
		made, err := f.ensureKey(ctx, org, admin, who)
		if err := seeded("key of "+who.role+" in "+who.tenant, made, err); err != nil {
			return err
		}
	}
	c, err := f.client(org, org.Nodes[0], tenantAdmin)
	if err != nil {
		return err
	}
	if f.hasEditor(org) {
		made, err := createTool(ctx, admin, c)
		if err := seeded("tool "+summarizeID, made, err); err != nil {
			return err
		}
	}
	for _, a := range f.agentsOf(org) {
		made, err := createAgent(ctx, c, a)
		if err := seeded("agent "+a.ID, made, err); err != nil {
			return err
		}
	}
	return nil
}

func madeOrThere(made bool) string {
	if made {
		return "created"
	}
	return "already exists"
}

func createTenant(ctx context.Context, c *client.Client, t tenancy.TenantCreate) (made bool, err error) {
	if _, err = c.GetTenant(ctx, t.ID); !fault.Is(err, fault.NotFound) {
		return false, err
	}
	_, err = c.Do(ctx, client.Request{Method: "POST", Path: "/v1/admin/tenants", Body: map[string]any{"tenant_create": t}})
	return true, err
}

func createAgent(ctx context.Context, c *client.Client, a agent.Agent) (made bool, err error) {
	if _, err = c.GetAgent(ctx, a.ID); !fault.Is(err, fault.NotFound) {
		return false, err
	}
	_, err = c.PutAgent(ctx, a.ID, client.Agent{
		Name: a.Name, Description: a.Description, Version: a.Version, Status: a.Status, ModelRef: a.ModelRef, Instructions: a.Instructions, ToolIDs: a.ToolIDs,
	})
	return true, err
}

// movePlatformKey moves the first key from the node's data directory to the directory of keys.
func (f *Fleet) movePlatformKey(org planOrg) error {
	if err := durable.MkdirAll(f.path(keysName), 0o700); err != nil {
		return err
	}
	from := filepath.Join(f.dataDir(org.Nodes[0].StackID), node.PlatformKeyName)
	if err := durable.Rename(from, f.keyFile(org, platformAdmin)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// ensureKey issues a key, unless there is already one that the node accepts.
func (f *Fleet) ensureKey(ctx context.Context, org planOrg, admin *client.Client, who identity) (made bool, err error) {
	name := f.keyFile(org, who)
	switch good, err := f.accepted(ctx, org.Nodes[0], name); {
	case good:
		return false, nil
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return false, err
	case who == platformAdmin: // nobody else can issue one
		return false, f.noAdminKey(org)
	}
	k, err := admin.IssueKey(ctx, who.tenant, client.KeyCreate{PrincipalID: who.principal, PrincipalType: "user", Roles: []string{who.role}})
	switch {
	case err != nil:
		return false, err
	case k.Secret == "":
		return false, errors.New("the node created a key but did not return its secret")
	}
	return true, node.WriteFile(name, []byte(k.Secret+"\n"), 0o600)
}

// The example of an agent that calls an agent of another organisation: the first organisation's editor has the summarizer as a tool.
const (
	editorID    = "agt_acme_editor_v1"
	summarizeID = "tool.summarize"
)

func editor() agent.Agent {
	return agent.Agent{
		ID: editorID, TenantID: node.DefaultTenantID, Name: "Editor", Version: "1.0.0", Status: "active", ModelRef: "tier:fast",
		Description:  "Has texts summarised by the agent of another organisation, which it calls like a tool.",
		Instructions: "Have each text that the user sends summarised by the tool summarize, and answer with its summary.",
		ToolIDs:      []string{summarizeID},
	}
}

// hasEditor reports whether org is the organisation with the editor: the first, if there is a summarizer to call.
func (f *Fleet) hasEditor(org planOrg) bool {
	return org.Organization == f.plan.Organizations[0].Organization && org.Organization != summarizerOrg &&
		slices.ContainsFunc(f.plan.Organizations, func(o planOrg) bool { return o.Organization == summarizerOrg })
}

// createTool creates the editor's tool, and allows the tenant to use it.
func createTool(ctx context.Context, admin, c *client.Client) (made bool, err error) {
	if _, err = c.GetTool(ctx, summarizeID); !fault.Is(err, fault.NotFound) {
		return false, err
	}
	_, err = c.PutTool(ctx, summarizeID, client.Tool{
		Kind: "agent", Description: "Summarises a text in one short paragraph.", Config: json.RawMessage(`{"agent_id":"` + summarizerID + `"}`),
	})
	if err != nil {
		return false, err
	}
	t, err := admin.GetTenant(ctx, node.DefaultTenantID)
	if err != nil || t.Entitlements.ToolIDsAllowed == nil || slices.Contains(t.Entitlements.ToolIDsAllowed, summarizeID) {
		return true, err
	}
	var u client.TenantUpdate
	u.Entitlements.ToolIDsAllowed = client.Some(append(t.Entitlements.ToolIDsAllowed, summarizeID))
	_, err = admin.UpdateTenant(ctx, node.DefaultTenantID, u)
	return true, err
}
