package partners

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/targets"
	"github.com/nexixai/agentos/web/console/internal/trends"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

const (
	shownFailures = 5
	failurePages  = 20 // that are searched at most
	maxReceipts   = 200
	trendDays     = 30
	// catalogTime is how long the page waits for a partner to describe its offers.
	catalogTime = 2 * time.Second
)

// partnerView is the view of partner.html, for a partner or a customer. It has what the reader may see.
type partnerView struct {
	// Buyer is the name in runs and trends.
	Buyer, Title, Status string
	Partner              *Partner // nil for a customer
	Peerings             []*client.Peering
	Sold                 []offer
	Bought               []purchase
	Exports              []Grant
	Budgets              []grantBudget
	Statements           []client.Statement
	Failures             []failure
	Trends               *trends.View
	// Unsearched says that the search for failures has ended before the oldest run.
	Unsearched bool
	// Targets are those of the tenant's routes that lead to the partner.
	Targets *targets.Table
	// Remedy is for the verdict on the partner.
	Remedy targets.Remedy
	// Warnings are those of the peerings.
	Warnings []string
	// Problems say which parts could not be read.
	Problems []string
	// Access is nil unless the page is about a customer that may run an agent.
	Access *accessView
}

// purchase is a partner's offer. Entry is set if it is to the reader's tenant, and the partner has answered.
type purchase struct {
	client.OfferSummary
	Entry  *client.CatalogEntry
	Badges []string
}

// OfferBadges returns the badges of a partner's offer: its state, which may be "", and its health unless
// that is good. An offer that doesn't work is never called available.
func OfferBadges(state string, health peerstate.Health) (badges []string) {
	misleading := state == "available" && health.Bad()
	if state != "" && !misleading {
		badges = append(badges, strings.ReplaceAll(state, "_", " "))
	}

	if health != peerstate.Healthy && string(health) != state {
		badges = append(badges, strings.ReplaceAll(string(health), "_", " "))
	}
	return badges
}

type grantBudget struct {
	PeeringID string
	client.Grant
	Used *ui.Meter // nil without a budget
}

// failure is a failed run. Message is "" for one of another tenant, which is known from its receipt.
type failure struct {
	RunID, Agent, Message string
	At                    time.Time
}

// NewOfferPath returns the address of the form for an offer to this buyer.
func (v *partnerView) NewOfferPath() string {
	page, query := "new", url.Values{"to": {Name(v.Buyer)}}
	if len(v.Peerings) > 0 && v.Peerings[0].Local != nil && !v.Peerings[0].Local.Customer { // a department
		query = url.Values{"to": {v.Peerings[0].Organization}, "their_tenant": {Name(v.Buyer)}}
	} else if v.Partner == nil {
		page = "new-customer"
	}
	return ui.Path("offers") + "/" + page + "?" + query.Encode()
}

// CheckedPeering returns the ID of the peering that the button Check tests, or "".
func (v *partnerView) CheckedPeering() string {
	for _, p := range v.Peerings {
		if p.Local == nil && p.State == "active" {
			return p.ID
		}
	}
	return ""
}

// Unused reports whether a partner responds, but neither grants runs nor is the target of a route.
func (v *partnerView) Unused() bool {
	isTarget := v.Targets != nil && len(v.Targets.Rows) > 0
	return !isTarget && peerstate.Of(v.Partner.Best()) == peerstate.NoGrant
}

// Buys returns the agents that an unused partner may run here.
func (v *partnerView) Buys() []string {
	if !v.Unused() {
		return nil
	}

	var offers []client.Offer
	for _, o := range v.Sold {
		offers = append(offers, o.Offer)
	}
	return peerstate.Buys(offers, v.Peerings...)
}

// ok notes an error, so that the other parts are still shown.
func (v *partnerView) ok(part string, err error) bool {
	if err != nil {
		v.Problems = append(v.Problems, "Failed to read "+part+": "+fault.Of(err).Message)
	}
	return err == nil
}

// readPartner returns an organisation with its nodes, as far as the reader may see them.
func readPartner(q *ui.Request, name string) (*Partner, error) {
	partner := &Partner{Name: name}
	if !q.May("peers:read") {
		return partner, nil
	}

	d, err := ReadDirectory(q, directoryPages)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(d.Partners, func(p *Partner) bool { return p.Name == name }); i >= 0 {
		return d.Partners[i], nil
	}

	if n, err := q.API.GetPeer(q.Probe(), name); err == nil && n.Organization == name && n.PeeringID != "" {
		partner.Nodes = []client.KnownPeer{*n}
	}
	return partner, nil
}

func showPartner(q *ui.Request) error {
	name := q.PathValue("organization")
	partner, err := readPartner(q, name)
	if err != nil {
		return err
	}

	v := &partnerView{Buyer: name, Title: name, Partner: partner}
	var peerings []string
	for _, n := range v.Partner.Nodes {
		peerings = append(peerings, n.PeeringID)
	}
	for _, a := range v.Partner.Away {
		peerings = append(peerings, a.PeeringID)
	}

	if peerings != nil {
		v.Status = v.Partner.Health()
	} else if q.ViewsCluster() { // no node has answered yet, or the peering has ended
		p, err := q.API.GetPeering(q.Probe(), name)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}

		if err == nil && p.Organization == name {
			peerings = []string{p.ID}
			v.Status = p.State
		}
		if v.Status == "active" && q.May("peers:read") {
			v.Status = "pending"
		}
	}

	if q.MayView("tenants:admin") {
		v.Sold, err = readOffers(q, q.API.OffersWithHealth(name))
		v.ok("the offers", err)
	}
	v.readBought(q)
	v.Targets = targets.Read(q, "").AtPeer(name)
	v.Remedy = v.Targets.PeerRemedy(q, partner.Best())
	return v.show(q, peerings)
}

func showCustomer(q *ui.Request) (err error) {
	c := readCustomer(q, q.PathValue("tenant_id"))
	v := &partnerView{Buyer: localPrefix + c.ID, Title: c.Name, Status: c.Status}
	if q.MayView("tenants:admin") {
		if v.Sold, err = readOffers(q, q.API.OffersWithHealth(v.Buyer)); err != nil {
			return err
		}
	}
	var peerings []string
	for _, o := range v.Sold {
		peerings = append(peerings, o.PeeringID)
	}

	v.readAccess(q)
	return v.show(q, peerings)
}

// suspension returns the verdict on a node of a suspended peering, or else nil.
func suspension(n *client.KnownPeer) *client.TargetVerdict {
	if n.State != string(peerstate.Suspended) {
		return nil
	}
	return &client.TargetVerdict{Code: n.State}
}

func (v *partnerView) readBought(q *ui.Request) {
	n := v.Partner.Best()
	if n == nil || n.Capabilities == nil {
		return
	}
	ctx, cancel := context.WithTimeout(q.Context(), catalogTime)
	defer cancel()
	for i, o := range n.Capabilities.Offers {
		p := purchase{OfferSummary: o, Badges: OfferBadges("", peerstate.ReportedHealth(n, &o, suspension(n)))}
		if o.TenantID == q.TenantID && i < client.DefaultLimit && q.May("agents:read") {
			p.Entry, _ = q.API.GetCatalogEntry(ctx, v.Buyer, o.AgentID) // the summary has the price
		}
		if p.Entry != nil {
			p.Badges = OfferBadges(p.Entry.State, peerstate.EntryHealth(p.Entry))
		}
		v.Bought = append(v.Bought, p)
	}
}

// show reads what partners and customers have in common.
func (v *partnerView) show(q *ui.Request, peerings []string) error {
	ctx, agentName := q.Context(), q.AgentNames()
	if q.MayView("runs:read") {
		view, err := trends.ReadFitted(trendDays, func(days int) (*trends.View, error) {
			query := client.TrendQuery{Days: days, Buyer: v.Buyer}
			report, err := q.API.RunTrends(ctx, query)
			return &trends.View{Trends: report, TrendQuery: query, Money: q.MayView("tenants:admin"), AgentName: agentName}, err
		})
		if v.ok("the trends", err) && len(view.Agents) > 0 {
			v.Trends = view
		}
	}
	if q.May("runs:read") {
		v.ok("the runs", v.readFailures(q, agentName))
	}
	if q.ViewsCluster() {
		slices.Sort(peerings)
		v.readLedgers(q, slices.Compact(peerings))
	}

	// A former peer or customer keeps its page while offers, statements or trends link to the page.
	if v.Status == "" && v.Trends == nil && len(v.Sold)+len(v.Statements) == 0 {
		if v.Partner != nil {
			return fault.New(fault.NotFound, "There is no peer %.130q.", v.Buyer)
		}
		if !q.MayView("tenants:admin") || !slices.Contains(knownCustomers(q), Name(v.Buyer)) {
			return fault.New(fault.NotFound, "There is no customer %.130q.", Name(v.Buyer))
		}
	}

	slices.SortFunc(v.Failures, func(a, b failure) int { return b.At.Compare(a.At) })
	v.Failures = v.Failures[:min(len(v.Failures), shownFailures)]
	return q.Show(ui.Page{Template: "partner.html", Title: v.Title, View: v})
}

// readFailures reads the newest failed runs. A page of them can be empty although others follow.
func (v *partnerView) readFailures(q *ui.Request, agentName func(string) string) error {
	failed := q.API.Runs(client.RunFilter{Status: "failed", Partner: v.Buyer})
	cursor := ""
	for range failurePages {
		page, err := failed.Page(q.Context(), cursor, shownFailures)
		if err != nil {
			return err
		}

		for _, r := range page.Items {
			if r.Error != nil && r.AgentID != run.CheckAgent {
				v.Failures = append(v.Failures, failure{r.ID, agentName(r.AgentID), r.Error.Message, r.CreatedAt})
			}
		}
		cursor = page.Next
		if cursor == "" || len(v.Failures) >= shownFailures {
			return nil
		}
	}

	v.Unsearched = true
	return nil
}

// readLedgers reads what only operators and viewers may: budgets, statements, and the receipts of the
// tenants whose runs the reader can't list.
func (v *partnerView) readLedgers(q *ui.Request, peerings []string) {
	for _, peeringID := range peerings {
		var answer client.Answer
		p, err := q.API.With(client.Call{Answer: &answer}).GetPeering(q.Context(), peeringID)
		if !v.ok("the peering", err) {
			continue
		}
		v.Warnings = append(v.Warnings, answer.Warnings()...)
		v.Peerings = append(v.Peerings, p)
		if p.State != "revoked" {
			v.Exports = append(v.Exports, Exports(q.Organization, p)...)
		}
		for _, g := range p.Exports {
			v.Budgets = append(v.Budgets, grantBudget{p.ID, g, ui.GrantMeter(p, g.TenantID)})
		}
	}
	found, err := q.API.GetStatements(q.Probe(), Name(v.Buyer), client.StatementQuery{})
	if fault.Is(err, fault.NotFound) || !v.ok("the statements", err) {
		return
	}
	// An organisation and a customer may have the same name.
	v.Statements = slices.DeleteFunc(found.Statements, func(s client.Statement) bool {
		return s.SingleSigner != (v.Partner == nil)
	})
	const maxLists = 10
	var read []client.ReceiptFilter
	for _, s := range v.Statements {
		for _, row := range s.Sums.Rows {
			f, ours := client.ReceiptFilter{TenantID: row.ExecutorTenant, Organization: v.Buyer, Role: s.Role}, row.ExecutorTenant
			if s.SingleSigner {
				f = client.ReceiptFilter{TenantID: row.OriginTenant, Organization: q.Organization, Role: "origin"}
			} else if s.Role == "origin" {
				f.TenantID, ours = row.OriginTenant, row.OriginTenant
			}
			listedAsRuns := ours == q.TenantID && q.May("runs:read")
			if ours != "" && !listedAsRuns && len(read) < maxLists && !slices.Contains(read, f) {
				read = append(read, f)
				v.readFailedReceipts(q, f)
			}
		}
	}
}

func (v *partnerView) readFailedReceipts(q *ui.Request, f client.ReceiptFilter) {
	page, err := q.API.FindReceipts(f).Page(q.Context(), "", maxReceipts)
	v.ok("the receipts", err)
	for _, r := range ui.Items(page, err) {
		if s := r.Summary; s.Status == "failed" {
			v.Failures = append(v.Failures, failure{RunID: s.RunID, Agent: s.AgentID, At: s.CompletedAt})
		}
	}
}
