package postgres

import (
	"context"
	"errors"
	"strconv"

	"github.com/jackc/pgx/v5"
)

// checkpointSource names the checkpoint's row in the table positions.
const checkpointSource = "runs"

var errLostRuns = errors.New("the database has lost runs that it had accepted")

// Checkpoint implements feed.Archive.
func (s *Sink) Checkpoint(ctx context.Context) (int64, error) {
	sql := "SELECT position::text FROM agentos.positions WHERE cluster_id = $1 AND source = $2" + s.runs.ifTablesExist()
	found, err := s.runs.query(ctx, positionsTable, sql, s.o.ClusterID, checkpointSource)
	if err != nil {
		return 0, err
	}

	if len(found) == 0 {
		s.runs.close() // the next connection creates a table that is missing
		return 0, nil
	}
	return strconv.ParseInt(found[0][0], 10, 64)
}

// ifTablesExist returns further conditions of a query, which hold while no table of runs has been dropped.
func (d *database) ifTablesExist() (conditions string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, t := range d.tables {
		if t.sources == checkpointSource {
			conditions += " AND " + t.lookup() + " IS NOT NULL"
		}
	}
	return conditions
}

// PutCheckpoint implements feed.Archive.
func (s *Sink) PutCheckpoint(ctx context.Context, checkpoint int64) error {
	s.related.Store(nil) // a new database also lacks the link to the former cluster
	return s.runs.insert(ctx, []row{s.positionRow(checkpointSource, checkpoint)})
}

// advance raises the checkpoint within a transaction of a batch, and returns the new value. A pooler
// can hide a failover between two transactions, so each transaction checks for its predecessor.
func (d *database) advance(ctx context.Context, tx pgx.Tx) (reached int64, err error) {
	if d.checkpoint == 0 {
		return 0, nil
	}
	err = tx.QueryRow(ctx, `UPDATE agentos.positions SET position = position + 1
		WHERE cluster_id = $1 AND source = $2 AND position >= $3 RETURNING position`,
		d.clusterID, checkpointSource, d.checkpoint).Scan(&reached)
	if errors.Is(err, pgx.ErrNoRows) {
		return 0, errLostRuns
	}
	return reached, err
}

// advanceSimulated is advance for a Server. It also updates d.checkpoint.
func (d *database) advanceSimulated() error {
	if d.checkpoint == 0 {
		return nil
	}
	found, err := d.server.Query(positionsTable.name, []any{d.clusterID, checkpointSource})
	if err != nil {
		return err
	}
	var stored int64
	if len(found) > 0 {
		stored, _ = strconv.ParseInt(found[0][0], 10, 64) // the column is a bigint
	}
	if stored < d.checkpoint {
		return errLostRuns
	}

	d.checkpoint = stored + 1
	return d.server.Insert(positionsTable.name, []*string{&d.clusterID, text(checkpointSource), number(d.checkpoint)})
}

func (s *Sink) positionRow(source string, position int64) row {
	return row{table: positionsTable, values: []*string{&s.o.ClusterID, &source, number(position)}}
}
