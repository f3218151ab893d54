package client

import (
	"context"
	"net/http"
)

// Reattachment names the cluster that ReattachPeering confirms.
type Reattachment struct {
	ClusterID string `json:"cluster_id"`
	// Unseen accepts an id that the other organisation hasn't shown to the server.
	Unseen bool `json:"unseen,omitempty"`
}

// ReattachPeering confirms the cluster that the other organisation has after a restore. Grants,
// offers and routes stay; open runs between the two fail. With the present cluster id, it only
// begins new ledgers in place of stopped ones.
func (c *Client) ReattachPeering(ctx context.Context, peeringID string, r Reattachment) (*Peering, error) {
	const path = "/v1/federation/peerings/{peering_id}:reattach"
	return change[Peering](ctx, c, http.MethodPost, "peering", path, r, peeringID)
}
