package api

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/api/internal/impact"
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
	tenantID, err := c.administered()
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
	var update struct {
		tenancy.TenantUpdate
		TenantID string `json:"tenant_id"`
	}
	if err := c.object("tenant_update", &update); err != nil {
		return err
	}
	if err := c.ownTenant("tenant_update.tenant_id", update.TenantID); err != nil {
		return err
	}

	// The warning comes first, because retention may delete the runs at once.
	found := c.retentionWarnings(tenantID, "", update.RunRetentionMS.Value)
	t, index, err := c.s.o.Tenants.UpdateTenant(c.ctx(), c.actor(), tenantID, update.TenantUpdate)
	if err != nil {
		return err
	}
	if update.RunRetentionMS.Value != nil {
		found = append(found, c.impactWarnings(tenantID, (*impact.Checker).OfRetention)...)
	}

	c.edition(t.UpdatedAt)
	return c.result(index, nil, http.StatusOK, append([]member{{"tenant", t}}, warnings(found)...)...)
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
			members = append(members, warnings(found)...)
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
	var quotas tenancy.Quotas
	if err := c.object("quota_config", &quotas); err != nil {
		return err
	}
	t, index, err := c.s.o.Tenants.PutQuotas(c.ctx(), c.actor(), tenantID, quotas)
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
	members := append([]member{{"tenant_deletion", d}}, warnings(c.copyRemainsWarnings())...)
	return c.result(index, err, http.StatusAccepted, members...)
}

func (c *call) listTenantDeletions() error {
	return listSome(c, "tenant_deletions", func(ctx context.Context, r storage.Read, _, cursor string, limit int) ([]tenancy.Deletion, string, uint64, error) {
		return c.s.o.Tenants.ListDeletions(ctx, r, cursor, limit)
	})
}
