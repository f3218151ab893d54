package postgres

import (
	"context"
	"errors"
	"strconv"
)

// checkpointSource names the checkpoint's row in the table positions.
const checkpointSource = "runs"

// Checkpoint implements feed.Archive.
func (s *Sink) Checkpoint(ctx context.Context) (int64, error) {
	found, err := s.runs.query(ctx, positionsTable,
		"SELECT position::text FROM agentos.positions WHERE cluster_id = $1 AND source = $2", s.o.ClusterID, checkpointSource)
	if err != nil || len(found) == 0 {
		return 0, err
	}
	return strconv.ParseInt(found[0][0], 10, 64)
}

// PutCheckpoint implements feed.Archive.
func (s *Sink) PutCheckpoint(ctx context.Context, previous, next int64) error {
	stored, err := s.Checkpoint(ctx)
	if err != nil {
		return err
	}
	if stored < previous {
		return errors.New("the database has lost runs that it had accepted")
	}
	if previous == 0 { // a new database also lacks the link to the former cluster
		s.related.Store(nil)
	}
	return s.runs.insert(ctx, []row{s.positionRow(checkpointSource, next)})
}

func (s *Sink) positionRow(source string, position int64) row {
	return row{table: positionsTable, values: []*string{&s.o.ClusterID, &source, number(position)}}
}
