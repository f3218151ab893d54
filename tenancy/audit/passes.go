package audit

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// passesEvery is how long passes are counted before they are written.
	passesEvery = time.Minute
	// maxPasses limits how many kinds of passes are distinguished until then. Further ones are counted
	// without principal, agent and reasons.
	maxPasses = 10_000
)

// Pass is a policy decision that has let a model call pass.
type Pass struct {
	TenantID, PrincipalID, AgentID, PolicyID string
	// Decision is allowed or redacted.
	Decision string
	// Reasons names the rules that matched, separated by commas.
	Reasons string
}

// Passes records policy decisions in the audit log. A commit for each would slow every model call, so
// equal ones share one record a minute, with a count. It is safe for concurrent use.
type Passes struct {
	writer
	log *zap.Logger

	mu     sync.Mutex
	counts map[Pass]int

	first  chan struct{} // capacity 1: signals that passes are pending
	cancel context.CancelFunc
	done   chan struct{}
}

// NewPasses returns Passes, which must be closed before their store.
func NewPasses(o Options) *Passes {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	ctx, cancel := context.WithCancel(context.Background())
	p := &Passes{
		writer: writer{store: o.Store, cmds: o.Commands}, log: o.Logger, counts: make(map[Pass]int),
		first: make(chan struct{}, 1), cancel: cancel, done: make(chan struct{}),
	}
	go p.run(ctx)
	return p
}

// Count records one pass. It never blocks on the store.
func (p *Passes) Count(pass Pass) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.counts) == 0 {
		retry.Signal(p.first)
	}
	if len(p.counts) >= maxPasses && p.counts[pass] == 0 {
		pass.PrincipalID, pass.AgentID, pass.Reasons = "", "", ""
	}
	p.counts[pass]++
}

// run flushes a minute after the first pass of a batch, until ctx ends.
func (p *Passes) run(ctx context.Context) {
	defer close(p.done)
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.first:
		}
		if !retry.Wait(ctx, nil, passesEvery) {
			return
		}
		if err := p.flush(ctx, 10*time.Second); err != nil && ctx.Err() == nil {
			p.log.Warn("failed to write policy decisions to the audit log; will retry", zap.Error(err))
			retry.Signal(p.first)
		}
	}
}

// flush writes the batches of a failed flush, and then what was counted since.
func (p *Passes) flush(ctx context.Context, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if err := p.send(ctx); err != nil {
		return err
	}
	p.mu.Lock()
	counts := p.counts
	p.counts = make(map[Pass]int)
	p.mu.Unlock()
	var all []Record
	for pass, n := range counts {
		if !p.gone(ctx, pass.TenantID) {
			all = append(all, pass.record(n))
		}
	}
	slices.SortFunc(all, func(a, b Record) int { return strings.Compare(a.TenantID, b.TenantID) })
	p.add(all)
	return p.send(ctx)
}

// gone reports whether a tenant has been deleted. Its records would go to the platform's chain.
func (p *Passes) gone(ctx context.Context, tenantID string) bool {
	err := p.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) error {
		_, err := tenancy.GetTenant(s, tenantID)
		return err
	})
	return fault.Is(err, fault.NotFound)
}

func (p Pass) record(count int) Record {
	r := Record{
		TenantID: p.TenantID, Principal: p.PrincipalID, Action: "policy.pass", Resource: "policy/" + p.PolicyID,
		Outcome: "ok", Policy: p.PolicyID, Count: count, Details: map[string]any{"decision": p.Decision},
	}
	if p.AgentID != "" {
		r.Details["agent_id"] = p.AgentID
	}
	if p.Reasons != "" {
		r.Details["reasons"] = p.Reasons
	}
	bound(&r)
	return r
}

// Close writes the pending passes, which takes a second at most.
func (p *Passes) Close() {
	p.cancel()
	<-p.done
	if err := p.flush(context.Background(), time.Second); err != nil {
		p.log.Warn("failed to write buffered policy decisions to the audit log at shutdown", zap.Error(err))
	}
}
