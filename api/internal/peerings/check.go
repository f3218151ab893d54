package peerings

import (
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/peer/check"
	"github.com/nexixai/agentos/tenancy"
)

// CheckPeering tests a peering. The status is 200 also if steps fail.
func (h Handler) CheckPeering() error {
	var req check.Request
	if err := h.DecodeOptionalBody(&req); err != nil {
		return err
	}
	ids := [][2]string{{"stack_id", req.StackID}, {"agent_id", req.AgentID}, {"local_tenant_id", req.TenantID}}
	for _, f := range ids {
		if err := request.ValidID(f[0], f[1]); f[1] != "" && err != nil {
			return err
		}
	}
	if req.AgentID != "" && h.IsViewer() { // the check would run a real agent
		return request.ErrScope(tenancy.PlatformAdmin)
	}

	peeringID, err := h.peeringID()
	if err != nil {
		return err
	}
	req.PeeringID, req.Principal = peeringID, h.Auth.Principal.ID
	result, err := h.services.Checks.Check(h.Context(), req)
	return h.Result(0, err, http.StatusOK, reply.Of("check", result))
}
