package admin

import (
	"net/http"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// RetryPostgresCopy asks for another attempt to copy the runs that the database refused.
func (h Handler) RetryPostgresCopy() error { return h.resolveRefusals(feed.Resolution{}) }

// ReleasePostgresCopy lets retention delete runs that the database lacks.
func (h Handler) ReleasePostgresCopy() error {
	var in struct {
		Runs  string `json:"runs"`
		RunID string `json:"run_id"`
	}
	if err := h.DecodeOptionalBody(&in); err != nil {
		return err
	}
	if in.Runs != "refused" && in.Runs != "uncopied" && in.Runs != "missing" {
		return fault.Invalid("runs", "runs must be refused, uncopied or missing.")
	}
	if in.Runs != "refused" && in.RunID != "" {
		return fault.Invalid("run_id", "run_id must be omitted if runs is %s.", in.Runs)
	}

	if in.Runs == "missing" {
		index, err := h.services.Feed.DismissMissing(h.Context(), h.Actor())
		return h.Result(index, err, http.StatusOK, reply.Of("refused_runs", 0))
	}

	r := feed.Resolution{Release: true, RunID: in.RunID, Uncopied: in.Runs == "uncopied"}
	if r.RunID != "" {
		if err := request.ValidID("run_id", r.RunID); err != nil {
			return err
		}
	}
	return h.resolveRefusals(r)
}

func (h Handler) resolveRefusals(r feed.Resolution) error {
	runs, index, err := h.services.Feed.Resolve(h.Context(), h.Actor(), r)
	return h.Result(index, err, http.StatusOK, reply.Of("refused_runs", runs))
}

// copyRemainsWarnings says that a deletion doesn't reach the database, if the cluster has a database.
func (h Handler) copyRemainsWarnings() []string {
	var connected bool
	// The error is ignored, because a warning is no reason to fail.
	_ = h.services.Store.View(h.Context(), storage.Read{}, func(r storage.Snapshot) (err error) {
		connected, err = h.services.Feed.HasArchive(r)
		return err
	})
	if !connected {
		return nil
	}
	return []string{"The copy in PostgreSQL remains. When the deletion has finished, erase the copy with the SQL in " +
		"docs/how-to/export-runs.md."}
}
