package api_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// deletedMeanwhile deletes a tenant when an export has begun to read it.
type deletedMeanwhile struct {
	api.Tenants
	t *testing.T
}

func (d deletedMeanwhile) Export(ctx context.Context, r storage.Read, tenantID string, w io.Writer) error {
	return d.Tenants.Export(ctx, r, tenantID, writerFunc(func(p []byte) (int, error) {
		d.delete(ctx, tenantID)
		return w.Write(p)
	}))
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func (d deletedMeanwhile) delete(ctx context.Context, tenantID string) {
	if _, _, _, err := d.SetTenantStatus(ctx, actor("tnt_a"), tenantID, tenancy.Disabled); err != nil {
		d.t.Error(err)
	}
	if _, _, err := d.DeleteTenant(ctx, actor("tnt_a"), tenantID); err != nil {
		d.t.Error(err)
	}
}

// An export never looks complete when the tenant was deleted while it was read, and it says why.
//
// Requirements: T8.
func TestServer_ExportOfDeletedTenant(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(o *api.Options) { o.Tenants = deletedMeanwhile{Tenants: o.Tenants, t: t} })
	root, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
	q := request{method: "GET", path: "/v1/admin/tenants/tnt_b/export", key: root}
	raw := string(w.do(q).raw)
	lines := strings.Split(strings.TrimSpace(raw), "\n")
	if last := lines[len(lines)-1]; strings.Contains(raw, `"audit_head"`) || !strings.HasPrefix(last, `{"error":{"code":"conflict"`) {
		t.Errorf("the export ends with %s", last)
	}
	w.refuse(409, "conflict", q)
}
