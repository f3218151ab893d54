package admin

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/nexixai/agentos/api/internal/impact"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// administered returns the tenant that the path names, if the caller may administer that tenant.
// Any other tenant is reported as not found.
func (h Handler) administered() (string, error) {
	tenantID, err := h.PathID("id")
	if err != nil {
		return "", err
	}
	return tenantID, h.Auth.Administers(tenantID)
}

// viewed is like administered, for an operation that only reads.
func (h Handler) viewed() (string, error) {
	tenantID, err := h.PathID("id")
	if err != nil {
		return "", err
	}
	return tenantID, h.Auth.Views(tenantID)
}

// CreateTenant creates the tenant that the body describes.
func (h Handler) CreateTenant() error {
	var create tenancy.TenantCreate
	if err := h.DecodeObject("tenant_create", &create); err != nil {
		return err
	}
	t, replayed, index, err := h.services.Tenants.CreateTenant(h.Context(), h.Actor(), create)
	return h.Result(index, err, h.Posted(replayed), reply.Of("tenant", t))
}

// ListTenants responds with one page of the cluster's tenants.
func (h Handler) ListTenants() error {
	list := func(
		ctx context.Context, r storage.Read, _, cursor string, limit int,
	) ([]tenancy.Tenant, string, uint64, error) {
		return h.services.Tenants.ListTenants(ctx, r, cursor, limit)
	}
	return request.ListPage(h.Call, "tenants", list)
}

func (h Handler) readTenant() (*tenancy.Tenant, error) {
	tenantID, err := h.viewed()
	if err != nil {
		return nil, err
	}
	read, err := h.ReadOptions()
	if err != nil {
		return nil, err
	}
	t, index, err := h.services.Tenants.ReadTenant(h.Context(), read, tenantID)
	h.Index = index
	return t, err
}

// GetTenant responds with the tenant that the path names.
func (h Handler) GetTenant() error {
	t, err := h.readTenant()
	if err != nil {
		return err
	}
	h.SetEdition(t.UpdatedAt)
	return h.Reply(http.StatusOK, reply.Of("tenant", t))
}

// UpdateTenant changes the settings of a tenant that the body names, and keeps the other settings.
func (h Handler) UpdateTenant() error {
	tenantID, err := h.administered()
	if err != nil {
		return err
	}
	sent, err := h.RawObject("tenant_update")
	if err != nil {
		return err
	}

	var update struct {
		tenancy.TenantUpdate
		TenantID string `json:"tenant_id"`
	}
	if err := h.DecodePart("tenant_update", sent, &update); err != nil {
		return err
	}
	if err := h.CheckOwnTenant("tenant_update.tenant_id", update.TenantID); err != nil {
		return err
	}

	var t *tenancy.Tenant
	var index uint64
	err = h.Amend(func() (err error) {
		if err := h.completeTokenBudget(tenantID, sent, &update.Quotas); err != nil {
			return err
		}
		t, index, err = h.services.Tenants.UpdateTenant(h.Context(), h.Actor(), tenantID, update.TenantUpdate)
		return err
	})
	if err != nil {
		return err
	}

	var found []string
	if update.RunRetentionMS.Value != nil {
		found = h.warnings().OfImpact(tenantID, (*impact.Checker).OfRetention)
	}

	h.SetEdition(t.UpdatedAt)
	return h.Result(index, nil, http.StatusOK, reply.Of("tenant", t), reply.Warnings(found))
}

// completeTokenBudget gives the token budget of a tenant's update the stored limits that the budget
// omits.
func (h Handler) completeTokenBudget(tenantID string, sent json.RawMessage, u *tenancy.QuotasUpdate) error {
	// The update refuses a budget without a window.
	if budget := u.Models.TokenBudget.Value; budget == nil || budget.Window == "" {
		return nil
	}

	stored, err := h.storedQuotas(tenantID)
	if err != nil {
		return err
	}

	type withQuotas struct {
		Quotas tenancy.Quotas `json:"quotas"`
	}
	var completed withQuotas
	err = strictjson.Decode(request.WithOmitted(sent, withQuotas{stored}), &completed)
	u.Models.TokenBudget.Value = completed.Quotas.Models.TokenBudget
	return err
}

// storedQuotas returns a tenant's quotas, and makes the call's write conditional on them.
func (h Handler) storedQuotas(tenantID string) (tenancy.Quotas, error) {
	t, _, err := h.services.Tenants.ReadTenant(h.Context(), request.Latest(), tenantID)
	if err != nil {
		return tenancy.Quotas{}, err
	}

	h.BasedOn(t.UpdatedAt)
	return t.Quotas, nil
}

// SetTenantStatus returns a handler that sets a tenant's status.
func SetTenantStatus(status tenancy.TenantStatus) func(Handler) error {
	return func(h Handler) error {
		tenantID, err := h.administered()
		if err != nil {
			return err
		}
		t, replayed, index, err := h.services.Tenants.SetTenantStatus(h.Context(), h.Actor(), tenantID, status)
		fields := []reply.Field{reply.Of("tenant", t)}
		if err == nil && status == tenancy.Active {
			found := h.services.Schedules.DisabledWarnings(h.Context(), storage.Read{MinIndex: index}, tenantID)
			fields = append(fields, reply.Warnings(found))
		}
		return h.Result(index, err, h.Replayed(replayed), fields...)
	}
}

// GetQuotas responds with a tenant's quotas.
func (h Handler) GetQuotas() error {
	t, err := h.readTenant()
	if err != nil {
		return err
	}
	return h.Reply(http.StatusOK, reply.Of("quota_config", t.Quotas))
}

// PutQuotas sets a tenant's quotas, and keeps the stored limits that the body omits.
func (h Handler) PutQuotas() error {
	tenantID, err := h.administered()
	if err != nil {
		return err
	}
	sent, err := h.RawObject("quota_config")
	if err != nil {
		return err
	}

	var named tenancy.Quotas
	if err := h.DecodePart("quota_config", sent, &named); err != nil {
		return err
	}
	if budget := named.Models.TokenBudget; budget != nil && budget.Window == "" {
		return fault.Invalid("quota_config.models.token_budget.window", "window must be minute, hour, day or month.")
	}

	var t *tenancy.Tenant
	var index uint64
	err = h.Amend(func() error {
		stored, err := h.storedQuotas(tenantID)
		if err != nil {
			return err
		}

		var quotas tenancy.Quotas
		if err := h.DecodePart("quota_config", request.WithOmitted(sent, stored), &quotas); err != nil {
			return err
		}
		t, index, err = h.services.Tenants.PutQuotas(h.Context(), h.Actor(), tenantID, quotas)
		return err
	})
	if err != nil {
		return err
	}

	h.SetEdition(t.UpdatedAt)
	return h.Result(index, nil, http.StatusOK, reply.Of("quota_config", t.Quotas))
}

// DeleteTenant begins to delete or erase a tenant, and doesn't wait for the deletion to finish.
func (h Handler) DeleteTenant() error {
	tenantID, err := h.administered()
	if err != nil {
		return err
	}

	erase, err := h.Flag("erase")
	if err != nil {
		return err
	}
	begin := h.services.Tenants.DeleteTenant
	if erase {
		begin = h.services.Tenants.EraseTenant
	}

	d, index, err := begin(h.Context(), h.Actor(), tenantID)
	return h.Result(index, err, http.StatusAccepted,
		reply.Of("tenant_deletion", d), reply.Warnings(h.copyRemainsWarnings()))
}

// ListTenantDeletions responds with one page of the deletions of tenants.
func (h Handler) ListTenantDeletions() error {
	list := func(
		ctx context.Context, r storage.Read, _, cursor string, limit int,
	) ([]tenancy.Deletion, string, uint64, error) {
		return h.services.Tenants.ListDeletions(ctx, r, cursor, limit)
	}
	return request.ListPage(h.Call, "tenant_deletions", list)
}
