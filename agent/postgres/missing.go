package postgres

import (
	"context"
	"slices"

	"github.com/nexixai/agentos/agent/feed"
)

// Missing implements feed.Archive.
func (s *Sink) Missing(ctx context.Context, runs []feed.DeletedRun) ([]feed.DeletedRun, error) {
	clusterIDs, err := s.relatedClusters(ctx, s.runs)
	if err != nil {
		return nil, err
	}
	if clusterIDs == nil {
		clusterIDs = []string{s.o.ClusterID}
	}

	lacking := map[runKey]bool{}
	for t, required := range map[*table]func(feed.DeletedRun) bool{
		runsTable:    func(feed.DeletedRun) bool { return true },
		eventsTable:  func(run feed.DeletedRun) bool { return run.Events },
		contentTable: func(run feed.DeletedRun) bool { return run.Content },
	} {
		wanted := slices.DeleteFunc(slices.Clone(runs), func(run feed.DeletedRun) bool { return !required(run) })
		found, err := s.findIn(ctx, t, clusterIDs, wanted)
		if err != nil {
			return nil, err
		}

		for _, run := range wanted {
			if !found[keyOf(run)] {
				lacking[keyOf(run)] = true
			}
		}
	}

	missing := slices.DeleteFunc(slices.Clone(runs), func(run feed.DeletedRun) bool { return !lacking[keyOf(run)] })
	return missing, s.setEarlierRuns(ctx, clusterIDs, missing)
}

// setEarlierRuns sets the EarlierRunID of runs. Ids rise with the time, so the primary key finds them.
func (s *Sink) setEarlierRuns(ctx context.Context, clusterIDs []string, runs []feed.DeletedRun) error {
	if len(runs) == 0 {
		return nil
	}

	tenantIDs, runIDs := keyColumns(runs)
	rows, err := s.runs.query(ctx, runsTable, `
		SELECT wanted.tenant_id, wanted.run_id, max(earlier.run_id)
		FROM unnest($2::text[], $3::text[]) AS wanted(tenant_id, run_id), unnest($1::text[]) AS related(cluster_id),
			LATERAL (SELECT r.run_id FROM agentos.runs r
				WHERE (r.cluster_id, r.tenant_id) = (related.cluster_id, wanted.tenant_id) AND r.run_id < wanted.run_id
				ORDER BY r.run_id DESC LIMIT 1) AS earlier
		GROUP BY 1, 2`, clusterIDs, tenantIDs, runIDs)

	earlier := make(map[runKey]string, len(rows))
	for _, r := range rows {
		earlier[runKey{r[0], r[1]}] = r[2]
	}

	for i := range runs {
		runs[i].EarlierRunID = earlier[keyOf(runs[i])]
	}
	return err
}

func keyColumns(runs []feed.DeletedRun) (tenantIDs, runIDs []string) {
	for _, run := range runs {
		tenantIDs = append(tenantIDs, run.TenantID)
		runIDs = append(runIDs, run.RunID)
	}
	return tenantIDs, runIDs
}

func keyOf(run feed.DeletedRun) runKey { return runKey{run.TenantID, run.RunID} }

// findIn returns the runs of which a table has a row. The table need not exist.
func (s *Sink) findIn(ctx context.Context, t *table, clusterIDs []string, runs []feed.DeletedRun) (map[runKey]bool, error) {
	if len(runs) == 0 {
		return nil, nil
	}

	exists, err := s.runs.query(ctx, t, "SELECT '' WHERE "+t.lookup()+" IS NOT NULL")
	if err != nil || len(exists) == 0 {
		return nil, err
	}

	tenantIDs, runIDs := keyColumns(runs)
	rows, err := s.runs.query(ctx, t, `
		SELECT tenant_id, run_id FROM unnest($2::text[], $3::text[]) AS wanted(tenant_id, run_id)
		WHERE EXISTS (SELECT FROM agentos.`+t.name+` r
			WHERE r.cluster_id = ANY($1::text[]) AND (r.tenant_id, r.run_id) = (wanted.tenant_id, wanted.run_id))`,
		clusterIDs, tenantIDs, runIDs)

	found := make(map[runKey]bool, len(rows))
	for _, r := range rows {
		found[runKey{r[0], r[1]}] = true
	}
	return found, err
}
