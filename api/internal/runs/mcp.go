package runs

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/nexixai/agentos/api/internal/callable"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// defaultMCPWait ends a tool call before the 60 s after which most clients give up.
	defaultMCPWait    = 50 * time.Second
	maxMCPWaitSeconds = 3600
)

// MCP serves agents as tools of the Model Context Protocol.
type MCP interface {
	// Serve responds to q, which was read from the body of r. It blocks for up to q.Wait.
	Serve(w http.ResponseWriter, r *http.Request, q *MCPRequest)
	// Acts reports whether a message may start or change a run.
	Acts(m *RPCRequest) bool
}

// MCPRequest is an authenticated message of an MCP client.
type MCPRequest struct {
	RPCRequest
	// Malformed is set if the body is not a valid message.
	Malformed *RPCError
	// Wait is how long a tool call waits for its run.
	Wait time.Duration
	// PrincipalID and KeyID identify the credential.
	PrincipalID, KeyID string
	// Origin is the scheme and the host by which the client reaches this node.
	Origin string
	// API makes calls of /v1 with the credential of the request.
	API http.RoundTripper
	// Agents lists the agents that the caller can call, by id.
	Agents func(context.Context) ([]callable.Agent, error)
	// OwnAgent returns a callable agent if the tenant has its definition, and otherwise nil.
	OwnAgent func(ctx context.Context, agentID string) (*callable.Agent, error)
}

// ServeMCP responds to a message of the Model Context Protocol.
func (h Handler) ServeMCP() error {
	if origin := h.Request.Header.Get("Origin"); origin != "" && !h.services.AllowsOrigin(origin) {
		return fault.New(fault.Forbidden, "Browser requests from the origin %.200q are not allowed.", origin).
			With("field", "Origin")
	}
	if !h.Auth.Has(tenancy.RunsRead) { // the caller would start runs and never get their results
		return request.ErrScope(tenancy.RunsRead)
	}
	q := &MCPRequest{
		Wait: defaultMCPWait, PrincipalID: h.Auth.Principal.ID, KeyID: h.Auth.KeyID, Origin: h.Origin(),
		API: h.Checks.AsCaller(),
		Agents: func(ctx context.Context) ([]callable.Agent, error) {
			return callable.List(ctx, h.services.Catalog, h.services.Placement, h.Auth)
		},
		OwnAgent: func(ctx context.Context, agentID string) (*callable.Agent, error) {
			return callable.Own(ctx, h.services.Catalog, h.Auth, agentID)
		},
	}
	if h.Query.Has("wait_seconds") {
		n, err := strconv.Atoi(h.Query.Get("wait_seconds"))
		if err != nil || n < 1 || n > maxMCPWaitSeconds {
			return fault.Invalid("wait_seconds", "wait_seconds must be a whole number from 1 to %d.", maxMCPWaitSeconds)
		}
		q.Wait = time.Duration(n) * time.Second
	}
	var err error
	if q.RPCRequest, err = h.readRPC(); err != nil && !errors.As(err, &q.Malformed) {
		return err
	}

	if h.services.MCP.Acts(&q.RPCRequest) {
		if err := h.Checks.AwaitMessage(); err != nil {
			return err
		}
	}

	h.SetStandardHeaders()
	h.services.MCP.Serve(h.RecordingWriter(), h.Request, q)
	if !h.Wrote {
		return context.Cause(h.Context())
	}
	return nil
}
