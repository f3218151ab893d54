package agent

import (
	"cmp"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the commands with which the catalog changes the store.
type Commands struct {
	agents tenancy.Table[Agent]
	tools  tenancy.Table[Tool]
	reg    *storage.Registry

	putAgent    storage.Call[putAgent, put[Agent]]
	deleteAgent storage.Call[remove, struct{}]
	revertAgent storage.Call[revert, Agent]
	putTool     storage.Call[putTool, put[Tool]]
	deleteTool  storage.Call[remove, struct{}]
	refreshTool storage.Call[refreshTool, Refreshed]
}

// OnDelete is part of the command that deletes an agent of by's tenant. A package whose records go
// with an agent declares one in the registry.
type OnDelete func(tx storage.Tx, by tenancy.By, agentID string) error

// Define registers this package's commands with reg.
func Define(reg *storage.Registry) *Commands {
	c := &Commands{
		reg: reg,
		agents: tenancy.Table[Agent]{
			Part: "agents", Noun: "agent", Plural: "agents", ListedBy: "GET /v1/agents",
			ID:    func(a *Agent) string { return a.ID },
			Dates: func(a *Agent) (created, updated *time.Time) { return &a.CreatedAt, &a.UpdatedAt },
		},
		tools: tenancy.Table[Tool]{
			Part: "tools", Noun: "tool", Plural: "tools",
			Upgrade: func(t *Tool) {
				t.NormalizeCase()
				t.markIgnoredOAuth()
			},
			ID:    func(t *Tool) string { return t.ID },
			Dates: func(t *Tool) (created, updated *time.Time) { return &t.CreatedAt, &t.UpdatedAt },
		},
	}
	c.putAgent = storage.Define(reg, "agent.put", c.evalPutAgent)
	c.deleteAgent = storage.Define(reg, "agent.delete", c.forget)
	c.revertAgent = storage.Define(reg, "agent.revert", c.evalRevert)
	c.putTool = storage.Define(reg, "tool.put", c.evalPutTool)
	c.deleteTool = storage.Define(reg, "tool.delete", func(tx storage.Tx, r remove) (none struct{}, err error) {
		if err := c.releaseNames(tx, r.By.TenantID, r.ID); err != nil {
			return none, err
		}
		if err := c.toolChanged(tx, r.By.TenantID, r.ID, nil); err != nil {
			return none, err
		}
		return none, c.tools.Delete(tx, r.By, r.ID)
	})
	c.refreshTool = storage.Define(reg, "tool.refresh", c.evalRefreshTool)
	c.agents.DefineManage(reg, func(a *Agent) *string { return &a.ManagedBy })
	c.tools.DefineManage(reg, func(t *Tool) *string { return &t.ManagedBy })
	c.agents.Declare(reg, "agent", tenancy.ExportJSON(tenancy.Whole[Agent]))
	tenancy.DeclareExported(reg, "agent_revision", "tenant/{tenant}/agent-revisions/{agent}/{order}",
		tenancy.ExportJSON(tenancy.Whole[Agent]))
	c.tools.Declare(reg, "tool", tenancy.ExportJSON(func(t *Tool) *Tool {
		t.NormalizeCase()
		Redact(t)
		return t
	}))
	tenancy.Derived.Declare(reg, "tenant/{tenant}/tool-names/{name}", followedKey("{tenant}", "{agent}"),
		keptPeriodKey("{tenant}", "{agent}"))
	return c
}

// nameKey returns the key that maps a tool's model-facing name to its id.
func nameKey(tenantID, name string) string { return tenancy.TenantKey(tenantID, "tool-names", name) }

// Agent reads an agent within a command or a view, or returns fault.NotFound. The result is shared and must not be modified.
func (c *Commands) Agent(r storage.Reader, tenantID, agentID string) (*Agent, error) {
	return c.agents.Get(r, tenantID, agentID)
}

// Tool is like Agent, for a tool that the tenant has defined. It may be sealed; see OpenTool.
func (c *Commands) Tool(r storage.Reader, tenantID, toolID string) (*Tool, error) {
	return c.tools.Get(r, tenantID, toolID)
}

// ToolTable returns the table of tools, for commands that change only their stored form.
func (c *Commands) ToolTable() *tenancy.Table[Tool] { return &c.tools }

// StoredTools returns the tenant's own tools that an id in an agent's list stands for.
func (c *Commands) StoredTools(r storage.Reader, tenantID, toolID string) ([]Tool, error) {
	return c.find(r, tenantID, toolID, nil, offerCache{}, nil)
}

// PutAgent validates an agent and stores it in by's tenant, as part of another package's command.
func (c *Commands) PutAgent(tx storage.Tx, by tenancy.By, a *Agent) error {
	if err := a.normalize(); err != nil {
		return err
	}
	if err := c.inheritPeriod(tx, by.TenantID, a); err != nil {
		return err
	}

	_, err := c.store(tx, by, a, nil)
	return err
}

// inheritPeriod gives an agent without a retention period the period that its id has.
func (c *Commands) inheritPeriod(r storage.Reader, tenantID string, a *Agent) (err error) {
	if a.RunRetentionMS == nil {
		a.RunRetentionMS, err = c.ownPeriod(r, tenantID, a.ID)
	}
	return err
}

// RunRetention returns how long ended runs are kept, in milliseconds, of those agents of the tenant that have a period of their own.
// It includes deleted agents, and the bought agents whose period the tenant follows.
func (c *Commands) RunRetention(r storage.Reader, tenantID string) (map[string]int64, error) {
	periods, err := c.followedPeriods(r, tenantID)
	if err != nil {
		return nil, err
	}

	deleted, err := KeptPeriods(r, tenantID)
	if err != nil {
		return nil, err
	}
	for _, kept := range deleted {
		periods[kept.AgentID] = kept.RunRetentionMS
	}

	var damaged error
	err = r.Scan(storage.Prefix(c.agents.Key(tenantID, "")), func(key string, raw []byte) bool {
		var a *Agent
		if a, damaged = c.agents.Decode(key, raw); damaged == nil && a.RunRetentionMS != nil {
			periods[a.ID] = *a.RunRetentionMS
		}
		return damaged == nil
	})
	return periods, cmp.Or(err, damaged)
}

// put is the result of creating or replacing something.
type put[T any] struct {
	Value   T    `json:"value"`
	Created bool `json:"created"`
}

type putAgent struct {
	By    tenancy.By `json:"by"`
	Agent Agent      `json:"agent"`
	// Absent writes the agent only if none with its id exists.
	Absent bool `json:"absent,omitempty"`
}

func (c *Commands) evalPutAgent(tx storage.Tx, p putAgent) (put[Agent], error) {
	if p.Absent {
		if there, err := c.agents.Get(tx, p.By.TenantID, p.Agent.ID); err == nil {
			return put[Agent]{Value: *there}, nil
		} else if !fault.Is(err, fault.NotFound) {
			return put[Agent]{}, err
		}
		if err := c.inheritPeriod(tx, p.By.TenantID, &p.Agent); err != nil {
			return put[Agent]{}, err
		}
	}
	created, err := c.store(tx, p.By, &p.Agent, nil)
	return put[Agent]{Value: p.Agent, Created: created}, err
}

type remove struct {
	By tenancy.By `json:"by"`
	ID string     `json:"id"`
}

type putTool struct {
	By   tenancy.By `json:"by"`
	Tool Tool       `json:"tool"`
}

func (c *Commands) evalPutTool(tx storage.Tx, p putTool) (put[Tool], error) {
	if err := c.takeNames(tx, &p.Tool); err != nil {
		return put[Tool]{}, err
	}
	created, err := c.tools.Put(tx, p.By, &p.Tool, nil)
	if err == nil {
		err = c.toolChanged(tx, p.By.TenantID, p.Tool.ID, &p.Tool)
	}
	return put[Tool]{Value: p.Tool, Created: created}, err
}

// takeNames reserves the names by which models know a tool, or those that it offers, and releases those of its former definition. It refuses a
// name that belongs to another tool.
func (c *Commands) takeNames(tx storage.Tx, t *Tool) error {
	if err := c.releaseNames(tx, t.TenantID, t.ID); err != nil {
		return err
	}
	var conflict *fault.Error
	var holders []any
	for _, name := range t.names() {
		if err := checkNameFree(tx, t, name); fault.Is(err, fault.Conflict) {
			conflict, holders = cmp.Or(conflict, fault.Of(err)), append(holders, fault.Of(err).Details["used_by"])
		} else if err != nil {
			return err
		}
		tx.Set(nameKey(t.TenantID, name), []byte(t.ID))
	}
	if conflict != nil {
		return conflict.With("all_used_by", holders)
	}
	return nil
}

// checkNameFree returns an error if the name belongs to another tool than t.
func checkNameFree(r storage.Reader, t *Tool, name string) error {
	holder, err := r.Get(nameKey(t.TenantID, name))
	if err == nil && holder != nil && string(holder) != t.ID {
		return sameName(name, string(holder))
	}
	return err
}

// releaseNames frees the names of a stored tool.
func (c *Commands) releaseNames(tx storage.Tx, tenantID, toolID string) error {
	t, err := c.tools.Get(tx, tenantID, toolID)
	if fault.Is(err, fault.NotFound) {
		return nil
	} else if err != nil {
		return err
	}
	for _, name := range t.names() {
		tx.Delete(nameKey(tenantID, name))
	}
	return nil
}

// sameName returns the error for a tool that models could not distinguish from another one.
func sameName(name, holder string) error {
	return fault.New(fault.Conflict,
		"The tool's function name %s is already used by %s. Function names are derived from tool ids, so choose a different tool id.",
		name, holder).With("field", "tool_id").With("used_by", holder)
}
