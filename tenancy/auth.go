package tenancy

import (
	"slices"
	"time"
)

// Scope is one right, as named in the API contract.
type Scope string

// The scopes of the API contract.
const (
	RunsCreate    Scope = "runs:create"
	RunsRead      Scope = "runs:read"
	RunsCancel    Scope = "runs:cancel"
	RunsForward   Scope = "runs:forward"
	AgentsRead    Scope = "agents:read"
	AgentsWrite   Scope = "agents:write"
	ToolsInvoke   Scope = "tools:invoke"
	ToolsWrite    Scope = "tools:write"
	ToolsServe    Scope = "tools:serve"
	CallsApprove  Scope = "calls:approve"
	MemoryRead    Scope = "memory:read"
	MemoryWrite   Scope = "memory:write"
	ModelsInvoke  Scope = "models:invoke"
	ModelsList    Scope = "models:list"
	PolicyCheck   Scope = "policy:check"
	EventsRead    Scope = "events:read"
	EventsIngest  Scope = "events:ingest"
	PeersRead     Scope = "peers:read"
	OffersUse     Scope = "offers:use"
	TenantsAdmin  Scope = "tenants:admin"
	GrantsWrite   Scope = "grants:write"
	PlatformRead  Scope = "platform:read"
	PlatformAdmin Scope = "platform:admin"
)

// Role is a named set of scopes.
type Role string

// The roles of the API contract.
const (
	RolePlatformAdmin  Role = "platform_admin"
	RolePlatformViewer Role = "platform_viewer"
	RoleTenantAdmin    Role = "tenant_admin"
	RoleTenantUser     Role = "tenant_user"
	RoleTenantMember   Role = "tenant_member"
	RoleTenantService  Role = "tenant_service"
	RoleTenantWorker   Role = "tenant_worker"
	RoleTenantCustomer Role = "tenant_customer"
)

// PrincipalType distinguishes people from programs.
type PrincipalType string

const (
	User    PrincipalType = "user"
	Service PrincipalType = "service"
)

// Principal is the person or program that makes a request.
type Principal struct {
	ID          string        `json:"principal_id"`
	Type        PrincipalType `json:"principal_type"`
	DisplayName string        `json:"display_name,omitempty"`
}

// PolicyContext travels with a request and restricts where its data may go.
type PolicyContext struct {
	DataClassification string   `json:"data_classification,omitempty"` // public < internal < confidential < restricted
	Region             string   `json:"region,omitempty"`
	Purpose            string   `json:"purpose,omitempty"`
	ConsentTags        []string `json:"consent_tags,omitempty"`
}

// SessionInfo describes the session through which a principal connects.
type SessionInfo struct {
	ID        string `json:"session_id,omitempty"`
	IP        string `json:"ip,omitempty"`
	UserAgent string `json:"user_agent,omitempty"`
}

// Auth is the verified identity of one request. It comes only from Directory.Authenticate or from a verified peer token; nothing
// that a request claims about itself gets in.
type Auth struct {
	TenantID      string        `json:"tenant_id"`
	Principal     Principal     `json:"principal"`
	Scopes        []Scope       `json:"scopes"`
	Roles         []Role        `json:"roles,omitempty"`
	Session       *SessionInfo  `json:"session,omitempty"`
	PolicyContext PolicyContext `json:"policy_context"`
	// AgentIDs are the agents that a tenant member may run; nil for other roles.
	AgentIDs []string `json:"agent_ids,omitempty"`
	// Login tells how an issuer's token proved the identity; nil for other credentials.
	Login *Login `json:"login,omitempty"`
	// MCPOnly means that the token was issued for the MCP endpoint alone.
	MCPOnly bool `json:"-"`
	// KeyID identifies the API key that proved the identity, for the audit log; "" for other credentials.
	KeyID string `json:"-"`
	// ExpiresAt is when the credential ends; zero if it doesn't.
	ExpiresAt time.Time `json:"-"`
	// HomeTenantID is the principal's own tenant. It differs from TenantID when a platform admin acts for another tenant.
	HomeTenantID string `json:"-"`
}

// Has reports whether a holds scope s. TenantsAdmin includes OffersUse, and PlatformAdmin includes
// PlatformRead and GrantsWrite.
func (a *Auth) Has(s Scope) bool {
	switch {
	case slices.Contains(a.Scopes, s):
		return true
	case s == OffersUse:
		return a.Has(TenantsAdmin)
	case s == PlatformRead, s == GrantsWrite:
		return a.Has(PlatformAdmin)
	}
	return false
}

// HasRole reports whether a holds role r.
func (a *Auth) HasRole(r Role) bool { return slices.Contains(a.Roles, r) }
