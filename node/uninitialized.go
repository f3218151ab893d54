package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/listener"
	"github.com/nexixai/agentos/peer/trust"
)

const (
	// joinRetry is how long a waiting node pauses at first before it asks all addresses again, and joinPause how long later, both
	// plus up to as much by chance. Nodes behind one address share its limit of calls.
	joinRetry = 250 * time.Millisecond
	joinPause = time.Second
	// maxRefusedPause limits the pause after members have refused the secret. It doubles from joinPause,
	// because each refusal is a record in the cluster's audit log.
	maxRefusedPause = time.Minute
	// remind is the interval at which a reason to wait is logged again.
	remind = time.Hour
)

// ErrWaiting is the cause of the error with which Start returns if its context ends while the node still waits for a cluster.
var ErrWaiting = errors.New("the node was stopped while waiting to join a cluster")

// uninitialized is a node that belongs to no cluster yet. It asks others to admit it, and may be asked to create the cluster.
type uninitialized struct {
	*listener.RateLimit // of calls to Join and Init

	n   *Node
	req cluster.JoinRequest
	// secret is the join secret; nil if req contains a token. It may be replaced at any time.
	secret atomic.Pointer[trust.JoinSecret]

	why          atomic.Pointer[fault.Error]
	initializing atomic.Bool // it creates a cluster, unless there is one
	inits        chan *initCall
	ended        chan struct{} // closed when the node belongs to a cluster
}

var _ interface {
	api.Joins
	api.Initiator
} = (*uninitialized)(nil)

// awaitCluster makes the node a member, or lets it create the cluster if it is asked to. It takes as long as it takes, until ctx ends.
// Meanwhile the node's listeners say what it waits for.
func (n *Node) awaitCluster(ctx context.Context) error {
	req, secret, err := n.joinRequest()
	if err != nil {
		return err
	}
	w := &uninitialized{RateLimit: listener.NewRateLimit(), n: n, req: req, inits: make(chan *initCall), ended: make(chan struct{})}
	w.secret.Store(secret)
	w.why.Store(waitsBecause("no node has been contacted yet."))
	s, err := api.NewWaiting(api.WaitingOptions{
		Joins: w, Waits: func() error { return w.why.Load() }, About: api.About{Version: n.o.Build.Version}, Logger: n.log.Named("api"),
	})
	if err != nil {
		return err
	}
	n.serveJoins(s.JoinHandler())
	if err := n.serveWaiting(ctx, s); err != nil {
		return err
	}
	if err := w.run(ctx); err != nil {
		return err
	}
	return n.readCredentials(n.cluster.credentials)
}

// serveWaiting opens the listeners of a node that can't serve yet, or replaces their handlers.
func (n *Node) serveWaiting(ctx context.Context, s *api.Server) error {
	n.serveSocket(ctx, s.SocketHandler())
	if err := n.serveHTTP(ctx, "admin", n.o.AdminListen, s.AdminHandler()); err != nil {
		return err
	}
	if err := n.serveHTTP(ctx, "api", n.o.APIListen, s.Handler()); err != nil {
		return err
	}

	n.notify("READY=1\nSTATUS=waits for a cluster; /readyz says why")
	return nil
}

// run asks for admission until the node belongs to a cluster.
func (w *uninitialized) run(ctx context.Context) error {
	reasons := zaplog.NewLimiter(remind)
	refusedPause := joinPause

	for pause := joinRetry; ; pause = min(2*pause, joinPause) {
		admission, call, faults := w.round(ctx)
		if admission != nil {
			close(w.ended)
			call.refuse(fault.New(fault.Conflict, "Cannot create a cluster: node %s has already joined cluster %s.",
				w.req.Member.StackID, admission.ClusterID))
			return w.n.saveAdmission(admission)
		}
		if call == nil {
			if len(faults) == 1 && w.hopeless(faults[0]) {
				return faults[0]
			}
			if ctx.Err() == nil {
				w.explain(faults, reasons)
			}

			wait := pause + rand.N(pause)
			if slices.ContainsFunc(faults, refusesSecret) {
				wait = min(refusedPause+rand.N(refusedPause), maxRefusedPause)
				refusedPause = min(2*refusedPause, maxRefusedPause)
			} else {
				refusedPause = joinPause
			}

			call = w.pause(ctx, wait)
			if call == nil && ctx.Err() != nil {
				return fmt.Errorf("%w: %s", ErrWaiting, w.why.Load().Message)
			}
			if call == nil {
				continue
			}
		}
		if w.initialize(ctx, call) {
			return nil
		}
	}
}

// refusesSecret reports whether a member has refused the node's join secret.
func refusesSecret(err error) bool {
	return fault.Is(err, fault.Unauthorized) || fault.Is(err, fault.Forbidden)
}

// pause waits until the time is over, ctx ends or the join secret is replaced. A request to create the
// cluster ends it too, and is returned.
func (w *uninitialized) pause(ctx context.Context, wait time.Duration) *initCall {
	over := time.After(wait)
	reload := time.Tick(joinPause)

	for {
		select {
		case <-ctx.Done():
			return nil
		case call := <-w.inits:
			return call
		case <-over:
			w.reloadSecret()
			return nil
		case <-reload:
			if w.reloadSecret() {
				return nil
			}
		}
	}
}

// round asks all addresses in turn until a member admits the node. If none does, it returns all errors. A request to create the cluster
// interrupts it, since it would only delay the answer: a member that has admitted the node says so when it is asked again.
func (w *uninitialized) round(ctx context.Context) (admission *cluster.JoinResponse, call *initCall, faults []error) {
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	done := make(chan struct{})
	go func() {
		defer close(done)
		admission, faults = w.requestAll(ctx)
	}()
	select {
	case call = <-w.inits:
		interrupt()
		<-done
	case <-done:
	}
	return admission, call, faults
}

func (w *uninitialized) requestAll(ctx context.Context) (*cluster.JoinResponse, []error) {
	var faults []error
	for _, configured := range w.n.o.Join {
		for _, addr := range cluster.Resolve(ctx, w.n.lookup(), configured) {
			a, err := w.request(ctx, addr)
			if err == nil {
				return a, nil
			}
			if w.hopeless(err) {
				return nil, []error{fmt.Errorf("failed to join the cluster through %s: %w", addr, err)}
			}
			faults = append(faults, err)
		}
	}
	return nil, faults
}

// request asks the node at one address to admit this one.
func (w *uninitialized) request(ctx context.Context, addr string) (*cluster.JoinResponse, error) {
	if s := w.secret.Load(); s != nil {
		return w.n.dial().RequestJoinWithSecret(ctx, addr, w.n.cluster.credentials.key, *s, w.req)
	}
	return w.n.dial().RequestJoin(ctx, addr, w.n.cluster.credentials.key, w.req)
}

// hopeless reports whether asking again can't help. A token is used up or expires, but a secret may be replaced, a name on its
// list may be released, and a member may be upgraded, without anybody touching this node.
func (w *uninitialized) hopeless(err error) bool {
	if w.secret.Load() != nil {
		return fault.Is(err, fault.UnsupportedCapability)
	}
	return !fault.CodeOf(err).Retryable()
}

// reloadSecret reads the join secret again: it may have been replaced while the node waits.
func (w *uninitialized) reloadSecret() (replaced bool) {
	old := w.secret.Load()
	if source, err := secret.Parse(w.n.o.JoinSecretFile); old == nil || err != nil || source.Path == "" { // a command isn't run every second
		return false
	}
	if s, err := readJoinSecret(w.n.o.JoinSecretFile, w.req.Member.StackID); err == nil && s.ID != old.ID {
		w.n.log.Info("loaded new join secret from file", zap.String("secret_id", s.ID))
		w.secret.Store(s)
		return true
	}
	return false
}

// addAdvice is for a node whose secret is from "cluster create" or "cluster join".
const addAdvice = "To enter an existing cluster, run 'agentos cluster add' on a member, and then 'agentos cluster join' here."

// explain records why the node waits, and logs it when it changes.
func (w *uninitialized) explain(faults []error, logged *zaplog.Limiter) {
	var texts []string
	for _, err := range faults {
		if text := fault.Of(err).Message; !isUninitialized(err) && !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}

	s := w.secret.Load()
	ownSecret := s != nil && trust.IsNodeSecret(s.ID)
	switch {
	case ownSecret && len(texts) == 0:
		texts = []string{"none of the contacted nodes belongs to a cluster. For a new cluster, run 'agentos cluster create'.", addAdvice}
	case ownSecret && slices.ContainsFunc(faults, refusesSecret):
		texts = append(texts, addAdvice)
	case len(texts) == 0:
		texts = []string{"none of the contacted nodes belongs to a cluster; create the cluster with 'agentos cluster init'."}
	}

	why := waitsBecause(strings.Join(texts, " "))
	w.why.Store(why)
	if _, tell := logged.Allow(why.Message); tell {
		w.n.log.Warn("waiting to join the cluster", zap.Strings("join", w.n.o.Join), zap.String("reason", why.Message))
	}
}

func isUninitialized(err error) bool {
	_, ok := errors.AsType[*cluster.UninitializedError](err)
	return ok
}

func waitsBecause(text string) *fault.Error {
	return fault.New(fault.Unavailable, "This node is waiting to join a cluster: %s", text).With("service", "cluster")
}

// starting is the answer to other nodes from the moment at which this one belongs to a cluster until it can serve them.
func starting() error {
	return fault.New(fault.Unavailable, "This node is starting.").With("service", "node").After(time.Second)
}

// Join implements api.Joins: a node without a cluster admits nobody.
func (w *uninitialized) Join(ctx context.Context, _, _ string, _ []byte) (*cluster.JoinResponse, error) {
	select {
	case <-w.ended:
		return nil, starting()
	default:
	}
	var key trust.JoinKey
	if s := w.secret.Load(); s != nil {
		key = s.Key()
	}
	return nil, cluster.Uninitialized{StackID: w.req.Member.StackID, ServerID: w.req.Member.ServerID, Initializing: w.initializing.Load()}.Refuse(ctx, key)
}
