package api

import (
	"net/http"

	"github.com/nexixai/agentos/agent/agentmodel"
	"github.com/nexixai/agentos/internal/inprocess"
)

// sameCaller makes requests for whoever makes a call, and as a part of it.
type sameCaller struct {
	c  *call
	to http.RoundTripper
}

// AsCaller returns a transport that calls this node's API in the process, with the call's credential.
func (c *call) AsCaller() http.RoundTripper {
	return &sameCaller{c: c, to: &inprocess.Transport{Handler: c.s.handler(c.s.public), RemoteAddr: c.Request.RemoteAddr}}
}

// RoundTrip implements http.RoundTripper.
func (s *sameCaller) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(s.c.AsOuter(s.c.innerContext(r.Context())))
	for _, name := range []string{"Authorization", "X-Api-Key", "X-Tenant-Id", "User-Agent", "Traceparent"} {
		if values := s.c.Request.Header.Values(name); len(values) > 0 {
			r.Header[name] = values
		}
	}
	if s.c.UserID != "" {
		r.Header.Set(agentmodel.UserHeader, s.c.UserID)
	}
	r.Header.Set("X-Correlation-Id", s.c.CorrelationID)
	return s.to.RoundTrip(r)
}
