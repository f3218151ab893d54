package api

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// administered returns the tenant that the path names, if the caller may administer it; any other is reported as not found.
func (c *call) administered() (string, error) {
	tenantID, err := c.ident("id")
	if err != nil {
		return "", err
	}
	return tenantID, c.auth.Administers(tenantID)
}

// viewed is administered for an operation that only reads.
func (c *call) viewed() (string, error) {
	tenantID, err := c.ident("id")
	if err != nil {
		return "", err
	}
	return tenantID, c.auth.Views(tenantID)
}

func (c *call) createTenant() error {
	var create tenancy.TenantCreate
	if err := c.object("tenant_create", &create); err != nil {
		return err
	}
	t, replayed, index, err := c.s.o.Tenants.CreateTenant(c.ctx(), c.actor(), create)
	return c.result(index, err, c.posted(replayed), member{"tenant", t})
}

func (c *call) listTenants() error {
	return listSome(c, "tenants", func(ctx context.Context, r storage.Read, _, cursor string, limit int) ([]tenancy.Tenant, string, uint64, error) {
		return c.s.o.Tenants.ListTenants(ctx, r, cursor, limit)
	})
}

func (c *call) readTenant() (*tenancy.Tenant, error) {
	tenantID, err := c.viewed()
	if err != nil {
		return nil, err
	}
	read, err := c.read()
	if err != nil {
		return nil, err
	}
	t, index, err := c.s.o.Tenants.ReadTenant(c.ctx(), read, tenantID)
	c.index = index
	return t, err
}

func (c *call) getTenant() error {
	t, err := c.readTenant()
	if err != nil {
		return err
	}
	c.edition(t.UpdatedAt)
	return c.reply(http.StatusOK, member{"tenant", t})
}

func (c *call) updateTenant() error {
	tenantID, err := c.administered()
	if err != nil {
		return err
	}
	sent, err := c.wrapped("tenant_update")
	if err != nil {
		return err
	}

	var update struct {
		tenancy.TenantUpdate
		TenantID string `json:"tenant_id"`
	}
	if err := c.part("tenant_update", sent, &update); err != nil {
		return err
	}
	if err := c.ownTenant("tenant_update.tenant_id", update.TenantID); err != nil {
		return err
	}

	var t *tenancy.Tenant
	var index uint64
	err = c.amend(func() (err error) {
		if err := c.completeTokenBudget(tenantID, sent, &update.Quotas); err != nil {
			return err
		}
		t, index, err = c.s.o.Tenants.UpdateTenant(c.ctx(), c.actor(), tenantID, update.TenantUpdate)
		return err
	})
	if err != nil {
		return err
	}

	var found []string
	if update.RunRetentionMS.Value != nil {
		found = c.impactWarnings(tenantID, (*impact.Checker).OfRetention)
	}

	c.edition(t.UpdatedAt)
	return c.result(index, nil, http.StatusOK, member{"tenant", t}, warnings(found))
}

// completeTokenBudget gives the token budget of a tenant's update the stored limits that it omits.
func (c *call) completeTokenBudget(tenantID string, sent json.RawMessage, u *tenancy.QuotasUpdate) error {
	if budget := u.Models.TokenBudget.Value; budget == nil || budget.Window == "" { // the update refuses the latter
		return nil
	}

	stored, err := c.storedQuotas(tenantID)
	if err != nil {
		return err
	}

	type withQuotas struct {
		Quotas tenancy.Quotas `json:"quotas"`
	}
	var completed withQuotas
	err = strictjson.Decode(withOmitted(sent, withQuotas{stored}), &completed)
	u.Models.TokenBudget.Value = completed.Quotas.Models.TokenBudget
	return err
}

// storedQuotas returns a tenant's quotas, and makes the call's write conditional on them.
func (c *call) storedQuotas(tenantID string) (tenancy.Quotas, error) {
	t, _, err := c.s.o.Tenants.ReadTenant(c.ctx(), latest(), tenantID)
	if err != nil {
		return tenancy.Quotas{}, err
	}

	c.basedOn(t.UpdatedAt)
	return t.Quotas, nil
}

// setTenantStatus returns a handler that sets a tenant's status.
func setTenantStatus(status tenancy.TenantStatus) func(*call) error {
	return func(c *call) error {
		tenantID, err := c.administered()
		if err != nil {
			return err
		}
		t, replayed, index, err := c.s.o.Tenants.SetTenantStatus(c.ctx(), c.actor(), tenantID, status)
		members := []member{{"tenant", t}}
		if err == nil && status == tenancy.Active {
			found := c.s.o.Schedules.DisabledWarnings(c.ctx(), storage.Read{MinIndex: index}, tenantID)
			members = append(members, warnings(found))
		}
		return c.result(index, err, c.replayed(replayed), members...)
	}
}

func (c *call) getQuotas() error {
	t, err := c.readTenant()
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, member{"quota_config", t.Quotas})
}

func (c *call) putQuotas() error {
	tenantID, err := c.administered()
	if err != nil {
		return err
	}
	sent, err := c.wrapped("quota_config")
	if err != nil {
		return err
	}

	var named tenancy.Quotas
	if err := c.part("quota_config", sent, &named); err != nil {
		return err
	}
	if budget := named.Models.TokenBudget; budget != nil && budget.Window == "" {
		return fault.Invalid("quota_config.models.token_budget.window", "window must be minute, hour, day or month.")
	}

	var t *tenancy.Tenant
	var index uint64
	err = c.amend(func() error {
		stored, err := c.storedQuotas(tenantID)
		if err != nil {
			return err
		}

		var quotas tenancy.Quotas
		if err := c.part("quota_config", withOmitted(sent, stored), &quotas); err != nil {
			return err
		}
		t, index, err = c.s.o.Tenants.PutQuotas(c.ctx(), c.actor(), tenantID, quotas)
		return err
	})
	if err != nil {
		return err
	}

	c.edition(t.UpdatedAt)
	return c.result(index, nil, http.StatusOK, member{"quota_config", t.Quotas})
}

func (c *call) deleteTenant() error {
	tenantID, err := c.administered()
	if err != nil {
		return err
	}

	erase, err := c.flag("erase")
	if err != nil {
		return err
	}
	begin := c.s.o.Tenants.DeleteTenant
	if erase {
		begin = c.s.o.Tenants.EraseTenant
	}

	d, index, err := begin(c.ctx(), c.actor(), tenantID)
	return c.result(index, err, http.StatusAccepted, member{"tenant_deletion", d}, warnings(c.copyRemainsWarnings()))
}

func (c *call) listTenantDeletions() error {
	return listSome(c, "tenant_deletions", func(ctx context.Context, r storage.Read, _, cursor string, limit int) ([]tenancy.Deletion, string, uint64, error) {
		return c.s.o.Tenants.ListDeletions(ctx, r, cursor, limit)
	})
}
