package console

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/peerstate"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/web/console/internal/partners"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// catalogView is the view of catalog.html.
type catalogView struct {
	Entries []catalogEntry
	Pages   paging
	// Agent is the id that was searched for. Entries are then its sellers, the best first.
	Agent string
	// Suggestions are the agents of the page, for the search field.
	Suggestions []string
	// Incomplete says that the agent has more sellers than were read.
	Incomplete bool
}

// maxCompared limits the sellers of one agent that the catalog compares.
const maxCompared = 500

// catalogEntry is a partner's offer.
type catalogEntry struct{ *client.CatalogEntry }

// Health says whether the entry's runs can be expected to work.
func (e catalogEntry) Health() peerstate.Health { return peerstate.EntryHealth(e.CatalogEntry) }

// Outage says why the seller hasn't answered.
func (e catalogEntry) Outage() string {
	if e.Health() == peerstate.Suspended {
		return "The peering with " + e.Organization + " is suspended."
	}
	return e.Organization + " is unreachable."
}

// TimeLimit returns how long a run may take, or 0 if the seller doesn't say.
func (e catalogEntry) TimeLimit() time.Duration { return time.Duration(e.TimeoutMS) * time.Millisecond }

// Badges returns the entry's state and health.
func (e catalogEntry) Badges() []string { return partners.OfferBadges(e.State, e.Health()) }

// Differs reports whether the tenant has accepted other terms than the present ones.
func (e catalogEntry) Differs() bool { return e.Accepted != nil && *e.Accepted != e.Terms }

// Path returns the address of the entry's page.
func (e catalogEntry) Path() string { return ui.Path("catalog", e.Organization, e.AgentID) }

// listCatalog shows what partners offer to the reader's tenant.
func (q *request) listCatalog() error {
	if agentID := strings.TrimSpace(q.query("agent")); agentID != "" {
		return q.compareSellers(agentID)
	}

	page, err := q.api.Catalog().Page(q.r.Context(), q.query("cursor"), 0)
	if err != nil {
		return err
	}

	v := catalogView{Pages: q.paging("catalog", page.Next)}
	for i := range page.Items {
		v.Entries = append(v.Entries, catalogEntry{&page.Items[i]})
		v.Suggestions = append(v.Suggestions, page.Items[i].AgentID)
	}
	v.Suggestions = slices.Compact(slices.Sorted(slices.Values(v.Suggestions)))

	return q.show("catalog.html", "Catalog", v)
}

// compareSellers shows all offers of one agent, by health and price.
func (q *request) compareSellers(agentID string) error {
	v := catalogView{Agent: agentID}
	if !id.Valid(agentID) {
		return q.show("catalog.html", "Catalog", v)
	}

	for e, err := range q.api.CatalogOf(agentID).All(q.r.Context()) {
		if err != nil {
			return err
		}
		if len(v.Entries) == maxCompared {
			v.Incomplete = true
			break
		}

		v.Entries = append(v.Entries, catalogEntry{&e})
	}

	slices.SortStableFunc(v.Entries, func(a, b catalogEntry) int {
		return peerstate.CompareOffers(*a.CatalogEntry, *b.CatalogEntry)
	})
	return q.show("catalog.html", "Catalog", v)
}

// entryView is the view of catalog-entry.html.
type entryView struct {
	catalogEntry
	// Warnings are those of the offer's route.
	Warnings []string
	// Use has the values of the form; nil if the reader can't use the offer.
	Use      *client.OfferUse
	Rulesets []client.Ruleset
	// Classes are the choices for Use.MaxDataClassification.
	Classes []string
	// Shown is a shownOffer in JSON, which the form sends back.
	Shown string
}

// shownOffer is what a page has shown of an offer. Nothing else is accepted with its form.
type shownOffer struct {
	Terms     client.Terms           `json:"terms"`
	Announced *client.AnnouncedTerms `json:"announced"`
	Digest    string                 `json:"digest"`
}

// defaultRuleset is built in, and redacts all seven built-in types.
const defaultRuleset = "pol_default"

// showCatalogEntry shows an offer with its schemas, and the form that accepts it.
func (q *request) showCatalogEntry() error {
	e, err := q.api.GetCatalogEntry(q.r.Context(), q.r.PathValue("organization"), q.r.PathValue("agent_id"))
	if err != nil {
		return err
	}
	v := entryView{catalogEntry: catalogEntry{e}}
	if e.Details != nil && (q.rights().May("tenants:admin") || q.rights().Customer()) {
		if err := q.prepareUse(&v); err != nil {
			return err
		}
	}
	return q.show("catalog-entry.html", e.Organization+"/"+e.AgentID, v)
}

// prepareUse fills in the form. Accepting an offer again must not change its protection unnoticed,
// so the form begins with that of the offer's route.
func (q *request) prepareUse(v *entryView) error {
	ctx := q.r.Context()
	shown, err := json.Marshal(shownOffer{v.Terms, v.Announced, v.Digest})
	if err != nil {
		return err
	}
	if q.rights().Customer() { // it accepts the terms, and has no other choices
		v.Shown, v.Use = string(shown), new(client.OfferUse)
		return nil
	}
	rulesets, err := ui.All(ctx, q.api.Rulesets())
	if err != nil {
		return err
	}
	v.Shown = string(shown)
	v.Use = new(client.OfferUse)
	v.Rulesets = []client.Ruleset{{ID: defaultRuleset}}
	for _, r := range rulesets {
		if r.ID != defaultRuleset {
			v.Rulesets = append(v.Rulesets, r)
		}
	}
	v.Classes = []string{"public", "internal", "confidential", "restricted"}
	if v.RouteID != "" {
		var answer client.Answer
		route, err := q.api.With(client.Call{Answer: &answer}).GetRoute(ctx, v.RouteID)
		if err != nil {
			return err
		}

		v.Warnings = answer.Warnings()
		v.Use.PolicyID = route.RedactionFor(v.Organization)
		v.Use.NoRedact = v.Use.PolicyID == ""
		v.Use.ClientTools = !route.NoClientTools
		v.Use.NoRestoreValues = !route.RestoreValues && !v.Use.NoRedact
		v.Use.MaxDataClassification = route.MaxClassFor(v.Organization)
	}
	if q.problem != nil {
		*v.Use = q.offerUse()
	}
	return nil
}

// offerUse returns the choices in the form of an offer.
func (q *request) offerUse() client.OfferUse {
	u := client.OfferUse{
		AsTool: strings.TrimSpace(q.form("as_tool")), Also: q.form("also") != "", Announced: q.form("announced") != "",
		MaxDataClassification: q.form("max_class"), ClientTools: q.form("client_tools") != "",
		NoRestoreValues: q.form("keep_marks") != "", Files: q.form("files") != "",
	}
	if u.NoRedact = q.form("redact") == "(none)"; !u.NoRedact { // no ruleset can have this id
		u.PolicyID = q.form("redact")
	}

	if !q.rights().Customer() { // its form has no such choices
		u.NoClientTools = !u.ClientTools
		u.RestoreValues = !u.NoRestoreValues && !u.NoRedact
	}
	return u
}

// useOffer accepts an offer as its page has shown it.
func (q *request) useOffer() error {
	organization, agentID := q.r.PathValue("organization"), q.r.PathValue("agent_id")
	address := ui.Path("catalog", organization, agentID)
	used, err := q.accept(organization, agentID)
	if err != nil {
		return q.again(err, address, (*request).showCatalogEntry)
	}
	text := "Accepted. Runs of " + agentID + " now go to " + organization + "."
	for _, t := range used.Route.Targets {
		if t.Organization == organization && t.Weight != nil && *t.Weight == 0 {
			text = "Accepted. " + organization + " is a fallback, which gets runs of " + agentID + " only if the other targets can’t take them."
		}
	}
	if used.Tool != nil {
		text += " Your agents can call this agent with the tool " + used.Tool.ID + "."
	}
	return q.after(done{Text: text}, address, (*request).showCatalogEntry)
}

func (q *request) accept(organization, agentID string) (*client.UsedOffer, error) {
	var shown shownOffer
	if json.Unmarshal([]byte(q.form("shown")), &shown) != nil || shown.Digest == "" {
		return nil, fault.Invalid("shown",
			"Cannot accept the offer: the submitted form is incomplete. Review the offer's terms and try again.")
	}
	u := q.offerUse()
	u.ExpectTerms, u.ExpectDigest = &shown.Terms, shown.Digest
	if u.Announced = u.Announced && shown.Announced != nil; u.Announced {
		u.ExpectAnnounced = &shown.Announced.Terms
	}
	return q.api.UseOffer(q.r.Context(), organization, agentID, u)
}
