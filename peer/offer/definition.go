package offer

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// GrantDefinition is a grant to one tenant of a peer together with its offers, as files define it. The
// node returns it in one canonical form: sorted, and without the values that are defaults.
type GrantDefinition struct {
	// ID is the peer's organisation and its tenant, with a slash between them.
	ID string `json:"grant_id"`
	// TenantID is the selling tenant.
	TenantID string `json:"tenant_id"`
	// Agents are those that the peer may run without an offer, or only registry.AllAgents.
	Agents []string `json:"agents,omitempty"`
	// Scopes are nil if they follow from the offers.
	Scopes                []tenancy.Scope       `json:"scopes,omitzero"`
	Quotas                *registry.GrantQuotas `json:"quotas,omitempty"`
	MaxDataClassification string                `json:"max_data_classification,omitempty"`
	// Journal is "" if it follows from the offers; see defaultJournal.
	Journal   string       `json:"journal,omitempty"`
	Offers    []Definition `json:"offers,omitempty"`
	ManagedBy string       `json:"managed_by,omitempty"`
	// DeleteOnRequest promises to carry out the buyer's deletion requests without an administrator's decision.
	DeleteOnRequest bool `json:"delete_on_request,omitempty"`
	// ETag identifies the stored grant and its offers, and is ignored in a put.
	ETag string `json:"etag,omitempty"`
}

// Definition is an offer in a GrantDefinition.
type Definition struct {
	AgentID   string        `json:"agent_id"`
	Terms     *Terms        `json:"terms"`
	Announced *Announcement `json:"announced,omitempty"`
	Journal   string        `json:"journal,omitempty"`
	Listed    bool          `json:"listed,omitempty"`
	Stream    bool          `json:"stream,omitempty"`
	// FixedSchema is nil for true.
	FixedSchema *bool `json:"fixed_schema,omitempty"`
	// SharedNamespaces are nil unless the operator consents to sharing memory.
	SharedNamespaces []string `json:"shared_namespaces,omitzero"`
	// KeepGrant lets other grants allow the agent without an offer.
	KeepGrant bool `json:"keep_grant,omitempty"`
}

// Announcement is registry.AnnouncedTerms in a Definition.
type Announcement struct {
	// From is a date, which means midnight UTC, or a time in RFC 3339.
	From  string `json:"from"`
	Terms *Terms `json:"terms"`
}

// Terms are negotiation.Terms in a Definition. A cap of 0 stands for the default, so that the cap
// follows a change of price.
type Terms struct {
	Fee          negotiation.Amount `json:"per_run_usd,omitzero"`
	Input        negotiation.Amount `json:"per_million_input_usd,omitzero"`
	Output       negotiation.Amount `json:"per_million_output_usd,omitzero"`
	Cap          negotiation.Amount `json:"cap_usd,omitzero"`
	Subcontracts bool               `json:"subcontracts,omitzero"`
	Repeatable   bool               `json:"repeatable,omitzero"`
}

func showTerms(stored negotiation.Terms) *Terms {
	if stored.Cap == stored.DefaultCap() {
		stored.Cap = 0
	}
	return new(Terms(stored))
}

func (t *Terms) stored() negotiation.Terms {
	terms := negotiation.Terms(*t)
	terms.Cap = cmp.Or(terms.Cap, terms.DefaultCap())
	return terms
}

func (t *Terms) validate(field string) error {
	if t == nil {
		return fault.Invalid(field, "%s is required; a free offer says \"terms: {}\".", field)
	}

	terms := t.stored()
	if err := terms.Validate(); err != nil {
		return fault.Invalid(field, "%s is invalid: %v.", field, err)
	}
	return nil
}

// start returns when the announced terms take effect.
func (a *Announcement) start() (time.Time, error) {
	if day, err := time.Parse(time.DateOnly, a.From); err == nil {
		return day, nil
	}

	from, err := time.Parse(time.RFC3339, a.From)
	return from.UTC(), err
}

func showAnnouncement(stored *registry.AnnouncedTerms) *Announcement {
	if stored == nil {
		return nil
	}

	from := stored.From.UTC().Format(time.RFC3339Nano)
	return &Announcement{From: strings.TrimSuffix(from, "T00:00:00Z"), Terms: showTerms(stored.Terms)}
}

// conditions returns the conditions of a valid definition.
func (d *Definition) conditions() registry.Conditions {
	c := registry.Conditions{Terms: d.Terms.stored(), Journal: cmp.Or(d.Journal, registry.JournalWithheld)}
	if d.Announced != nil {
		from, _ := d.Announced.start()
		c.Announced = &registry.AnnouncedTerms{Terms: d.Announced.Terms.stored(), From: from}
	}
	return c
}

func (d *Definition) validate(field string) error {
	if !id.Valid(d.AgentID) {
		return fault.Invalid(field+".agent_id", "%s.agent_id must be 1 to %d characters of [A-Za-z0-9._-].", field, id.MaxLen)
	}
	if err := cmp.Or(d.Terms.validate(field+".terms"), registry.ValidateJournal(field+".journal", d.Journal)); err != nil {
		return err
	}
	if d.Announced == nil {
		return nil
	}

	if _, err := d.Announced.start(); err != nil {
		return fault.Invalid(field+".announced.from",
			"%s.announced.from must be a date such as 2027-03-01, or a time such as 2027-03-01T12:00:00Z.", field)
	}
	return d.Announced.Terms.validate(field + ".announced.terms")
}

func offerField(i int) string { return fmt.Sprintf("grant.offers[%d]", i) }

// validate makes the checks that need nothing from the store.
func (d *GrantDefinition) validate() error {
	if len(d.Offers) > registry.MaxOffers {
		return errTooManyOffers()
	}

	for i := range d.Offers {
		o, field := &d.Offers[i], offerField(i)
		if err := o.validate(field); err != nil {
			return err
		}
		if d.offerOf(o.AgentID) != o || slices.Contains(d.Agents, o.AgentID) {
			return fault.Invalid(field+".agent_id",
				"%s.agent_id repeats %s; an agent must appear only once in agents and offers together.", field, o.AgentID)
		}
	}

	if len(slices.Compact(slices.Sorted(slices.Values(d.Agents)))) < len(d.Agents) {
		return fault.Invalid("grant.agents", "grant.agents must not name an agent twice.")
	}
	return cmp.Or(registry.ValidateJournal("grant.journal", d.Journal), tenancy.CheckManagedBy("grant.managed_by", d.ManagedBy))
}

func errTooManyOffers() error {
	return fault.Invalid("grant.offers", "A peer must have at most %d offers, in all of its grants together.", registry.MaxOffers)
}

// offerOf returns the first offer of an agent, or nil.
func (d *GrantDefinition) offerOf(agentID string) *Definition {
	i := slices.IndexFunc(d.Offers, func(o Definition) bool { return o.AgentID == agentID })
	if i < 0 {
		return nil
	}
	return &d.Offers[i]
}

func (d *GrantDefinition) offeredAgents() (agentIDs []string) {
	for _, o := range d.Offers {
		agentIDs = append(agentIDs, o.AgentID)
	}
	return agentIDs
}

// defaultJournal returns the journal of a grant that names none. It shows work only if every agent has
// an offer that decides for itself.
func (d *GrantDefinition) defaultJournal() string {
	shown := slices.ContainsFunc(d.Offers, func(o Definition) bool { return o.Journal == registry.JournalFull })
	if shown && len(d.Agents) == 0 {
		return registry.JournalFull
	}
	return registry.JournalWithheld
}

func (d *GrantDefinition) coversAllAgents() bool {
	return slices.Contains(d.Agents, registry.AllAgents)
}

// renamed returns err with the beginning of its field replaced, if that matches the regular expression prefix.
func renamed(err error, prefix, replacement string) error {
	if err == nil {
		return nil
	}

	f := fault.Of(err)
	field, _ := f.Details["field"].(string)
	found := regexp.MustCompile("^" + prefix).FindString(field)
	if found == "" {
		return err
	}
	return fault.New(f.Code, "%s", f.Message).With("field", replacement+field[len(found):])
}
