package api

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/local"
	"github.com/nexixai/agentos/storage"
)

// Replica is a node's copy of a replicated store, with the caches that follow it.
type Replica interface {
	// AwaitCurrent blocks until the copy has every change that was acknowledged before the call.
	// Paced calls reach the leader only at a limited rate. The error has details.service "disk" if
	// the copy can't advance.
	AwaitCurrent(ctx context.Context, paced bool) error
	// CaughtUp reports from memory whether the copy has been current since it last lost its leader.
	CaughtUp() bool
}

// waitRule says whether a route waits until this node has every acknowledged change.
type waitRule int

const (
	// byMethod is the default: never for GET, and always for the others. A DELETE is unlessDiskFull.
	byMethod waitRule = iota
	// always is for operations that act.
	always
	// never is for operations that only read, and for those that only the leader decides.
	never
	// ifPossible is for reads that send data out, or on whose results others act. Without a leader,
	// they use what the node has, and are marked as stale.
	ifPossible
	// unlessDiskFull is for operations that only take something away, and may have to free the disk.
	unlessDiskFull
	// unlessBlocked is for repairs of the cluster. It is like unlessDiskFull, but also admits them at
	// a leader that can't commit.
	unlessBlocked
	// byMessage is for JSON-RPC. The handler calls AwaitMessage if the body names a method that acts.
	byMessage
	// unlessDryRun is always, but without a leader the handler calls AwaitUnlessDryRun with the body.
	unlessDryRun
)

// readPatience bounds the wait of a read, which has to work during an election.
const readPatience = time.Second

// awaitCurrent makes a request wait for the changes that it must obey. It precedes authentication,
// which depends on them too.
func (c *call) awaitCurrent(fromPeer bool) error {
	if !c.route.Open && !c.hasCredential(fromPeer) { // it is refused in any state
		return nil
	}

	if err := c.awaitReplica(fromPeer); err != nil {
		return err
	}

	c.CatchingUp = c.s.o.Replica != nil && !c.s.o.Replica.CaughtUp()

	header := c.Request.Header.Get("X-AgentOS-Index")
	if header == "" || c.route.Open {
		return nil
	}

	index, err := strconv.ParseUint(header, 10, 64)
	if err != nil { // only reads refuse it
		return nil
	}
	return c.AwaitIndex(index)
}

// awaitReplica applies the route's waitRule.
func (c *call) awaitReplica(fromPeer bool) error {
	if c.s.o.Replica == nil || c.refusedWhileStopping() {
		return nil
	}

	rule := c.route.waitRule()
	if outer, ok := c.Context().Value(outerWaitKey{}).(*outerWait); ok {
		return c.inherit(outer, rule)
	}

	switch rule {
	case never:
		return nil
	case ifPossible:
		c.Stale = !c.tryToCatchUp(c.isPaced(fromPeer))
		return nil
	case byMessage:
		if c.isPaced(fromPeer) { // its credential may just have become valid
			c.tryToCatchUp(true)
		}
		return nil
	case unlessDryRun:
		c.waitDeferred = c.s.o.Store.Status().Leader == "" && !c.isPaced(fromPeer)
		if c.waitDeferred {
			return nil
		}
	}

	if err := c.checkConnected(fromPeer); err != nil { // the peer should try another node at once
		return cmp.Or(c.admitPeer(), err)
	}
	return c.excuse(rule, c.s.o.Replica.AwaitCurrent(c.Context(), c.isPaced(fromPeer)))
}

// excuse returns the error of a wait, or nil if the rule admits the request in spite of it.
func (c *call) excuse(rule waitRule, err error) error {
	if err == nil || rule == always || rule == unlessDryRun {
		return err
	}

	blockedLeader := rule == unlessBlocked && c.s.o.Store.Status().Role == storage.Leader
	if blockedLeader || isDiskFull(err) {
		c.Excused = err
		return nil
	}

	if rule == unlessBlocked && fault.Of(err).Details["service"] == "quorum" {
		return fault.New(fault.Unavailable,
			"The request was not applied, because this node can't reach a quorum. Restart the voters that are down. If they "+
				"are permanently lost, run 'agentos cluster recover' on a surviving node.").
			With("service", "quorum").After(time.Second).Because(err)
	}
	return err
}

// AwaitUnlessDryRun makes up for a wait that was deferred. A dry run only reads, so it needs no leader.
func (c *call) AwaitUnlessDryRun(dryRun bool) error {
	if !c.waitDeferred {
		return nil
	}
	if dryRun {
		c.Stale = true
		return nil
	}

	refused := c.AwaitMessage()
	return cmp.Or(c.waited.err, refused)
}

func isDiskFull(err error) bool { return fault.Of(err).Details["service"] == "disk" }

// tryToCatchUp waits briefly if there is a leader, and reports whether this node is then current.
func (c *call) tryToCatchUp(paced bool) bool {
	if c.s.o.Store.Status().Leader == "" {
		return false
	}

	ctx, cancel := context.WithTimeout(c.Context(), readPatience)
	defer cancel()
	return c.s.o.Replica.AwaitCurrent(ctx, paced) == nil
}

// checkConnected returns an error for a peer's call at a node that has long been without its cluster.
func (c *call) checkConnected(fromPeer bool) error {
	f := c.s.o.Federation
	if !fromPeer || f == nil || f.Connected == nil {
		return nil
	}
	return f.Connected()
}

// hasCredential reports whether the request presents a credential, valid or not.
func (c *call) hasCredential(fromPeer bool) bool {
	if fromPeer {
		certified := c.Request.TLS != nil && len(c.Request.TLS.PeerCertificates) > 0
		return certified || local.CallerOf(c.Context()) != nil
	}

	_, err := credential(c.Request.Header)
	return err == nil
}

// isPaced reports whether the wait would ask the leader for a request that anybody could have sent.
func (c *call) isPaced(fromPeer bool) bool {
	switch {
	case c.route.Open:
		return true
	case fromPeer || c.s.o.Store.Status().Role == storage.Leader: // TLS has verified a peer
		return false
	}

	secret, _ := credential(c.Request.Header)
	return !c.s.o.Tenants.Recognizes(c.Context(), secret)
}

// outerWait is the result of the wait of a request that is served by calls of the API in this
// process. Those find it in their context, and don't wait again.
type outerWait struct {
	err error
	// failsReads is set if the calls that read only prepare one that acts.
	failsReads bool
}

type outerWaitKey struct{}

// inherit returns what the wait of the outer request means for this call.
func (c *call) inherit(outer *outerWait, rule waitRule) error {
	reads := rule == never || rule == ifPossible
	if reads && !outer.failsReads {
		return nil
	}
	return c.excuse(rule, outer.err)
}

// AwaitCurrent waits until this node has every acknowledged change, for an authenticated request that
// is served by calls of Handler. Calls with the returned context don't wait again. If the wait has
// failed, those that act fail with its error.
func (s *Server) AwaitCurrent(ctx context.Context) context.Context {
	if s.o.Replica == nil {
		return ctx
	}
	return context.WithValue(ctx, outerWaitKey{}, &outerWait{err: s.o.Replica.AwaitCurrent(ctx, false)})
}

// AwaitMessage is the wait of a JSON-RPC message that acts, after which the caller is checked again.
// If the wait fails, so do the message's calls of the API, and its protocol reports that.
func (c *call) AwaitMessage() error {
	if c.s.o.Replica == nil {
		return nil
	}
	c.waited = &outerWait{err: c.s.o.Replica.AwaitCurrent(c.Context(), false), failsReads: true}

	if err := c.authenticate(); err != nil {
		return err
	}
	return c.authorize()
}
