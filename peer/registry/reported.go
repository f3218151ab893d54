package registry

import (
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/negotiation"
)

// maxDigest limits the digest of an offer, in bytes.
const maxDigest = 256

// Sent are capabilities as they go to a peer. A peer may take "agents" for a complete list, so one
// that is omitted for some tenants has another name.
type Sent struct {
	Capabilities
	OtherAgents []AgentOffered `json:"other_agents,omitzero"`
}

// ForPeer returns c in the form in which it is sent.
func (c *Capabilities) ForPeer() Sent {
	sent := Sent{Capabilities: *c}
	if len(c.AgentsOmittedFor) > 0 {
		sent.OtherAgents = c.Agents
		sent.Agents = nil
	}
	return sent
}

// Reported are capabilities as a peer sends them. Grants and offers are decoded one by one, so that
// an invalid one, or one that only a later version understands, doesn't affect the others.
type Reported struct {
	Capabilities
	Grants []json.RawMessage `json:"grants"`
	Offers []json.RawMessage `json:"offers"`
	// OtherAgents are as in Sent.
	OtherAgents []AgentOffered `json:"other_agents"`
}

// Omitted says why grants and offers of a peer were left out. Each error names its field.
type Omitted struct{ Grants, Offers []error }

// Usable returns the capabilities with canonical feature names, and without invalid grants and offers.
func (r *Reported) Usable() (caps Capabilities, omitted Omitted) {
	caps = r.Capabilities
	if len(caps.AgentsOmittedFor) == 0 {
		caps.AgentsOmittedFor = nil // as it is read from the store
	} else if caps.Agents == nil {
		caps.Agents = r.OtherAgents
	}

	caps.Supports = make(map[string]bool, len(r.Supports))
	for name, yes := range r.Supports {
		name = negotiation.Canonical(name)
		caps.Supports[name] = caps.Supports[name] || yes
	}
	caps.Grants, omitted.Grants = decodeGrants(r.Grants)
	for i, raw := range r.Offers[:min(len(r.Offers), MaxOffers)] {
		var o OfferSummary
		err := strictjson.Decode(raw, &o)
		if err == nil {
			err = o.Normalize()
		}
		if err != nil {
			omitted.Offers = append(omitted.Offers, InvalidOffer(i, raw, err))
			continue
		}
		caps.Offers = append(caps.Offers, o)
	}
	if len(r.Offers) > MaxOffers {
		omitted.Offers = append(omitted.Offers, fault.Invalid("offers", "A peering must have at most %d offers.", MaxOffers))
	}
	return caps, omitted
}

func decodeGrants(sent []json.RawMessage) (grants []Grant, omitted []error) {
	if sent == nil {
		return nil, nil
	}
	grants, seen := []Grant{}, make(map[[2]string]bool)
	for i, raw := range sent {
		if len(grants) == MaxGrants || len(omitted) == MaxGrants {
			return grants, append(omitted, fault.Invalid("grants", "A peering must have at most %d grants.", MaxGrants))
		}
		var g Grant
		err := strictjson.Within(fmt.Sprintf("grants[%d]", i), strictjson.Decode(raw, &g))
		if err == nil {
			err = g.validate("grants", i)
		}
		key := [2]string{g.TenantID, g.LocalTenantID}
		if err == nil && seen[key] {
			err = fault.Invalid(grantField("grants", i, "tenant_id"), "The tenant %s must not have more than one grant.", g.TenantID)
		}
		if err != nil {
			omitted = append(omitted, err)
			continue
		}
		grants, seen[key] = append(grants, g), true
	}
	return grants, omitted
}

// Normalize validates a peer's offer. A journal setting of a later version becomes JournalWithheld.
func (o *OfferSummary) Normalize() error {
	if o.Journal != JournalFull {
		o.Journal = JournalWithheld
	}
	field, err := "terms", o.Terms.Validate()
	if err == nil && o.Announced != nil {
		field, err = "announced.terms", o.Announced.Terms.Validate()
	}
	switch {
	case err != nil:
		return fault.Invalid(field, "The offer's terms are invalid: %v.", err)
	case !id.Valid(o.TenantID):
		return fault.Invalid("tenant_id", "A tenant id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case !id.Valid(o.AgentID):
		return fault.Invalid("agent_id", "An agent id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	case len(o.Digest) > maxDigest:
		return fault.Invalid("digest", "digest must be at most %d bytes.", maxDigest)
	}
	return nil
}

// InvalidOffer adds an offer's place in a peer's list to err: its agent, or else its position.
func InvalidOffer(position int, raw []byte, err error) error {
	var named struct {
		AgentID string `json:"agent_id"`
	}
	if json.Unmarshal(raw, &named) == nil && id.Valid(named.AgentID) {
		return strictjson.Within("offers["+named.AgentID+"]", err)
	}
	return strictjson.Within(fmt.Sprintf("offers[%d]", position), err)
}
