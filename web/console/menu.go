package console

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// entry is an entry of the menu.
type entry struct {
	Group, Path, Name string
	Scopes            string // its page needs one of them; separated by spaces
	Unless            string // a scope with which another entry leads to the page
	Operators         bool   // only where there are admin calls
}

// menu leads to the pages. An entry is the current one on all pages whose addresses begin with its path.
// The names follow the command line. Some paths have older names, so that bookmarks keep working.
var menu = []entry{
	{Path: "", Name: "Overview", Scopes: "runs:read tenants:admin platform:read"},

	{Group: "Federation", Path: "cluster", Name: "Cluster", Scopes: "platform:read", Operators: true},
	{Group: "Federation", Path: "peers", Name: "Map", Scopes: "peers:read"},
	{Group: "Federation", Path: "partners", Name: "Peers", Scopes: "peers:read"},
	{Group: "Federation", Path: "peerings", Name: "Peerings", Scopes: "platform:read", Unless: "peers:read"},
	{Group: "Federation", Path: "routes", Name: "Routes", Scopes: "tenants:admin platform:read"},

	{Group: "Activity", Path: "runs", Name: "Runs", Scopes: "runs:read"},
	{Group: "Activity", Path: "calls", Name: "Waiting calls", Scopes: "runs:read"},
	{Group: "Activity", Path: "conversations", Name: "Conversations", Scopes: "runs:read"},
	{Group: "Activity", Path: "files", Name: "Files", Scopes: "runs:read"},

	{Group: "Build", Path: "agents", Name: "Agents", Scopes: "agents:read"},
	{Group: "Build", Path: "tools", Name: "Tools", Scopes: "agents:read"},
	{Group: "Build", Path: "connections", Name: "Connections", Scopes: "tools:invoke tools:write"},
	{Group: "Build", Path: "documents", Name: "Documents", Scopes: "memory:read"},
	{Group: "Build", Path: "models", Name: "Models", Scopes: "models:list"},
	{Group: "Build", Path: "backends", Name: "Models", Scopes: "platform:read", Unless: "models:list", Operators: true},
	{Group: "Build", Path: "policies", Name: "Rulesets", Scopes: "tenants:admin"},
	{Group: "Build", Path: "schedules", Name: "Schedules", Scopes: "runs:create"},
	{Group: "Build", Path: "webhooks", Name: "Webhooks", Scopes: "tenants:admin"},

	{Group: "Trade", Path: "offers", Name: "Offers", Scopes: "tenants:admin platform:read"},
	{Group: "Trade", Path: "catalog", Name: "Catalog", Scopes: "agents:read platform:read"},
	{Group: "Trade", Path: "customers", Name: "Customers", Scopes: "tenants:admin platform:read"},

	{Group: "Manage", Path: "usage", Name: "Usage", Scopes: "tenants:admin platform:read"},
	{Group: "Manage", Path: "keys", Name: "API keys", Scopes: "tenants:admin platform:read", Operators: true},
	{Group: "Manage", Path: "audit", Name: "Audit", Scopes: "tenants:admin platform:read", Operators: true},
	{Group: "Manage", Path: "tenants", Name: "Tenants", Scopes: "platform:read", Operators: true},
	{Group: "Manage", Path: "issuers", Name: "Issuers", Scopes: "platform:read", Operators: true},
	{Group: "Manage", Path: "backups", Name: "Backups", Scopes: "platform:read", Operators: true},
}

// memberMenu is the menu of tenant members.
var memberMenu = []entry{
	{Group: "Your work", Path: "agents", Name: "Agents", Scopes: "agents:read"},
	{Group: "Your work", Path: "conversations", Name: "Conversations", Scopes: "runs:read"},
	{Group: "Your work", Path: "calls", Name: "Waiting calls", Scopes: "runs:read"},
	{Group: "Your work", Path: "runs", Name: "Runs", Scopes: "runs:read"},
	{Group: "Your work", Path: "files", Name: "Files", Scopes: "runs:read"},
	{Group: "Your work", Path: "models", Name: "Models", Scopes: "models:list"},
}

// loginMenu is what members have beside memberMenu. Customers have no personal logins.
var loginMenu = []entry{{Group: "Your work", Path: "connections", Name: "Connections", Scopes: "tools:invoke"}}

// customerMenu is what customers have beside memberMenu.
var customerMenu = []entry{
	{Group: "Your work", Path: "catalog", Name: "Catalog", Scopes: "agents:read"},
	{Group: "Your work", Path: "usage", Name: "Usage", Scopes: "offers:use"},
	{Group: "Your work", Path: "peerings/prg_local/statements", Name: "Statements", Scopes: "offers:use"},
}

// entries returns the menu of the reader.
func (q *request) entries() []entry {
	all := menu
	if q.rights().Member() {
		all = slices.Concat(memberMenu, loginMenu)
	} else if q.rights().Customer() {
		all = slices.Concat(memberMenu, customerMenu)
	}
	return slices.DeleteFunc(slices.Clone(all), func(e entry) bool {
		return e.Operators && !q.c.o.Operators || e.Unless != "" && q.rights().May(e.Unless) ||
			!slices.ContainsFunc(strings.Fields(e.Scopes), q.rights().May)
	})
}

// menuGroup is a group of the menu. Only the entries of the current one are shown, as tabs.
type menuGroup struct {
	Name    string
	Current bool
	Entries []menuEntry
}

type menuEntry struct {
	entry
	Current bool
}

// menuAt returns the reader's menu on the page whose path below Root is here.
func (q *request) menuAt(here string) (groups []*menuGroup) {
	section, _, _ := strings.Cut(here, "/")
	switch section {
	case "partners", "peerings", "pair":
		section = "partners"
		if !q.rights().May("peers:read") {
			section = "peerings"
		}
	case "backends":
		if q.rights().May("models:list") {
			section = "models"
		}
	case "budgets":
		section = "usage"
	}
	if here == "offers/new-customer" || strings.HasPrefix(here, "peerings/"+id.LocalPeerings) {
		section = "customers"
	}
	if section == "tenants" && !q.rights().May("platform:read") {
		section = "keys"
	}
	for _, e := range q.entries() {
		if len(groups) == 0 || groups[len(groups)-1].Name != e.Group {
			groups = append(groups, &menuGroup{Name: e.Group})
		}
		g := groups[len(groups)-1]
		current := section == e.Path || here == e.Path
		g.Entries, g.Current = append(g.Entries, menuEntry{e, current}), g.Current || current
	}
	return groups
}

// listModels lists the reader's own models, or leads a viewer to those of the cluster.
func (q *request) listModels() error {
	if q.c.o.Operators && q.rights().Viewer() && !q.rights().May("models:list") {
		return q.redirect(Root + "backends")
	}
	return models.list(q)
}

// showKeys leads to the keys of the reader's tenant.
func (q *request) showKeys() error {
	return q.redirect(ui.Path("tenants", q.tenantID()) + "#keys")
}
