package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/rule"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/storage"
)

// Node is an AgentOS node. It can be started and stopped once.
type Node struct {
	o       Options
	log     *zap.Logger
	level   zaplog.Level
	leveled bool // level controls log, which New created

	logBuffer *zaplog.Buffer // nil unless New created log

	dir      *dataDir
	down     teardowns
	draining atomic.Bool // the node is stopping
	drained  atomic.Bool // an operator has drained the node: it takes no new runs
	serving  atomic.Bool // the parts that readiness depends on exist
	failed   chan error
	certs    *certificate       // nil without TLS
	servers  map[string]*server // by name
	secrets  *secretReads       // nil in a node that only restores or verifies
	runSizes runSizes

	eligibility  eligibilityParts
	openedMemory atomic.Pointer[memory.Store] // for backendPutAgain and indexWarnings

	// Set by Start only, before any callback can run.
	w          services
	cluster    clusterParts
	federation federation
	instance   instanceParts
	floor      floorParts
	renewing   chan struct{} // closed once the pending renewal is applied; nil without one

	mu      sync.Mutex
	started bool
	stopped bool

	approvalRules rule.Cache // for calls that wait for a tool worker
}

// New validates o and returns a node that is not running yet. The error names every invalid setting (FieldError).
func New(o Options) (*Node, error) {
	if err := o.settled().Validate(); err != nil {
		return nil, err
	}
	n, err := idle(o)
	if err == nil && n.leveled {
		err = n.bufferLog()
	}
	if err != nil {
		return nil, err
	}
	n.failed, n.servers, n.secrets, n.down.log = make(chan error, 1), make(map[string]*server), newSecretReads(), n.log
	return n, nil
}

// idle returns a node that has its settings and its log, which is all that a restore or the check of a backup uses.
func idle(o Options) (*Node, error) {
	n := &Node{o: o.withDefaults(), log: o.Logger}
	if n.log != nil {
		return n, nil
	}
	var err error
	n.log, n.level, err = zaplog.New(zaplog.Options{Level: n.o.LogLevel, Format: n.o.LogFormat, Out: os.Stderr})
	n.leveled = true
	return n, err
}

// Start opens or creates the data directory, connects the packages and begins to serve. It blocks until the node is ready.
// If it returns an error, nothing is left running. ctx bounds the start only.
func (n *Node) Start(ctx context.Context) error { return n.start(ctx, n.parts()) }

func (n *Node) start(ctx context.Context, parts []func(context.Context) error) (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	if n.started {
		return errors.New("node: already started")
	}
	n.started = true

	began := time.Now()
	defer func() {
		if err != nil {
			n.undoStart(ctx)
		}
	}()

	if n.o.OwnsProcess {
		n.ownProcess()
	}

	if err := n.useDataDir(); err != nil {
		return err
	}

	for _, start := range parts {
		if err := start(ctx); err != nil {
			return err
		}
	}
	n.startWorkers()

	if n.o.OwnsProcess {
		// Starting allocates far more than an idle node ever needs; return the garbage to the system at once.
		debug.FreeOSMemory()
	}

	n.log.Info("ready", zap.String("api", n.o.APIListen), zap.String("admin", n.o.AdminListen),
		zap.Duration("took", time.Since(began)))
	n.announceUpgrade()

	return nil
}

// useDataDir opens the data directory, from which the node gets its identity.
func (n *Node) useDataDir() (err error) {
	n.dir, err = openDataDir(n.o)
	if err != nil {
		return err
	}
	n.down.close("data directory", n.dir.Close)

	if err := n.dir.adopt(&n.o); err != nil {
		return err
	}

	n.log = n.log.With(zap.String("stack_id", n.dir.id.StackID))
	n.down.log = n.log
	n.log.Info("starting", zap.String("version", n.o.Build.Version), zap.String("git_sha", n.o.Build.GitSHA),
		zap.String("mode", string(n.o.Mode)), zap.String("organization", n.o.Organization),
		zap.String("cluster_id", n.dir.id.ClusterID), zap.String("data_dir", n.dir.Path))

	if n.o.Init && !n.dir.fresh {
		n.log.Info("data directory already initialised; ignoring --init")
	}
	n.warnOfLocalAddresses()

	return n.keepMode()
}

// undoStart stops what a failed Start has started, even if ctx is done.
func (n *Node) undoStart(ctx context.Context) {
	n.stopped = true

	undo, cancel := context.WithTimeout(context.WithoutCancel(ctx), n.o.DrainTimeout)
	defer cancel()

	if err := n.down.run(undo); err != nil {
		n.log.Error("failed to clean up after startup error", zap.Error(err))
	}
	_ = n.log.Sync()
}

// keepMode records that the node runs in prod, and refuses another mode from then on. No setting is
// stored, so a start without them would serve production data over plain HTTP.
func (n *Node) keepMode() error {
	switch id := &n.dir.id; {
	case n.o.Mode == Prod && !id.Production:
		id.Production = true
		return n.dir.save()
	case n.o.Mode != Prod && id.Production && id.Drill == nil:
		return &FieldError{
			Setting: "mode",
			Reason:  "must be prod, because the data directory belongs to a production node",
			Hint:    "start the node with its settings, as in --config /etc/agentos/node.yaml",
		}
	}
	return nil
}

// Stop shuts the node down: it reports not ready, takes no new runs, lets steps, requests and streams end, and then tears
// down what Start set up, in reverse order. It ends within the drain timeout plus a few seconds, even if something hangs.
// It may be called more than once.
func (n *Node) Stop(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stopped || !n.started {
		return nil
	}
	n.stopped = true
	n.draining.Store(true)
	ctx, cancel := context.WithTimeout(ctx, n.o.DrainTimeout)
	defer cancel()
	n.log.Info("stopping")
	n.notify("STOPPING=1")
	began := time.Now()
	err := n.down.run(ctx)
	n.log.Info("stopped", zap.Duration("took", time.Since(began)), zap.Error(err))
	_ = n.log.Sync()
	return err
}

// Status returns the state of the node's replica of the store, including the leader it knows. It may be called between
// Start and Stop only.
func (n *Node) Status() storage.Status { return n.w.store.Status() }

// Failed delivers the failure of a part that the node can't work without; the owner must then call Stop.
func (n *Node) Failed() <-chan error { return n.failed }

// fail reports a failure on Failed; only the first is delivered.
func (n *Node) fail(part string, err error) {
	n.log.Error("node component failed", zap.String("part", part), zap.Error(err))
	select {
	case n.failed <- fmt.Errorf("%s: %w", part, err):
	default:
	}
}

// ReloadFailed logs why settings can't be read or applied again, in the format of the log. The node goes on with those it has.
func (n *Node) ReloadFailed(err error) {
	n.log.Error("failed to reload settings; keeping the current settings", zap.Error(err))
}

// Reload applies the settings of o that may change at run time: the log level, the API certificate files and the seal key. It logs
// other settings that differ, since they need a restart.
func (n *Node) Reload(o Options) error {
	o = o.withDefaults()
	if err := o.settled().Validate(); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	_ = n.dir.adopt(&o) // a setting that it refuses differs, and is logged below
	for _, s := range table {
		if !s.Reload && s.Value(&o) != s.Value(&n.o) && s.Name != "init" {
			n.log.Warn("changed setting requires a restart", zap.String("setting", s.Name))
		}
	}
	if n.leveled {
		if err := n.level.Set(o.LogLevel); err != nil {
			return err
		}
	}
	if n.certs != nil && o.APITLSCertFile != "" {
		if err := n.loadPair(o.APITLSCertFile, o.APITLSKeyFile); err != nil {
			return err
		}
	}
	n.reloadSealKey()
	n.log.Info("reloaded", zap.String("log_level", o.LogLevel))
	return nil
}

// teardowns is a stack of cleanup functions. It may be used by one goroutine at a time.
type teardowns struct {
	log   *zap.Logger
	stack []teardown
}

type teardown struct {
	name string
	run  func(context.Context) error
}

// push adds a named teardown, to run before those pushed earlier.
func (t *teardowns) push(name string, run func(context.Context) error) {
	t.stack = append(t.stack, teardown{name, run})
}

// close adds a teardown that neither fails nor needs a deadline.
func (t *teardowns) close(name string, stop func()) {
	t.push(name, func(context.Context) error { stop(); return nil })
}

// background calls run in a goroutine, and adds a teardown that ends its context and waits for it.
func (t *teardowns) background(name string, run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		run(ctx)
	}()
	t.close(name, func() { cancel(); <-done })
}

// run runs and removes all teardowns, last first. It runs each even if ctx has ended or an earlier one failed; a panic
// counts as a failure.
func (t *teardowns) run(ctx context.Context) error {
	var faults []error
	for i := len(t.stack) - 1; i >= 0; i-- {
		began := time.Now()
		err := guarded(ctx, t.stack[i].run)
		if err != nil {
			faults = append(faults, fmt.Errorf("failed to stop %s: %w", t.stack[i].name, err))
		}
		t.log.Debug("node component stopped",
			zap.String("part", t.stack[i].name), zap.Duration("took", time.Since(began)), zap.Error(err))
	}
	t.stack = nil
	return errors.Join(faults...)
}

func guarded(ctx context.Context, run func(context.Context) error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return run(ctx)
}
