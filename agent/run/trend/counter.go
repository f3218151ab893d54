package trend

import (
	"bytes"
	"context"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

const (
	// gather is how long the leader waits for more runs, unless a batch is full.
	gather = 250 * time.Millisecond
	// batchSize is small enough not to hold up other writes.
	batchSize = 100
	// maxPending limits the runs that wait while the store refuses writes.
	maxPending = 100_000
)

// Commands are the store commands of this package.
type Commands struct {
	count        storage.Call[[]state.Keys, struct{}]
	sumPurchases storage.Call[struct{}, struct{}]
}

// Define adds the commands and the keys of this package to reg.
func Define(reg *storage.Registry) *Commands {
	tenancy.Derived.Declare(reg, "tenant/{tenant}/run-trend/{window}/{start}/{agent}/{buyer...}")
	tenancy.Platform.Declare(reg, "run-trend/{window}/{start}")
	return &Commands{
		count:        storage.Define(reg, "run.count_trends", evalCount),
		sumPurchases: storage.Define(reg, "run.sum_purchases", evalSumPurchases),
	}
}

func evalCount(tx storage.Tx, runs []state.Keys) (none struct{}, _ error) {
	for _, k := range runs {
		if err := countStored(tx, k); err != nil && !state.Unreadable(err) {
			return none, err
		}
	}
	return none, nil
}

// countStored counts a run, unless it is a test. A buyer's label makes none, or buyers could hide their runs.
func countStored(tx storage.Tx, k state.Keys) error {
	st, err := state.ReadState(tx, k)
	if err != nil {
		return err
	}
	if !st.Remote.ToPeer() {
		quota.AddTotal(tx, tx.Now(), st.CostNUSD, 0)
	}
	_, in, err := st.InboundRoot(tx)
	if err != nil || st.ReplayOf != "" || st.Candidate || st.AgentID == run.CheckAgent {
		return err
	}
	ended := Run{TenantID: st.TenantID, AgentID: st.AgentID, Status: st.Status, TookMS: st.CompletedMS - st.CreatedMS}
	if in != nil {
		ended.Buyer, ended.Domain = in.Buyer(), in.TrustDomain
		ended.Copy = st.ParentID == "" && id.IsLocalPeering(in.PeeringID)
	} else if record, err := tx.Get(st.RecordKey()); err != nil || hasProbeLabel(record) {
		return err
	}
	return Count(tx, ended)
}

// hasProbeLabel parses a record only if it contains the label's name, because all writes wait for it.
func hasProbeLabel(record []byte) bool {
	if !bytes.Contains(record, []byte(run.ProbeLabel)) {
		return false
	}
	for _, name := range []string{"request", "context", "labels", run.ProbeLabel} {
		record = state.JSONMember(record, name)
	}
	return len(record) > len(`""`)
}

// Counter is the leader's task that counts the runs which end while it leads.
type Counter struct {
	store    storage.Store
	commands *Commands
	task     *leader.Task
	unwatch  func()

	// A batch is retried under its id, so that it counts once.
	batch   []state.Keys
	batchID string

	mu      sync.Mutex
	leading bool
	pending []state.Keys
}

// NewCounter registers the task with a store that has not been started.
func NewCounter(store storage.Store, commands *Commands, log *zap.Logger) *Counter {
	c := &Counter{store: store, commands: commands}
	c.task = leader.Start(leader.Options{
		Store: store, Name: "run_trends", Pass: c.pass, MaxBackoff: time.Second, Logger: log,
		Begin: func() { c.reset(true) }, End: func() { c.reset(false) },
	})
	c.unwatch = store.Watch("tenant/", c)
	return c
}

// Close stops watching the store.
func (c *Counter) Close() {
	c.unwatch()
	c.task.Close()
}

func (c *Counter) reset(leading bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leading, c.pending, c.batch = leading, nil, nil
}

// Jumped implements storage.Watcher.
func (*Counter) Jumped(uint64) {}

// Applied implements storage.Watcher. A run enters the index of a final status once.
func (c *Counter) Applied(_ uint64, changes []storage.Change) {
	for _, change := range changes {
		tenantID, rest, _ := strings.Cut(strings.TrimPrefix(change.Key, "tenant/"), "/")
		rest, indexed := strings.CutPrefix(rest, "run-status/")
		if status, _, _ := strings.Cut(rest, "/"); indexed && change.Value != nil && run.Status(status).Final() {
			c.add(state.KeysOf(strings.Clone(tenantID), strings.Clone(rest[strings.LastIndexByte(rest, '/')+1:])))
		}
	}
}

func (c *Counter) add(k state.Keys) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leading && len(c.pending) < maxPending {
		c.pending = append(c.pending, k)
		c.task.Wake()
	}
}

func (c *Counter) waiting() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.pending)
}

func (c *Counter) pass(ctx context.Context) (time.Duration, error) {
	if c.batch == nil {
		if n := c.waiting(); n == 0 {
			return c.sumPurchases(ctx)
		} else if n < batchSize {
			retry.Wait(ctx, nil, gather)
		}
		c.mu.Lock()
		n := min(len(c.pending), batchSize)
		c.batch, c.pending, c.batchID = c.pending[:n:n], c.pending[n:], id.New(id.Command)
		c.mu.Unlock()
	}
	_, _, err := c.commands.count.Do(ctx, c.store, c.batchID, c.batch)
	if err == nil {
		c.batch = nil
	}
	return 0, err
}
