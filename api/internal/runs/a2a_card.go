package runs

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

const (
	// cardMaxAge is how many seconds a cache may serve a card, even a card that was withdrawn.
	cardMaxAge = 60
	// maxCardTenants is how many tenants a request without a credential may cause to be searched.
	maxCardTenants = 500
)

// wantsWhole reports whether the request's address asks for each answer in one piece.
func (h Handler) wantsWhole() bool { return strings.Contains(h.Route.Template, request.WholeVerb) }

// PublicCard responds with the card of a public agent that the query names.
func (h Handler) PublicCard() error {
	return h.replyCard(h.Query.Get("tenant_id"), h.Query.Get("agent_id"), isPublic)
}

// PublicCardByPath responds with the card of a public agent that the path names with its tenant.
func (h Handler) PublicCardByPath() error {
	return h.replyCard(h.Params.ByName("agent_id"), h.Params.ByName(request.QualifiedAgent), isPublic)
}

// AgentCard responds with the card of an agent that the caller's tenant offers.
func (h Handler) AgentCard() error {
	agentID, err := h.PathID("agent_id")
	if err != nil {
		return err
	}
	return h.replyCard(h.Auth.TenantID, agentID, isOffered)
}

// AnonymousCard is AgentCard for a caller without a credential, whose tenant is unknown. It
// responds with a card if exactly one tenant has a public agent with the id.
func (h Handler) AnonymousCard() error {
	agentID := h.Params.ByName("agent_id")
	publicPath := strings.Replace(h.Route.Template, "{agent_id}", "TENANT/AGENT", 1)
	refusal := fault.New(fault.Unauthorized,
		"An API key is required. If the agent is public, get its A2A Agent Card from %s instead.", publicPath)

	tenants, next, _, err := h.services.Tenants.ListTenants(h.Context(), storage.Read{}, "", maxCardTenants)
	if err != nil {
		return err
	}
	if next != "" {
		return refusal
	}
	var owners []string
	for i := range tenants {
		if _, _, err := h.shownAgent(tenants[i].ID, agentID, isPublic); err == nil {
			owners = append(owners, tenants[i].ID)
		} else if !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	if len(owners) != 1 {
		return refusal
	}
	return h.replyCard(owners[0], agentID, isPublic)
}

// replyCard responds with the card of an agent. Unless shown accepts the agent, it responds as if
// the agent didn't exist.
func (h Handler) replyCard(tenantID, agentID string, shown func(*agent.Agent) bool) error {
	a, index, err := h.shownAgent(tenantID, agentID, shown)
	if err != nil {
		return err
	}

	if err := h.readOutside(tenantID, a); err != nil {
		return err
	}

	endpoint := h.Origin() + "/a2a/" + agentID
	if h.wantsWhole() {
		endpoint += request.WholeVerb
	}

	card, err := json.Marshal(h.services.A2A.Card(a.Agent, a.outside, endpoint))
	if err != nil {
		return err
	}
	h.Index = index
	h.SetStandardHeaders()
	sum, audience := sha256.Sum256(card), "public"
	if h.Auth != nil {
		audience = "private"
	}
	header, etag := h.Writer.Header(), fmt.Sprintf(`"%x"`, sum[:16])
	header.Set("Cache-Control", fmt.Sprintf("%s, max-age=%d", audience, cardMaxAge))
	header.Add("Vary", "Authorization, X-API-Key, X-Tenant-Id, X-Forwarded-Proto, X-Forwarded-Host")
	header.Set("ETag", etag)
	header.Set("Last-Modified", a.modified.UTC().Format(http.TimeFormat))
	if h.NotModified(etag) || h.NotModifiedSince(a.modified) {
		return nil
	}
	return h.WriteBody(http.StatusOK, "application/json", card)
}
