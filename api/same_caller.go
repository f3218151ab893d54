package api

import (
	"context"
	"net/http"

	"github.com/nexixai/agentos/agent/agentmodel"
	"github.com/nexixai/agentos/internal/inprocess"
)

// sameCaller makes requests for whoever makes a call, and as a part of it.
type sameCaller struct {
	c  *call
	to http.RoundTripper
}

// outerCallKey is the context key of the call that a request is a part of.
type outerCallKey struct{}

// asOuter returns ctx for a request that is made as a part of the call.
func (c *call) asOuter(ctx context.Context) context.Context {
	return context.WithValue(ctx, outerCallKey{}, c)
}

// outer returns the call of which this call is a part, or nil.
func (c *call) outer() *call {
	outer, _ := c.ctx().Value(outerCallKey{}).(*call)
	return outer
}

// asCaller returns a transport that calls this node's API in the process, with the call's credential.
func (c *call) asCaller() http.RoundTripper {
	return &sameCaller{c: c, to: &inprocess.Transport{Handler: c.s.handler(c.s.public), RemoteAddr: c.r.RemoteAddr}}
}

// RoundTrip implements http.RoundTripper.
func (s *sameCaller) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(s.c.asOuter(s.c.innerContext(r.Context())))
	for _, name := range []string{"Authorization", "X-Api-Key", "X-Tenant-Id", "User-Agent", "Traceparent"} {
		if values := s.c.r.Header.Values(name); len(values) > 0 {
			r.Header[name] = values
		}
	}
	if s.c.userID != "" {
		r.Header.Set(agentmodel.UserHeader, s.c.userID)
	}
	r.Header.Set("X-Correlation-Id", s.c.correlationID)
	return s.to.RoundTrip(r)
}

// origin returns the scheme and the host by which the caller reaches this node.
func (c *call) origin() string {
	if c.r.TLS != nil || c.r.Header.Get("X-Forwarded-Proto") == "https" {
		return "https://" + c.r.Host
	}
	return "http://" + c.r.Host
}
