package agent

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// CheckAgent validates a as PutAgent does, and changes it to the form in which it would be stored.
func (c *Catalog) CheckAgent(ctx context.Context, by tenancy.Actor, a *Agent) (err error) {
	if err := by.CheckTenant("tenant_id", a.TenantID); err != nil {
		return err
	}
	a.TenantID = by.Auth.TenantID
	if err := a.normalize(); err != nil {
		return err
	}

	if a.InputSchema, err = compactSchema("input", "agent.input_schema", a.InputSchema, c.schemas); err != nil {
		return err
	}
	a.OutputSchema, err = OutputSchema("agent.output_schema", a.OutputSchema, c.schemas)
	return err
}

// checkTool validates t and changes it to its stored form, except for what its server has to say.
func (c *Catalog) checkTool(ctx context.Context, by tenancy.Actor, t *Tool) (err error) {
	if err := by.CheckTenant("tenant_id", t.TenantID); err != nil {
		return err
	}
	t.TenantID = by.Auth.TenantID
	t.SealedSecrets = nil
	t.OAuthBinding = ""
	t.IgnoresOAuth = false

	if err := c.readOnly(t.ID); err != nil {
		return err
	}
	if err := t.normalize(c.kinds); err != nil {
		return err
	}
	if c.check != nil {
		if err := c.check(t); err != nil {
			return err
		}
	}
	if err := c.checkConfinedFiles(ctx, t); err != nil {
		return err
	}
	t.Offers, t.LeftOut, t.Card, t.Server = nil, nil, nil, ""
	if t.isREST(c.kinds) && c.offers != nil { // its tools follow from its config
		if t.Offers, _, err = c.offers(ctx, t); err != nil {
			return err
		}
	}
	if err := cmp.Or(t.checkSeparateApprover(), t.checkAutoApprove(), t.checkApprovalNames()); err != nil {
		return err
	}

	ownA2A := t.Kind == KindA2A && !t.isA2A(c.kinds) // the program's kind gives oauth its own meaning
	if c.prepare == nil || ownA2A {
		return nil
	}
	return c.prepare(ctx, t)
}

// checkConfinedFiles refuses files_within_organization while a member would ignore the field.
func (c *Catalog) checkConfinedFiles(ctx context.Context, t *Tool) error {
	var config struct {
		Confined bool `json:"files_within_organization"`
	}
	if t.Kind != KindAgent || json.Unmarshal(t.Config, &config) != nil || !config.Confined {
		return nil
	}

	return c.store.View(ctx, storage.Read{}, func(s storage.Snapshot) error {
		return feature.TargetProtections.Require(s)
	})
}

// inEffect returns a copy of a stored tool as a put would have to define it to change nothing.
func (c *Catalog) inEffect(stored *Tool) *Tool {
	t := *OpenTool(c.seal, stored)
	t.Config = EffectiveConfig(&t)
	t.SealedSecrets = nil // if this node can't open them, they count as changed
	t.OAuthBinding = ""
	t.IgnoresOAuth = false
	return &t
}

// PlanTool validates t as PutTool does, but contacts no server. It returns the stored tool, or nil,
// and what would replace it. Both have their secrets in the clear, so that they can be compared.
// The names of the tool with the id replaced, which may be "", count as free.
func (c *Catalog) PlanTool(
	ctx context.Context, by tenancy.Actor, read storage.Read, t Tool, replaced string,
) (before, after *Tool, err error) {
	if err := c.keepURL(ctx, &by, &t); err != nil {
		return nil, nil, err
	}
	if err := c.checkTool(ctx, by, &t); err != nil {
		return nil, nil, err
	}
	if err := c.checkNames(&t); err != nil {
		return nil, nil, err
	}
	err = c.store.View(ctx, read, func(s storage.Snapshot) error {
		if err := checkNameFree(s, &t, t.Name); err != nil && fault.Of(err).Details["used_by"] != replaced {
			return err
		}
		stored, err := c.commands.Tool(s, t.TenantID, t.ID)
		if err == nil {
			before = c.inEffect(stored)
		} else if fault.Is(err, fault.NotFound) {
			return nil
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	if before != nil && before.Card != nil && t.Description == "" && before.Description == before.Card.summary() {
		t.Description = before.Description // a put takes it from the card again
	}
	for _, one := range []*Tool{before, &t} {
		if one != nil && c.unseal != nil {
			c.unseal(one)
		}
	}
	return before, &t, nil
}
