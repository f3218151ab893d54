package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Options configures a Catalog. Store and Commands are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	// Builtins are the tools that every tenant has.
	Builtins []Tool
	// Kinds are the names of further kinds of tools, beside those of the API's contract.
	Kinds []string
	// CheckTool, if set, rejects definitions that could not be called, with fault.InvalidRequest and details.field.
	CheckTool func(*Tool) error
	// PrepareTool, if set, changes a checked definition to its stored form, or rejects it.
	PrepareTool func(context.Context, *Tool) error
	// UnsealTool, if set, restores the secrets that PrepareTool has sealed, as far as it can.
	UnsealTool func(*Tool)
	// OAuthBinding, if set, returns Tool.OAuthBinding for an open tool.
	OAuthBinding func(*Tool) string
	// Seal encrypts and decrypts the secrets in the configs of tools. It is nil on a node without a seal key.
	Seal credential.Seal
	// MaySeal reports whether Seal is the cluster's key, and no member lacks it. It is required with Seal.
	MaySeal func(context.Context) bool
	// CheckOutputSchema, if set, rejects schemas that answers can't be checked against.
	CheckOutputSchema func(schema json.RawMessage) error
	// ToolWarnings, if set, returns what may keep a tool from working although its definition is accepted.
	ToolWarnings func(context.Context, *Tool) []string
	// Offers asks a server for the tools that it offers, and returns those that can't be used apart. Without it, servers offer nothing.
	Offers func(context.Context, *Tool) ([]Offer, []LeftOut, error)
	// Card fetches the card of an outside agent. It may be nil.
	Card func(context.Context, *Tool) (*Card, error)
	// Logger is optional.
	Logger *zap.Logger
}

// Catalog stores the agents and tools of all tenants. It is safe for concurrent use.
type Catalog struct {
	store    storage.Store
	commands *Commands
	agents   tenancy.Records[Agent]
	tools    tenancy.Records[Tool]
	builtins []Tool // by id
	kinds    []string
	check    func(*Tool) error
	prepare  func(context.Context, *Tool) error
	unseal   func(*Tool)
	binding  func(*Tool) string
	seal     credential.Seal
	maySeal  func(context.Context) bool
	schemas  func(json.RawMessage) error
	warnings func(context.Context, *Tool) []string
	offers   func(context.Context, *Tool) ([]Offer, []LeftOut, error)
	card     func(context.Context, *Tool) (*Card, error)
}

// New returns a Catalog.
func New(o Options) *Catalog {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	c := &Catalog{
		store: o.Store, commands: o.Commands, builtins: slices.Clone(o.Builtins), check: o.CheckTool, schemas: o.CheckOutputSchema,
		warnings: o.ToolWarnings, offers: o.Offers, kinds: o.Kinds, prepare: o.PrepareTool, card: o.Card, unseal: o.UnsealTool,
		seal: o.Seal, maySeal: o.MaySeal, binding: o.OAuthBinding,
		agents: tenancy.Records[Agent]{Table: &o.Commands.agents, Store: o.Store, Log: o.Logger},
		tools:  tenancy.Records[Tool]{Table: &o.Commands.tools, Store: o.Store, Log: o.Logger},
	}
	for i := range c.builtins {
		c.builtins[i].Kind, c.builtins[i].Name = builtin, ToolName(c.builtins[i].ID)
	}
	slices.SortFunc(c.builtins, func(a, b Tool) int { return strings.Compare(a.ID, b.ID) })
	return c
}

// GetAgent returns one agent, or fault.NotFound.
func (c *Catalog) GetAgent(ctx context.Context, r storage.Read, tenantID, agentID string) (*Agent, uint64, error) {
	return c.agents.Get(ctx, r, tenantID, agentID)
}

// Agent returns an agent and those of its tools that exist, for a worker. Both are shared and must not be modified.
func (c *Catalog) Agent(ctx context.Context, tenantID, agentID string) (*Agent, []Tool, error) {
	var a *Agent
	var tools []Tool
	err := storage.Find(ctx, c.store, storage.Read{}, func(s storage.Snapshot) (err error) {
		if a, err = c.commands.Agent(s, tenantID, agentID); err == nil {
			tools, err = c.readTools(s, tenantID, a.ToolIDs)
		}
		return err
	})
	return a, tools, err
}

// ToolsOf is like Agent for a definition that a run carries.
func (c *Catalog) ToolsOf(ctx context.Context, a *Agent) (tools []Tool, err error) {
	err = c.store.View(ctx, storage.Read{}, func(s storage.Snapshot) error {
		tools, err = c.readTools(s, a.TenantID, a.ToolIDs)
		return err
	})
	return tools, err
}

// readTools returns those of the tools that exist.
func (c *Catalog) readTools(r storage.Reader, tenantID string, toolIDs []string) ([]Tool, error) {
	tools, builtins, cache := make([]Tool, 0, len(toolIDs)), c.builtinsOf(tenantID), offerCache{}
	for _, toolID := range toolIDs {
		found, err := c.commands.find(r, tenantID, toolID, builtins, cache, c.seal)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, err
		}
		tools = append(tools, found...)
	}
	return tools, nil
}

// ManageAgent moves an agent to another set: see tenancy.Records.Manage.
func (c *Catalog) ManageAgent(ctx context.Context, by tenancy.Actor, agentID, set string) (index uint64, err error) {
	return c.agents.Manage(ctx, by, agentID, set)
}

// ManageTool is ManageAgent for a tool.
func (c *Catalog) ManageTool(ctx context.Context, by tenancy.Actor, toolID, set string) (index uint64, err error) {
	return c.tools.Manage(ctx, by, toolID, set)
}

// ListAgents returns one page of a tenant's agents: see tenancy.Records.List.
func (c *Catalog) ListAgents(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) (list []Agent, next string, index uint64, err error) {
	return c.agents.List(ctx, r, tenantID, cursor, limit)
}

// PutAgent creates an agent or replaces the one with its id; created reports which.
func (c *Catalog) PutAgent(ctx context.Context, by tenancy.Actor, a Agent) (_ *Agent, created bool, index uint64, err error) {
	return c.putAgent(ctx, by, a, false)
}

// EnsureAgent creates an agent unless one with its id exists, which is left unchanged.
func (c *Catalog) EnsureAgent(ctx context.Context, by tenancy.Actor, a Agent) (created bool, index uint64, err error) {
	_, created, index, err = c.putAgent(ctx, by, a, true)
	return created, index, err
}

func (c *Catalog) putAgent(ctx context.Context, by tenancy.Actor, a Agent, absent bool) (_ *Agent, created bool, index uint64, err error) {
	if err := c.CheckAgent(ctx, by, &a); err != nil {
		return nil, false, 0, err
	}
	done, index, err := c.commands.putAgent.Do(ctx, c.store, id.New(id.Command), putAgent{By: by.ForTenant(), Agent: a, Absent: absent})
	if err != nil {
		return nil, false, index, err
	}
	return &done.Value, done.Created, index, nil
}

// DeleteAgent deletes an agent, or returns fault.NotFound. Its runs remain; those that are still queued will fail.
func (c *Catalog) DeleteAgent(ctx context.Context, by tenancy.Actor, agentID string) (index uint64, err error) {
	_, index, err = c.commands.deleteAgent.Do(ctx, c.store, id.New(id.Command), remove{By: by.ForTenant(), ID: agentID})
	return index, err
}

// GetTool returns a builtin tool, one of the tenant's own, or one that a server of the tenant offers; or fault.NotFound.
func (c *Catalog) GetTool(ctx context.Context, r storage.Read, tenantID, toolID string) (*Tool, uint64, error) {
	t, index, err := c.tools.Get(ctx, r, tenantID, toolID, c.builtinsOf(tenantID)...)
	if !fault.Is(err, fault.NotFound) {
		return OpenTool(c.seal, t), index, err
	}
	err = storage.Find(ctx, c.store, r, func(s storage.Snapshot) error {
		index = s.Index()
		found, err := c.commands.findOffered(s, tenantID, toolID, offerCache{}, c.seal)
		if err == nil {
			t = &found[0]
		}
		return err
	})
	return t, index, err
}

// builtinsOf returns the builtin tools as a tenant sees them.
func (c *Catalog) builtinsOf(tenantID string) []Tool {
	all := slices.Clone(c.builtins)
	for i := range all {
		all[i].TenantID = tenantID
	}
	return all
}

// ListTools returns one page of the builtin tools and the tenant's own: see tenancy.Records.List.
// It doesn't open sealed tools.
func (c *Catalog) ListTools(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) (list []Tool, next string, index uint64, err error) {
	return c.tools.List(ctx, r, tenantID, cursor, limit, c.builtinsOf(tenantID)...)
}

// PutTool creates a tool or replaces the one with its id; created reports which. It refuses the id of a builtin tool, and ids
// that yield the same model-facing name as another tool's.
func (c *Catalog) PutTool(ctx context.Context, by tenancy.Actor, t Tool) (_ *Tool, created bool, index uint64, err error) {
	if err := c.keepURL(ctx, &by, &t); err != nil {
		return nil, false, 0, err
	}
	c.noteRepeatedSecrets(ctx, by.Auth.TenantID, &t)
	if err := c.checkTool(ctx, by, &t); err != nil {
		return nil, false, 0, err
	}
	if err := c.awaitLogin(ctx, &t, c.pin(withLister(ctx, by), &t)); err != nil {
		return nil, false, 0, err
	}
	if err := t.checkApprovalNames(); err != nil {
		return nil, false, 0, err
	}

	stored, err := c.storedForm(ctx, &t)
	if err != nil {
		return nil, false, 0, err
	}

	done, index, err := c.commands.putTool.Do(ctx, c.store, id.New(id.Command), putTool{By: by.ForTenant(), Tool: *stored})
	if err != nil {
		return nil, false, index, err
	}
	return &done.Value, done.Created, index, nil
}

// pin stores the definitions of a server's tools in t, as the server gives them now, and refuses names of builtin tools.
func (c *Catalog) pin(ctx context.Context, t *Tool) error {
	if err := c.pinCard(ctx, t); err != nil {
		return err
	}
	if t.IsServer() && c.offers != nil {
		var err error
		if t.Offers, t.LeftOut, err = c.offers(ctx, t); err != nil {
			return err
		}
		former, _, err := c.tools.Get(ctx, storage.Read{}, t.TenantID, t.ID)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
		t.leaveOutUnbound(former)
	}
	return c.checkNames(t)
}

func (c *Catalog) checkNames(t *Tool) error {
	for _, name := range t.names() {
		if i := slices.IndexFunc(c.builtins, func(b Tool) bool { return b.Name == name }); i >= 0 {
			return sameName(name, c.builtins[i].ID)
		}
	}
	return nil
}

// RefreshTool asks a server for the definitions of its tools, which count from then on, and returns the differences.
func (c *Catalog) RefreshTool(ctx context.Context, by tenancy.Actor, toolID string) (*Refreshed, uint64, error) {
	if err := c.readOnly(toolID); err != nil {
		return nil, 0, err
	}
	t, _, err := c.tools.Get(ctx, storage.Read{}, by.Auth.TenantID, toolID)
	if err != nil {
		return nil, 0, err
	}
	if t.Kind != mcp && t.Card == nil {
		return nil, 0, fault.New(fault.Conflict, "%s can't be refreshed: only MCP servers and A2A agents support refresh. "+
			"To update a REST API, import its document again.", toolID).With("field", "tool_id")
	}

	stored := *t
	t = OpenTool(c.seal, t)
	if err := CheckOpen(t); err != nil {
		return nil, 0, err
	}

	formerCard := t.Card
	if err := c.pin(withLister(ctx, by), t); err != nil {
		return nil, 0, err
	}
	if err := t.checkApprovalNames(); err != nil && t.offersMoreThan(stored.Offers) { // it may have been renamed
		return nil, 0, err
	}

	refresh := refreshTool{
		By: by.ForTenant(), ID: toolID, Config: stored.Config, SealedSecrets: stored.SealedSecrets,
		Offers: t.Offers, LeftOut: t.LeftOut, Card: t.Card, Description: t.Description, UpdatedAt: stored.UpdatedAt,
	}
	sealed, err := c.resealed(ctx, &stored, t)
	if err != nil {
		return nil, 0, err
	}
	if sealed != nil {
		refresh.Card = sealed.Card
		refresh.Resealed = &resealed{
			Config: sealed.Config, SealedSecrets: sealed.SealedSecrets, OAuthBinding: sealed.OAuthBinding,
			NewURL: formerCard != nil && formerCard.URL != t.Card.URL,
		}
	}

	done, index, err := c.commands.refreshTool.Do(ctx, c.store, id.New(id.Command), refresh)
	if err != nil {
		return nil, index, err
	}
	return &done, index, nil
}

// ToolWarnings returns what may keep a stored tool from working, for the person who put it.
func (c *Catalog) ToolWarnings(ctx context.Context, t *Tool) []string {
	warnings := append(t.unknownToolWarnings(), t.unboundWarnings()...)
	if c.warnings == nil {
		return warnings
	}
	return append(warnings, c.warnings(ctx, t)...)
}

// DeleteTool deletes one of the tenant's own tools, or returns fault.NotFound.
func (c *Catalog) DeleteTool(ctx context.Context, by tenancy.Actor, toolID string) (index uint64, err error) {
	if err := c.readOnly(toolID); err != nil {
		return 0, err
	}
	_, index, err = c.commands.deleteTool.Do(ctx, c.store, id.New(id.Command), remove{By: by.ForTenant(), ID: toolID})
	return index, err
}

// readOnly returns an error if the tool is builtin.
func (c *Catalog) readOnly(toolID string) error {
	if !slices.ContainsFunc(c.builtins, func(t Tool) bool { return t.ID == toolID }) {
		return nil
	}
	return fault.New(fault.Conflict, "%s is a built-in tool and can't be changed; use a different tool id.",
		toolID).With("field", "tool_id")
}

// Commands returns the catalog's commands, which also read definitions from a snapshot.
func (c *Catalog) Commands() *Commands { return c.commands }
