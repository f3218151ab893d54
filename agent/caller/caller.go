package caller

import (
	"regexp"

	"github.com/nexixai/agentos/internal/fault"
)

// MetaKey is the name of the caller in the metadata of MCP and A2A requests.
const MetaKey = "agentos/caller"

// Caller is whom a run works for.
type Caller struct {
	// Organization and TenantID are this organisation's, or the direct partner's as its peering proves them.
	Organization string `json:"organization"`
	TenantID     string `json:"tenant_id"`
	// PrincipalID has created the run. A partner's ends in @ and the partner's trust domain, and
	// begins with FirstOrigin and a slash if there is one.
	PrincipalID string `json:"principal_id"`
	// UserID is what the creator says in context.user_id.
	UserID string `json:"user_id,omitempty"`
	// AgentID is the agent that makes the call.
	AgentID string `json:"agent_id"`
	// Via has the trust domains that the run passed before the direct partner, as that partner reports them.
	Via []string `json:"via,omitempty"`

	// TrustDomain is the direct partner's, or "" for a run of this organisation.
	TrustDomain string `json:"-"`
	// FirstOrigin is the partner's opaque name for the customer that it brokers the run for, or "".
	FirstOrigin string `json:"-"`
}

// The sources of a bound argument.
const (
	UserID      = "user_id"
	PrincipalID = "principal_id"
	Partner     = "partner"
	Origin      = "origin"
)

// qualified matches the ids of partners' users.
var qualified = regexp.MustCompile(`@[^@/]+/[^@/]+$`)

// ErrUnknown returns the error for a call that needs a caller and has none.
func ErrUnknown() error {
	return fault.New(fault.Forbidden, "Cannot call the tool: failed to determine who started the run.")
}

// PartnerValue returns the value of the source Partner for the runs of a partner's tenant.
func PartnerValue(trustDomain, tenantID string) string { return trustDomain + "/" + tenantID }

// value returns the value of a source, or fault.Forbidden if the run has none. c may be nil.
func (c *Caller) value(source string) (string, error) {
	if c == nil {
		return "", ErrUnknown()
	}
	partner := PartnerValue(c.TrustDomain, c.TenantID)
	switch own := c.TrustDomain == ""; {
	case source == UserID && c.UserID == "":
		return "", fault.New(fault.Forbidden, "Cannot call the tool: the run must set context.user_id.")
	case source == UserID && own && qualified.MatchString(c.UserID):
		return "", fault.New(fault.Forbidden,
			"context.user_id must not have the form USER@DOMAIN/TENANT, which is reserved for users of peer organisations.")
	case source == UserID && own:
		return c.UserID, nil
	case source == UserID:
		return c.UserID + "@" + partner, nil
	case source == PrincipalID && own:
		return c.PrincipalID, nil
	case source == PrincipalID:
		return c.PrincipalID + "/" + c.TenantID, nil
	case source == Origin && !own && c.FirstOrigin != "":
		return c.FirstOrigin + "@" + partner, nil
	case (source == Partner || source == Origin) && !own:
		return partner, nil
	}
	return "", fault.New(fault.Forbidden, "Cannot call the tool: it is available only to runs forwarded by a peer.")
}
