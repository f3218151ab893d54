package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/gossip"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// clusterParts connect the node with the other members of its cluster.
type clusterParts struct {
	credentials  *credentials
	resolver     *dial.Resolver // also for the nodes of peers
	transport    *cluster.Transport
	joins        handler // answers joining nodes
	leader       *cluster.LeaderClient
	members      atomic.Pointer[registry.MemberCache]
	current      atomic.Pointer[[]registry.Member] // replaces the cached members until this node has caught up; see refreshMembers
	peerings     *registry.PeeringCache
	gossip       *gossip.Pool
	gossiping    func() []gossip.Member // the members of gossip
	membership   *cluster.Membership
	caughtUp     atomic.Bool
	missedChecks atomic.Int64   // for how many checks in a row this node was behind; see watchLeader
	awaited      atomic.Uint64  // the index that the next of those checks requires
	wasListed    atomic.Bool    // the cached members have included this server; see predatesJoin
	changed      chan struct{}  // capacity 1: this node's entry in the member list may have to change
	serving      sync.WaitGroup // the goroutines that answer the cluster listener's callers; they end when it closes

	capabilities memberCapabilities
}

// openTransport opens the cluster listener with the node's credentials. Most callers have to wait until openCluster.
func (n *Node) openTransport(ctx context.Context) error {
	c := &n.cluster
	ln, err := n.listen(ctx, "cluster-listen", n.o.ClusterListen)
	if err != nil {
		return err
	}
	if c.credentials, err = n.loadCredentials(); err != nil {
		return errors.Join(err, ln.Close())
	}
	c.transport = cluster.NewTransport(cluster.TransportOptions{
		Listener: ln, Advertise: boundAs(n.o.ClusterAdvertise, ln.Addr()), Credentials: c.credentials.tls, Admit: n.admit, Server: n.serverOf,
		HasKey: n.hasKey, Claims: n.claims(), RetiredCAs: n.retiredCAs, Dial: n.dial(), Logger: n.log.Named("cluster"),
		CheckAddress: n.checkMemberAddress, Lookup: n.lookup(),
	})
	n.down.push("cluster listener", func(context.Context) error {
		err := c.transport.Close()
		c.serving.Wait()
		return err
	})
	c.leader = cluster.NewLeaderClient(c.transport)
	n.down.close("commands to the leader", c.leader.Close)
	if AwaitsJoin(n.dir.Path) {
		return n.awaitCluster(ctx)
	}
	return nil
}

// boundAs returns the address for others to dial: the advertised one, with the bound port if port 0 let the system choose.
func boundAs(advertise string, bound net.Addr) string {
	host, port, err := net.SplitHostPort(advertise)
	if err != nil || port != "0" {
		return advertise
	}
	_, port, err = net.SplitHostPort(bound.String())
	if err != nil {
		return advertise
	}
	return net.JoinHostPort(host, port)
}

// serveJoins answers joining nodes with h, instead of the handler before.
func (n *Node) serveJoins(h http.Handler) {
	c := &n.cluster
	if c.joins.Swap(&h) == nil {
		c.serving.Go(func() { c.transport.ServeJoins(&c.joins) })
	}
}

var _ replica.Forwarder = (*clusterParts)(nil)

// Forward implements replica.Forwarder.
func (c *clusterParts) Forward(ctx context.Context, leader replica.Server, batch []byte) ([]byte, error) {
	return c.leader.Forward(ctx, cluster.StackOf(leader.ID), leader.Address, batch)
}

// timing returns the first duration with timing fast, otherwise the second.
func (n *Node) timing(fast, standard time.Duration) time.Duration {
	if n.o.Timing == "fast" {
		return fast
	}
	return standard
}

// openCluster introduces the node to the other members and starts answering them. The store is open, but not started yet.
func (n *Node) openCluster(ctx context.Context) error {
	c := &n.cluster
	c.changed = make(chan struct{}, 1)
	c.capabilities.wake = make(chan struct{}, 1)
	n.eligibility.wake = make(chan struct{}, 1)

	log := n.log.Named("members")
	members := registry.NewMemberCache(n.w.store, log)
	c.members.Store(members)
	n.down.close("member list", members.Close)
	_ = members.Refresh(ctx, storage.Read{Consistency: storage.Stale}) // for the key ring; the cache logs a failure
	n.resolveMembers(members)

	c.peerings = registry.NewPeeringCache(n.w.store, n.log.Named("peerings"))
	n.down.close("peerings", c.peerings.Close)

	c.membership = n.newMembership(members, log)
	reconciler := cluster.NewReconciler(c.membership, cluster.ReconcilerOptions{
		Stable: n.timing(300*time.Millisecond, 2*time.Second),
		Dead:   n.timing(5*time.Second, 30*time.Second),
		Now:    n.w.running.Now,
	})
	n.down.close("replacement of the seal key", cluster.StartRekeyTask(c.membership).Close)
	if err := n.joinGossip(reconciler); err != nil {
		return err
	}

	c.serving.Go(func() { c.transport.ServeCommands(n.handleCommands) })
	c.serving.Go(func() { c.transport.ServeRequests(cluster.Requests, n.handleRequest) })
	c.serving.Go(func() { c.transport.ServeRequests(cluster.Inquiry, c.membership.HandleInquiry) })
	n.down.push("leadership", n.transferLeadership)

	return n.checkLastAddress(ctx)
}

// newMembership returns the service that admits, describes and removes members.
func (n *Node) newMembership(members *registry.MemberCache, log *zap.Logger) *cluster.Membership {
	c := &n.cluster

	// The sources are opened before anybody can ask.
	warnings := func() []string {
		return slices.Concat(n.addressWarnings(), n.nameWarnings(), n.w.issuers.Troubles(), n.w.backups.Warnings(),
			n.w.backends.Warnings(context.Background()))
	}

	return cluster.NewMembership(cluster.MembershipOptions{
		Drill:            n.drill(),
		DescribeCopy:     n.describePostgres,
		Store:            n.w.store,
		Commands:         n.w.commands.members,
		Members:          members,
		Transport:        c.transport,
		Log:              n.w.replica,
		Clock:            n.w.clock,
		Seal:             c.credentials.seal,
		ShareSeal:        n.sharesSeal,
		Gossip:           func() *gossip.Pool { return c.gossip },
		Self:             n.self,
		Life:             n.o.CertificateLife,
		Status:           n.status,
		RunStorage:       n.runStorage,
		Backup:           n.backup,
		Peerings:         c.peerings.All,
		Initialized:      n.initialized,
		Warnings:         warnings,
		FinalizeAfter:    n.o.FinalizeAfter,
		ReleaseNameAfter: n.timing(10*time.Second, 30*time.Second),
		Logger:           log,
	})
}

// joinGossip joins the gossip pool, whose changes wake the reconciler.
func (n *Node) joinGossip(reconciler *cluster.Reconciler) error {
	c := &n.cluster

	wakes := rate.NewLimiter(rate.Every(250*time.Millisecond), 8) // bounds how often gossip makes the leader check the members
	changed := func(m gossip.Member) {
		if m.Name == n.dir.id.StackID {
			c.wakeMembership() // its gossip address may be another one
		}

		c.capabilities.changed()
		if wakes.Allow() {
			reconciler.Wake()
		}
	}

	var err error
	c.gossip, err = gossip.Join(gossip.Options{
		Name:      n.dir.id.StackID,
		Label:     n.dir.id.ClusterID,
		Keys:      c.credentials.gossip,
		Bind:      n.o.GossipListen,
		Advertise: unlessChosen(n.o.GossipAdvertise),
		MachineIP: ownAddress,
		Meta:      n.gossipMeta(""),
		Seeds:     n.gossipSeeds,
		Expected:  n.expected,
		Fast:      n.o.Timing == "fast",
		Network:   n.o.Network,
		Logger:    n.log.Named("gossip"),
		Changed:   changed,
	})
	if err != nil {
		return err
	}

	c.gossiping = c.gossip.Members
	n.down.push("gossip", n.leaveGossip)

	return nil
}

// leaveGossip tells the other members that this node stops, and closes the pool.
func (n *Node) leaveGossip(ctx context.Context) error {
	pool := n.cluster.gossip
	if n.instance.refused.Load() != nil { // the member hasn't left
		return pool.Close()
	}

	last, cancel := leaveContext(ctx)
	defer cancel()

	if err := pool.Leave(last); err != nil { // perhaps the whole cluster is stopping
		n.log.Info("failed to announce shutdown; other members will detect that this node is down", zap.Error(err))
	}

	return pool.Close()
}

func (n *Node) handleCommands(ctx context.Context, batch []byte) []byte {
	answer, err := n.w.replica.HandleForward(ctx, batch)
	if err != nil {
		n.log.Warn("failed to read batch of Raft commands", zap.Error(err))
		return nil // the caller can't decode that either, and asks again
	}
	return answer
}

// transferLeadership transfers leadership to another voter before the node stops, so that the cluster needn't detect the loss first.
func (n *Node) transferLeadership(ctx context.Context) error {
	ctx, cancel := leaveContext(ctx)
	defer cancel()

	if err := n.w.replica.StepDown(ctx); err != nil {
		n.log.Warn("failed to transfer leadership; other members will elect a leader", zap.Error(err))
	}
	return nil
}

// leaveContext returns a context that gives a stopping node a moment to notify the others, even if ctx has already expired.
func leaveContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
}

// self returns this node's entry in the member list as it should be.
func (n *Node) self() registry.Member {
	m := n.memberRow(n.cluster.transport.Addr())
	if m.GossipAddr = n.cluster.gossip.Addr(); m.GossipAddr == "" { // its name doesn't resolve yet
		own, _ := n.cluster.members.Load().Member(m.StackID)
		m.GossipAddr = own.GossipAddr
	}
	return m
}

func (n *Node) status() cluster.Status {
	st := n.w.store.Status()
	return cluster.Status{
		StackID: n.dir.id.StackID, ServerID: n.dir.id.ServerID, Version: n.o.Build.Version, Leader: st.Leader, Term: st.Term,
		Applied: st.Applied, Hash: st.Hash, Ready: n.cluster.caughtUp.Load() && !n.draining.Load(), GossipKeys: cluster.NameKeys(n.cluster.gossip.Keys()),
		DiskFreeBytes: n.w.replica.DiskFree(), CertificateExpiresAt: n.cluster.credentials.tls.Leaf().NotAfter,
		CAFingerprint: n.cluster.credentials.tls.Authority(),
		DiskFull:      n.w.replica.CheckDisk() != nil, Diverged: n.w.store.Diverged() != nil,
		DiskFloorBytes: n.w.replica.DiskFloor(), Copies: cluster.Copies(n.w.replica.Followers()),
		Clock: time.Now().UTC(), WrongClock: n.clockIsWrong(),
		Warnings: slices.Concat(taskWarnings(n.w.store.Tasks()), n.ledgerWarnings(), n.caWarnings(), n.renewalWarnings(),
			n.duplicateWarnings(), n.indexWarnings()),
		Unmet:    n.unmetDependencies(),
		Postgres: n.postgresReport(),
		Setup:    n.eligibility.judge.Current(),
		Rekey:    n.rekeyStatus(),
		Offer:    n.cluster.capabilities.own.Load(),
	}
}
