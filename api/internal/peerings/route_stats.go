package peerings

import (
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/routestats"
)

// RouteStats responds with the states of the targets of the tenant's routes, and the results of
// their runs.
func (h Handler) RouteStats() error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}

	all, err := h.services.Routes.OfTenant(h.Context(), read, h.Auth.TenantID)
	if err != nil {
		return err
	}

	routeID := h.Query.Get("route_id")
	reports, index, err := routestats.Read(h.Context(), h.services.RunQueries, h.services.Placement, routestats.Request{
		Auth: h.Auth, Read: read, Routes: all, RouteID: routeID, Status: h.targetStatus(all),
	})
	if err == nil && routeID != "" && len(reports) == 0 {
		return fault.New(fault.NotFound, "Route not found.")
	}
	return h.Result(index, err, http.StatusOK, reply.List("route_stats", reports))
}
