package placement

import (
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
)

// tenantPrefix is the prefix of all keys that belong to tenants.
const tenantPrefix = "tenant/"

// table holds each tenant's routes, the most specific first. Tenants without routes are not in it. Once published, neither the
// map nor a list is modified, only copied: routes change rarely, but are read for every run.
type table map[string][]*Route

// named holds the names of the targets of all routes.
type named struct{ organizations, nodes map[string]bool }

func (t table) names() *named {
	all := &named{make(map[string]bool), make(map[string]bool)}
	for _, list := range t {
		for _, r := range list {
			for i := range r.Targets {
				all.organizations[r.Targets[i].Organization] = true
				if !r.Targets[i].qualified() { // other organisations' nodes of that name are not meant
					all.nodes[r.Targets[i].StackID] = true
				}
			}
		}
	}
	return all
}

// follow returns a table that is kept up to date with the store.
func (r *Routes) follow() *cache.Cache[table] {
	return cache.New(cache.Options[table]{
		Store: r.store, Prefixes: []string{tenantPrefix}, What: "routes", Relevant: mayBeRoute, Logger: r.records.Log,
		Read: r.readTable,
		Apply: func(held table, changes []storage.Change) table {
			next := maps.Clone(held)
			for _, c := range changes {
				next.apply(c, r.decode)
			}
			return next
		},
	})
}

// mayBeRoute filters out changes that don't affect routes. It is called for every change to any tenant's data.
func mayBeRoute(c storage.Change) bool {
	if c.RangeEnd != "" {
		return mayHoldRoutes(c.Key, c.RangeEnd)
	}
	_, _, ok := splitRoute(c.Key)
	return ok
}

// mayHoldRoutes reports whether a removed range of keys may contain routes. For most ranges, such as the events of a run, it
// returns false.
func mayHoldRoutes(from, to string) bool {
	_, rest, ok := cutTenant(from)
	tenant, end, okEnd := cutTenant(to)
	if !ok || !okEnd || !strings.HasPrefix(from, tenantPrefix+tenant+"/") {
		return true
	}
	return rest < part+"0" && part+"/" < end // '0' is the byte after '/'
}

func cutTenant(key string) (tenant, rest string, ok bool) {
	return strings.Cut(strings.TrimPrefix(key, tenantPrefix), "/")
}

// apply applies one change to t, which must not have been published yet.
func (t table) apply(c storage.Change, decode func(string, []byte) *Route) {
	tenantID, routeID, ok := splitRoute(c.Key)
	if !ok {
		return
	}
	tenantID = strings.Clone(tenantID)
	list := slices.DeleteFunc(slices.Clone(t[tenantID]), func(r *Route) bool { return r.ID == routeID })
	if c.Value != nil {
		if route := decode(c.Key, c.Value); route != nil {
			list = append(list, route)
		}
	}
	t.set(tenantID, list)
}

func (t table) set(tenantID string, list []*Route) {
	if len(list) == 0 {
		delete(t, tenantID)
		return
	}
	t[tenantID] = sorted(list)
}

func sorted(list []*Route) []*Route {
	slices.SortFunc(list, before)
	return list
}

// readTable reads all routes of all tenants.
func (r *Routes) readTable(s storage.Snapshot) (table, error) {
	read := table{}
	for from := tenantPrefix; ; {
		tenantID, err := firstTenant(s, from)
		if err != nil || tenantID == "" {
			return read, err
		}
		list, err := r.scan(s, tenantID)
		if err != nil {
			return nil, err
		}
		read.set(tenantID, list)
		from = storage.PrefixEnd(tenantPrefix + tenantID + "/")
	}
}

// firstTenant returns the tenant of the first key at or after from, or "" if there is none.
func firstTenant(s storage.Reader, from string) (tenantID string, err error) {
	err = s.Scan(storage.Range{From: from, To: storage.PrefixEnd(tenantPrefix)}, func(key string, _ []byte) bool {
		tenant, _, _ := cutTenant(key)
		tenantID = strings.Clone(tenant)
		return false
	})
	return tenantID, err
}

// splitRoute splits the key of a route.
func splitRoute(key string) (tenantID, routeID string, ok bool) {
	tenantID, rest, _ := cutTenant(key)
	routeID, ok = strings.CutPrefix(rest, part+"/")
	return tenantID, routeID, ok
}
