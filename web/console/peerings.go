package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/web/console/internal/partners"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// peeringsView is the view of peerings.html.
type peeringsView struct {
	Peerings []client.Peering
	Requests []client.PeeringRequest
	Pages    paging
}

func (q *request) listPeerings() error {
	page, err := q.api.Peerings().Page(q.r.Context(), q.query("cursor"), 0)
	if err != nil {
		return err
	}
	v := peeringsView{Peerings: page.Items, Pages: q.paging("peerings", page.Next)}
	_ = page.Beside("requests", &v.Requests) // the member is optional
	return q.show("peerings.html", "Peerings", v)
}

// peeringView is the view of peering.html.
type peeringView struct {
	*client.Peering
	// Theirs is what the other organisation may do here, and Ours what we may do there.
	Theirs, Ours []partners.Grant
	Partner      *partners.Partner
	// Check is the result of checking the peering; nil unless that was just done.
	Check *client.PeeringCheck
}

func (q *request) showPeering() error { return q.showCheckedPeering(nil) }

func (q *request) showCheckedPeering(check *client.PeeringCheck) error {
	ctx := q.r.Context()
	p, err := q.api.GetPeering(ctx, q.r.PathValue("peering_id"))
	if err != nil {
		return err
	}
	if p.Local != nil {
		return q.redirect(ui.Path("customers", p.Local.BuyerTenantID))
	}

	v := peeringView{
		Peering: p, Check: check, Theirs: partners.Exports(q.c.o.Organization, p), Partner: &partners.Partner{Name: p.Organization},
	}
	for _, g := range p.Imports {
		v.Ours = append(v.Ours, partners.Grant{
			Grant: g, Caller: q.c.o.Organization + "/" + g.LocalTenantID, Host: p.Organization + "/" + g.TenantID,
		})
	}
	known, away, _, err := q.peers(ctx)
	if err != nil && !fault.Is(err, fault.Forbidden) {
		return err
	}
	v.Partner.Nodes = slices.DeleteFunc(known, func(n client.KnownPeer) bool { return n.PeeringID != p.ID })
	v.Partner.Away = slices.DeleteFunc(away, func(a client.AwayPeer) bool { return a.PeeringID != p.ID })
	return q.show("peering.html", cmp.Or(p.Organization, "Invitation"), v)
}

// changePeering checks, suspends or resumes a peering.
func (q *request) changePeering() (err error) {
	ctx, peeringID := q.r.Context(), q.r.PathValue("peering_id")
	switch q.form("do") {
	case "check":
		var check *client.PeeringCheck
		if check, err = q.api.CheckPeering(ctx, peeringID, client.CheckOptions{}); err == nil {
			q.address = ui.Path("peerings", peeringID)
			return q.showCheckedPeering(check)
		}
	case "suspend":
		_, err = q.api.SuspendPeering(ctx, peeringID)
	case "resume":
		_, err = q.api.ResumePeering(ctx, peeringID)
	case "withdraw":
		err = q.withdrawInvitation(peeringID)
	default:
		err = fault.Invalid("do", "The peering action must be \"check\", \"suspend\", \"resume\" or \"withdraw\".")
	}
	if err != nil {
		return q.again(err, ui.Path("peerings", peeringID), (*request).showPeering)
	}
	return q.redirect(ui.Path("peerings", peeringID))
}

// withdrawInvitation revokes a peering, unless its invitation has been accepted since the page was shown.
func (q *request) withdrawInvitation(peeringID string) error {
	var read client.Answer
	p, err := q.api.With(client.Call{Answer: &read, Consistency: client.Linearizable}).GetPeering(q.r.Context(), peeringID)
	if err != nil {
		return err
	}

	if p.State != "invited" {
		return fault.New(fault.Conflict, "The invitation can’t be withdrawn, because the peering is %s by now.", p.State)
	}
	return q.api.With(client.Call{IfMatch: read.ETag()}).RevokePeering(q.r.Context(), peeringID)
}

// reachedBy says how a connection gets to an address of a peer.
func reachedBy(address string) string {
	switch {
	case strings.HasPrefix(address, "tunnel.invalid:"): // what a node advertises that only dials out
		return "through a tunnel opened by the peer"
	case strings.Contains(address, "://"):
		return "by WebSocket at " + address
	}
	return "at " + address
}

// statementsView is the view of statements.html.
type statementsView struct {
	// Peering is the organisation's name or the peering's id, as in the page's address.
	Peering string
	*client.Statements
}

// Buyer returns the partner or the customer of the statements, or "" if there is no single one.
func (v statementsView) Buyer() string {
	if len(v.Statements.Statements) == 0 || v.Peering == id.LocalPeerings {
		return ""
	}
	s := v.Statements.Statements[0]
	switch {
	case s.SingleSigner:
		return id.LocalPeerings + "/" + s.Sums.Origin.TenantID
	case s.Role == "origin":
		return s.Sums.Executor.Organization
	}
	return s.Sums.Origin.Organization
}

// showStatements shows what a month's runs with a partner have cost.
func (q *request) showStatements() error {
	peering := q.r.PathValue("peering_id")
	found, err := q.api.GetStatements(q.r.Context(), peering, client.StatementQuery{Month: q.query("month")})
	if err != nil {
		return err
	}
	return q.show("statements.html", "Statements", statementsView{peering, found})
}

// saveStatements sends the rows of a month's statements as CSV.
func (q *request) saveStatements() error {
	peering, month := q.r.PathValue("peering_id"), q.query("month")
	text, err := q.api.StatementsCSV(q.r.Context(), peering, month)
	if err != nil {
		return err
	}
	// The API has accepted both, so they need no escaping.
	name := strings.TrimSuffix("statement-"+peering+"-"+month, "-") + ".csv"
	q.w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	q.w.Header().Set("Content-Disposition", `attachment; filename="`+name+`"`)
	_, _ = q.w.Write(text) // the browser may be gone
	return nil
}

// exactDollars formats nano-dollars with all their digits. A sum can have more than a float64 holds.
func exactDollars(nusd int64) string {
	_, decimals, _ := strings.Cut(money.Format(nusd), ".")
	return "$" + count(nusd/money.Dollar) + "." + decimals
}

// Price describes the terms of a row.
func (statementsView) Price(t client.StatementTerms) string {
	return price(client.Terms{
		PerRunUSD: money.USD(t.PerRun), CapUSD: money.USD(t.Cap),
		PerMillionInputUSD: money.USD(t.PerMillionInput), PerMillionOutputUSD: money.USD(t.PerMillionOutput),
	})
}
