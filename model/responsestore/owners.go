package responsestore

import (
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// ownerKey returns the key of a response in the index by Response.Owners. Its value is the Unix
// millisecond in which the response was stored, or empty if that is unknown.
func ownerKey(tenantID, owner, responseID string) string {
	return tenancy.TenantKey(tenantID, "response-owner", owner, responseID)
}

// IndexByPrincipal makes the principal the owner of a stored response that has none.
func IndexByPrincipal(tx storage.Tx, t *tenancy.Tenant, key string, stored []byte) error {
	var r record
	if json.Unmarshal(stored, &r) != nil || len(r.Owners) > 0 {
		return nil
	}

	r.Owners = []string{t.UserHash("", r.PrincipalID)}
	tx.Set(ownerKey(t.ID, r.Owners[0], r.ID), nil)
	return jsonkv.Set(tx, key, &r)
}

// Owned returns the ids of an owner's responses that were stored until a time.
func Owned(r storage.Reader, tenantID, owner string, until time.Time) (responseIDs []string, err error) {
	prefix := ownerKey(tenantID, owner, "")
	err = r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
		if ms, _ := strconv.ParseInt(string(value), 10, 64); ms <= until.UnixMilli() {
			responseIDs = append(responseIDs, strings.Clone(key[len(prefix):]))
		}
		return true
	})
	return responseIDs, err
}

// DeleteOwned deletes up to limit of the responses that Owned returns, within another command. A very
// long response takes several calls, until which it stays in the index.
func DeleteOwned(tx storage.Tx, tenantID, owner string, until time.Time, limit int) error {
	responseIDs, err := Owned(tx, tenantID, owner, until)
	if err != nil {
		return err
	}

	c := Commands{table: newTable()}
	budget := releaseChunks
	for _, responseID := range responseIDs[:min(len(responseIDs), limit)] {
		r, err := c.find(tx, tenantID, responseID)
		if r != nil {
			err = c.discard(tx, r, &budget)
		} else { // an earlier release has deleted it
			tx.Delete(ownerKey(tenantID, owner, responseID))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
