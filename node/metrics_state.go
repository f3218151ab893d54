package node

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/peer/gossip"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// gauges registers the metrics that are read from the packages at each scrape.
func (n *Node) gauges() {
	w, m := &n.w, n.w.metrics
	m.Gauge("active_runs", "Runs that this node is executing.", func() float64 { return float64(w.sessions.Held()) })
	m.Gauge("active_relays", "Forwarded runs whose events this node is relaying.", func() float64 { return float64(w.forwarder.Active()) })
	m.Gauge("queue_depth", "Admitted runs of the cluster that wait for a worker.", n.queued)
	m.Gauge("event_streams", "Event streams that are open at this node.", func() float64 { return float64(w.hub.Followers()) })
	m.Gauge("ready", "1 while this node accepts requests.",
		func() float64 { return oneIf(!n.draining.Load() && w.store.Diverged() == nil) })
	m.Constant("api_info", "Always 1; the label is this node's advertised API URL.", 1, prometheus.Labels{"url": n.self().APIURL})
	m.Gauge("disk_free_bytes", "Free space on the store's disk.", func() float64 { return float64(w.replica.DiskFree()) })
	m.Gauge("disk_floor_bytes", "Free disk space below which this node refuses new work.", func() float64 { return float64(w.replica.DiskFloor()) })
	m.Gauge("store_size_bytes", "Disk space used by this node's store, including the Raft log.", func() float64 { return float64(w.replica.DiskUsage()) })
	m.Gauge("search_index_lag_seconds", "Longest time for which a search index has been too far behind to be searched.",
		func() float64 { return w.memory.IndexHealth().Lag.Seconds() })
	m.Gauge("search_indexes_failing", "Search indexes that this node can't write.",
		func() float64 { return float64(w.memory.IndexHealth().Failing) })
	m.Registry.MustRegister(metric.Read(func(set metric.Set) {
		for _, backend := range n.backendNames() {
			set("model_circuits_open", "Open circuit breakers of a model backend and its models.", float64(w.router.OpenCircuits(backend)), "backend", backend)
		}
	}))
	m.Registry.MustRegister(metric.Read(n.certificateMetrics))
	m.Registry.MustRegister(metric.Read(newTenantMetrics(n).collect))
	m.Registry.MustRegister(metric.Read(n.routeMetrics))
	n.clusterMetrics()
	n.peerMetrics()
}

func oneIf(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

// queued returns the number of waiting runs in this node's replica, or NaN if it can't be read.
func (n *Node) queued() float64 {
	depth := math.NaN()
	err := n.w.store.View(context.Background(), storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) error {
		high, normal, low, err := queue.Depth(s)
		if err == nil {
			depth = float64(high + normal + low)
		}
		return err
	})
	if err != nil {
		n.log.Warn("failed to count queued runs for metrics", zap.Error(err))
	}
	return depth
}

// certificateMetrics say when certificates end. A node renews its own, so an early end means that renewing fails; nobody renews the others.
func (n *Node) certificateMetrics(set metric.Set) {
	ends := func(certificate string, at time.Time) {
		set("certificate_expiration_timestamp_seconds", "Unix time at which a certificate expires: the node's, the CA's or the API's.",
			float64(at.Unix()), "certificate", certificate)
	}
	lasts := func(certificate string, cert *x509.Certificate) {
		set("certificate_lifetime_seconds", "Length of a certificate's validity period: the node's, the CA's or the API's.",
			float64(cert.NotAfter.Unix()-cert.NotBefore.Unix()), "certificate", certificate)
	}

	credentials := n.cluster.credentials.tls
	ends("node", credentials.Leaf().NotAfter)
	lasts("node", credentials.Leaf())
	set("certificate_renewal_timestamp_seconds", "Unix time at which this node's certificate is due for renewal.", float64(credentials.RenewAt().Unix()), "certificate", "node")
	if ca := lastToExpire(credentials.BundlePEM()); ca != nil {
		ends("ca", ca.NotAfter)
		lasts("ca", ca)
	}
	if n.certs != nil {
		leaf := n.certs.current.Load().Leaf
		ends("api", leaf.NotAfter)
		lasts("api", leaf)
	}
}

// lastToExpire returns the certificate of a bundle that ends last, or nil. The bundle keeps former ones.
func lastToExpire(bundle []byte) (last *x509.Certificate) {
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			continue
		}
		if last == nil || cert.NotAfter.After(last.NotAfter) {
			last = cert
		}
	}
	return last
}

func (n *Node) clusterMetrics() {
	w, m := &n.w, n.w.metrics
	leads := func() bool { return w.store.Status().Role == storage.Leader }
	m.Gauge("raft_applied_index", "Last log index that this node has applied.", func() float64 { return float64(w.store.Status().Applied) })
	m.Gauge("raft_term", "Current raft term of this node.", func() float64 { return float64(w.store.Status().Term) })
	m.Gauge("store_diverged", "1 if this node has stopped serving because its data differs from its cluster's.",
		func() float64 { return oneIf(w.store.Diverged() != nil) })
	m.Gauge("raft_leader", "1 while this node leads its cluster.", func() float64 { return oneIf(leads()) })
	for _, state := range []gossip.State{gossip.Alive, gossip.Dead, gossip.Left} {
		count := func() float64 { return float64(n.cluster.gossip.Count(state)) }
		m.Labeled("gossip_members", "Nodes by gossip state, including this one.", prometheus.Labels{"state": string(state)}, count)
	}
	m.Gauge("duplicate_identities", "Nodes of this cluster or of peers whose identity a second process used in the last ten minutes.",
		func() float64 { return float64(len(n.duplicateWarnings())) })
	m.Gauge("postgres_held_runs", "Expired runs that retention keeps because the PostgreSQL copy may lack them.",
		func() float64 { return float64(w.runs.Retention.Held()) })
	m.Gauge("postgres_refused_runs", "Runs that PostgreSQL has refused, and that were neither retried nor released.", n.refusedRuns)
	m.Gauge("postgres_runs_missing", "1 while PostgreSQL lacks runs that retention has deleted.", n.runsMissing)
	m.Total("gossip_dropped_total", "Dropped gossip packets, streams and claims: wrong label or key, malformed, or over a limit.", n.cluster.gossip.Dropped)
	m.Registry.MustRegister(metric.Read(func(set metric.Set) {
		if leads() { // the others don't ask all members
			n.memberMetrics(set)
			taskMetrics(w.store.Tasks(), set)
			n.ledgerMetrics(set)
		}
	}))
}

// memberMetrics say how the leader sees the members.
func (n *Node) memberMetrics(set metric.Set) {
	voters, alive := 0, 0
	members := n.cluster.membership.Health()
	for _, h := range members {
		if h.Voter {
			voters++
		}
		if !h.Alive {
			continue
		}
		if h.Voter {
			alive++
		}
		set("member_lag_entries", "How many log entries a member was behind the leader when it last answered.", float64(h.Lag), "member", h.StackID)
		set("member_clock_offset_seconds", "How far a member's clock is ahead of the leader's.", h.ClockOffset.Seconds(), "member", h.StackID)
	}
	set("cluster_members", "Members, with or without a vote.", float64(len(members)))
	set("cluster_voters", "Voting members.", float64(voters))
	set("cluster_voters_alive", "Voting members that respond to the leader, including the leader.", float64(alive))
}

func (n *Node) peerMetrics() {
	m := n.w.metrics
	for name, refused := range map[string]func() int64{
		"cluster": n.cluster.transport.Refused, "federation": n.federation.listener.Refused,
	} {
		m.Total(name+"_listener_refused_total", "Callers that the "+name+" listener rejected before it read a request.", refused)
	}
	m.Gauge("peers_reachable", "Nodes of other organisations that respond to this node.", func() float64 {
		answering, _ := n.federation.peers.Count()
		return float64(answering)
	})
	m.Gauge("peers_unreachable", "Federation listeners of active peerings that don't respond to this node.", func() float64 {
		_, silent := n.federation.peers.Count()
		return float64(silent)
	})
}

// taskMetrics reports the health of the leader's tasks.
func taskMetrics(tasks []leader.Health, set metric.Set) {
	for _, h := range tasks {
		set("leader_task_stalled", "1 while a background task of the leader keeps failing, or hangs.",
			oneIf(h.Stalled), "task", h.Name)
		set("leader_task_failing_items", "Items of a background task that keep failing, and are retried alone.",
			float64(h.FailingItems), "task", h.Name)
		if !h.LastSuccess.IsZero() {
			set("leader_task_last_success_timestamp_seconds", "Unix time of a background task's last successful pass.",
				float64(h.LastSuccess.Unix()), "task", h.Name)
		}
	}
}

// taskWarnings returns a warning for each task that is stalled or has failing items. Errors may name
// tenants and addresses, so they are left to the log.
func taskWarnings(tasks []leader.Health) (warnings []string) {
	for _, h := range tasks {
		switch {
		case h.Stalled:
			warnings = append(warnings, fmt.Sprintf("Background task %s is stalled; see the leader's log.", h.Name))
		case h.FailingItems > 0:
			warnings = append(warnings, fmt.Sprintf("Background task %s keeps failing for %d items; see the leader's log.",
				h.Name, h.FailingItems))
		}
	}
	return warnings
}

// organizationOf returns the label of the peer with a trust domain.
func (n *Node) organizationOf(trustDomain string) string {
	if registry.IsLocalDomain(trustDomain) {
		return n.o.Organization
	}
	p, _ := n.cluster.peerings.ByTrustDomain(trustDomain)
	return cmp.Or(p.Organization, "other")
}
