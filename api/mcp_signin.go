package api

import (
	"context"

	"github.com/nexixai/agentos/internal/fault"
)

// partOfMCP is the context key that marks the inner requests of a request to /mcp. Unlike a header,
// it can't come from outside the process.
type partOfMCP struct{}

// viaMCP reports whether the call is a request to /mcp, or one of its inner requests.
func (c *call) viaMCP() bool {
	return c.Route.Template == "/mcp" || c.Context().Value(partOfMCP{}) != nil
}

// innerContext returns ctx for a request that is made as a part of the call.
func (c *call) innerContext(ctx context.Context) context.Context {
	if c.waited != nil {
		ctx = context.WithValue(ctx, outerWaitKey{}, c.waited)
	}
	if c.viaMCP() {
		return context.WithValue(ctx, partOfMCP{}, true)
	}
	return ctx
}

// mcpMetadata tells MCP clients where to sign in. It reads this node's memory only.
func (c *call) mcpMetadata() error {
	r := c.s.o.Issuers.MCPResource(c.Request.Host)
	if r == nil {
		return fault.New(fault.NotFound, "MCP sign-in is not configured; send an API key, or ask the operator to set an issuer's mcp.url.")
	}
	c.SetStandardHeaders()
	r.ServeMetadata(c.RecordingWriter(), c.Request)
	return nil
}

// challenge returns the WWW-Authenticate header of a 401.
func (c *call) challenge() string {
	const bearer = `Bearer realm="agentos"`
	if c.viaMCP() {
		if r := c.s.o.Issuers.MCPResource(c.Request.Host); r != nil {
			return bearer + ", " + r.ChallengeParams()
		}
	}
	return bearer
}
