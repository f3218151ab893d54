package postgres

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/tenancy/audit"
)

// A restored cluster has a new id, but much of its history is in the database under former ids. This
// file keeps that history from being written twice. Only related clusters are compared, because a
// forwarded run has the same id in both cells that share a database.

// formerSource begins the source of a row in positions that links a cluster to its former id.
const formerSource = "former/"

// relatedClusters returns this cluster's id, followed by the ids that restores link it to. It returns
// nil for a cluster that was never restored.
func (s *Sink) relatedClusters(ctx context.Context, d *database) ([]string, error) {
	if s.o.FormerClusterID == nil {
		return nil, nil
	}
	if known := s.related.Load(); known != nil {
		return *known, nil
	}
	former, err := s.o.FormerClusterID(ctx)
	if err != nil || former == "" {
		return nil, err
	}

	if err := d.insert(ctx, []row{s.positionRow(formerSource+former, 0)}); err != nil {
		return nil, err
	}
	links, err := d.query(ctx, positionsTable, "SELECT cluster_id, source FROM agentos.positions WHERE source LIKE $1", formerSource+"%")
	if err != nil {
		return nil, err
	}

	neighbours := map[string][]string{}
	for _, link := range links {
		restored, original := link[0], strings.TrimPrefix(link[1], formerSource)
		neighbours[restored] = append(neighbours[restored], original)
		neighbours[original] = append(neighbours[original], restored)
	}
	related := []string{s.o.ClusterID}
	for i := 0; i < len(related); i++ {
		for _, clusterID := range neighbours[related[i]] {
			if !slices.Contains(related, clusterID) {
				related = append(related, clusterID)
			}
		}
	}
	s.related.Store(&related)
	return related, nil
}

// placeRuns gives each run the cluster id under which the database has the beginning of its journal. A
// run that took another course after the backup keeps the new id, so that neither course is lost.
func (s *Sink) placeRuns(ctx context.Context, batch []runCopy) error {
	related, err := s.relatedClusters(ctx, s.runs)
	if err != nil || related == nil || len(batch) == 0 {
		return err
	}

	var tenantIDs, runIDs []string
	byKey := make(map[runKey]*runCopy, len(batch))
	for i := range batch {
		r := batch[i].Run
		tenantIDs = append(tenantIDs, r.TenantID)
		runIDs = append(runIDs, r.ID)
		byKey[runKey{r.TenantID, r.ID}] = &batch[i]
	}

	// This cluster's own row comes last, and so wins.
	found, err := s.runs.query(ctx, runsTable, `
		SELECT r.cluster_id, r.tenant_id, r.run_id, r.last_sequence::text,
			coalesce(substring(e.event::text FROM '"event_id":"([^"]*)"'), ''), coalesce(e.type, '')
		FROM unnest($2::text[], $3::text[]) AS wanted(tenant_id, run_id)
		JOIN agentos.runs r ON r.cluster_id = ANY($1::text[]) AND (r.tenant_id, r.run_id) = (wanted.tenant_id, wanted.run_id)
		LEFT JOIN agentos.events e ON (e.cluster_id, e.tenant_id, e.run_id, e.sequence, e.run_created_at) =
			(r.cluster_id, r.tenant_id, r.run_id, r.last_sequence, r.created_at)
		ORDER BY r.cluster_id = $4, r.last_sequence`, related, tenantIDs, runIDs, s.o.ClusterID)
	for _, f := range found {
		if c := byKey[runKey{f[1], f[2]}]; c != nil && c.continues(f[3], f[4], f[5]) {
			c.clusterID = f[0]
		}
	}
	return err
}

// continues reports whether the run's journal has the event with which a copy in the database ends.
// eventID is empty if that event was refused, or its partition dropped.
func (c *runCopy) continues(sequence, eventID, eventType string) bool {
	n, err := strconv.Atoi(sequence)
	if err != nil || n < 1 || n > len(c.Events) {
		return false
	}
	v, _ := event.ScanOwn(c.Events[n-1]) // a damaged event matches nothing
	same := string(v.ID) == eventID && string(v.Type) == eventType
	return same || eventID == ""
}

// withoutCopiedAudit returns the records, which are consecutive, that no related cluster has copied.
func (s *Sink) withoutCopiedAudit(ctx context.Context, tenantID string, records []audit.Record) ([]audit.Record, error) {
	related, err := s.relatedClusters(ctx, s.other)
	if err != nil || related == nil {
		return records, err
	}

	found, err := s.other.query(ctx, auditTable, `
		SELECT coalesce(substring(record::text FROM '"hash":"([^"]*)"}$'), '') FROM agentos.audit
		WHERE cluster_id = ANY($1::text[]) AND tenant_id = $2 AND sequence BETWEEN $3 AND $4`,
		related, tenantID, int64(records[0].Sequence), int64(records[len(records)-1].Sequence))
	copied := make(map[string]bool, len(found))
	for _, f := range found {
		copied[f[0]] = true
	}
	return slices.DeleteFunc(records, func(r audit.Record) bool { return copied[r.Hash] }), err
}

// placeUsage gives each sum the cluster id under which the database has it. It leaves out a sum that
// is higher there, because that sum includes calls which were made after the backup.
func (s *Sink) placeUsage(ctx context.Context, tenantID, firstDay string, rows []row) ([]row, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	related, err := s.relatedClusters(ctx, s.other)
	if err != nil || related == nil {
		return rows, err
	}

	found, err := s.other.query(ctx, usageTable, `
		SELECT to_char(day, 'YYYY-MM-DD'), principal_id, agent_id, model, operation, cluster_id, requests::text
		FROM agentos.usage WHERE cluster_id = ANY($1::text[]) AND tenant_id = $2 AND day >= $3::date
		ORDER BY cluster_id = $4, usage.requests`, related, tenantID, firstDay, s.o.ClusterID)
	if err != nil {
		return nil, err
	}
	type group [5]string
	type sum struct {
		clusterID string
		requests  int64
	}
	sums := make(map[group]sum, len(found))
	for _, f := range found {
		requests, _ := strconv.ParseInt(f[6], 10, 64) // the column is a bigint
		sums[group(f)] = sum{f[5], requests}
	}

	var placed []row
	for _, r := range rows {
		v := r.values
		stored, ok := sums[group{*v[2], *v[3], *v[4], *v[5], *v[6]}]
		if ok {
			v[0] = &stored.clusterID
		}
		if requests, _ := strconv.ParseInt(*v[7], 10, 64); requests >= stored.requests {
			placed = append(placed, r)
		}
	}
	return placed, nil
}
