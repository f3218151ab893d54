package tenancy

import (
	"cmp"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
)

// allScopes lists the scopes in the order of the API contract.
var allScopes = [...]Scope{
	RunsCreate, RunsRead, RunsCancel, RunsForward, AgentsRead, AgentsWrite, ToolsInvoke, ToolsWrite, ToolsServe, CallsApprove, MemoryRead, MemoryWrite,
	ModelsInvoke, ModelsList, PolicyCheck, EventsRead, EventsIngest, PeersRead, OffersUse, TenantsAdmin,
	GrantsWrite, PlatformRead, PlatformAdmin,
}

// ScopesOf returns every scope that at least one of the roles grants, in the order of the API contract. Unknown roles grant none.
func ScopesOf(roles []Role) []Scope {
	scopes := []Scope{}
	for _, s := range allScopes {
		if slices.ContainsFunc(roles, func(r Role) bool { return r.gives(s) }) {
			scopes = append(scopes, s)
		}
	}
	return scopes
}

// AssignableScopes returns the scopes to which a credential with the roles may be narrowed, in the order of
// the API contract. Beyond ScopesOf, they have GrantsWrite, which platform admins hold without listing it.
func AssignableScopes(roles []Role) []Scope {
	given := ScopesOf(roles)
	if !slices.Contains(roles, RolePlatformAdmin) {
		return given
	}
	return slices.Insert(given, slices.Index(given, TenantsAdmin)+1, GrantsWrite)
}

func (r Role) gives(s Scope) bool {
	switch s { // administrators hold these by Auth.Has
	case OffersUse:
		return r == RoleTenantCustomer
	case PlatformRead:
		return r == RolePlatformViewer
	case GrantsWrite:
		return false
	}

	switch r {
	case RolePlatformViewer:
		return s == PeersRead
	case RolePlatformAdmin:
		return true
	case RoleTenantAdmin:
		return s != PlatformAdmin
	case RoleTenantUser, RoleTenantService:
		switch s {
		case CallsApprove: // decisions are made by people
			return r == RoleTenantUser
		case RunsCreate, RunsRead, RunsCancel, RunsForward, AgentsRead, ToolsInvoke, MemoryRead, MemoryWrite,
			ModelsInvoke, ModelsList, PolicyCheck, EventsRead, PeersRead:
			return true
		}
	case RoleTenantMember, RoleTenantCustomer:
		return slices.Contains([]Scope{RunsCreate, RunsRead, RunsCancel, AgentsRead, ToolsInvoke, ModelsInvoke, ModelsList}, s)
	case RoleTenantWorker:
		return s == ToolsServe
	}
	return false
}

func (r Role) known() bool {
	switch r {
	case RolePlatformAdmin, RolePlatformViewer, RoleTenantAdmin, RoleTenantUser, RoleTenantMember, RoleTenantService,
		RoleTenantWorker, RoleTenantCustomer:
		return true
	}
	return false
}

// Administers returns nil if a may administer the tenant: platform admins may administer any tenant, a tenant admin its own. For
// a tenant admin, other tenants don't exist: the error is fault.NotFound.
func (a *Auth) Administers(tenantID string) error {
	switch {
	case a == nil:
		return fault.New(fault.Unauthorized, "Authentication is required; send a credential.")
	case a.Has(PlatformAdmin):
		return nil
	case !a.Has(TenantsAdmin):
		return fault.New(fault.Forbidden, "This operation requires the scope %s.", TenantsAdmin).With("scope", string(TenantsAdmin))
	case a.TenantID != tenantID:
		return noTenant()
	}
	return nil
}

// platformFor is platform for an operation on a tenant. As with Administers, other tenants don't
// exist for a tenant admin.
func (a *Auth) platformFor(tenantID string) error {
	return cmp.Or(a.Administers(tenantID), a.platform())
}

// platform returns nil if a is a platform admin, and fault.Forbidden otherwise.
func (a *Auth) platform() error {
	if a == nil || !a.Has(PlatformAdmin) {
		return fault.New(fault.Forbidden, "This operation requires the scope %s.", PlatformAdmin).With("scope", string(PlatformAdmin))
	}
	return nil
}

// classes lists the data classifications, least sensitive first.
var classes = [...]string{"public", "internal", "confidential", "restricted"}

// ClassRank returns the rank of a data classification, which rises with its sensitivity; ok is false if the classification is
// unknown. The empty classification ranks below all others.
func ClassRank(class string) (rank int, ok bool) {
	if class == "" {
		return -1, true
	}
	rank = slices.Index(classes[:], class)
	return rank, rank >= 0
}

// Tighten returns p restricted by want: a higher classification, a region or purpose where p has none, consent tags where p has
// none or else a subset of p's. It returns fault.Forbidden if want would widen p, and fault.InvalidRequest for an unknown
// classification. field is the path of want in the request, for errors.
func (p PolicyContext) Tighten(want PolicyContext, field string) (PolicyContext, error) {
	have, _ := ClassRank(p.DataClassification)
	rank, ok := ClassRank(want.DataClassification)
	if !ok {
		return p, fault.Invalid(field+".data_classification",
			"data_classification must be public, internal, confidential or restricted.")
	}
	if rank > have {
		p.DataClassification = want.DataClassification
	} else if rank >= 0 && rank < have {
		return p, widened(field + ".data_classification")
	}
	if want.Region != "" {
		if p.Region != "" && p.Region != want.Region {
			return p, widened(field + ".region")
		}
		p.Region = want.Region
	}
	if want.Purpose != "" {
		if p.Purpose != "" && p.Purpose != want.Purpose {
			return p, widened(field + ".purpose")
		}
		p.Purpose = want.Purpose
	}
	if len(p.ConsentTags) == 0 {
		p.ConsentTags = slices.Clone(want.ConsentTags)
		return p, nil
	}
	for _, tag := range want.ConsentTags {
		if !slices.Contains(p.ConsentTags, tag) {
			return p, widened(field + ".consent_tags")
		}
	}
	if len(want.ConsentTags) > 0 {
		p.ConsentTags = slices.Clone(want.ConsentTags)
	}
	return p, nil
}

func widened(field string) error {
	return fault.New(fault.Forbidden, "The request's policy_context must be at least as restrictive as your credential's.").With("field", field)
}

// Covers reports whether p restricts where data may go at least as much as o does.
func (p PolicyContext) Covers(o PolicyContext) bool {
	have, _ := ClassRank(p.DataClassification)
	want, _ := ClassRank(o.DataClassification)
	return have >= want && (o.Region == "" || o.Region == p.Region)
}

// Join returns the policy context of data that is bound by both p and inherited: the higher class,
// the region of either, and the consent tags of both. The purpose is p's, if it has one. The error
// is fault.Conflict if they name different regions.
func (p PolicyContext) Join(inherited PolicyContext) (PolicyContext, error) {
	if p.Region != "" && inherited.Region != "" && p.Region != inherited.Region {
		return p, fault.New(fault.Conflict,
			"Region mismatch: the run is restricted to %s, but the data that it would receive is restricted to %s.",
			p.Region, inherited.Region).
			With("field", "policy_context.region")
	}
	p.Region, p.Purpose = cmp.Or(p.Region, inherited.Region), cmp.Or(p.Purpose, inherited.Purpose)
	if !p.Covers(inherited) {
		p.DataClassification = inherited.DataClassification
	}
	if p.ConsentTags == nil {
		p.ConsentTags = inherited.ConsentTags
	} else if inherited.ConsentTags != nil {
		p.ConsentTags = slices.DeleteFunc(slices.Clone(p.ConsentTags), func(tag string) bool {
			return !slices.Contains(inherited.ConsentTags, tag)
		})
	}
	return p, nil
}
