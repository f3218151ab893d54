package oidc

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
)

const (
	maxConditions = 20  // claims that one rule looks at
	maxValues     = 200 // values that one claim may have
	// anyValue stands for every value of a claim, but not for a claim that is missing.
	anyValue = "*"
)

// Rule says what tokens with certain claims may do. Nothing in it has a default that gives rights.
type Rule struct {
	Name string `json:"name"`
	// Claims are the conditions: each of these claims has one of the values, or holds one of them if it is a list. The name of a claim
	// that begins with a slash is a JSON pointer, such as /realm_access/roles.
	Claims map[string][]string `json:"claims"`
	// TenantID is the tenant of all these tokens; TenantClaim names the claim that holds it. A rule has one of the two.
	TenantID    string `json:"tenant_id,omitempty"`
	TenantClaim string `json:"tenant_claim,omitempty"`
	// PrincipalClaim names the claim that tells people apart; "sub" when left out.
	PrincipalClaim string                `json:"principal_claim"`
	PrincipalType  tenancy.PrincipalType `json:"principal_type"` // user when left out
	tenancy.Rights
}

// validate checks a rule that by puts, and sets what was left out. Errors name the field within the rule.
func (r *Rule) validate(by *tenancy.Auth) error {
	if !id.Valid(r.Name) {
		return fault.Invalid("name", "The rule name must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	if len(r.Claims) == 0 || len(r.Claims) > maxConditions {
		return fault.Invalid("claims",
			"A rule must list 1 to %d claims to match; use {\"sub\": [\"*\"]} to match all of the issuer's users.", maxConditions)
	}
	for name, values := range r.Claims {
		if name == "" || len(name) > maxText || len(values) == 0 || len(values) > maxValues || slices.ContainsFunc(values, func(v string) bool { return v == "" || len(v) > maxText }) {
			return fault.Invalid(fmt.Sprintf("claims.%.128s", name),
				"Each claim in an OIDC rule must list 1 to %d accepted values; use \"*\" to accept any value.", maxValues)
		}
	}
	switch {
	case (r.TenantID == "") == (r.TenantClaim == ""):
		return fault.Invalid("tenant_id", "A rule must set exactly one of tenant_id and tenant_claim.")
	case r.TenantID != "" && !id.Valid(r.TenantID):
		return fault.Invalid("tenant_id", "tenant_id must be a valid tenant id.")
	case r.TenantClaim != "" && slices.Contains(r.Roles, tenancy.RolePlatformAdmin):
		return fault.Invalid("tenant_claim",
			"An OIDC rule that assigns the role platform_admin must set tenant_id instead of tenant_claim.")
	case r.TenantClaim != "" && slices.Contains(r.Roles, tenancy.RolePlatformViewer):
		return fault.Invalid("tenant_claim",
			"An OIDC rule that assigns the role platform_viewer must set tenant_id instead of tenant_claim.")
	case len(r.TenantClaim) > maxText || len(r.PrincipalClaim) > maxText:
		return fault.Invalid("principal_claim", "A claim name must be at most %d bytes.", maxText)
	}
	r.PrincipalClaim = cmp.Or(r.PrincipalClaim, "sub")
	r.PrincipalType = cmp.Or(r.PrincipalType, tenancy.User)
	if r.PrincipalType != tenancy.User && r.PrincipalType != tenancy.Service {
		return fault.Invalid("principal_type", "principal_type must be user or service.")
	}
	return r.CheckGrant(by)
}

// mismatch returns why a token doesn't fit the rule, or "".
func (r *Rule) mismatch(c claims) string {
	for _, name := range slices.Sorted(maps.Keys(r.Claims)) {
		have, wanted := c.texts(name), r.Claims[name]
		if len(have) == 0 {
			if _, elsewhere := c.at("/_claim_names/" + name).(string); elsewhere {
				return fmt.Sprintf("The issuer omitted the claim %s because it is too long; use a claim with fewer values, such "+
					"as app roles.", name)
			}
			return fmt.Sprintf("The token has no claim %s.", name)
		}
		if !slices.Contains(wanted, anyValue) && !slices.ContainsFunc(wanted, func(v string) bool { return slices.Contains(have, v) }) {
			return fmt.Sprintf("The token's claim %s matches none of the rule's values.", name)
		}
	}
	return ""
}

// auth returns the identity that a token has by this rule, which it fits.
func (r *Rule) auth(issuer string, c claims) (*tenancy.Auth, error) {
	tenantID := r.TenantID
	if r.TenantClaim != "" {
		if tenantID = c.text(r.TenantClaim); !id.Valid(tenantID) {
			return nil, forbidden("The token's claim %s must contain a valid tenant id, as required by the rule %s.",
				r.TenantClaim, r.Name)
		}
	}
	subject := c.text(r.PrincipalClaim)
	if subject == "" {
		return nil, forbidden("The token has no claim %s, which the rule %s uses to identify the user.", r.PrincipalClaim, r.Name)
	}
	a := &tenancy.Auth{
		TenantID: tenantID, HomeTenantID: tenantID, Scopes: r.Granted(), Roles: r.Roles, PolicyContext: r.PolicyContext,
		Principal: tenancy.Principal{ID: principalID(issuer, subject), Type: r.PrincipalType},
		Login:     &tenancy.Login{IssuerID: issuer, Rule: r.Name},
		AgentIDs:  r.AgentIDs,
	}
	if name := c.text("name"); tenancy.ValidName(name) {
		a.Principal.DisplayName = name
	}
	return a, nil
}

// principalID returns the id of an issuer's subject. Different subjects have different ids, also those of different issuers. What an id
// can't contain is written as _ and its hex code, and a colon, as in system:serviceaccount:prod:ci, as two underscores.
func principalID(issuer, subject string) string {
	var b strings.Builder
	b.WriteString(issuer + ".")
	for _, c := range []byte(subject) {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '.', c == '-':
			b.WriteByte(c)
		case c == ':':
			b.WriteString("__")
		default:
			fmt.Fprintf(&b, "_%02x", c)
		}
	}
	if b.Len() <= id.MaxLen {
		return b.String()
	}
	sum := sha256.Sum256([]byte(subject))
	return issuer + ".sha256_-" + hex.EncodeToString(sum[:]) // no short subject is written with "_-"
}

func forbidden(format string, args ...any) error { return fault.New(fault.Forbidden, format, args...) }
