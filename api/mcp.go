package api

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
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
	Agents func(context.Context) ([]CallableAgent, error)
	// OwnAgent returns one of them if the tenant has its definition, and otherwise nil.
	OwnAgent func(ctx context.Context, agentID string) (*CallableAgent, error)
}

const (
	// defaultMCPWait ends a tool call before the 60 s after which most clients give up.
	defaultMCPWait    = 50 * time.Second
	maxMCPWaitSeconds = 3600
)

// serveMCP responds to a message of the Model Context Protocol.
func (c *call) serveMCP() error {
	if origin := c.r.Header.Get("Origin"); origin != "" && !c.s.allowsOrigin(origin) {
		return fault.New(fault.Forbidden, "Browser requests from the origin %.200q are not allowed.", origin).
			With("field", "Origin")
	}
	if !c.auth.Has(tenancy.RunsRead) { // the caller would start runs and never get their results
		return errScope(tenancy.RunsRead)
	}
	q := &MCPRequest{
		Wait: defaultMCPWait, PrincipalID: c.auth.Principal.ID, KeyID: c.auth.KeyID, Origin: c.origin(),
		API: c.asCaller(),
		Agents: func(ctx context.Context) ([]CallableAgent, error) {
			return callableAgents(ctx, c.s.o.Catalog, c.s.o.Placement, c.auth)
		},
		OwnAgent: func(ctx context.Context, agentID string) (*CallableAgent, error) {
			return ownCallableAgent(ctx, c.s.o.Catalog, c.auth, agentID)
		},
	}
	if c.query.Has("wait_seconds") {
		n, err := strconv.Atoi(c.query.Get("wait_seconds"))
		if err != nil || n < 1 || n > maxMCPWaitSeconds {
			return fault.Invalid("wait_seconds", "wait_seconds must be a whole number from 1 to %d.", maxMCPWaitSeconds)
		}
		q.Wait = time.Duration(n) * time.Second
	}
	var err error
	if q.RPCRequest, err = c.readRPC(); err != nil && !errors.As(err, &q.Malformed) {
		return err
	}

	if c.s.o.MCP.Acts(&q.RPCRequest) {
		if err := c.awaitMessage(); err != nil {
			return err
		}
	}

	c.outHeaders()
	c.s.o.MCP.Serve(c.recordingWriter(), c.r, q)
	if !c.wrote {
		return context.Cause(c.ctx())
	}
	return nil
}

// recordedWriter lets another package write a call's response. It records the status, and limits the
// time of each write.
type recordedWriter struct {
	c  *call
	rc *http.ResponseController
}

// recordingWriter returns a writer through which another package can write the response.
func (c *call) recordingWriter() http.ResponseWriter {
	return &recordedWriter{c: c, rc: http.NewResponseController(c.w)}
}

// Header implements http.ResponseWriter.
func (w *recordedWriter) Header() http.Header { return w.c.w.Header() }

// WriteHeader implements http.ResponseWriter.
func (w *recordedWriter) WriteHeader(status int) {
	if !w.c.wrote {
		w.c.wrote, w.c.status, w.c.took = true, status, time.Since(w.c.start)
		w.c.w.WriteHeader(status)
	}
}

// Write implements http.ResponseWriter. It flushes b.
func (w *recordedWriter) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if err := writeNow(w.c.w, w.rc, b); err != nil {
		return 0, err
	}
	return len(b), nil
}
