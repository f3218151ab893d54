package oidc_test

import (
	"testing"

	"github.com/nexixai/agentos/storage"
)

// An unreadable issuer doesn't keep others from being put or listed, and can be deleted.
func TestIssuers_Unreadable(t *testing.T) {
	w := newWorld(t)
	_, _, err := w.damage.Do(t.Context(), w.store, "", "issuers/damaged")
	w.ok(err)
	w.trust("work", admins)
	if all, _, err := w.issuers.List(t.Context(), storage.Read{}); err != nil || len(all) != 1 || all[0].ID != "work" {
		t.Errorf("listed %+v, %v", all, err)
	}
	_, err = w.issuers.Delete(t.Context(), w.admin, "damaged")
	w.ok(err)
}
