package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/peer/eligibility"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// eligibilityParts keep work away from this node while its configuration would fail it.
type eligibilityParts struct {
	judge eligibility.Judge
	keys  eligibility.Keys
	wake  chan struct{} // capacity 1: a review is due; nil in a node without a cluster listener

	mu     sync.Mutex
	paused bool // the session takes no runs
}

// changed asks for a review.
func (e *eligibilityParts) changed() { retry.Signal(e.wake) }

// eligible reports whether the node may take work. It is false until the first review.
func (e *eligibilityParts) eligible() bool {
	if e.wake == nil {
		return true
	}
	setup := e.judge.Current()
	return setup != nil && !setup.Excluded()
}

// err returns why the node may not take work, or nil.
func (e *eligibilityParts) err() error {
	if e.eligible() {
		return nil
	}

	reason := "This node has not compared its settings with its cluster's yet."
	if setup := e.judge.Current(); setup.Excluded() {
		reason = setup.Exclusion
	}
	return fault.New(fault.Unavailable, "%s", reason).With("service", "node")
}

// watchEligibility reviews the node's setup before its session opens, and then whenever it may have changed.
func (n *Node) watchEligibility(ctx context.Context) error {
	n.reviewEligibility(ctx)

	n.cluster.members.Load().Subscribe(n.eligibility.changed)
	n.down.background("eligibility", func(ctx context.Context) {
		for retry.Wait(ctx, n.eligibility.wake, n.timing(500*time.Millisecond, 2*time.Second)) {
			n.reviewEligibility(ctx)
		}
	})
	return nil
}

func (n *Node) reviewEligibility(ctx context.Context) {
	defer n.updateIntake()

	own, err := n.setup(ctx)
	if err != nil {
		n.log.Debug("failed to compare this node's settings with the cluster's", zap.Error(err))
		return
	}

	judge := &n.eligibility.judge
	before := judge.Current()
	judge.Review(own, func() []eligibility.Member {
		isSelf := func(m eligibility.Member) bool { return m.StackID == n.dir.id.StackID }
		return slices.DeleteFunc(n.cluster.membership.Setups(ctx), isSelf)
	})

	switch now := judge.Current(); {
	case now.Excluded() && !before.Excluded():
		n.log.Error("node is misconfigured and takes no runs", zap.String("reason", now.Exclusion))
	case before.Excluded() && !now.Excluded():
		n.log.Info("node takes runs again")
	}
}

// setup describes this node's configuration. It fails until a new member has received the member list.
func (n *Node) setup(ctx context.Context) (s eligibility.Setup, err error) {
	members, stale := n.cluster.members.Load(), storage.Read{Consistency: storage.Stale}
	if n.eligibility.judge.Current() == nil {
		if err := members.Refresh(ctx, stale); err != nil {
			return s, err
		}
	}
	if n.predatesJoin(members) {
		return s, fault.New(fault.Unavailable, "This node has not received the member list yet.")
	}

	if s.SealKey, err = n.compareSealKey(ctx); err != nil {
		return s, err
	}

	s.Local = n.o.providerNames()
	if n.hasBuiltin() {
		s.Local = append(s.Local, builtin.Name)
	}
	n.w.backends.RetrySealed()
	s.Usable, s.Unusable = n.w.backends.CheckCredentials()
	s.Usable = append(s.Usable, s.Local...)
	if n.o.OpenAIBaseURL != "" {
		s.Local = append(s.Local, settingsBackend)
	}

	if n.o.Mode == Prod || n.drill() != nil {
		return s, nil
	}
	err = n.w.store.View(ctx, stale, func(r storage.Snapshot) error {
		if _, err := tenancy.GetTenant(r, PlatformTenantID); err == nil { // only prod creates it
			s.WrongMode = string(n.o.Mode)
		}
		return nil
	})
	return s, err
}

// sharesSeal reports whether joining nodes get the seal key. The node's own mode doesn't suffice to
// allow that, because a node can join a production cluster in another mode.
func (n *Node) sharesSeal(r storage.Reader) bool {
	if n.o.Mode == Prod {
		return false
	}

	_, err := tenancy.GetTenant(r, PlatformTenantID) // only prod creates it
	return fault.Is(err, fault.NotFound)
}

func (n *Node) compareSealKey(ctx context.Context) (eligibility.SealKey, error) {
	seal := n.cluster.credentials.seal
	if seal == nil {
		return eligibility.KeyMissing, nil
	}

	matches, err := n.sealsCluster(ctx, seal)
	if !matches {
		return eligibility.KeyDiffers, err
	}
	return eligibility.KeyMatches, nil
}

// updateIntake lets the node's session take runs, or stops it. Every way in which a run reaches a
// node is a lease to that session.
func (n *Node) updateIntake() {
	e := &n.eligibility
	e.mu.Lock()
	defer e.mu.Unlock()

	paused := n.draining.Load() || n.drained.Load() || !e.eligible() || n.w.clock.Verdict().Contradicted()
	if paused == e.paused {
		return
	}

	e.paused = paused
	if paused {
		n.w.sessions.Drain()
	} else {
		n.w.sessions.Resume()
	}
}

// awaitEligibility holds back a leader task that needs secrets or models while the node is
// excluded, so that the task's work is left to the next leader. It returns false if ctx ends.
func (n *Node) awaitEligibility(ctx context.Context, task string) bool {
	const handover = time.Minute

	if !slices.Contains([]string{"webhooks", "backups", "file_bucket", "memory_embedding", "a2a_tasks"}, task) {
		return true
	}

	began := time.Now()
	for !n.eligibility.eligible() {
		if task == "backups" && time.Since(began) > handover { // an attempt is better than no backup
			return true
		}
		if !retry.Wait(ctx, nil, 50*time.Millisecond) {
			return false
		}
	}
	return true
}

// backendGaps returns the model backends that some members can't use.
func (n *Node) backendGaps(ctx context.Context) []eligibility.Gap {
	if n.cluster.transport == nil {
		return nil
	}
	return eligibility.Gaps(n.cluster.membership.Setups(ctx))
}

// guardedSeal is a seal key that refuses to encrypt what the other members couldn't decrypt.
type guardedSeal struct {
	*trust.Keyring
	judge *eligibility.Judge
}

func (n *Node) guardSeal(key *trust.Keyring) guardedSeal {
	return guardedSeal{key, &n.eligibility.judge}
}

// Seal encrypts a secret for the store.
func (g guardedSeal) Seal(purpose string, plain []byte) ([]byte, error) {
	if err := g.judge.Current().CheckSeal(); err != nil {
		return nil, err
	}
	return g.Keyring.Seal(purpose, plain)
}
