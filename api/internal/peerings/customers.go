package peerings

import (
	"slices"

	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// customerAccess says how a customer calls an offered agent.
type customerAccess struct {
	TenantID  string `json:"tenant_id"`
	KeyID     string `json:"key_id,omitempty"`
	Secret    string `json:"secret,omitempty"`
	OpenAIURL string `json:"openai_url"`
	MCPURL    string `json:"mcp_url"`
	A2AURL    string `json:"a2a_url"`

	A2AWholeURL string `json:"a2a_whole_url"`
}

func (h Handler) customerAccess(added *offer.Added) customerAccess {
	base := h.services.APIURL
	a2a := base + "/a2a/" + added.Offer.AgentID

	return customerAccess{
		TenantID: added.Offer.PartnerTenantID, KeyID: added.KeyID, Secret: added.Secret,
		OpenAIURL: base + "/v1", MCPURL: base + "/mcp", A2AURL: a2a + "/",
		A2AWholeURL: a2a + request.WholeVerb + "/",
	}
}

// refuseLocal returns an error if the call would change a local peering other than by its grant or by
// beginning a new ledger.
func (h Handler) refuseLocal(name string) error {
	if name != id.LocalPeerings && !id.IsLocalPeering(name) {
		return nil
	}
	p, _, err := h.services.Peerings.Get(h.Context(), storage.Read{}, name)
	const path = "/v1/federation/peerings/{peering_id}"
	switch {
	case name == id.LocalPeerings && fault.Is(err, fault.NotFound):
	case err != nil, !p.IsLocal(), h.Route.Template == path+"/exports", h.Route.Template == path+":reattach":
		return err
	}
	return fault.New(fault.Conflict, "%s connects tenants of this cluster; this operation must name a "+
		"peering with another cluster. To stop selling, delete the offer, or disable or delete the buyer's tenant.",
		name)
}

// ownLedgers returns the buyer's side of the local ledgers of the caller's tenant that name selects.
func (h Handler) ownLedgers(read storage.Read, name string) (all []ledger.Ledger, err error) {
	own := slices.DeleteFunc(h.services.Offered.Purchases(h.Auth.TenantID), func(p registry.Peering) bool {
		return name != id.LocalPeerings && name != p.ID
	})
	if len(own) == 0 && name != id.LocalPeerings {
		return nil, fault.New(fault.NotFound, "There is no peering %q.", name)
	}
	for _, p := range own {
		some, err := h.services.Ledger.Ledgers(h.Context(), read, p.ID)
		if err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(some, func(l ledger.Ledger) bool { return l.Role != ledger.Origin })...)
	}
	return all, nil
}

// namedLedgers keeps the ledgers that name stands for: an organisation, a buying tenant of this
// cluster, or all buying tenants. A peer takes precedence over a tenant of the same name, so that
// no export has both.
func namedLedgers(all []ledger.Ledger, name string) []ledger.Ledger {
	named := func(l ledger.Ledger) bool {
		namesPeering := name == id.LocalPeerings && l.PeeringID == name
		namesPeer := l.Organization == name || namesPeering
		return !l.IsLocal() && namesPeer
	}
	if !slices.ContainsFunc(all, named) {
		named = func(l ledger.Ledger) bool {
			return l.IsLocal() && (name == id.LocalPeerings || name == l.Local.BuyerID || name == l.Organization)
		}
	}
	return slices.DeleteFunc(all, func(l ledger.Ledger) bool { return !named(l) })
}
