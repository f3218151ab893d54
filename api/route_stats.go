package api

import (
	"net/http"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/routestats"
	"github.com/nexixai/agentos/storage"
)

// routeStats responds with the states of the targets of the tenant's routes, and the results of their runs.
func (c *call) routeStats() error {
	read, err := c.read()
	if err != nil {
		return err
	}

	all, err := c.allRoutes(read)
	if err != nil {
		return err
	}

	routeID := c.query.Get("route_id")
	reports, index, err := routestats.Read(c.ctx(), c.s.o.RunQueries, c.s.o.Placement, routestats.Request{
		Auth: c.auth, Read: read, Routes: all, RouteID: routeID, Status: c.targetStatus(all),
	})
	if err == nil && routeID != "" && len(reports) == 0 {
		return fault.New(fault.NotFound, "Route not found.")
	}
	return c.result(index, err, http.StatusOK, listOf("route_stats", reports))
}

// allRoutes returns the tenant's routes, by id.
func (c *call) allRoutes(read storage.Read) ([]*placement.Route, error) {
	page, _, _, err := c.s.o.Routes.List(c.ctx(), read, c.auth.TenantID, "", placement.MaxRoutes)

	all := make([]*placement.Route, len(page))
	for i := range page {
		all[i] = &page[i]
	}
	return all, err
}
