package placement

import (
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the store commands that change routes.
type Commands struct {
	table  tenancy.Table[Route]
	put    storage.Call[putRoute, routePut]
	remove storage.Call[removeRoute, struct{}]
}

const part = "routes"

// Define adds the package's commands to reg.
func Define(reg *storage.Registry) *Commands {
	c := &Commands{table: tenancy.Table[Route]{
		Part: part, Noun: "route", Plural: "routes", ListedBy: "GET /v1/federation/routes", Max: MaxRoutes,
		ID:    func(r *Route) string { return r.ID },
		Dates: func(r *Route) (created, updated *time.Time) { return &r.CreatedAt, &r.UpdatedAt },
	}}
	c.put = storage.Define(reg, "route.put", func(tx storage.Tx, p putRoute) (routePut, error) {
		if err := c.keepOmitted(tx, &p.Route); err != nil {
			return routePut{}, err
		}
		targets := make([]string, len(p.Route.Targets))
		for i := range p.Route.Targets {
			targets[i] = p.Route.Targets[i].name()
		}
		created, err := c.table.Put(tx, p.By, &p.Route, map[string]any{"targets": targets})
		return routePut{Route: p.Route, Created: created}, err
	})
	c.remove = storage.Define(reg, "route.delete", func(tx storage.Tx, r removeRoute) (none struct{}, err error) {
		return none, c.table.Delete(tx, r.By, r.ID)
	})
	c.table.DefineManage(reg, func(r *Route) *string { return &r.ManagedBy })
	c.table.Declare(reg, "route", tenancy.ExportJSON((*Route).Definition))
	return c
}

// keepOmitted completes a route that is put with those settings of the stored one that a put keeps.
// It knows no members and no defaults, because its result must be the same in every release.
func (c *Commands) keepOmitted(r storage.Reader, route *Route) error {
	old, err := c.table.Get(r, route.TenantID, route.ID)
	if err != nil { // there is none, or a put has to be able to replace it
		old = &Route{}
	}

	keepClasses(route, old)
	return keepFailover(route, old)
}

type putRoute struct {
	By    tenancy.By `json:"by"`
	Route Route      `json:"route"`
}

type routePut struct {
	Route   Route `json:"route"`
	Created bool  `json:"created"`
}

type removeRoute struct {
	By tenancy.By `json:"by"`
	ID string     `json:"route_id"`
}
