package metrics

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy/quota"
)

// counted wraps a model backend and counts its calls.
type counted struct {
	model.Provider
	m *Metrics
}

var (
	_ model.Provider  = (*counted)(nil)
	_ model.Bounded   = (*counted)(nil)
	_ model.InProcess = (*counted)(nil)
)

// Count wraps p so that its calls are counted.
func (m *Metrics) Count(p model.Provider) model.Provider {
	name := p.Name()
	for _, operation := range []string{model.OpChat, model.OpEmbed} {
		m.modelCalls.WithLabelValues(name, operation)
	}
	for _, code := range []fault.Code{fault.Unavailable, fault.Timeout, fault.RateLimited} {
		m.modelErrors.WithLabelValues(name, string(code))
	}
	for _, direction := range []string{"input", "output"} {
		m.tokens.WithLabelValues(name, direction)
	}
	m.modelCost.WithLabelValues(name)
	return &counted{Provider: p, m: m}
}

// Governed implements model.Observer.
func (m *Metrics) Governed(o model.PolicyOutcome) {
	if o.Decision == model.Blocked {
		m.blocks.Inc()
	}
	if slices.Contains(o.Reasons, model.ReasonMarkedCall) {
		m.markedCalls.Inc()
	}
	m.redactions.Add(float64(len(o.Redactions)))
}

// Charged implements model.Observer.
func (m *Metrics) Charged(backend, _ string, nusd int64) {
	m.modelCost.WithLabelValues(backend).Add(quota.USD(nusd))
}

// Chat implements model.Provider.
func (c *counted) Chat(ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
	began := time.Now()
	resp, err := c.Provider.Chat(ctx, name, req, sink)
	var usage *model.Usage
	if resp != nil {
		usage = resp.Usage
	}
	c.note(ctx, model.OpChat, name, began, usage, err)
	return resp, err
}

// Embed implements model.Provider.
func (c *counted) Embed(ctx context.Context, name string, req *model.EmbedRequest) (*model.EmbedResponse, error) {
	began := time.Now()
	resp, err := c.Provider.Embed(ctx, name, req)
	var usage *model.Usage
	if resp != nil {
		usage = resp.Usage
	}
	c.note(ctx, model.OpEmbed, name, began, usage, err)
	return resp, err
}

func (c *counted) note(ctx context.Context, operation, name string, began time.Time, usage *model.Usage, err error) {
	backend := c.Name()
	c.m.modelCalls.WithLabelValues(backend, operation).Inc()
	c.m.routes.WithLabelValues(backend, name).Inc()
	c.m.modelTime.WithLabelValues(backend, operation).Observe(time.Since(began).Seconds())
	if usage != nil {
		c.m.tokens.WithLabelValues(backend, "input").Add(float64(usage.InputTokens))
		c.m.tokens.WithLabelValues(backend, "output").Add(float64(usage.OutputTokens))
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, context.Canceled) { // a cancelled call says nothing about the backend
		c.m.modelErrors.WithLabelValues(backend, string(fault.CodeOf(err))).Inc()
	}
}

// MaxOutput implements model.Bounded. Backends that don't implement it count as unbounded.
func (c *counted) MaxOutput(name string, req *model.ChatRequest) int64 {
	if b, ok := c.Provider.(model.Bounded); ok {
		return b.MaxOutput(name, req)
	}
	return math.MaxInt64
}

// DefaultOutput returns the output limit that the backend adds to a request without one, or 0.
func (c *counted) DefaultOutput(name string) int64 {
	if p, ok := c.Provider.(interface{ DefaultOutput(string) int64 }); ok {
		return p.DefaultOutput(name)
	}
	return 0
}

// ShowsSchema reports whether the backend shows a model the schema of a response format.
func (c *counted) ShowsSchema(name string) bool {
	p, ok := c.Provider.(interface{ ShowsSchema(string) bool })
	return ok && p.ShowsSchema(name)
}

// InProcess implements model.InProcess.
func (c *counted) InProcess() bool {
	p, ok := c.Provider.(model.InProcess)
	return ok && p.InProcess()
}
