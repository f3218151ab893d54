// Package partners has the console's pages for trade: one page for each partner and customer, and
// the forms that pair, make offers and set their budgets. The pages call a partner a peer, as the
// command line does.
package partners

import (
	"cmp"
	"embed"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/web/console/internal/targets"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

//go:embed *.html
var templates embed.FS

// localPrefix begins the name of a buyer that is a tenant of this cluster.
const localPrefix = id.LocalPeerings + "/"

// Group returns the pages.
func Group() ui.Group {
	return ui.Group{Templates: templates, Routes: []ui.Route{
		{Pattern: "GET /partners", Serve: listPartners},
		{Pattern: "GET /partners/{organization}", Serve: showPartner},
		{Pattern: "GET /customers", Serve: listCustomers},
		{Pattern: "GET /customers/{tenant_id}", Serve: showCustomer},
		{Pattern: "/pair/invite", Serve: invite},
		{Pattern: "/pair/accept", Serve: accept},
		{Pattern: "GET /offers", Serve: listOffers},
		{Pattern: "POST /offers/{offer_id}", Serve: removeOffer},
		{Pattern: "/offers/new", Serve: func(q *ui.Request) error { return newOffer(q, false) }},
		{Pattern: "/offers/new-customer", Serve: func(q *ui.Request) error { return newOffer(q, true) }},
		{Pattern: "/offers/{offer_id}/edit", Serve: editOffer},
		{Pattern: "/peerings/{peering_id}/budgets/{tenant_id}", Serve: editBudget},
	}}
}

// Name returns a buyer, as runs and trends name it, for people.
func Name(buyer string) string { return strings.TrimPrefix(buyer, localPrefix) }

// Path returns the address of a buyer's or a seller's page.
func Path(buyer string) string {
	if tenantID, ok := strings.CutPrefix(buyer, localPrefix); ok {
		return ui.Path("customers", tenantID)
	}
	return ui.Path("partners", buyer)
}

// Partner is another organisation, with what this node knows of its nodes.
type Partner struct {
	Name  string
	Nodes []client.KnownPeer
	Away  []client.AwayPeer
	// Fault is set by MarkFaults if the tenant's runs fail there.
	Fault string
	// BlockedRoutes is set by MarkFaults too, and lists the tenant's routes that can't send runs there.
	BlockedRoutes []string
}

// Best returns the node that speaks for the partner, or nil: one that takes runs, or else one that responds.
func (p *Partner) Best() *client.KnownPeer {
	if len(p.Nodes) == 0 {
		return nil
	}

	for _, good := range []func(client.KnownPeer) bool{
		func(n client.KnownPeer) bool { return peerstate.Of(&n) == peerstate.Usable },
		func(n client.KnownPeer) bool { return n.Reachable && n.Ready },
		func(n client.KnownPeer) bool { return n.Reachable },
	} {
		if i := slices.IndexFunc(p.Nodes, good); i >= 0 {
			return &p.Nodes[i]
		}
	}
	return &p.Nodes[0]
}

// Health is a word for a badge.
func (p *Partner) Health() string {
	switch n := p.Best(); {
	case n == nil && len(p.Away) == 0:
		return "pending"
	case n == nil:
		return "unreachable"
	case peerstate.Faulty(n):
		return peerstate.Of(n)
	}
	return "reachable"
}

// Directory has the partners, those with a problem first.
type Directory struct {
	Partners  []*Partner
	Reachable int
	More      bool // not all nodes were read
}

// ReadDirectory reads the partners of the first nodes, which it gets in pages of directoryPage.
func ReadDirectory(q *ui.Request, pages int) (d Directory, err error) {
	byName := make(map[string]*Partner)
	named := func(name string) *Partner {
		byName[name] = cmp.Or(byName[name], &Partner{Name: name})
		return byName[name]
	}
	var away []client.AwayPeer
	for cursor := ""; ; {
		page, err := q.API.Peers().Page(q.Context(), cursor, directoryPage)
		if err == nil {
			err = page.Beside("unreachable", &away)
		}
		if err != nil {
			return d, err
		}
		for _, n := range page.Items {
			if n.PeeringID != "" && n.Card == nil && n.State != "revoked" {
				p := named(n.Organization)
				p.Nodes = append(p.Nodes, n)
			}
		}
		if pages, cursor = pages-1, page.Next; pages == 0 || cursor == "" {
			const maxAway = 100 // the API lists no more
			d.More = cursor != "" || len(away) >= maxAway
			break
		}
	}
	for _, a := range away {
		p := named(a.Organization)
		p.Away = append(p.Away, a)
	}
	var healthy []*Partner
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		p := byName[name]
		if p.ReachableNodes() > 0 {
			d.Reachable++
		}

		if p.Health() == "reachable" {
			healthy = append(healthy, p)
		} else {
			d.Partners = append(d.Partners, p)
		}
	}
	d.Partners = append(d.Partners, healthy...)
	return d, nil
}

// MarkFaults marks the partners at which the tenant's runs fail, and lists them with those that have a problem.
func (d *Directory) MarkFaults(q *ui.Request) {
	if len(d.Partners) == 0 {
		return
	}

	results := targets.Read(q, "")
	var impaired, others []*Partner

	for _, p := range d.Partners {
		if p.Health() == "reachable" { // otherwise its health says so
			p.Fault = results.PeerFault(p.Name)
			p.BlockedRoutes = results.BlockedRoutes(p.Name)
		}

		if p.impaired() {
			impaired = append(impaired, p)
		} else {
			others = append(others, p)
		}
	}
	d.Partners = append(impaired, others...)
}

// Impaired reports whether a partner can't be used, or fails runs.
func (d Directory) Impaired() bool { return slices.ContainsFunc(d.Partners, (*Partner).impaired) }

func (p *Partner) impaired() bool { return p.Health() != "reachable" || p.Fault != "" }

// The pages about partners read directoryPages of nodes, and the overview one.
const directoryPages, directoryPage = 10, 100

// partnersView is the view of partners.html.
type partnersView struct {
	Directory
	Invitations []client.Peering
	Requests    []client.PeeringRequest
}

func listPartners(q *ui.Request) (err error) {
	if name := q.Query("name"); name != "" {
		return q.Open(Path(name))
	}
	var v partnersView
	if v.Directory, err = ReadDirectory(q, directoryPages); err != nil {
		return err
	}
	v.MarkFaults(q)

	if q.ViewsCluster() {
		pages, err := ui.Pages(q.Context(), q.API.Peerings())
		if err != nil {
			return err
		}

		_ = pages[0].Beside("requests", &v.Requests) // the member is optional
		for _, page := range pages {
			invited := slices.DeleteFunc(page.Items, func(p client.Peering) bool { return p.State != "invited" })
			v.Invitations = append(v.Invitations, invited...)
		}
	}
	return q.Show(ui.Page{Template: "partners.html", Title: "Peers", View: v})
}

// customersView is the view of customers.html.
type customersView struct {
	Customers []customer
	Next      string
}

// customer is a buying tenant. Only an operator on the admin listener gets its name and status.
type customer struct {
	ID, Name, Status string
	Offers           []offer
}

func readCustomer(q *ui.Request, tenantID string) customer {
	if q.AdminAPI && q.ViewsCluster() {
		if t, err := q.API.GetTenant(q.Probe(), tenantID); err == nil {
			return customer{ID: tenantID, Name: t.Name, Status: t.Status}
		}
	}
	return customer{ID: tenantID, Name: tenantID}
}

// knownCustomers returns the buying tenants that the reader knows of even without an offer: those that have
// bought from the reader's tenant within a year, and for an operator also the customers of other tenants.
func knownCustomers(q *ui.Request) (tenantIDs []string) {
	ctx, now := q.Context(), time.Now().UTC()
	if usage, err := q.API.Usage(ctx, client.UsageQuery{Window: "month", From: now.AddDate(-1, 0, 0)}); err == nil {
		for _, sale := range usage.Sales {
			if sale.Organization == q.Organization {
				tenantIDs = append(tenantIDs, sale.PartnerTenantID)
			}
		}
	}
	if !q.ViewsCluster() {
		return tenantIDs
	}

	for _, day := range []time.Time{now, now.AddDate(0, 0, -now.Day())} {
		found, err := q.API.GetStatements(ctx, id.LocalPeerings, client.StatementQuery{Month: day.Format("2006-01")})
		for i := 0; err == nil && i < len(found.Statements); i++ {
			tenantIDs = append(tenantIDs, found.Statements[i].Sums.Origin.TenantID)
		}
	}

	if q.AdminAPI {
		for _, t := range ui.Choices(ctx, q.API.Tenants()) {
			if slices.Contains(t.Metadata.Tags, "customer") {
				tenantIDs = append(tenantIDs, t.ID)
			}
		}
	}
	return tenantIDs
}

func listCustomers(q *ui.Request) error {
	offers, err := readOffers(q, q.API.OffersWithHealth(id.LocalPeerings))
	if err != nil {
		return err
	}

	byCustomer := make(map[string][]offer)
	for _, tenantID := range knownCustomers(q) {
		byCustomer[tenantID] = nil
	}
	for _, o := range offers {
		byCustomer[o.PartnerTenantID] = append(byCustomer[o.PartnerTenantID], o)
	}

	var v customersView
	for _, tenantID := range slices.Sorted(maps.Keys(byCustomer)) {
		if tenantID <= q.Query("cursor") {
			continue
		}
		if n := len(v.Customers); n == client.MaxLimit {
			v.Next = v.Customers[n-1].ID
			break
		}

		c := readCustomer(q, tenantID)
		c.Offers = byCustomer[tenantID]
		v.Customers = append(v.Customers, c)
	}
	return q.Show(ui.Page{Template: "customers.html", Title: "Customers", View: v})
}
