package tenancy

import (
	"context"
	"errors"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
)

// Login tells how a token of an organisation's own issuer proved an identity.
type Login struct {
	IssuerID string `json:"issuer_id"`
	Rule     string `json:"rule"` // the issuer's rule that the token fitted
}

// Tokens accepts tokens of issuers that the cluster knows.
type Tokens interface {
	// Authenticate returns the identity of a token. The error is fault.Unauthorized if it proves nothing, fault.Forbidden if it may do
	// nothing here, and fault.Unavailable if that can't be found out now.
	Authenticate(ctx context.Context, token string) (*Auth, error)
	// Granted returns what the rule by which auth was accepted gives now: nothing if it is gone.
	Granted(auth *Auth) []Scope
}

// ErrTokenExpired is the cause of the error for a token that was valid once. Sending one is no guess,
// and its owner has to learn that it needs renewing, whatever others at the same address have sent.
var ErrTokenExpired = errors.New("the credential has expired")

// Rights are what an issuer's rule gives.
type Rights struct {
	Roles []Role `json:"roles"`
	// Scopes narrow what the roles give; nil leaves them all.
	Scopes        []Scope       `json:"scopes,omitempty"`
	PolicyContext PolicyContext `json:"policy_context,omitzero"`
	// AgentIDs are the agents that the role tenant_member may run.
	AgentIDs []string `json:"agent_ids,omitempty"`
}

// CheckGrant returns an error unless by may give these rights to others. It restricts the policy context to by's.
func (r *Rights) CheckGrant(by *Auth) error {
	if len(r.Roles) == 0 {
		return fault.Invalid("roles", "roles must contain at least one role.")
	}
	create := KeyCreate{PrincipalID: "any", Roles: r.Roles, Scopes: r.Scopes, PolicyContext: r.PolicyContext, AgentIDs: r.AgentIDs}
	k, err := create.key("", "")
	if err == nil {
		err = k.withinRightsOf(by)
	}
	r.PolicyContext = k.PolicyContext
	return err
}

// Granted returns the scopes that r comes to.
func (r *Rights) Granted() []Scope {
	if r.Scopes == nil {
		return ScopesOf(r.Roles)
	}
	return slices.DeleteFunc(AssignableScopes(r.Roles), func(s Scope) bool { return !slices.Contains(r.Scopes, s) })
}

// ValidName reports whether a text can be the name that others see of a principal.
func ValidName(name string) bool { return text("", name, 1) == nil }

// Admits returns an error if the tenant of an issuer's token doesn't let its owner in: it is disabled, or doesn't exist.
func (d *Directory) Admits(ctx context.Context, auth *Auth) error {
	_, err := d.admit(ctx, auth, Source{})
	return err
}

// authenticateToken returns the identity of an issuer's token. Tokens that prove nothing count as failures of src.
func (d *Directory) authenticateToken(ctx context.Context, token string, src Source) (*Auth, error) {
	auth, err := d.tokens.Authenticate(ctx, token)
	if err == nil && auth.MCPOnly && !src.MCP {
		return nil, fault.New(fault.Unauthorized, "The token is valid only at /mcp; sign in with 'agentos login', or send an API key.")
	}
	if err == nil {
		return d.admit(ctx, auth, src)
	}
	if fault.Is(err, fault.Unauthorized) && !errors.Is(err, ErrTokenExpired) {
		if wait := d.failed.wait(src.IP, ""); wait > 0 {
			return nil, tooMany(wait)
		}
		d.failed.add(src.IP, "")
	}
	return nil, err
}
