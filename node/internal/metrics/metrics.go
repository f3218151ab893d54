package metrics

import (
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/peer/forward"
)

// Metrics holds the node's metrics, all prefixed with agentos_. No label holds an id of which there is no end; see tenantLabels.
type Metrics struct {
	Registry *prometheus.Registry
	// Deliveries are what leaves the cluster, by who receives it.
	Deliveries *metric.Deliveries
	tenants    tenantLabels

	runs        *prometheus.CounterVec
	tenantRuns  *prometheus.CounterVec
	runWait     prometheus.Observer
	runTime     *prometheus.HistogramVec
	stepTime    *prometheus.HistogramVec
	toolTime    *prometheus.HistogramVec
	toolCalls   *prometheus.CounterVec
	modelCalls  *prometheus.CounterVec
	modelErrors *prometheus.CounterVec
	modelTime   *prometheus.HistogramVec
	modelCost   *prometheus.CounterVec
	tokens      *prometheus.CounterVec
	routes      *prometheus.CounterVec
	blocks      prometheus.Counter
	redactions  prometheus.Counter
	markedCalls prometheus.Counter
	requests    *prometheus.CounterVec
	requestTime *prometheus.HistogramVec
	refusals    *prometheus.CounterVec
	forwards    *prometheus.CounterVec
	forwardTime *prometheus.HistogramVec
	sentRuns    *prometheus.CounterVec

	receivedForwards, receivedRuns, tenantToolCalls *prometheus.CounterVec
	// series has the *requestSeries of each requestRoute that has been requested.
	series sync.Map
	// organizationOf returns the name of the peer with a trust domain.
	organizationOf func(string) string
}

var (
	_ loop.Observer    = (*Metrics)(nil)
	_ forward.Observer = (*Metrics)(nil)
	_ model.Observer   = (*Metrics)(nil)
)

// New returns the metrics in a registry of their own. Counters with labels begin at 0 for the values that are known, because a series
// that appears with its first error has no rate, and hides it.
func New(version, gitSHA string, organizationOf func(trustDomain string) string) *Metrics {
	m := &Metrics{Registry: metric.NewRegistry(), Deliveries: metric.NewDeliveries(), organizationOf: organizationOf}
	m.tenants.tools = make(map[string][]string)
	m.Registry.MustRegister(m.Deliveries)
	m.runs = m.counter("runs_total", "Runs that ended on this node, by final status.", "status")
	m.tenantRuns = m.tenantCounter("tenant_runs_total", "Runs that ended on this node, by tenant and final status.", "tenant", "status")
	m.runWait = m.runDuration("run_wait_duration_seconds", "Time from a run's creation until a worker starts it.").WithLabelValues()
	m.runTime = m.runDuration("run_duration_seconds", "Time from a run's creation to its end.", "status")
	m.stepTime = m.duration("step_duration_seconds", "Duration of a step.", "kind", "status")
	m.toolTime = m.duration("tool_duration_seconds", "Duration of a tool call.", "tool")
	m.toolCalls = m.counter("tool_calls_total", "Tool calls, by final status.", "tool", "status")
	m.modelCalls = m.counter("model_requests_total", "Requests to model backends; each attempt counts.", "backend", "operation")
	m.modelErrors = m.counter("model_errors_total", "Failed requests to model backends, by error code.", "backend", "code")
	m.modelTime = m.duration("model_duration_seconds", "Duration of a request to a model backend.", "backend", "operation")
	m.modelCost = m.counter("model_cost_usd_total", "Cost of model calls according to the price list, in US dollars.", "backend")
	m.tokens = m.counter("model_tokens_total", "Tokens that backends reported.", "backend", "direction")
	m.routes = m.counter("model_routes_total", "Model calls, by the backend and model that they were routed to.", "backend", "model")
	m.blocks = m.counter("policy_blocks_total", "Inputs and answers of models that policy has blocked.").WithLabelValues()
	m.redactions = m.counter("policy_redactions_total", "Redactions in inputs and answers of models.").WithLabelValues()
	m.markedCalls = m.counter("policy_marked_tool_calls_total", "Answers with a tool call that contains a redaction mark instead of a value.").WithLabelValues()
	m.requests = m.counter("http_requests_total", "HTTP requests, by route template and status class.", "method", "route", "class")
	m.requestTime = m.duration("http_request_duration_seconds", "Duration of an HTTP request; for an event stream, the time until it starts.", "route")
	m.refusals = m.counter("auth_failures_total", "Requests refused as unauthorized or forbidden.", "code")
	m.forwards = m.counter("forwards_total", "Attempts to forward runs to peers, by outcome: accepted, refused, unreachable, lost, disbelieved, ended.", "organization", "outcome")
	m.forwardTime = m.runDuration("forward_duration_seconds",
		"Time until the outcome of a forward was known; for accepted and ended, since the run's creation.", "outcome")
	m.sentRuns = m.counter("sent_runs_total", "Runs that were sent to peers and ended on this node.", "organization", "status")
	m.receivedForwards = m.counter("received_forwards_total", "Forwards from peers: accepted or refused.", "organization", "outcome")
	m.receivedRuns = m.counter("received_runs_total", "Runs from peers that ended on this node.", "organization", "status")
	m.tenantToolCalls = m.tenantCounter("tenant_tool_calls_total", "Calls of tenants' tools: ok or failed.", "tenant", "tool", "outcome")
	m.Constant("build_info", "Always 1; the labels identify the binary.", 1, prometheus.Labels{"version": version, "git_sha": gitSHA})
	m.Constant("start_time_seconds", "Unix time at which this node started.", float64(time.Now().UnixMilli())/1000, nil)
	for _, status := range finalStatuses {
		m.runs.WithLabelValues(string(status))
	}
	for _, code := range []fault.Code{fault.Unauthorized, fault.Forbidden} {
		m.refusals.WithLabelValues(string(code))
	}
	for tool := range builtinTools {
		m.knownTool(tool)
	}
	m.knownTool(other)
	m.tenantToolCalls.WithLabelValues(other, other, "failed")
	return m
}

// counter registers a counter.
func (m *Metrics) counter(name, help string, labels ...string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: metric.Namespace, Name: name, Help: help}, labels)
	m.Registry.MustRegister(c)
	return c
}

// duration registers a histogram of times.
func (m *Metrics) duration(name, help string, labels ...string) *prometheus.HistogramVec {
	return m.histogram(name, help, callBuckets(), labels)
}

// runDuration is like duration, for times that can be as long as a run that waits for a person.
func (m *Metrics) runDuration(name, help string, labels ...string) *prometheus.HistogramVec {
	const minute, hour = 60, 3600
	buckets := append(callBuckets(), 5*minute, 10*minute, 20*minute, 30*minute, hour, 3*hour, 8*hour, 24*hour)
	return m.histogram(name, help, buckets, labels)
}

// callBuckets returns the bounds in seconds that every histogram of times has.
func callBuckets() []float64 {
	return []float64{0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 180}
}

func (m *Metrics) histogram(name, help string, buckets []float64, labels []string) *prometheus.HistogramVec {
	options := prometheus.HistogramOpts{Namespace: metric.Namespace, Name: name, Help: help, Buckets: buckets}
	h := prometheus.NewHistogramVec(options, labels)
	m.Registry.MustRegister(h)
	return h
}

// Constant registers a gauge that never changes.
func (m *Metrics) Constant(name, help string, value float64, labels prometheus.Labels) {
	g := prometheus.NewGauge(prometheus.GaugeOpts{Namespace: metric.Namespace, Name: name, Help: help, ConstLabels: labels})
	g.Set(value)
	m.Registry.MustRegister(g)
}

// Gauge registers a gauge that is read at each scrape. read must return quickly and must not block.
func (m *Metrics) Gauge(name, help string, read func() float64) { m.Labeled(name, help, nil, read) }

// Labeled registers one of several gauges with the same name and help.
func (m *Metrics) Labeled(name, help string, labels prometheus.Labels, read func() float64) {
	m.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: metric.Namespace, Name: name, Help: help, ConstLabels: labels}, read))
}

// Total registers a counter whose value another package keeps. It is read like a gauge.
func (m *Metrics) Total(name, help string, read func() int64) {
	c := prometheus.NewCounterFunc(prometheus.CounterOpts{Namespace: metric.Namespace, Name: name, Help: help}, func() float64 { return float64(read()) })
	m.Registry.MustRegister(c)
}

// Started implements loop.Observer.
func (m *Metrics) Started(waited time.Duration) { m.runWait.Observe(waited.Seconds()) }

// Step implements loop.Observer.
func (m *Metrics) Step(kind, status string, took time.Duration) {
	m.stepTime.WithLabelValues(kind, status).Observe(took.Seconds())
}

// ToolCall implements loop.Observer.
func (m *Metrics) ToolCall(tenantID string, call *payload.ToolCallCompleted) {
	toolID, status, took := call.ToolID, call.Status, time.Duration(call.DurationMS)*time.Millisecond
	if !builtinTools[toolID] {
		m.tenantToolCall(tenantID, call)
		toolID = other
	}
	m.toolCalls.WithLabelValues(toolID, status).Inc()
	m.toolTime.WithLabelValues(toolID).Observe(took.Seconds())
}

var finalStatuses = []run.Status{run.Completed, run.Failed, run.Canceled}

// other is the label of everything that has none of its own.
const other = "other"

// knownTool makes the counters of a tool begin at 0.
func (m *Metrics) knownTool(toolID string) {
	for _, status := range []string{"ok", "error", "timeout", "denied"} {
		m.toolCalls.WithLabelValues(toolID, status)
	}
}

var builtinTools = map[string]bool{"tool.echo": true, "tool.kv.put": true, "tool.kv.get": true, "tool.http.fetch": true}

// Run implements loop.Observer.
func (m *Metrics) Run(a *run.Assignment, status run.Status) {
	m.runs.WithLabelValues(string(status)).Inc()
	m.tenantRun(a.TenantID, status)
	m.runTime.WithLabelValues(string(status)).Observe(time.Since(a.CreatedAt).Seconds())
	if domain, _, ok := strings.Cut(a.Origin, "/"); ok && !a.Child && !a.IsCheck() {
		m.receivedRuns.WithLabelValues(m.organizationOf(domain), string(status)).Inc()
	}
}

// Forwarded implements forward.Observer. The number of organisations is bounded: an operator has paired each of them.
func (m *Metrics) Forwarded(organization, outcome string, took time.Duration) {
	m.knownTarget(organization)
	m.forwards.WithLabelValues(organization, outcome).Inc()
	m.forwardTime.WithLabelValues(outcome).Observe(took.Seconds())
}

// Sent implements forward.Observer.
func (m *Metrics) Sent(organization string, status run.Status) {
	m.sentRuns.WithLabelValues(organization, string(status)).Inc()
}

// knownTarget makes the counters of what is sent to an organisation begin at 0.
func (m *Metrics) knownTarget(organization string) {
	for _, outcome := range []string{"accepted", "refused", "unreachable", "lost", "disbelieved", "ended"} {
		m.forwards.WithLabelValues(organization, outcome)
	}
	for _, status := range finalStatuses {
		m.sentRuns.WithLabelValues(organization, string(status))
	}
}

// Received counts a peer's forward.
func (m *Metrics) Received(organization, outcome string) {
	m.receivedForwards.WithLabelValues(organization, outcome).Inc()
}

// KnownPeer makes the counters of what a peer sends and is sent begin at 0.
func (m *Metrics) KnownPeer(organization string) {
	m.knownTarget(organization)

	m.receivedForwards.WithLabelValues(organization, "accepted")
	m.receivedForwards.WithLabelValues(organization, "refused")
	for _, status := range finalStatuses {
		m.receivedRuns.WithLabelValues(organization, string(status))
	}
}
