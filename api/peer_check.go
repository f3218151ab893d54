package api

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/peer/check"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy"
)

// Checks diagnoses peerings, and takes part in the checks that peers make.
type Checks interface {
	Check(ctx context.Context, r check.Request) (*check.Result, error)
	WayBack(ctx context.Context, peering *registry.Peering) ([]check.Path, error)
	AllowRun(peeringID string) error
}

var _ Checks = (*check.Checker)(nil)

// checkPeering tests a peering. The status is 200 also if steps fail.
func (c *call) checkPeering() error {
	var req check.Request
	if err := c.optionalBody(&req); err != nil {
		return err
	}
	for _, f := range [][2]string{{"stack_id", req.StackID}, {"agent_id", req.AgentID}, {"local_tenant_id", req.TenantID}} {
		if err := validID(f[0], f[1]); f[1] != "" && err != nil {
			return err
		}
	}
	if req.AgentID != "" && c.isViewer() { // it would run a real agent
		return errScope(tenancy.PlatformAdmin)
	}

	peeringID, err := c.peeringID()
	if err != nil {
		return err
	}
	req.PeeringID, req.Principal = peeringID, c.auth.Principal.ID
	result, err := c.s.o.Checks.Check(c.ctx(), req)
	return c.result(0, err, http.StatusOK, member{"check", result})
}

// probeWayBack tells the calling peer whether this cluster's members reach it.
func (c *call) probeWayBack() error {
	paths, err := c.s.o.Checks.WayBack(c.ctx(), &c.peer.peering)
	return c.result(0, err, http.StatusOK, member{"paths", paths})
}
