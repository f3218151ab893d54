package model

import (
	"context"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model/ratelimit"
)

// probeText is the message of a probe.
const probeText = "Answer with the word OK."

// Probe asks a backend's model for one word, in the form that a run of the caller would send:
// streamed, and with the same output limit. Unlike a run, it also reaches a model that is paused or
// that the tenant may not use, and charges nobody.
func (g *Gateway) Probe(ctx context.Context, caller Caller, backend, name string) error {
	e, err := g.catalog.find(backend)
	if err != nil {
		return err
	}
	if info := g.infoOf(ctx, backend, name); info.onlyEmbeds() {
		return probeEmbedding(WithTenant(ctx, caller.Tenant.ID), e.Provider, name)
	}

	rules, err := g.RulesOf(ctx, caller)
	if err != nil {
		return err
	}

	caller.RunID = id.New(id.Run)
	req := &ChatRequest{Messages: []Message{{Role: "user", Content: probeText}}}
	c := g.newCall(ctx, caller, req, rules, PolicyOutcome{})
	c.left = unreserved(unlimited())

	m, err := c.bound(g.infoOf(ctx, backend, name))
	if err != nil { // the tenant's own limits say nothing about the backend
		m = c.candidateFor(m.Info, c.req)
	}
	c.startReduced(&m)

	for {
		resp, err := e.Provider.Chat(WithTenant(ctx, caller.Tenant.ID), name, m.bounded(), func(Delta) error { return nil })
		if l, ok := ratelimit.Of(err); ok && 0 < l.Tokens && l.Tokens < m.outputLimit() {
			l.Oversized = true // as a run would conclude; Azure doesn't say so
			err = ratelimit.Wrap(err, l)
		}

		switch {
		case c.reduceAfter(&m, err):
		case err != nil:
			return err
		case resp == nil || strings.TrimSpace(resp.Message.Content) == "":
			return WithScope(fault.New(fault.Unavailable, "The model returned an empty answer."), ScopeRequest)
		default:
			return nil
		}
	}
}

// infoOf returns what is known about a model, which its backend need not list.
func (g *Gateway) infoOf(ctx context.Context, backend, name string) Info {
	for _, b := range g.catalog.list(ctx, []string{backend}).backends {
		for _, m := range b.Models {
			if b.Name == backend && m.Named(name) {
				return m
			}
		}
	}
	return Info{ID: backend + "/" + name, Backend: backend, Model: name}
}
