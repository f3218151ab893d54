package registry

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Grant is what one side allows the other to do for one tenant. In exports, the other organisation acts here for its TenantID as
// our LocalTenantID. In imports, we act there for our LocalTenantID as their TenantID.
type Grant struct {
	TenantID      string          `json:"tenant_id"`
	LocalTenantID string          `json:"local_tenant_id"`
	Scopes        []tenancy.Scope `json:"scopes"`
	Quotas        *GrantQuotas    `json:"quotas,omitempty"`
	// Agents restricts the agents that may be run; nil means no restriction, an empty list allows none.
	Agents []string `json:"agents,omitzero"`
	// MaxDataClassification is the highest class of data that may be sent; "" means no limit.
	MaxDataClassification string `json:"max_data_classification,omitempty"`
	// Journal is JournalFull or JournalWithheld; "" means JournalFull.
	Journal string `json:"journal,omitempty"`
	// DeleteOnRequest promises to carry out the buyer's deletion requests without an administrator's decision.
	DeleteOnRequest bool `json:"delete_on_request,omitempty"`
}

// GrantQuotas limit what the other side uses under one grant, within the tenant's own quotas.
type GrantQuotas struct {
	MaxConcurrentRuns *int64 `json:"max_concurrent_runs,omitempty"`
	// Budget limits what all runs may cost per window, and MaxRunCostUSD what one run may cost.
	Budget        *quota.GrantBudget `json:"budget,omitempty"`
	MaxRunCostUSD *float64           `json:"max_run_cost_usd,omitempty"`
}

// MaxRuns returns the grant's limit on concurrent runs, or nil if it has none.
func (g *Grant) MaxRuns() *int64 {
	if g.Quotas == nil {
		return nil
	}
	return g.Quotas.MaxConcurrentRuns
}

// RunLimit returns how many runs of theirTenant may have a slot in ourTenant, as a quota.GrantUsage.Limit.
func (p *Peering) RunLimit(theirTenant, ourTenant string) int64 {
	if g, ok := p.Export(theirTenant); ok && g.LocalTenantID == ourTenant && p.State == PeeringActive {
		return quota.GrantLimit(g.MaxRuns())
	}
	return 0
}

// Export returns the grant for what the other side may do here for its tenant.
func (p *Peering) Export(theirTenant string) (Grant, bool) {
	return findGrant(p.Exports, func(g *Grant) bool { return g.TenantID == theirTenant })
}

// Import returns the grant for what we may do there for our tenant.
func (p *Peering) Import(ourTenant string) (Grant, bool) {
	return findGrant(p.Imports, func(g *Grant) bool { return g.LocalTenantID == ourTenant })
}

// ExportInto returns the grant under which the other side's tenant theirTenant acts as ourTenant. Several of its tenants may act as
// the same one of ours, each with its own grant.
//
// A peer need not say for which of its tenants it calls. theirTenant is then "", and the first grant
// that includes scope is returned, or else the first grant.
func (p *Peering) ExportInto(ourTenant, theirTenant string, scope tenancy.Scope) (Grant, bool) {
	into := func(g *Grant) bool {
		return g.LocalTenantID == ourTenant && (theirTenant == "" || g.TenantID == theirTenant)
	}
	if theirTenant == "" {
		if g, ok := findGrant(p.Exports, func(g *Grant) bool { return into(g) && slices.Contains(g.Scopes, scope) }); ok {
			return g, true
		}
	}
	return findGrant(p.Exports, into)
}

func findGrant(list []Grant, applies func(*Grant) bool) (Grant, bool) {
	for i := range list {
		if applies(&list[i]) {
			return list[i], true
		}
	}
	return Grant{}, false
}

// Rights returns the scopes that asked and g have in common, except those that no grant can give.
func (g *Grant) Rights(asked []tenancy.Scope) []tenancy.Scope {
	out := []tenancy.Scope{}
	for _, s := range asked {
		if slices.Contains(g.Scopes, s) && slices.Contains(grantable[:], s) && !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// MissingScope returns a scope that is missing from g and without which no run may be forwarded under it, or "" if none is missing.
// Besides creating runs, reading them is needed, because a caller that can't follow a run must not start it.
func (g *Grant) MissingScope() tenancy.Scope {
	for _, s := range [...]tenancy.Scope{tenancy.RunsCreate, tenancy.RunsRead} {
		if !slices.Contains(g.Scopes, s) {
			return s
		}
	}
	return ""
}

// Allows reports whether g allows an agent to be run.
func (g *Grant) Allows(agentID string) bool {
	return g.Agents == nil || slices.Contains(g.Agents, agentID)
}

// ShowsAgents reports whether g lets the other side see which agents exist.
func (g *Grant) ShowsAgents() bool {
	return slices.Contains(g.Scopes, tenancy.RunsForward) || slices.Contains(g.Scopes, tenancy.AgentsRead)
}

// ReverseGrants returns grants from the other side's point of view, with the two tenant ids swapped. One side's exports are the other's
// imports.
func ReverseGrants(grants []Grant) []Grant {
	out := make([]Grant, len(grants))
	for i, g := range grants {
		g.TenantID, g.LocalTenantID = g.LocalTenantID, g.TenantID
		out[i] = g
	}
	return out
}

// grantable are the scopes that can be granted to another organisation: those for using something, but none for administration or
// for defining what others use.
var grantable = [...]tenancy.Scope{
	tenancy.RunsCreate, tenancy.RunsRead, tenancy.RunsCancel, tenancy.RunsForward, tenancy.AgentsRead, tenancy.ToolsInvoke, tenancy.MemoryRead,
	tenancy.MemoryWrite, tenancy.ModelsInvoke, tenancy.ModelsList, tenancy.PolicyCheck, tenancy.EventsRead, tenancy.EventsIngest, tenancy.PeersRead,
	tenancy.CallsApprove,
}

// Limits of what one side grants the other.
const (
	MaxGrants      = 1000
	maxGrantAgents = 1000
	// maxExports limits all grants together, in bytes of JSON: the other side receives them in one answer with everything else it
	// is told, which has at most MaxReport bytes.
	maxExports = MaxReport / 4
)

// ValidateExports validates grants that an operator gives.
func ValidateExports(grants []Grant) error {
	if err := validGrants("exports", grants); err != nil {
		return err
	}
	if raw, err := json.Marshal(grants); err != nil || len(raw) > maxExports {
		return fault.Invalid("exports",
			"The peering's grants exceed the total size limit of %d KiB; delete unused grants, or list fewer agents in each grant.",
			maxExports>>10).Because(err)
	}
	for i := range grants {
		if err := ValidateJournal(grantField("exports", i, "journal"), grants[i].Journal); err != nil {
			return err
		}
		for _, s := range grants[i].Scopes {
			if !slices.Contains(grantable[:], s) {
				return fault.Invalid(grantField("exports", i, "scopes"),
					"The scope %.64q can't be granted to another organisation; allowed scopes: %v.", s, grantable)
			}
		}
	}
	return nil
}

// validGrants checks the form of grants, whichever side they come from. Unknown scopes are kept: a grant from another version
// does no harm.
func validGrants(field string, grants []Grant) error {
	if len(grants) > MaxGrants {
		return fault.Invalid(field, "A peering must have at most %d grants.", MaxGrants)
	}
	seen := make(map[[2]string]bool, len(grants))
	for i := range grants {
		g := &grants[i]
		if err := g.validate(field, i); err != nil {
			return err
		}
		// Grants in exports are looked up by the other side's tenant, those in imports by ours.
		key := [2]string{g.TenantID}
		if field == "imports" {
			key = [2]string{g.LocalTenantID, g.TenantID}
		}
		if seen[key] {
			return fault.Invalid(grantField(field, i, "tenant_id"), "The tenant %s must not have more than one grant.", g.TenantID)
		}
		seen[key] = true
	}
	return nil
}

func (g *Grant) validate(field string, i int) error {
	at := func(name string) string { return grantField(field, i, name) }
	switch {
	case !id.Valid(g.TenantID):
		return fault.Invalid(at("tenant_id"), "A tenant id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case !id.Valid(g.LocalTenantID):
		return fault.Invalid(at("local_tenant_id"), "A tenant id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case g.Scopes == nil:
		return fault.Invalid(at("scopes"), "A grant must include the field \"scopes\", which may be an empty list.")
	case len(g.Scopes) > 64:
		return fault.Invalid(at("scopes"), "A grant must have at most 64 scopes.")
	case len(g.Agents) > maxGrantAgents:
		return fault.Invalid(at("agents"), "A grant must list at most %d agents.", maxGrantAgents)
	case g.Quotas != nil && g.Quotas.MaxConcurrentRuns != nil && *g.Quotas.MaxConcurrentRuns < 0:
		return fault.Invalid(at("quotas.max_concurrent_runs"), "quotas.max_concurrent_runs must be 0 or more; omit it for no limit.")
	}
	if slices.ContainsFunc(g.Scopes, func(s tenancy.Scope) bool { return s == "" || len(s) > 64 }) {
		return fault.Invalid(at("scopes"), "A scope must be 1 to 64 bytes.")
	}
	if slices.ContainsFunc(g.Agents, func(a string) bool { return !id.Valid(a) }) {
		return fault.Invalid(at("agents"), "An agent id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	if err := g.validateBudget(at); err != nil {
		return err
	}
	if _, ok := tenancy.ClassRank(g.MaxDataClassification); !ok {
		return fault.Invalid(at("max_data_classification"),
			"max_data_classification must be public, internal, confidential or restricted.")
	}
	return nil
}

func grantField(list string, i int, name string) string {
	return fmt.Sprintf("%s[%d].%s", list, i, name)
}

// The values of Grant.Journal.
const (
	// JournalFull shows the caller everything that its runs do at the host.
	JournalFull = "full"
	// JournalWithheld shows the caller the results of its runs, but not the host's work.
	JournalWithheld = "withheld"
)

// ValidateJournal validates the journal of a grant or an offer that an operator gives.
func ValidateJournal(field, journal string) error {
	if !slices.Contains([]string{"", JournalWithheld, JournalFull}, journal) {
		return fault.Invalid(field, "The field \"journal\" must be \"full\" or \"withheld\".")
	}
	return nil
}

// Withholds reports whether the grant hides the host's work from the caller.
func (g *Grant) Withholds() bool { return g.Journal != "" && g.Journal != JournalFull }

// WithheldAgents returns the agents whose offers under the grant hide the host's work. offers are those of
// the grant's peering.
func (g *Grant) WithheldAgents(offers []OfferSummary) (agentIDs []string) {
	for i := range offers {
		if o := &offers[i]; o.TenantID == g.TenantID && o.Journal != JournalFull {
			agentIDs = append(agentIDs, o.AgentID)
		}
	}
	return agentIDs
}

// ShowsAnyWork reports whether capabilities may list tools and backends for the grant.
func (g *Grant) ShowsAnyWork(offers []OfferSummary) bool {
	if !g.ShowsAgents() || g.Withholds() {
		return false
	}

	withheld := g.WithheldAgents(offers)
	shown := func(agentID string) bool { return !slices.Contains(withheld, agentID) }
	return g.Agents == nil || slices.ContainsFunc(g.Agents, shown)
}
