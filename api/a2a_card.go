package api

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

const (
	// cardPath is where clients look for the card below an agent's base URL.
	cardPath = "/.well-known/agent-card.json"
	// wholeVerb follows an agent's id in the addresses whose streams have each answer in one piece.
	// It is part of the path, because frameworks drop the query of a card's URL.
	wholeVerb = ":whole"
	// cardMaxAge is how long a cache may serve a card, also one that was withdrawn, in seconds.
	cardMaxAge = 60
	// maxCardTenants is how many tenants a request without a credential may cause to be searched.
	maxCardTenants = 500
)

// wantsWhole reports whether the request's address asks for each answer in one piece.
func (c *call) wantsWhole() bool { return strings.Contains(c.served.Template, wholeVerb) }

// publicCard responds with the card of a public agent that the query names.
func (c *call) publicCard() error {
	return c.replyCard(c.query.Get("tenant_id"), c.query.Get("agent_id"), isPublic)
}

// publicCardByPath responds with the card of a public agent that the path names with its tenant.
func (c *call) publicCardByPath() error {
	return c.replyCard(c.params.ByName("agent_id"), c.params.ByName(qualifiedAgent), isPublic)
}

// agentCard responds with the card of an agent that the caller's tenant offers.
func (c *call) agentCard() error {
	agentID, err := c.ident("agent_id")
	if err != nil {
		return err
	}
	return c.replyCard(c.auth.TenantID, agentID, isOffered)
}

// anonymousCard is agentCard for a caller without a credential, whose tenant is unknown. It responds
// if exactly one tenant has a public agent with the id.
func (c *call) anonymousCard() error {
	agentID := c.params.ByName("agent_id")
	publicPath := strings.Replace(c.served.Template, "{agent_id}", "TENANT/AGENT", 1)
	refusal := fault.New(fault.Unauthorized,
		"An API key is required. If the agent is public, get its A2A Agent Card from %s instead.", publicPath)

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
	return c.replyCard(owners[0], agentID, isPublic)
}

// replyCard responds with the card of an agent, or as if there were none unless it is shown.
func (c *call) replyCard(tenantID, agentID string, shown func(*agent.Agent) bool) error {
	a, index, err := c.shownAgent(tenantID, agentID, shown)
	if err != nil {
		return err
	}

	if err := c.readOutside(tenantID, a); err != nil {
		return err
	}

	endpoint := c.origin() + "/a2a/" + agentID
	if c.wantsWhole() {
		endpoint += wholeVerb
	}

	card, err := json.Marshal(c.s.o.A2A.Card(a.Agent, a.outside, endpoint))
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
	h.Add("Vary", "Authorization, X-API-Key, X-Tenant-Id, X-Forwarded-Proto, X-Forwarded-Host")
	h.Set("ETag", etag)
	h.Set("Last-Modified", a.modified.UTC().Format(http.TimeFormat))
	if c.notModified(etag) || c.notModifiedSince(a.modified) {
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
