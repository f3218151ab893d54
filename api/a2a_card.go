package api

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

const (
	// cardPath is where clients look for the card below an agent's base URL.
	cardPath = "/.well-known/agent-card.json"
	// cardMaxAge is how long a cache may serve a card, also one that was withdrawn, in seconds.
	cardMaxAge = 60
	// maxCardTenants is how many tenants a request without a credential may cause to be searched.
	maxCardTenants = 500
)

// isOffered reports whether clients of the Agent2Agent protocol may use an agent, if they have a credential of its tenant.
func isOffered(a *agent.Agent) bool { return a.A2A != "" }

func isPublic(a *agent.Agent) bool { return a.A2A == agent.Public }

// publicCard responds with the card of a public agent that the query names.
func (c *call) publicCard() error {
	return c.card(c.query.Get("tenant_id"), c.query.Get("agent_id"), isPublic)
}

// publicCardByPath responds with the card of a public agent that the path names with its tenant.
func (c *call) publicCardByPath() error {
	return c.card(c.params.ByName("agent_id"), c.params.ByName(qualifiedAgent), isPublic)
}

// agentCard responds with the card of an agent that the caller's tenant offers.
func (c *call) agentCard() error {
	agentID, err := c.ident("agent_id")
	if err != nil {
		return err
	}
	return c.card(c.auth.TenantID, agentID, isOffered)
}

// anonymousCard is agentCard for a caller without a credential, whose tenant is unknown. It responds
// if exactly one tenant has a public agent with the id.
func (c *call) anonymousCard() error {
	agentID := c.params.ByName("agent_id")
	refusal := fault.New(fault.Unauthorized,
		"An API key is required. If the agent is public, get its A2A Agent Card from /a2a/TENANT/AGENT%s instead.", cardPath)
	tenants, next, _, err := c.s.o.Tenants.ListTenants(c.ctx(), storage.Read{}, "", maxCardTenants)
	if err != nil {
		return err
	}
	if next != "" {
		return refusal
	}
	var owners []string
	for i := range tenants {
		if _, _, err := c.shownAgent(tenants[i].ID, agentID, isPublic); err == nil {
			owners = append(owners, tenants[i].ID)
		} else if !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	if len(owners) != 1 {
		return refusal
	}
	return c.card(owners[0], agentID, isPublic)
}

// card responds with the card of an agent, or as if there were none unless it is shown.
func (c *call) card(tenantID, agentID string, shown func(*agent.Agent) bool) error {
	a, index, err := c.shownAgent(tenantID, agentID, shown)
	if err != nil {
		return err
	}
	card, err := json.Marshal(c.s.o.A2A.Card(a, c.origin()+"/a2a/"+agentID))
	if err != nil {
		return err
	}
	c.index = index
	c.outHeaders()
	sum, audience := sha256.Sum256(card), "public"
	if c.auth != nil {
		audience = "private"
	}
	h, etag := c.w.Header(), fmt.Sprintf(`"%x"`, sum[:16])
	h.Set("Cache-Control", fmt.Sprintf("%s, max-age=%d", audience, cardMaxAge))
	h.Add("Vary", "Authorization, X-API-Key, X-Tenant-Id, X-Forwarded-Proto")
	h.Set("ETag", etag)
	h.Set("Last-Modified", a.UpdatedAt.UTC().Format(http.TimeFormat))
	if c.notModified(etag) || c.notModifiedSince(a.UpdatedAt) {
		return nil
	}
	return c.write(http.StatusOK, "application/json", card)
}

// notModifiedSince responds with 304 if the client's copy isn't older than modified. If-None-Match
// takes precedence (RFC 9110, section 13.1.3).
func (c *call) notModifiedSince(modified time.Time) bool {
	since, err := http.ParseTime(c.r.Header.Get("If-Modified-Since"))
	if err != nil || c.r.Header.Get("If-None-Match") != "" || modified.Truncate(time.Second).After(since) {
		return false
	}
	c.wrote, c.status = true, http.StatusNotModified
	c.w.WriteHeader(http.StatusNotModified)
	return true
}

// shownAgent returns an agent if it is shown.
func (c *call) shownAgent(tenantID, agentID string, shown func(*agent.Agent) bool) (*agent.Agent, uint64, error) {
	none := fault.New(fault.NotFound, "Agent not found, or not available over the Agent2Agent protocol.")
	if !id.Valid(tenantID) || !id.Valid(agentID) {
		return nil, 0, none
	}
	a, index, err := c.s.o.Catalog.GetAgent(c.ctx(), storage.Read{}, tenantID, agentID)
	if c.auth != nil && (fault.Is(err, fault.NotFound) || err == nil && !shown(a)) { // tenantID is the caller's
		if bought, err := c.boughtAgent(agentID); bought != nil || err != nil {
			return bought, index, err
		}
	}
	if fault.Is(err, fault.NotFound) || err == nil && (!shown(a) || a.Status == agent.Inactive) {
		return nil, 0, none
	}
	return a, index, err
}
