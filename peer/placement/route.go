package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// Limits of a tenant's routes.
const (
	MaxRoutes  = 200
	MaxTargets = 16
	MaxWeight  = 1000

	maxLabels       = 16
	maxText         = 256
	maxCapabilities = 32
	minLostAfterMS  = 1000
	minHoldMS       = 1000
)

// Values of Route.OnLost, which says what happens to a run whose peer is lost.
const (
	OnLostFail    = "fail"
	OnLostReplace = "replace"
)

// Route is a tenant's rule for where runs go.
type Route struct {
	ID       string   `json:"route_id"`
	TenantID string   `json:"tenant_id"`
	Match    Match    `json:"match"`
	Targets  []Target `json:"targets"`
	// Redact is the id of the ruleset that redacts what is sent to another organisation, or "" for none.
	Redact string `json:"redact,omitempty"`
	// LostAfterMS is how long a peer may be silent before a run there is given up; 0 waits until the run's own deadline.
	LostAfterMS int64     `json:"lost_after_ms"`
	OnLost      string    `json:"on_lost"` // OnLostFail or OnLostReplace
	CreatedAt   time.Time `json:"created_at"`
	UpdatedAt   time.Time `json:"updated_at"`
	// RequireReceipts keeps priced runs from peers that lack the feature receipts.
	RequireReceipts bool `json:"require_receipts,omitempty"`
	// NoClientTools withholds the client's tools, with their calls and results, from all targets
	// that aren't local.
	NoClientTools bool `json:"no_client_tools,omitempty"`
	// AdoptTimeout gives a run without a timeout the time limit of its executor's agent.
	AdoptTimeout bool `json:"adopt_timeout,omitempty"`
	// RestoreValues sends placeholders in place of redacted values, and restores them in the answers.
	RestoreValues bool `json:"restore_values,omitempty"`
	// MaxHoldMS is how long a run is held while no target can be reached; 0 holds it until its
	// deadline.
	MaxHoldMS int64 `json:"max_hold_ms,omitempty"`
	// OnFailure says what happens when a target fails runs: none, avoid or replace. A put that omits it,
	// SlowAfterMS or Sticky keeps the stored value.
	OnFailure string `json:"on_failure,omitempty"`
	// SlowAfterMS is the time after which a run counts as a failure of its target; 0 is no limit.
	SlowAfterMS *int64 `json:"slow_after_ms,omitempty"`
	// Sticky says which runs stay with one target: principal, session or user.
	Sticky string `json:"sticky,omitempty"`
	// ManagedBy is the set of "agentos apply" that it belongs to, or "".
	ManagedBy string `json:"managed_by,omitempty"`
}

// Match says which runs a route applies to. An omitted field matches every run.
type Match struct {
	AgentID string `json:"agent_id,omitempty"`
	// Labels must all be on the run, with equal values.
	Labels map[string]string `json:"labels,omitempty"`
	// ModelTier is matched against the tier that the caller prefers, or else that of the agent in this cluster.
	ModelTier string `json:"model_tier,omitempty"`
	// Region and DataClassification are matched against the run's policy context.
	Region             string `json:"region,omitempty"`
	DataClassification string `json:"data_classification,omitempty"`
	// RequiredCapabilities don't restrict the runs: they are what each target of the route has to offer.
	RequiredCapabilities []string `json:"required_capabilities,omitempty"`
}

// Target is a place that a route leads to: a node, an organisation, a node of an organisation, or this cluster.
type Target struct {
	StackID      string `json:"stack_id,omitempty"`
	Organization string `json:"organization,omitempty"`
	Local        bool   `json:"local,omitempty"`
	// Weight determines the target's share of the runs, relative to the sum of all weights; nil means 1. A target with weight 0
	// gets only the runs that no other target can take.
	Weight *int `json:"weight"`
	// Terms are the accepted terms of the organisation's offer; nil if none were accepted.
	Terms *negotiation.Terms `json:"terms,omitempty"`
	// SellerTenantID is set if the offer is that of another tenant of this cluster.
	SellerTenantID string `json:"seller_tenant_id,omitempty"`
	// Announced are terms that are accepted too, from their date on.
	Announced *registry.AnnouncedTerms `json:"announced,omitempty"`
	// Redact, if set, replaces the route's ruleset for this target; "" is none.
	Redact *string `json:"redact,omitempty"`
	// MaxDataClassification is the highest class of data that is sent there; "" sets no limit. A put
	// without it keeps the stored one.
	MaxDataClassification string `json:"max_data_classification,omitempty"`
	// Pinned are the offer's details as they were when it was accepted, and ToolID is the tool that has them.
	Pinned *agent.Details `json:"pinned,omitempty"`
	ToolID string         `json:"tool_id,omitempty"`
	// BindsSchema makes the pinned output schema a term of all runs, and not only of that tool's.
	BindsSchema bool `json:"binds_schema,omitempty"`
}

func (t *Target) weight() int {
	if t.Weight == nil {
		return 1
	}
	return *t.Weight
}

// qualified reports whether the target names both a node and its organisation.
func (t *Target) qualified() bool { return t.StackID != "" && t.Organization != "" }

// NormalizeSelector splits a stack_id of the form ORG/NODE, and rejects an unknown model tier.
func NormalizeSelector(s *run.Selector) error {
	if err := SplitName("target_selector.stack_id", &s.Organization, &s.StackID); err != nil {
		return err
	}
	switch s.PreferredModelTier {
	case "", "fast", "balanced", "premium":
		return nil
	}
	return fault.Invalid("target_selector.preferred_model_tier", "preferred_model_tier must be fast, balanced or premium.")
}

// SplitName moves ORG from a stackID of the form ORG/NODE to organization. Errors name field.
func SplitName(field string, organization, stackID *string) error {
	owner, node, qualified := strings.Cut(*stackID, "/")
	switch {
	case !qualified:
		return nil
	case !id.Valid(owner) || !id.Valid(node):
		return fault.Invalid(field,
			"A node name must be NODE or ORG/NODE, where each part is 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case *organization != "" && *organization != owner:
		return fault.Invalid(field, "The field \"organization\" must match the organisation named in stack_id (%s).", owner)
	}
	*organization, *stackID = owner, node
	return nil
}

// name returns a name that identifies the target within its route.
func (t *Target) name() string {
	switch {
	case t.Local:
		return "local"
	case t.SellerTenantID != "":
		return "tenant/" + t.SellerTenantID
	case t.qualified():
		return "stack/" + t.Organization + "/" + t.StackID
	case t.StackID != "":
		return "stack/" + t.StackID
	}
	return "organization/" + t.Organization
}

// specificity returns how many fields of the match are set; each label counts separately.
func (m *Match) specificity() int {
	n := len(m.Labels)
	for _, s := range [...]string{m.AgentID, m.ModelTier, m.Region, m.DataClassification} {
		if s != "" {
			n++
		}
	}
	if len(m.RequiredCapabilities) > 0 {
		n++
	}
	return n
}

// before orders routes: the most specific first, then by id.
func before(a, b *Route) int {
	if d := b.Match.specificity() - a.Match.specificity(); d != 0 {
		return d
	}
	return strings.Compare(a.ID, b.ID)
}

// normalize fills in defaults and validates the route. Errors name the invalid field.
func (r *Route) normalize() error {
	r.OnLost = cmp.Or(r.OnLost, OnLostFail)
	for i, name := range r.Match.RequiredCapabilities {
		r.Match.RequiredCapabilities[i] = negotiation.Canonical(name)
	}
	one := 1
	for i := range r.Targets {
		if r.Targets[i].Weight == nil {
			r.Targets[i].Weight = &one
		}
	}

	holdInRange := r.MaxHoldMS >= minHoldMS && r.MaxHoldMS <= agent.MaxTimeoutMS
	switch {
	case !id.Valid(r.ID):
		return fault.Invalid("route_id", "A route id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case r.Redact != "" && !id.Valid(r.Redact):
		return fault.Invalid("route.redact", "route.redact must be a ruleset id, such as pol_default.")
	case r.OnLost != OnLostFail && r.OnLost != OnLostReplace:
		return fault.Invalid("route.on_lost", "on_lost must be \"fail\" or \"replace\".")
	case r.LostAfterMS != 0 && (r.LostAfterMS < minLostAfterMS || r.LostAfterMS > agent.MaxTimeoutMS):
		return fault.Invalid("route.lost_after_ms",
			"lost_after_ms must be between %d and %d, or 0 to wait until the run times out.", minLostAfterMS, agent.MaxTimeoutMS)
	case r.MaxHoldMS != 0 && !holdInRange:
		return fault.Invalid("route.max_hold_ms",
			"max_hold_ms must be between %d and %d, or 0 to wait until the run times out.", minHoldMS, agent.MaxTimeoutMS)
	case len(r.Targets) == 0 || len(r.Targets) > MaxTargets:
		return fault.Invalid("route.targets", "route.targets must contain 1 to %d targets.", MaxTargets)
	}
	if err := cmp.Or(r.validateFailover(), r.Match.validate()); err != nil {
		return err
	}
	seen := make(map[string]bool, len(r.Targets))
	for i := range r.Targets {
		t := &r.Targets[i]
		at := fmt.Sprintf("route.targets[%d]", i)
		if err := SplitName(at+".stack_id", &t.Organization, &t.StackID); err != nil {
			return err
		}
		if err := t.validate(at); err != nil {
			return err
		}
		if seen[t.name()] {
			return fault.Invalid(at, "The target %s must not be listed more than once.", t.name())
		}
		seen[t.name()] = true
	}
	if r.OnLost == OnLostReplace {
		return r.validateReplace()
	}
	return nil
}

// validate checks the target. at is its position in the request body, for errors.
func (t *Target) validate(at string) error {
	switch {
	case t.Local == (t.StackID != "" || t.Organization != ""):
		return fault.Invalid(at,
			"A route target must either set \"local\": true or name a destination (stack_id, organization or both).")
	case t.StackID != "" && !id.Valid(t.StackID):
		return fault.Invalid(at+".stack_id", "The node name (stack_id) must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case t.Organization != "" && !id.Valid(t.Organization):
		return fault.Invalid(at+".organization", "An organisation's name must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case *t.Weight < 0 || *t.Weight > MaxWeight:
		return fault.Invalid(at+".weight", "A route target's weight must be between 0 and %d.", MaxWeight)
	case t.Redact != nil && t.Local:
		return fault.Invalid(at+".redact", "The field \"redact\" must be omitted for a local route target.")
	case t.Redact != nil && *t.Redact != "" && !id.Valid(*t.Redact):
		return fault.Invalid(at+".redact", "The field \"redact\" must be a ruleset id, or empty for no redaction.")
	case t.Local && t.MaxDataClassification != "":
		return fault.Invalid(at+".max_data_classification", "max_data_classification must be omitted for a local route target.")
	}
	return cmp.Or(ValidMaxClass(at+".max_data_classification", t.MaxDataClassification), t.validateOffer(at))
}

// tiers are the model tiers defined by the contract.
var tiers = [...]string{"fast", "balanced", "premium"}

func (m *Match) validate() error {
	switch {
	case m.AgentID != "" && !id.Valid(m.AgentID):
		return fault.Invalid("route.match.agent_id", "An agent id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case m.Region != "" && !id.Valid(m.Region):
		return fault.Invalid("route.match.region", "A region must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case m.ModelTier != "" && !slices.Contains(tiers[:], m.ModelTier):
		return fault.Invalid("route.match.model_tier", "A model tier must be fast, balanced or premium.")
	case len(m.Labels) > maxLabels:
		return fault.Invalid("route.match.labels", "route.match.labels must contain at most %d labels.", maxLabels)
	}
	if _, known := tenancy.ClassRank(m.DataClassification); !known {
		return fault.Invalid("route.match.data_classification", "A data classification must be public, internal, confidential or restricted.")
	}
	for name, value := range m.Labels {
		if name == "" || strings.Contains(name, ":") {
			return fault.Invalid("route.match.labels", "Label names must not be empty or contain ':'.")
		}
		if !plain(name) || !plain(value) {
			return fault.Invalid("route.match.labels", "Label names and values must be at most %d bytes of printable text.", maxText)
		}
	}
	return validCapabilities("route.match.required_capabilities", m.RequiredCapabilities)
}

func validCapabilities(field string, names []string) error {
	if len(names) > maxCapabilities {
		return fault.Invalid(field, "The list of required capabilities must contain at most %d entries.", maxCapabilities)
	}
	for i, name := range names {
		if !id.Valid(name) {
			return fault.Invalid(fmt.Sprintf("%s[%d]", field, i), "A capability name must be 1 to %d characters of [A-Za-z0-9._-].",
				id.MaxLen)
		}
	}
	return nil
}

func plain(s string) bool {
	return len(s) <= maxText && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}
