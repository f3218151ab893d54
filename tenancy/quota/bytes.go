package quota

import (
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// maxFileBytes is the name of the limit on what files take.
const maxFileBytes = "max_file_bytes"

// TakeFileBytes counts n more bytes of the tenant's files, or returns fault.QuotaExceeded.
func TakeFileBytes(tx storage.Tx, t *tenancy.Tenant, n int64) error {
	used, err := FileBytes(tx, t.ID)
	if err != nil {
		return err
	}
	if most := t.Quotas.Storage.MaxFileBytes; most != nil && used+n > *most {
		return fault.New(fault.QuotaExceeded,
			"The file would exceed the tenant's quota max_file_bytes: %d of %d bytes are used, and at least %d more are "+
				"needed. Delete files, or ask the operator to raise the quota.", used, *most, n).
			With("quota", maxFileBytes).With("tenant_id", t.ID).With("limit", *most).With("used", used).
			With("reserved", 0).With("window", nil).With("resets_at", nil)
	}
	writeNumbers(tx, fileBytesKey(t.ID), used+n)
	return nil
}

// ReturnFileBytes counts n bytes less, of a file that is gone.
func ReturnFileBytes(tx storage.Tx, tenantID string, n int64) error {
	used, err := FileBytes(tx, tenantID)
	if err == nil {
		writeNumbers(tx, fileBytesKey(tenantID), max(used-n, 0))
	}
	return err
}

func fileBytesKey(tenantID string) string { return tenancy.TenantKey(tenantID, "quota", "files") }

// FileBytes returns how many bytes the tenant's files count, including those that are being uploaded.
func FileBytes(r storage.Reader, tenantID string) (int64, error) {
	var n int64
	_, err := readNumbers(r, fileBytesKey(tenantID), &n)
	return n, err
}

// TakeResponseBytes counts n more bytes of the tenant's stored responses, or returns
// fault.QuotaExceeded. They have the same limit as files, but a counter of their own: most clients
// store responses by default, which must not make uploads fail.
func TakeResponseBytes(tx storage.Tx, t *tenancy.Tenant, n int64) error {
	used, err := ResponseBytes(tx, t.ID)
	if err != nil {
		return err
	}
	if most := t.Quotas.Storage.MaxFileBytes; most != nil && used+n > *most {
		return fault.New(fault.QuotaExceeded,
			"Storing the model response would exceed the tenant's storage quota: %d of %d bytes are used (%s), and at least "+
				"%d more are needed. Delete stored responses, or ask the operator to raise the quota.", used, *most, maxFileBytes, n).
			With("quota", maxFileBytes).With("tenant_id", t.ID).With("limit", *most).With("used", used).
			With("reserved", 0).With("window", nil).With("resets_at", nil)
	}
	writeNumbers(tx, responseBytesKey(t.ID), used+n)
	return nil
}

// ReturnResponseBytes counts n bytes less, of responses that were deleted.
func ReturnResponseBytes(tx storage.Tx, tenantID string, n int64) error {
	used, err := ResponseBytes(tx, tenantID)
	if err == nil {
		writeNumbers(tx, responseBytesKey(tenantID), max(used-n, 0))
	}
	return err
}

// ResponseBytes returns how many bytes the tenant's stored responses count.
func ResponseBytes(r storage.Reader, tenantID string) (int64, error) {
	var n int64
	_, err := readNumbers(r, responseBytesKey(tenantID), &n)
	return n, err
}

func responseBytesKey(tenantID string) string {
	return tenancy.TenantKey(tenantID, "quota", "responses")
}
