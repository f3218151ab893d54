package toolauth

import (
	"bytes"
	"context"
	"crypto/sha256"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// record is the stored form of a tool's tokens.
type record struct {
	Binding string `json:"binding"`
	Sealed  []byte `json:"sealed"`
}

func key(tenantID, toolID string) string { return tenancy.TenantKey(tenantID, "tool-tokens", toolID) }

// Commands are the commands that change tokens.
type Commands struct {
	tools *agent.Commands
	swap  storage.Call[change, []byte]
	login storage.Call[change, struct{}]

	personal personalCommands
}

type change struct {
	By     tenancy.By `json:"by"`
	ToolID string     `json:"tool_id"`
	record
	// Expected is the SHA-256 of the value that a swap replaces.
	Expected []byte `json:"expected,omitempty"`
}

// Define registers the commands with reg.
func Define(reg *storage.Registry, tools *agent.Commands) *Commands {
	c := &Commands{tools: tools}
	c.swap = storage.Define(reg, "tool.tokens.swap", c.evalSwap)
	c.login = storage.Define(reg, "tool.login", func(tx storage.Tx, ch change) (none struct{}, err error) {
		if err := c.set(tx, ch); err != nil {
			return none, err
		}
		return none, ch.By.Audit(tx, "tool.login", "tool/"+ch.ToolID, nil)
	})
	tenancy.Secret.Declare(reg, key("{tenant}", "{tool}"))
	reg.Declare(agent.OnToolChange(dropTokens))
	c.definePersonal(reg)
	return c
}

func (c *Commands) evalSwap(tx storage.Tx, ch change) ([]byte, error) {
	current, err := read(tx, ch.By.TenantID, ch.ToolID, ch.Binding)
	if sum := sha256.Sum256(current); err != nil || !bytes.Equal(sum[:], ch.Expected) {
		return current, err
	}
	return ch.Sealed, c.set(tx, ch)
}

// set stores tokens, unless their tool or tenant has changed since they were requested.
func (c *Commands) set(tx storage.Tx, ch change) error {
	if err := c.checkBinding(tx, ch); err != nil {
		return err
	}
	return jsonkv.Set(tx, key(ch.By.TenantID, ch.ToolID), ch.record)
}

// checkBinding refuses a change whose tool or tenant has changed since it was prepared.
func (c *Commands) checkBinding(tx storage.Tx, ch change) error {
	if err := tenancy.NotDeleting(tx, ch.By.TenantID); err != nil {
		return err
	}
	t, err := c.tools.Tool(tx, ch.By.TenantID, ch.ToolID)
	if err != nil {
		return err
	}
	if config := configOf(t); config == nil || config.binding() != ch.Binding {
		return fault.New(fault.InvalidRequest, "%s was modified concurrently; try again.", ch.ToolID)
	}
	return nil
}

// dropTokens keeps tokens only if they come from a login that is valid for the tool's new definition.
func dropTokens(tx storage.Tx, tenantID, toolID string, t *agent.Tool) error {
	if raw, err := tx.Get(key(tenantID, toolID)); raw == nil {
		return err
	}
	if c := configOf(t); c != nil && c.interactive() {
		if sealed, _ := read(tx, tenantID, toolID, c.binding()); sealed != nil { // an unreadable record goes
			return nil
		}
	}
	tx.Delete(key(tenantID, toolID))
	return nil
}

// read returns the sealed tokens of a tool, or nil if there are none for this binding.
func read(r storage.Reader, tenantID, toolID, binding string) ([]byte, error) {
	found, err := jsonkv.Find[record](r, key(tenantID, toolID))
	if found == nil || found.Binding != binding {
		return nil, err
	}
	return found.Sealed, err
}

func (s *server) get(ctx context.Context, consistency storage.Consistency) (sealed []byte, err error) {
	err = s.o.Store.View(ctx, storage.Read{Consistency: consistency}, func(v storage.Snapshot) (err error) {
		sealed, err = read(v, s.tenantID, s.toolID, s.binding)
		return err
	})
	return sealed, err
}

func (s *server) swap(ctx context.Context, old, sealed []byte) ([]byte, error) {
	current, _, err := s.o.Commands.swap.Do(ctx, s.o.Store, "", s.replacement(old, sealed))
	return current, err
}

// replacement returns the change that stores sealed in place of old.
func (s *server) replacement(old, sealed []byte) change {
	return change{By: tenancy.By{TenantID: s.tenantID}, ToolID: s.toolID, record: record{s.binding, sealed}, Expected: digest(old)}
}
