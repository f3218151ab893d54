package runs

import (
	"net/http"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
)

// RunStats responds with the statistics of the tenant's runs.
func (h Handler) RunStats() error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}
	from, err := h.Time("from")
	if err != nil {
		return err
	}
	if h.Query.Get("from") == "" {
		from = time.Now().UTC().Add(-24 * time.Hour).Truncate(time.Millisecond)
	}
	if epoch := time.Unix(0, 0).UTC(); from.Before(epoch) {
		from = epoch
	}
	stats, index, err := h.services.RunQueries.Stats(h.Context(), read, h.Auth.TenantID, from)
	return h.Result(index, err, http.StatusOK, reply.Of("run_stats", stats))
}
