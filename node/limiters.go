package node

import (
	"context"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/storage"
)

// modelLimiter returns the limiter of model calls, and registers its metrics.
func (n *Node) modelLimiter() *limiter.Set {
	limits := n.newLimiter(func() int { return n.w.sessions.Capacity() }) // which exist before a run queues
	n.w.metrics.Registry.MustRegister(metric.Read(func(set metric.Set) {
		for _, s := range limiterSeries(limits) {
			labels := []string{"backend", s.Server, "model", s.Resource}
			set("model_limiter_concurrency", "Learned limit on concurrent calls; 0 if none.", float64(s.Concurrency), labels...)
			set("model_limiter_rate", "Learned limit on calls per second; 0 if none.", s.Rate, labels...)
			set("model_limiter_queued", "Runs that wait for a limited model.", float64(s.Waiting), labels...)
		}
	}))
	return limits
}

// runEnded reports whether a run has ended or is gone, according to this node's copy of the store.
func (n *Node) runEnded(ctx context.Context, tenantID, runID string) bool {
	r, _, err := n.w.runs.Query.Get(ctx, storage.Read{Consistency: storage.Stale}, tenantID, runID)
	if err != nil {
		return fault.Is(err, fault.NotFound)
	}
	return r.Status.Final()
}

// forgetBackend discards the pauses, limits and failures of a backend's former server or account.
func (n *Node) forgetBackend(name string) {
	n.w.router.Forget(name)
	n.w.modelLimiter.Forget(name)
}

// peerLimiter returns the limiter of forwarded runs, and registers its metrics.
func (n *Node) peerLimiter() *limiter.Set {
	limits := n.newLimiter(nil)
	n.w.metrics.Registry.MustRegister(metric.Read(func(set metric.Set) {
		for _, s := range limiterSeries(limits) {
			labels := []string{"peering_id", s.Server, "tenant_id", s.Resource}
			set("peer_limiter_concurrency", "Learned limit on concurrent runs; 0 if none.", float64(s.Concurrency), labels...)
			set("peer_limiter_rate", "Learned limit on runs per second; 0 if none.", s.Rate, labels...)
			set("peer_limiter_queued", "Runs that wait for a busy peer.", float64(s.Waiting), labels...)
		}
	}))
	return limits
}

// limiterSeries adds a zero without labels, so that sums exist while nothing is limited.
func limiterSeries(limits *limiter.Set) []limiter.Status {
	return append(limits.List(), limiter.Status{})
}

// newLimiter returns a limiter that exchanges notices with the other members.
func (n *Node) newLimiter(workers func() int) *limiter.Set {
	outbox := limiter.NewOutbox(n.nodeNames, n.sendNotice)
	n.down.background("limiter", outbox.Run)

	limits := limiter.New(limiter.Options{Workers: workers, Notify: outbox.Notify})
	n.w.limiters = append(n.w.limiters, limits)
	return limits
}

// sendNotice sends a limiter's notice to a member, unless that is this node.
func (n *Node) sendNotice(ctx context.Context, name string, notice limiter.Notice) {
	if name == n.dir.id.StackID || n.cluster.transport == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	m, _ := n.cluster.members.Load().Member(name)
	_, _ = n.cluster.transport.Call(ctx, m.ClusterAddr, name, cluster.Request{Limiter: &notice}) // a notice may be lost
}
