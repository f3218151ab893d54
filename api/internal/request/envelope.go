package request

import (
	"encoding/json"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy"
)

// envelopeFields holds the fields that any body may contain in addition to its own, as raw JSON.
type envelopeFields struct{ auth, correlationID, traceparent, tenantID []byte }

func (e *envelopeFields) take(name, raw []byte) {
	switch string(name) {
	case "auth":
		e.auth = raw
	case "correlation_id":
		e.correlationID = raw
	case "traceparent":
		e.traceparent = raw
	case "tenant_id":
		e.tenantID = raw
	}
}

// textOf returns the string that raw contains, or "" for anything else: a malformed field is ignored,
// because the field is only a hint.
func textOf(raw []byte) (s string) {
	if len(raw) == 0 || json.Unmarshal(raw, &s) != nil {
		return ""
	}
	return s
}

// ClaimedAuth is what a body says about its sender. It never grants any rights; it may only match the
// verified credential.
type ClaimedAuth struct {
	TenantID  *string `json:"tenant_id"`
	Principal *struct {
		ID *string `json:"principal_id"`
	} `json:"principal"`
	Scopes []tenancy.Scope `json:"scopes"`
}

// applyEnvelope handles the fields that any body may contain.
func (c *Call) applyEnvelope(e *envelopeFields) error {
	if id := textOf(e.correlationID); !c.CorrelationChosen && WellFormed(id) {
		c.CorrelationID = id
	}
	if trace := textOf(e.traceparent); trace != "" && c.Request.Header.Get("traceparent") == "" {
		c.ContinueTrace(trace)
	}

	// A response that is sent back names the caller's tenant, also if its object belongs to another tenant.
	tenantID := textOf(e.tenantID)
	isResponse := e.correlationID != nil && c.Auth != nil && tenantID == c.Auth.TenantID
	if err := c.CheckOwnTenant("tenant_id", tenantID); err != nil && !isResponse {
		return err
	}
	if e.auth == nil {
		return nil
	}
	var a *ClaimedAuth
	if err := strictjson.Decode(e.auth, &a); err != nil {
		return strictjson.Within("auth", err)
	}
	if err := c.CheckClaimedAuth(a); err != nil {
		return err
	}
	return c.CheckKnownFields("auth", e.auth, new(tenancy.Auth), Ignorable("auth"))
}

// CheckClaimedAuth rejects a body whose auth field differs from the verified credential.
func (c *Call) CheckClaimedAuth(a *ClaimedAuth) error {
	if a == nil || c.Auth == nil {
		return nil
	}
	if a.TenantID != nil && *a.TenantID != c.Auth.TenantID {
		return fault.New(fault.Forbidden, "auth.tenant_id must match the credential's tenant.").
			With("field", "auth.tenant_id")
	}
	if a.Principal != nil && a.Principal.ID != nil && *a.Principal.ID != c.Auth.Principal.ID {
		return fault.New(fault.Forbidden, "auth.principal must match the credential's principal.").
			With("field", "auth.principal.principal_id")
	}
	for _, s := range a.Scopes {
		if !c.Auth.Has(s) {
			return fault.New(fault.Forbidden, "auth.scopes includes the scope %q, which the credential does not have.",
				s).With("field", "auth.scopes")
		}
	}
	return nil
}

// CheckOwnTenant rejects another tenant's id in an object's read-only field. An object below a tenant
// named in the path belongs to that tenant, and any other object belongs to the credential's tenant.
func (c *Call) CheckOwnTenant(field, tenantID string) error {
	if c.Auth == nil { // a peer node that acts for itself
		return nil
	}
	own := c.Auth.TenantID
	if c.Route.Admin && c.Params.ByName("id") != "" {
		own = c.Params.ByName("id")
	}
	if tenantID != "" && tenantID != own {
		return fault.New(fault.Forbidden,
			"%s names the wrong tenant; omit the field, or set it to the tenant that owns the object.", field).
			With("field", field)
	}
	return nil
}
