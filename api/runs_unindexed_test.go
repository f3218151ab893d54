package api_test

import (
	"net/url"
	"slices"
	"testing"

	"github.com/nexixai/agentos/tenancy"
)

// The filter by principal finds the runs that are older than its index, on pages of any size.
func TestListRuns_UnindexedPrincipal(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)

	wantRuns := func(principalID string, want []string) {
		t.Helper()
		for _, limit := range []string{"1", "50"} {
			got := w.listRunIDs(key, url.Values{"principal_id": {principalID}, "limit": {limit}})
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Errorf("%s on pages of %s: got %v, want %v", principalID, limit, got, want)
			}
		}
	}

	runIDs := []string{w.create("one"), w.create("two")}
	for _, prefix := range []string{"tenant/tnt_a/run-principal/", "tenant/tnt_a/run-unindexed"} {
		_, _, err := w.deletePrefix.Do(t.Context(), w.store, "", prefix)
		w.must(err)
	}
	wantRuns("usr_root", runIDs)
	wantRuns("usr_other", nil)

	// The index begins with the next run.
	runIDs = append(runIDs, w.create("three"), w.create("four"))
	wantRuns("usr_root", runIDs)
	wantRuns("usr_other", nil)
}

// listRunIDs returns the ids of the runs on all pages of a list.
func (w *world) listRunIDs(key string, query url.Values) (runIDs []string) {
	w.t.Helper()
	for {
		page := w.want(200, request{method: "GET", path: "/v1/runs?" + query.Encode(), key: key}).body
		for _, listed := range page["runs"].([]any) {
			runIDs = append(runIDs, listed.(map[string]any)["run_id"].(string))
		}

		cursor, _ := page["next_cursor"].(string)
		if cursor == "" {
			return runIDs
		}
		query.Set("cursor", cursor)
	}
}
