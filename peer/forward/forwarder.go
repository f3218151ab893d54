package forward

import (
	"cmp"
	"context"
	"encoding/json"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model/limiter"
)

// Runs is the store of runs, as used by a relay. LoadForward sees what this node has written.
type Runs interface {
	LoadForward(ctx context.Context, l run.Lease) (*outbound.Forward, error)
	Screen(ctx context.Context, l run.Lease) (failed bool, err error)
	Offer(ctx context.Context, l run.Lease, target int, stackID, offerID string, skipped ...run.PassedTarget) error
	Withdraw(ctx context.Context, l run.Lease, attempt uint64, why run.Refusal) error
	Relay(ctx context.Context, r outbound.Relay) (last uint64, err error)
	GiveUp(ctx context.Context, l run.Lease, attempt uint64, failure *fault.Error) error
	Abandon(ctx context.Context, l run.Lease, attempt, last uint64) (replaced bool, err error)
	RecordAck(ctx context.Context, l run.Lease, late *run.LateResult) error
	RecordNoLine(ctx context.Context, l run.Lease, neverArrived bool) error
	LetGo(ctx context.Context, l run.Lease, after uint64) (gone bool, err error)
	Deadline(ctx context.Context, l run.Lease) (time.Time, error)
	ReopenCall(ctx context.Context, l run.Lease, callID string, why *run.CallError) error
}

var _ Runs = (*outbound.Service)(nil)

// Holder is what a relay does like any other holder of a lease. A *service.Service is one.
type Holder interface {
	RecordWait(ctx context.Context, w service.Wait) error
	Release(ctx context.Context, leases ...run.Lease) error
	HandOver(ctx context.Context, l run.Lease, sessionID string) error
}

// Leases provides the relays that are leased to this node.
type Leases interface {
	// Relays delivers each relay that is leased to this node once. The channel is closed when there will be no more.
	Relays() <-chan queue.Lease
	// Subscribe calls signal when the cancel of a leased run was requested, and when a lease was lost, until stop is called.
	Subscribe(signal func(tenantID, runID string)) (stop func())
	// Valid blocks while l may have passed to another node, and returns an error if l is lost or ctx
	// ends first.
	Valid(ctx context.Context, l queue.Lease) error
}

var _ Leases = (*queue.Sessions)(nil)

// Observer collects metrics. Its methods must return quickly.
type Observer interface {
	// Forwarded reports the outcome of forwarding a run to a peer, such as accepted, refused, unreachable or lost, and how long
	// that took.
	Forwarded(organization, outcome string, took time.Duration)
	// Sent reports the end of a run that was sent to a peer. A run that is given up has failed.
	Sent(organization string, status run.Status)
	// Run reports that this node has relayed the end of a run.
	Run(a *run.Assignment, status run.Status)
}

// Options configure a Forwarder.
type Options struct {
	Runs   Runs
	Holder Holder
	Leases Leases
	Peers  Peers
	// ReviewTargets brings the targets of a held run up to date, and reports whether the run has changed.
	// It may be nil if no target has an objection.
	ReviewTargets func(ctx context.Context, f *outbound.Forward) (changed bool, err error)
	// Limiter admits runs to busy peers; nil means a new one.
	Limiter *limiter.Set
	// Confirm brings what Peers knows about idle peerings and unpolled nodes up to date, and reports
	// whether it had to. It may be nil.
	Confirm func(ctx context.Context, peeringIDs ...string) bool
	// AwaitPeers returns once Peers has read the store after this node's start. It may be nil.
	AwaitPeers func(context.Context)
	// Hurry has the nodes of a peering polled without a backoff, because a run waits for them. It may be nil.
	Hurry func(peeringID string)
	// OtherPath returns the session of a member that reaches a peer which this node doesn't, or "". It may be nil.
	OtherPath func(ctx context.Context, peeringID string) (sessionID string)
	// Recovering reports whether budgets may lack a peering's runs after a restore. It may be nil.
	Recovering func(peeringID string) bool
	// Peerings may be nil; then no peering is treated as revoked.
	Peerings Peerings
	Wire     Wire
	// Files may be nil if no run has any.
	Files Files
	// Results, if set, stores the files that executors return.
	Results Results
	// CheckOutput, if set, checks the payload of a run.completed against the run's output schema.
	CheckOutput func(schema json.RawMessage, payload []byte) error
	// ClusterID and StackID are those of this node.
	ClusterID, StackID string
	// Deltas receives partial answers for those who follow the run here; nil drops them.
	Deltas func(event.Delta)
	// Now returns the time by which the silence of peers is measured. It stands still while this process is stopped, because a
	// stopped process hears nobody (package running). If it is nil, pauses count.
	Now func() time.Time
	// Time returns the cluster's time, and whether this node's clock is wrong, so that peers would refuse
	// its tokens. It may be nil.
	Time func() (now time.Time, wrongClock bool)
	// Observer may be nil.
	Observer Observer
	Logger   *zap.Logger
}

// Forwarder handles the relays that are leased to this node.
type Forwarder struct {
	o   Options
	log *zap.Logger

	ctx    context.Context
	cancel context.CancelFunc
	stop   func() // stops the subscription to signals
	relays sync.WaitGroup
	taking sync.WaitGroup

	backlogs *queue.Backlogs // of the peers

	mu      sync.Mutex
	at      map[string]*relay       // by tenant/run
	reports map[string][]*endReport // pending reports, by call that can carry them; exists during a call
	uploads map[string]windows      // by peering
	changed chan struct{}           // closed when the peers have changed
}

// New returns a Forwarder, which does nothing until Start is called.
func New(o Options) *Forwarder {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	o.Limiter = cmp.Or(o.Limiter, limiter.New(limiter.Options{}))
	if o.Now == nil {
		o.Now = time.Now
	}
	f := &Forwarder{o: o, log: o.Logger, at: make(map[string]*relay), reports: make(map[string][]*endReport), changed: make(chan struct{})}
	f.backlogs = queue.NewBacklogs(run.BacklogAccount)
	f.uploads = make(map[string]windows)
	f.ctx, f.cancel = context.WithCancel(context.Background())
	return f
}

// Start begins to accept relays. It must be called only once.
func (f *Forwarder) Start() {
	f.stop = f.o.Leases.Subscribe(f.signal)
	f.o.Peers.Subscribe(func([]string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		close(f.changed)
		f.changed = make(chan struct{})
	})
	f.taking.Go(f.take)
}

func (f *Forwarder) take() {
	if f.o.AwaitPeers != nil {
		f.o.AwaitPeers(f.ctx)
	}

	leases := f.o.Leases.Relays()
	for {
		select {
		case <-f.ctx.Done():
			return
		case l, ok := <-leases:
			if !ok {
				return
			}
			r := f.enter(l)
			f.relays.Go(func() {
				defer f.exit(r)
				r.work()
			})
		}
	}
}

// Active returns how many relays this node has.
func (f *Forwarder) Active() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.at)
}

// releaseTime limits how long Close waits for the store.
const releaseTime = 5 * time.Second

// Close stops all relays, waits for them, and hands them back. The runs continue at other nodes, or here after the next start.
func (f *Forwarder) Close() {
	if f.stop == nil {
		f.cancel()
		return
	}
	f.mu.Lock()
	leases := make([]run.Lease, 0, len(f.at))
	for _, r := range f.at {
		leases = append(leases, r.lease)
	}
	f.mu.Unlock()
	f.cancel()
	f.stop()
	f.taking.Wait()
	f.relays.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), releaseTime)
	defer cancel()
	if err := f.o.Holder.Release(ctx, leases...); err != nil {
		f.log.Warn("failed to hand over forwarded runs at shutdown; other nodes will take them over automatically",
			zap.Int("relays", len(leases)), zap.Error(err))
	}
}

func (f *Forwarder) enter(l run.Lease) *relay {
	r := newRelay(f, l)
	f.mu.Lock()
	former := f.at[r.key()]
	f.at[r.key()] = r
	f.mu.Unlock()
	if former != nil {
		former.end()
	}
	return r
}

func (f *Forwarder) exit(r *relay) {
	r.end()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.at[r.key()] == r {
		delete(f.at, r.key())
	}
}

// signal makes a relay check its lease and its run.
func (f *Forwarder) signal(tenantID, runID string) {
	f.mu.Lock()
	r := f.at[tenantID+"/"+runID]
	f.mu.Unlock()
	if r != nil {
		retry.Signal(r.wake)
	}
}

// peersChanged returns a channel that is closed at the next change of the peers.
func (f *Forwarder) peersChanged() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changed
}

func (f *Forwarder) observe(organization, outcome string, since time.Time) {
	if f.o.Observer != nil {
		f.o.Observer.Forwarded(organization, outcome, time.Since(since))
	}
}

// ended reports a run whose end was relayed to the Observer.
func (f *Forwarder) ended(it *outbound.Forward, final event.Type) {
	f.observe(it.Target().Organization, "ended", it.CreatedAt)
	if f.o.Observer != nil {
		status := map[event.Type]run.Status{event.RunCompleted: run.Completed, event.RunFailed: run.Failed, event.RunCanceled: run.Canceled}[final]
		f.o.Observer.Run(&it.Assignment, status)
		f.o.Observer.Sent(it.Target().Organization, status)
	}
}

// givenUp reports to the Observer that this cluster has ended a run without its executor.
func (f *Forwarder) givenUp(it *outbound.Forward) {
	if f.o.Observer == nil || it.Phase == run.Held {
		return
	}

	status := run.Failed
	if it.Canceled {
		status = run.Canceled
	}
	f.o.Observer.Sent(it.Target().Organization, status)
}
