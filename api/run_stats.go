package api

import (
	"net/http"
	"time"
)

// runStats responds with the statistics of the tenant's runs.
func (c *call) runStats() error {
	read, err := c.read()
	if err != nil {
		return err
	}
	from, err := c.time("from")
	if err != nil {
		return err
	}
	if c.query.Get("from") == "" {
		from = time.Now().UTC().Add(-24 * time.Hour).Truncate(time.Millisecond)
	}
	if epoch := time.Unix(0, 0).UTC(); from.Before(epoch) {
		from = epoch
	}
	stats, index, err := c.s.o.RunQueries.Stats(c.ctx(), read, c.auth.TenantID, from)
	return c.result(index, err, http.StatusOK, member{"run_stats", stats})
}
