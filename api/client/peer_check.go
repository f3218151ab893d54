package client

import (
	"context"
	"net/http"
)

// CheckOptions say what CheckPeering tests. The zero value tests the whole peering.
type CheckOptions struct {
	// StackID restricts the check to the address of one of the peer's nodes.
	StackID string `json:"stack_id,omitempty"`
	// AgentID is an agent of the peer to run, too.
	AgentID string `json:"agent_id,omitempty"`
	// LocalTenantID is our tenant whose grant the check's runs use.
	LocalTenantID string `json:"local_tenant_id,omitempty"`
}

// PeeringCheck is the result of CheckPeering. A skipped step counts neither as passed nor as failed.
type PeeringCheck struct {
	PeeringID    string      `json:"peering_id"`
	Organization string      `json:"organization"`
	Passed       int         `json:"passed"`
	Failed       int         `json:"failed"`
	Skipped      int         `json:"skipped"`
	TookMS       float64     `json:"took_ms"`
	Steps        []CheckStep `json:"steps"`
}

// CheckStep is one test of a PeeringCheck. Reason and Address may contain a peer's text.
type CheckStep struct {
	Group    string  `json:"group"` // path, agreement or behavior
	Name     string  `json:"name"`
	Status   string  `json:"status"`   // ok, failed or skipped
	Member   string  `json:"member"`   // the node that made the test
	Protocol string  `json:"protocol"` // tcp, websocket or tunnel
	Address  string  `json:"address"`
	TookMS   float64 `json:"took_ms"`
	Reason   string  `json:"reason"`
	Remedy   string  `json:"remedy"` // set if the step failed
}

// CheckPeering lets the cluster test a peering, which takes up to 30 seconds. peering is its id, or
// the other organisation's name. Failed steps are part of the result, not an error.
func (c *Client) CheckPeering(ctx context.Context, peering string, o CheckOptions) (*PeeringCheck, error) {
	r, err := at(http.MethodPost, "/v1/federation/peerings/{peering_id}:check", o, peering)
	if err != nil {
		return nil, err
	}
	r.Slow = true
	return request[PeeringCheck](ctx, c, r, "check")
}
