package offer

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/nexixai/agentos/peer/registry"
)

const (
	// schemaTimeout is how long the placement of a run waits for a seller's schema.
	schemaTimeout = 2 * time.Second
	// schemaRetry is how long a response is used that doesn't match the seller's report.
	schemaRetry = 3 * time.Second
)

// SchemaCache has the present output schemas of peers' offers, whose reports have only a digest. It is
// safe for concurrent use.
type SchemaCache struct {
	peers   Peers
	schemas sync.Map // schemaKey to *cachedSchema
}

type schemaKey struct{ peeringID, tenantID, agentID string }

type cachedSchema struct {
	turn    chan struct{} // is full while a caller uses the other fields
	askedAt time.Time
	known   bool
	digest  string // the seller's
	output  json.RawMessage
}

// NewSchemaCache returns an empty SchemaCache.
func NewSchemaCache(peers Peers) *SchemaCache { return &SchemaCache{peers: peers} }

// Output returns the output schema of a reported offer. It asks the seller unless it has done so after
// since, and the report still agrees. If the seller doesn't respond, its last response counts.
func (c *SchemaCache) Output(p *registry.Peering, o *registry.OfferSummary, since time.Time) (json.RawMessage, bool) {
	entry, _ := c.schemas.LoadOrStore(schemaKey{p.ID, o.TenantID, o.AgentID}, &cachedSchema{turn: make(chan struct{}, 1)})
	cached := entry.(*cachedSchema)

	cached.turn <- struct{}{}
	defer func() { <-cached.turn }()

	agrees := cached.known && cached.digest == o.Digest
	usable := agrees || time.Since(cached.askedAt) < schemaRetry
	current := usable && cached.askedAt.After(since)
	if current || c.peers.Down(p.ID) {
		return cached.output, cached.known
	}

	ctx, cancel := context.WithTimeout(context.Background(), schemaTimeout) // other callers share the response
	defer cancel()

	cached.askedAt = time.Now()
	if fetched, err := fetchOne(ctx, c.peers, p, o.TenantID, o.AgentID); err == nil {
		cached.known = true
		cached.digest = fetched.sellerDigest
		cached.output = fetched.Details.OutputSchema
	}
	return cached.output, cached.known
}
