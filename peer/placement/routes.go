package placement

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// RoutesOptions configure Routes. Store and Commands are required.
type RoutesOptions struct {
	Store    storage.Store
	Commands *Commands
	Logger   *zap.Logger
	Cluster  Cluster
	// StoreVersion returns the cluster's store version, from memory; nil means the newest.
	StoreVersion func() int
}

// Routes manages the routes of all tenants in the store, with a copy in memory. It is safe for concurrent use.
type Routes struct {
	tenancy.View[Route, Route]
	Cluster
	store    storage.Store
	commands *Commands
	records  tenancy.Records[Route]
	memory   *cache.Cache[table]
	named    atomic.Pointer[named]

	storeVersion func() int
}

// NewRoutes returns Routes that follow the store until Close. The store need not have been started yet.
func NewRoutes(o RoutesOptions) *Routes {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	r := &Routes{store: o.Store, commands: o.Commands, records: tenancy.Records[Route]{Table: &o.Commands.table, Store: o.Store, Log: o.Logger}}
	r.Cluster = o.Cluster
	r.storeVersion = o.StoreVersion
	r.View = tenancy.NewView(&r.records, tenancy.Whole[Route])
	r.memory = r.follow()
	r.named.Store(&named{})
	r.memory.Subscribe(func() {
		all, _ := r.memory.Get()
		r.named.Store(all.names())
	})
	return r
}

// Close stops following the store.
func (r *Routes) Close() { r.memory.Close() }

// HasTarget reports whether a route of any tenant leads to the organisation, or to a node with this stack id. "" names none.
func (r *Routes) HasTarget(organization, stackID string) bool {
	all := r.named.Load()
	return organization != "" && all.organizations[organization] || stackID != "" && all.nodes[stackID]
}

// All lists the routes of all tenants, ordered by tenant, from memory. They must not be modified.
func (r *Routes) All() (all []*Route) {
	known, _ := r.memory.Get()
	for _, tenantID := range slices.Sorted(maps.Keys(known)) {
		all = append(all, known[tenantID]...)
	}
	return all
}

// Subscribe calls changed after every change of what HasTarget returns, from one goroutine, until the routes are closed. changed must return
// quickly.
func (r *Routes) Subscribe(changed func()) { r.memory.Subscribe(changed) }

// of returns a tenant's routes, the most specific first. They are shared and must not be modified.
func (r *Routes) of(ctx context.Context, tenantID string, fresh bool) ([]*Route, error) {
	read := storage.Read{}
	if fresh {
		read.Consistency = storage.Linearizable
		if err := r.memory.Refresh(ctx, read); err != nil {
			return nil, err
		}
	}
	if known, all := r.memory.Get(); all {
		return known[tenantID], nil
	}

	var list []*Route
	err := r.store.View(ctx, read, func(s storage.Snapshot) (err error) {
		list, err = r.scan(s, tenantID)
		return err
	})
	return list, err
}

// OfTenant returns a tenant's routes, ordered by id. They are shared and must not be modified.
func (r *Routes) OfTenant(ctx context.Context, read storage.Read, tenantID string) ([]*Route, error) {
	if err := r.memory.Refresh(ctx, read); err != nil {
		return nil, err
	}
	routes, err := r.of(ctx, tenantID, false)
	return slices.SortedFunc(slices.Values(routes), func(a, b *Route) int { return cmp.Compare(a.ID, b.ID) }), err
}

// precedence orders routes that match the same run: the most specific first, then the one with the
// shortest distance, then by id. The lists in memory can't be in this order, because the members and
// the store version change.
func (r *Routes) precedence(a, b *Route) int {
	return cmp.Or(r.byDistance(a, b), before(a, b))
}

// byDistance compares the distances of two equally specific routes, and returns 0 for others.
func (r *Routes) byDistance(a, b *Route) int {
	enabled := r.storeVersion == nil || feature.TargetProtections.In(r.storeVersion())
	if !enabled || a.Match.specificity() != b.Match.specificity() {
		return 0
	}
	return r.distance(a) - r.distance(b)
}

// scan reads a tenant's routes, the most specific first. Unreadable ones are logged and skipped, so that they don't hide the
// others.
func (r *Routes) scan(s storage.Reader, tenantID string) (list []*Route, err error) {
	err = s.Scan(storage.Prefix(r.commands.table.Key(tenantID, "")), func(key string, raw []byte) bool {
		if route := r.decode(key, raw); route != nil {
			list = append(list, route)
		}
		return true
	})
	return sorted(list), err
}

// decode returns the route that is stored at key. If it can't be read, it is nil and named in the log.
func (r *Routes) decode(key string, raw []byte) *Route {
	route, err := r.commands.table.Decode(key, raw)
	if err != nil {
		r.records.Log.Error("failed to read route", zap.String("key", key), zap.Error(err))
		return nil
	}
	return route
}

// Put creates a route or replaces the one with the same id; created says which. An invalid route is refused with
// fault.InvalidRequest and the field, one beyond MaxRoutes with fault.Conflict. Runs that have already been placed are not
// affected.
func (r *Routes) Put(ctx context.Context, by tenancy.Actor, d Definition) (_ *Route, created bool, index uint64, err error) {
	route, err := r.Check(ctx, by, d)
	if err != nil {
		return nil, false, 0, err
	}
	done, index, err := r.commands.put.Do(ctx, r.store, id.New(id.Command), putRoute{By: by.ForTenant(), Route: *route})
	if err == nil {
		err = r.reach(ctx, index)
	}
	if err != nil {
		return nil, false, index, err
	}
	return &done.Route, done.Created, index, nil
}

// Check validates a definition as Put does, and returns the route that would be stored, with the
// stored values and the defaults for what the definition omits.
func (r *Routes) Check(ctx context.Context, by tenancy.Actor, d Definition) (*Route, error) {
	route := &d.Route
	if err := by.CheckTenant("route.tenant_id", route.TenantID); err != nil {
		return nil, err
	}

	route.TenantID = by.Auth.TenantID
	route.Redact = given(d.Redact, route.Redact)
	route.Targets = append([]Target(nil), route.Targets...)
	route.Match.RequiredCapabilities = append([]string(nil), route.Match.RequiredCapabilities...)
	if err := route.normalize(); err != nil {
		return nil, err
	}

	// A member that lags behind would keep a setting that has been changed since.
	var old *Route
	err := r.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(s storage.Snapshot) error {
		if stored, err := r.commands.table.Get(s, route.TenantID, route.ID); err == nil { // a put replaces an unreadable one
			old = stored
		}
		if slices.ContainsFunc(route.Targets, func(t Target) bool { return t.BindsSchema }) {
			return feature.AcceptedSchemas.Require(s)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return route, r.fillOmitted(&d, old)
}

// Delete deletes a route. The error is fault.NotFound if there is no such route. Runs that have already been placed are not
// affected.
func (r *Routes) Delete(ctx context.Context, by tenancy.Actor, routeID string) (index uint64, err error) {
	if _, index, err = r.commands.remove.Do(ctx, r.store, id.New(id.Command), removeRoute{By: by.ForTenant(), ID: routeID}); err != nil {
		return index, err
	}
	return index, r.reach(ctx, index)
}

// reach waits until this node's memory contains the change at index, so that the caller's next run is placed accordingly.
func (r *Routes) reach(ctx context.Context, index uint64) error {
	return r.store.View(ctx, storage.Read{MinIndex: index}, func(storage.Snapshot) error { return nil })
}
