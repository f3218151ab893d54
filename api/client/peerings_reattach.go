package client

import (
	"context"
	"net/http"
)

// ReattachPeering confirms the cluster that the other organisation has after a restore. Grants,
// offers and routes stay; open runs between the two fail. With the present cluster id, it only
// begins new ledgers in place of stopped ones.
func (c *Client) ReattachPeering(ctx context.Context, peeringID, clusterID string) (*Peering, error) {
	const path = "/v1/federation/peerings/{peering_id}:reattach"
	return change[Peering](ctx, c, http.MethodPost, "peering", path, map[string]string{"cluster_id": clusterID}, peeringID)
}
