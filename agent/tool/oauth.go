package tool

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
)

// client returns the HTTP client for the server that t is, or that offers t.
func (k *Server) client(t *agent.Tool, c *ServerConfig) (Doer, error) {
	switch {
	case c.OAuth == nil:
		return k.o.Client, nil
	case k.o.OAuth == nil:
		return nil, fault.Invalid("tool.config.oauth", "This node does not support OAuth for tools.")
	}
	return k.o.OAuth(t)
}
