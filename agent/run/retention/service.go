package retention

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the store commands that delete runs.
type Commands struct {
	tenants *tenancy.Commands
	agents  *agent.Commands

	expire storage.Call[expireArgs, int]
	clear  storage.Call[clearArgs, struct{}]
}

// Define adds the commands to reg. tenants and agents must belong to the same registry.
func Define(reg *storage.Registry, tenants *tenancy.Commands, agents *agent.Commands) *Commands {
	c := &Commands{tenants: tenants, agents: agents}
	c.expire = storage.Define(reg, "run.expire", c.evalExpire)
	c.clear = storage.Define(reg, "run.clear", evalClear)
	reg.Declare(agent.HasRuns(hasRuns))
	tenancy.Derived.Declare(reg, tombstoneKey("{tenant}", "{hash}", "{run}"))
	return c
}

// Service deletes expired runs, and ends the runs of a tenant that is being deleted.
type Service struct {
	store    storage.Store
	commands *Commands
	runs     *service.Service
	outbound *outbound.Service
	log      *zap.Logger

	task     *leader.Task
	searches map[string]*expirySearch // by tenant
	// followers has, by seller, the customers that follow its periods or have done so.
	followers map[string]map[string]bool
	ends      lateEnds
	unwatch   func()

	unverified func() bool // see AwaitArchive; may be nil
	held       atomic.Int64
}

// New registers the leader's task with store, which must not have been started.
func New(store storage.Store, c *Commands, runs *service.Service, relays *outbound.Service, log *zap.Logger) *Service {
	r := &Service{store: store, commands: c, runs: runs, outbound: relays, log: log}
	r.forgetSearches()
	r.unwatch = store.Watch("tenant/", &r.ends)
	r.task = leader.Start(leader.Options{
		Store: store, Name: "run_retention", Pass: r.deleteExpiredRuns, Track: tenancy.RetentionKeys,
		DeletesByAge: true, MaxBackoff: time.Hour, Logger: log,
		End: func() {
			r.forgetSearches()
			r.held.Store(0)
		},
	})
	return r
}

// Close stops watching the store.
func (r *Service) Close() {
	r.unwatch()
	r.task.Close()
}

type expireArgs struct {
	TenantID string `json:"tenant_id"`
	// Runs are in the order of their creation.
	Runs []service.ExpiredRun `json:"runs"`
	// Scattered says that they are in no order, and that many other runs may lie between them.
	Scattered bool `json:"scattered,omitempty"`
}

// encodedSize returns how many bytes of keys the run takes in a command, at most.
func encodedSize(e *service.ExpiredRun) int {
	n := 4*len(e.Entry) + len(e.Key) + 3*len(e.Known)
	for _, prefix := range e.Lists {
		n += len(prefix) + len(e.Entry)
	}
	return n
}

// evalExpire deletes ended runs, and returns how many there still were.
func (c *Commands) evalExpire(tx storage.Tx, a expireArgs) (n int, err error) {
	expired := a.Runs
	if !a.Scattered { // those are replays, which go with their sources
		if expired, err = c.stillExpired(tx, a.TenantID, expired); err != nil {
			return 0, err
		}
	}
	if expired, err = leaveToArchive(tx, a.TenantID, expired); err != nil {
		return 0, err
	}

	together := max(len(a.Runs), 1)
	if a.Scattered {
		together = 1
	}
	var gone []service.ExpiredRun
	for runs := range slices.Chunk(expired, together) {
		deleted, err := deleteExpired(tx, a.TenantID, runs)
		if err != nil {
			return 0, err
		}
		gone = append(gone, deleted...)
	}
	if len(gone) == 0 {
		return 0, nil
	}
	if err := dropUnusedPeriods(tx, a.TenantID); err != nil {
		return 0, err
	}

	by := tenancy.By{TenantID: a.TenantID, Principal: tenancy.NodePrincipal}
	return len(gone), by.Audit(tx, "run.expire", "run/"+gone[0].ID(), map[string]any{"runs": len(gone), "last_run_id": gone[len(gone)-1].ID()})
}

type clearArgs struct {
	TenantID string `json:"tenant_id"`
	RunID    string `json:"run_id"`
}

// evalClear deletes everything between the two keys that are left around a deleted run, which is nothing any more. The engine drops files only if one
// deleted range covers them, and those of single commands are narrower than a file. Without this, the disk stays full until other writes make the engine
// rewrite these files.
func evalClear(tx storage.Tx, a clearArgs) (struct{}, error) {
	free := storage.Prefix(state.KeysOf(a.TenantID, "").RecordKey())
	before := storage.Range{From: free.From, To: state.KeysOf(a.TenantID, a.RunID).RecordKey(), Reverse: true}
	err := tx.Scan(before, func(key string, _ []byte) bool {
		free.From = key + "\x00"
		return false
	})
	if err != nil {
		return struct{}{}, err
	}
	err = tx.Scan(free, func(key string, _ []byte) bool {
		free.To = strings.Clone(key)
		return false
	})
	if err == nil {
		tx.DeleteRange(free)
	}
	return struct{}{}, err
}
