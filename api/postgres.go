package api

import (
	"net/http"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// retryPostgresCopy has the runs that the database refused copied again.
func (c *call) retryPostgresCopy() error { return c.resolveRefusals(feed.Resolution{}) }

// releasePostgresCopy lets retention delete runs that the database lacks.
func (c *call) releasePostgresCopy() error {
	var in struct {
		Runs  string `json:"runs"`
		RunID string `json:"run_id"`
	}
	if err := c.optionalBody(&in); err != nil {
		return err
	}
	if in.Runs != "refused" && in.Runs != "uncopied" && in.Runs != "missing" {
		return fault.Invalid("runs", "runs must be refused, uncopied or missing.")
	}
	if in.Runs != "refused" && in.RunID != "" {
		return fault.Invalid("run_id", "run_id must be omitted if runs is %s.", in.Runs)
	}

	if in.Runs == "missing" {
		index, err := c.s.o.Feed.DismissMissing(c.ctx(), c.actor())
		return c.result(index, err, http.StatusOK, member{"refused_runs", 0})
	}

	r := feed.Resolution{Release: true, RunID: in.RunID, Uncopied: in.Runs == "uncopied"}
	if r.RunID != "" {
		if err := validID("run_id", r.RunID); err != nil {
			return err
		}
	}
	return c.resolveRefusals(r)
}

func (c *call) resolveRefusals(r feed.Resolution) error {
	runs, index, err := c.s.o.Feed.Resolve(c.ctx(), c.actor(), r)
	return c.result(index, err, http.StatusOK, member{"refused_runs", runs})
}

// copyRemainsWarnings says that a deletion doesn't reach the database, if the cluster has a database.
func (c *call) copyRemainsWarnings() []string {
	var connected bool
	_ = c.s.o.Store.View(c.ctx(), storage.Read{}, func(r storage.Snapshot) (err error) { // a warning is no reason to fail
		connected, err = c.s.o.Feed.HasArchive(r)
		return err
	})
	if !connected {
		return nil
	}
	return []string{"The copy in PostgreSQL remains. When the deletion has finished, erase the copy with the SQL in " +
		"docs/how-to/export-runs.md."}
}
