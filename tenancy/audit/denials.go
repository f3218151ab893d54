package audit

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// flushEvery is the longest time that a refusal waits to be batched; the API contract requires it to be in the audit log
	// within 3 s.
	flushEvery = time.Second
	// single is how many equal refusals per flush get a record each; the rest share one record with a count.
	single = 10
	// maxKinds limits how many kinds of refusals are distinguished. Further ones are counted by tenant and code only and, beyond
	// twice maxKinds, in one record in the platform's chain.
	maxKinds = 1000
	// maxGroup limits the number of records in one command.
	maxGroup = 500
	// closeWithin limits how long Close waits for the last flush.
	closeWithin = 3 * time.Second
)

// Commands are the commands with which this package changes the store.
type Commands struct {
	refused storage.Call[refusals, int]
	period  storage.Call[periodArgs, struct{}]
	cut     storage.Call[cutArgs, bool]
}

type refusals struct {
	Records []Record `json:"records"`
}

// Define registers this package's commands with reg.
func Define(reg *storage.Registry) *Commands {
	tenancy.DeclareExported(reg, "audit_retention", PeriodKeys+"{tenant}", func(e tenancy.Entry) (any, error) {
		ms, err := readPeriod(e.Reader, e.TenantID)
		return Period{Chain: e.TenantID, RetentionMS: ms}, err
	})
	return &Commands{
		refused: storage.Define(reg, "audit.refused", evalRefused),
		period:  storage.Define(reg, "audit.period", evalPeriod),
		cut:     storage.Define(reg, "audit.cut", evalCut),
	}
}

// evalRefused appends refusals to the chains of their tenants. A refusal that names a nonexistent tenant goes to the platform's
// chain, so that nobody can create chains by guessing names.
func evalRefused(tx storage.Tx, c refusals) (int, error) {
	known := make(map[string]bool, 1)
	for _, r := range c.Records {
		if _, asked := known[r.TenantID]; r.TenantID != "" && !asked {
			_, err := tenancy.GetTenant(tx, r.TenantID)
			if err != nil && !fault.Is(err, fault.NotFound) {
				return 0, err
			}
			known[r.TenantID] = err == nil
		}
		if r.TenantID != "" && !known[r.TenantID] {
			r.Details = with(r.Details, "claimed_tenant_id", r.TenantID)
			r.TenantID = ""
		}
		if _, err := Append(tx, r); err != nil {
			return 0, err
		}
	}
	return len(c.Records), nil
}

func with(m map[string]any, key string, value any) map[string]any {
	m = maps.Clone(m)
	if m == nil {
		m = make(map[string]any, 1)
	}
	m[key] = value
	return m
}

// Options configures Denials and Passes. Store and Commands are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	Logger   *zap.Logger
}

// Denials records refused requests in the audit log. A refusal changes nothing, so it has no command of its own that could carry
// the record: refusals are collected for at most a second and written in batches. Above a certain rate, equal refusals share one
// record with a count, so that a flood of requests can flood neither the audit log nor this node's memory. Denials is safe for
// concurrent use.
type Denials struct {
	writer
	log *zap.Logger

	mu     sync.Mutex
	kinds  map[kind]*pending
	order  []kind        // keys of kinds, in order of arrival
	first  chan struct{} // capacity 1: signals that refusals are pending
	closed bool

	ctx    context.Context
	cancel context.CancelFunc
	done   chan struct{}
}

// kind identifies equal refusals.
type kind struct{ tenant, principal, action, resource, code, source string }

// pending holds the refusals of one kind that are not in the store yet.
type pending struct {
	records []Record // the first ones
	more    Record   // represents all that came after them
	count   int      // how many more represents
}

// writer appends records in batches. It must be used by one goroutine at a time.
type writer struct {
	store  storage.Store
	cmds   *Commands
	groups []group // not yet confirmed by the store
}

// add queues records for send.
func (w *writer) add(records []Record) {
	for part := range slices.Chunk(records, maxGroup) {
		w.groups = append(w.groups, newGroup(part))
	}
}

// group is the batch of one command. It keeps its id, so that a retry doesn't write it twice.
type group struct {
	id      string
	records []Record
}

func newGroup(records []Record) group { return group{id: id.New(id.Command), records: records} }

// New returns Denials, which must be closed before their store.
func New(o Options) *Denials {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	ctx, cancel := context.WithCancel(context.Background())
	d := &Denials{
		writer: writer{store: o.Store, cmds: o.Commands}, log: o.Logger, kinds: make(map[kind]*pending),
		first: make(chan struct{}, 1), ctx: ctx, cancel: cancel, done: make(chan struct{}),
	}
	go d.run()
	return d
}

// Refused records a refusal; it never blocks on the store. r.Outcome is the error code, and r.Details["source"], a string, says
// where the request came from. Only strings, numbers and booleans are kept of r.Details.
func (d *Denials) Refused(r Record) {
	bound(&r)
	source, _ := r.Details["source"].(string)
	class, _, _ := strings.Cut(r.Resource, "/")
	if runID, ok := r.Details["run_id"].(string); ok { // never merged, so the caller limits these
		class = runID
	}
	k := kind{tenant: r.TenantID, principal: r.Principal, action: r.Action, resource: class, code: r.Outcome, source: source}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return
	}
	d.take(k, r)
	retry.Signal(d.first)
}

// take adds a refusal. The caller holds d.mu.
func (d *Denials) take(k kind, r Record) {
	p := d.kinds[k]
	if p == nil && len(d.kinds) >= maxKinds {
		k, r = coarse(k, len(d.kinds) >= 2*maxKinds)
		p = d.kinds[k]
	}
	if p == nil {
		p = new(pending)
		d.kinds[k] = p
		d.order = append(d.order, k)
	}
	if len(p.records) < single {
		p.records = append(p.records, r)
		return
	}
	p.more = r
	p.count++
}

// maxText limits each string of a refusal, in bytes: some are chosen by whoever is refused.
const maxText = 256

func bound(r *Record) {
	for _, s := range []*string{&r.TenantID, &r.Principal, &r.Action, &r.Resource, &r.Outcome, &r.CorrelationID, &r.Peer, &r.Policy} {
		*s = cutText(*s)
	}
	details := make(map[string]any, len(r.Details))
	for key, v := range r.Details {
		switch v := v.(type) {
		case string:
			details[cutText(key)] = cutText(v)
		case bool, int, int64, uint64, float64:
			details[cutText(key)] = v
		}
		if len(details) == 16 {
			break
		}
	}
	r.Details = details
}

func cutText(s string) string {
	if len(s) > maxText {
		return strings.Clone(s[:maxText])
	}
	return s
}

// coarse returns a less specific kind, with a record for it that has no individual details.
func coarse(k kind, most bool) (kind, Record) {
	c := kind{tenant: k.tenant, action: "refused", code: k.code}
	if most {
		c.tenant, c.code = "", "various"
	}
	return c, Record{TenantID: c.tenant, Action: c.action, Outcome: c.code}
}

// run flushes one second after the first refusal of a batch, until Close.
func (d *Denials) run() {
	defer close(d.done)
	pause := flushEvery
	for {
		select {
		case <-d.ctx.Done():
			return
		case <-d.first:
		}
		if !retry.Wait(d.ctx, nil, pause) {
			return
		}
		ctx, cancel := context.WithTimeout(d.ctx, 10*time.Second)
		err := d.flush(ctx)
		cancel()
		if err == nil {
			pause = flushEvery
			continue
		}
		if d.ctx.Err() != nil {
			return
		}
		d.log.Warn("failed to write denied requests to the audit log; will retry", zap.Error(err))
		pause = min(2*pause, 30*time.Second)
		retry.Signal(d.first)
	}
}

// flush writes all pending refusals. Batches from a failed flush go first, under their old ids, because the store may have
// accepted them. While the store doesn't respond, new refusals are collected and counted.
func (d *Denials) flush(ctx context.Context) error {
	if err := d.send(ctx); err != nil {
		return err
	}
	d.cut()
	return d.send(ctx)
}

func (w *writer) send(ctx context.Context) error {
	for len(w.groups) > 0 {
		g := w.groups[0]
		_, _, err := w.cmds.refused.Do(ctx, w.store, g.id, refusals{Records: g.records})
		if half := len(g.records) / 2; half > 0 && fault.Is(err, fault.PayloadTooLarge) {
			w.groups = slices.Replace(w.groups, 0, 1, newGroup(g.records[:half]), newGroup(g.records[half:]))
			continue
		}
		if err != nil {
			return err
		}
		w.groups = w.groups[1:]
	}
	return nil
}

// cut turns the pending refusals into groups.
func (d *Denials) cut() {
	d.mu.Lock()
	kinds, order := d.kinds, d.order
	d.kinds, d.order = make(map[kind]*pending), nil
	d.mu.Unlock()
	var all []Record
	for _, k := range order {
		p := kinds[k]
		all = append(all, p.records...)
		if p.count > 0 {
			p.more.Count = p.count
			all = append(all, p.more)
		}
	}
	d.add(all)
}

// Close accepts no more refusals and writes the pending ones, which takes a few seconds at most.
func (d *Denials) Close() {
	d.mu.Lock()
	closed := d.closed
	d.closed = true
	d.mu.Unlock()
	d.cancel()
	<-d.done
	if closed {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeWithin)
	defer cancel()
	if err := d.flush(ctx); err != nil {
		d.log.Error("failed to write denied requests to the audit log; the records are lost", zap.Error(err))
	}
}
