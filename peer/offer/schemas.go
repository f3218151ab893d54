package offer

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/nexixai/agentos/peer/registry"
)

const (
	// schemaTimeout is how long the placement of a run waits for a seller's schema. The seller
	// may first probe its model for 3 s.
	schemaTimeout = 4 * time.Second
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
	turn chan struct{} // is full while a caller uses the other fields

	// These describe the last request. askedFor is the digest that the seller's report had then.
	askedAt, endedAt time.Time
	askedFor         string

	// These are from the last response. reported is the digest that the seller's report had then.
	known            bool
	digest, reported string
	output           json.RawMessage
}

// outputFor returns the schema, which is unknown if the report has changed since the last response.
func (c *cachedSchema) outputFor(o *registry.OfferSummary) (_ json.RawMessage, known bool) {
	return c.output, c.known && (o.Digest == c.digest || o.Digest == c.reported)
}

// NewSchemaCache returns an empty SchemaCache.
func NewSchemaCache(peers Peers) *SchemaCache { return &SchemaCache{peers: peers} }

// Output returns the output schema of a reported offer. It asks the seller unless it has done so after
// since, and the report still agrees. If the seller doesn't respond, its last response counts
// until the report changes.
func (c *SchemaCache) Output(p *registry.Peering, o *registry.OfferSummary, since time.Time) (json.RawMessage, bool) {
	entry, _ := c.schemas.LoadOrStore(schemaKey{p.ID, o.TenantID, o.AgentID}, &cachedSchema{turn: make(chan struct{}, 1)})
	cached := entry.(*cachedSchema)

	cached.turn <- struct{}{}
	defer func() { <-cached.turn }()

	agrees := cached.known && cached.digest == o.Digest
	askedJustNow := cached.askedFor == o.Digest && time.Since(cached.endedAt) < schemaRetry
	usable := agrees || askedJustNow
	current := usable && cached.askedAt.After(since)
	if current || c.peers.Down(p.ID) {
		return cached.outputFor(o)
	}

	ctx, cancel := context.WithTimeout(context.Background(), schemaTimeout) // other callers share the response
	defer cancel()

	cached.askedAt = time.Now()
	cached.askedFor = o.Digest
	if fetched, err := fetchOne(ctx, c.peers, p, o.TenantID, o.AgentID); err == nil {
		cached.known = true
		cached.digest = fetched.sellerDigest
		cached.reported = o.Digest
		cached.output = fetched.Details.OutputSchema
	}
	cached.endedAt = time.Now()
	return cached.outputFor(o)
}
