package postgres

import (
	"context"
	"slices"
	"time"
)

const (
	// deleteIn is how long a statement of a deletion may take. Its search uses no index, because one
	// would slow every copy.
	deleteIn = 10 * time.Minute
	// deleteBatch is how many runs one statement deletes.
	deleteBatch = 1000
)

// Selection names runs of a tenant whose rows are to be deleted, with those of the runs below them.
type Selection struct {
	TenantID string
	// RunIDs are selected in any case. The following fields select only runs that worked for Origin.
	RunIDs  []string
	Origin  string
	Claimed []string
	// UserHash selects a user's runs that were created until a time.
	UserHash string
	Until    time.Time
	// UserID and Domain select those runs if the table run_owners lacks them. Domain is the trust domain of
	// their principals, or "" for the tenant's own.
	UserID, Domain string
}

const (
	selectOwned = `
		SELECT unnest($3::text[])
		UNION SELECT run_id FROM agentos.run_owners
			WHERE cluster_id = ANY($1::text[]) AND tenant_id = $2 AND origin = $4
			AND (run_id = ANY($5::text[]) OR user_hash = $6 AND created_at <= $7::timestamptz)`
	selectByContent = `
		UNION SELECT run_id FROM agentos.run_content c JOIN agentos.runs r USING (cluster_id, tenant_id, run_id)
			WHERE cluster_id = ANY($1::text[]) AND tenant_id = $2 AND c.user_id = $8 AND r.created_at <= $7::timestamptz
			AND coalesce(substring(c.principal_id FROM '@([^@]*)$'), '') = $9
			AND NOT EXISTS (SELECT FROM agentos.run_owners o
				WHERE (o.cluster_id, o.tenant_id, o.run_id) = (c.cluster_id, c.tenant_id, c.run_id))`
	selectChildren = `
		UNION SELECT r.run_id FROM agentos.runs r JOIN selected s ON r.parent_run_id = s.run_id
			WHERE r.cluster_id = ANY($1::text[]) AND r.tenant_id = $2`
)

// Delete deletes the rows of runs that the store no longer has. Repeating it is harmless.
func (s *Sink) Delete(ctx context.Context, of Selection) error {
	// A batch that is under way may have read the runs before they were deleted. No later one can.
	s.copying.Lock()
	d := s.deleting
	s.copying.Unlock()

	clusterIDs, err := s.relatedClusters(ctx, d)
	if err != nil {
		return err
	}
	if clusterIDs == nil {
		clusterIDs = []string{s.o.ClusterID}
	}

	content, err := d.query(ctx, contentTable, "SELECT '' WHERE "+contentTable.lookup()+" IS NOT NULL")
	if err != nil {
		return err
	}
	hasContent := len(content) > 0

	search := selectOwned
	args := []any{clusterIDs, of.TenantID, of.RunIDs, of.Origin, of.Claimed, of.UserHash, *at(&of.Until)}
	if hasContent && of.UserID != "" {
		search += selectByContent
		args = append(args, storable(of.UserID), of.Domain)
	}

	// The newest come first, so that a run is deleted before the one through which it is found.
	search = "WITH RECURSIVE selected(run_id) AS (" + search + selectChildren + ") SELECT run_id FROM selected ORDER BY 1 DESC"
	found, err := d.query(ctx, ownersTable, search, args...)
	for batch := range slices.Chunk(slices.Concat(found...), deleteBatch) {
		if _, err := d.query(ctx, runsTable, deleteStatement(hasContent), clusterIDs, of.TenantID, batch); err != nil {
			return err
		}
	}
	return err
}

// deleteStatement returns one statement for all tables, so that no run loses only some of its rows.
func deleteStatement(hasContent bool) string {
	from := func(t *table) string {
		return "DELETE FROM agentos." + t.name + " WHERE cluster_id = ANY($1::text[]) AND tenant_id = $2 AND run_id = ANY($3::text[])"
	}

	with := "WITH events AS (" + from(eventsTable) + "), owners AS (" + from(ownersTable) + ")"
	if hasContent {
		with += ", content AS (" + from(contentTable) + ")"
	}
	return with + " " + from(runsTable)
}
