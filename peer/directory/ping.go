package directory

import (
	"context"
	"net/http"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
)

// PingResult is the result of Ping.
type PingResult struct {
	// StackID is the node that answered. Behind a load balancer, that may be another one than the one that was asked for.
	StackID      string  `json:"stack_id"`
	Organization string  `json:"organization"`
	Address      string  `json:"address"`
	TookMS       float64 `json:"took_ms"`
	Ready        bool    `json:"ready"`
	FreeSlots    int     `json:"free_slots"`
}

// Ping asks a peer for its identity now, and returns how long the answer took. See Find for the name.
func (d *Directory) Ping(ctx context.Context, name string) (*PingResult, error) {
	p, namesakes, err := d.Find(name)
	if unmet, ok := d.Unmet(name); ok && fault.Is(err, fault.NotFound) {
		p, err = unmet, nil
	}
	switch {
	case err != nil:
		return nil, err
	case len(namesakes) > 0:
		return nil, fault.Invalid("stack_id", "%s is a member of this cluster; to ping a peer of that name, use %s.",
			name, fault.Enumerate(namesakes)).With("candidates", namesakes)
	case p.PeeringID == "":
		return nil, fault.Invalid("stack_id", "%s is a member of this cluster; 'agentos cluster status' says how it is.", p.StackID)
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	var body struct {
		Peer registry.Info `json:"peer"`
	}
	a, err := get(ctx, d.o.Links, link.Target{PeeringID: p.PeeringID, Address: p.Address}, link.Request{Path: "/v1/peer/info", Header: http.Header{}}, &body)
	if err != nil {
		return nil, err
	}
	took := time.Since(began)
	d.RecordCall(p.PeeringID)
	ready, free := a.load(p.Capabilities)
	return &PingResult{body.Peer.StackID, p.Organization, p.Address, float64(took.Microseconds()) / 1000, ready, free}, nil
}
