package api

import (
	"context"
	"net/http"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy/drill"
)

// readyTimeout is the time limit for checking the dependencies.
const readyTimeout = 3 * time.Second

// healthz reports that the process is serving requests.
func (c *call) healthz() error {
	return c.Reply(http.StatusOK, reply.Of("status", "ok"), reply.Of("version", c.s.o.About.Version))
}

// readyz reports whether this node can take work, with the state of each dependency.
func (c *call) readyz() error {
	ctx, cancel := context.WithTimeout(c.Context(), readyTimeout)
	defer cancel()
	deps := map[string]string{}
	status, word := http.StatusOK, "ready"
	if c.s.o.Dependencies != nil {
		for name, err := range c.s.o.Dependencies(ctx) {
			if deps[name] = "ok"; err == nil {
				continue
			}
			why := fault.Of(err)
			deps[name], status = why.Message, http.StatusServiceUnavailable
			if drained, _ := why.Details["drained"].(bool); drained && word == "ready" {
				word = "drained" // and nothing else is wrong
			} else {
				word = "not_ready"
			}
		}
	}
	if c.s.draining.Load() {
		deps["node"] = "This node is stopping."
		status, word = http.StatusServiceUnavailable, "draining"
	}
	return c.Reply(status, reply.Of("status", word), reply.Of("dependencies", deps))
}

func health(service string) func(*call) error {
	return func(c *call) error {
		return c.Reply(http.StatusOK, reply.Of("status", "ok"), reply.Of("service", service), reply.Of("version", c.s.o.About.Version))
	}
}

// federationHealth responds with the listener's health, and tells peers which process answers.
func (c *call) federationHealth() error {
	if c.Request.TLS != nil && len(c.Request.TLS.PeerCertificates) > 0 {
		c.s.nameInstance(c.Writer.Header())
	}
	return health("federation")(c)
}

// checkAcceptsEvents makes the checks of the node's state that other open routes don't need.
func (s *Server) checkAcceptsEvents(ctx context.Context) error {
	switch {
	case s.o.Drill != nil:
		return fault.New(fault.Forbidden, "This cluster is a drill, and accepts no events.").With("reason", drill.Reason)
	case s.draining.Load() || s.o.Diverged() != nil || s.o.CheckClock(ctx) != nil:
		return fault.New(fault.Unavailable, "This node is not ready; try another node, or retry later.").With("service", "node")
	}
	return nil
}
