package console

import (
	"slices"
	"strings"
)

// entry is an entry of the menu.
type entry struct {
	Group, Path, Name string
	Scopes            string // its page needs one of them; separated by spaces
	Operators         bool   // only where there are admin calls
}

// menu leads to the pages. An entry is the current one on all pages whose addresses begin with its path.
var menu = []entry{
	{Group: "Activity", Path: "", Name: "Overview", Scopes: "runs:read tenants:admin platform:admin"},
	{Group: "Activity", Path: "runs", Name: "Runs", Scopes: "runs:read"},
	{Group: "Activity", Path: "calls", Name: "Waiting for you", Scopes: "runs:read"},
	{Group: "Activity", Path: "conversations", Name: "Conversations", Scopes: "runs:read"},
	{Group: "Activity", Path: "files", Name: "Files", Scopes: "runs:read"},

	{Group: "Build", Path: "agents", Name: "Agents", Scopes: "agents:read"},
	{Group: "Build", Path: "tools", Name: "Tools", Scopes: "agents:read"},
	{Group: "Build", Path: "models", Name: "Models", Scopes: "models:list"},
	{Group: "Build", Path: "policies", Name: "Policies", Scopes: "tenants:admin"},
	{Group: "Build", Path: "schedules", Name: "Schedules", Scopes: "runs:create"},
	{Group: "Build", Path: "webhooks", Name: "Webhooks", Scopes: "tenants:admin"},

	{Group: "Partners", Path: "catalog", Name: "Catalogue", Scopes: "agents:read"},
	{Group: "Partners", Path: "offers", Name: "Offers", Scopes: "tenants:admin"},
	{Group: "Partners", Path: "routes", Name: "Routes", Scopes: "tenants:admin"},
	{Group: "Partners", Path: "peers", Name: "Peers", Scopes: "peers:read"},
	{Group: "Partners", Path: "peerings", Name: "Peerings", Scopes: "platform:admin"},

	{Group: "Manage", Path: "usage", Name: "Usage", Scopes: "tenants:admin"},
	{Group: "Manage", Path: "keys", Name: "API keys", Scopes: "tenants:admin", Operators: true},
	{Group: "Manage", Path: "audit", Name: "Audit", Scopes: "tenants:admin", Operators: true},
	{Group: "Manage", Path: "tenants", Name: "Tenants", Scopes: "platform:admin", Operators: true},
	{Group: "Manage", Path: "issuers", Name: "Issuers", Scopes: "platform:admin", Operators: true},
	{Group: "Manage", Path: "backups", Name: "Backups", Scopes: "platform:admin", Operators: true},
	{Group: "Manage", Path: "cluster", Name: "Cluster", Scopes: "platform:admin", Operators: true},
}

// memberMenu is the menu of tenant members.
var memberMenu = []entry{
	{Group: "Your work", Path: "agents", Name: "Agents", Scopes: "agents:read"},
	{Group: "Your work", Path: "conversations", Name: "Conversations", Scopes: "runs:read"},
	{Group: "Your work", Path: "calls", Name: "Waiting for you", Scopes: "runs:read"},
	{Group: "Your work", Path: "runs", Name: "Runs", Scopes: "runs:read"},
	{Group: "Your work", Path: "files", Name: "Files", Scopes: "runs:read"},
}

// customerMenu is what customers have beside memberMenu.
var customerMenu = []entry{
	{Group: "Your work", Path: "catalog", Name: "Catalogue", Scopes: "agents:read"},
	{Group: "Your work", Path: "usage", Name: "Usage", Scopes: "offers:use"},
}

// entries returns the menu of the reader.
func (q *request) entries() []entry {
	all := menu
	if q.rights().Member() {
		all = memberMenu
	} else if q.rights().Customer() {
		all = slices.Concat(memberMenu, customerMenu)
	}
	return slices.DeleteFunc(slices.Clone(all), func(e entry) bool {
		return e.Operators && !q.c.o.Operators || !slices.ContainsFunc(strings.Fields(e.Scopes), q.rights().May)
	})
}

// menuGroup is a group of the menu. The one with the current page is open.
type menuGroup struct {
	Name    string
	Open    bool
	Entries []menuEntry
}

type menuEntry struct {
	entry
	Current bool
}

// menuAt returns the reader's menu on the page whose path below Root is here.
func (q *request) menuAt(here string) (groups []*menuGroup) {
	section, _, _ := strings.Cut(here, "/")
	if section == "tenants" && !q.rights().May("platform:admin") {
		section = "keys"
	}
	for _, e := range q.entries() {
		if len(groups) == 0 || groups[len(groups)-1].Name != e.Group {
			groups = append(groups, &menuGroup{Name: e.Group})
		}
		g := groups[len(groups)-1]
		g.Entries, g.Open = append(g.Entries, menuEntry{e, section == e.Path}), g.Open || section == e.Path
	}
	return groups
}

// showKeys leads to the keys of the reader's tenant.
func (q *request) showKeys() error {
	return q.redirect(joinPath("tenants", q.session.TenantID) + "#keys")
}
