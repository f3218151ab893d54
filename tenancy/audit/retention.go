package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// PeriodKeys is the prefix of the periods for which audit records are kept: audit-retention/{tenant}, or platform for the platform's own chain.
// Chains without one are kept for ever.
const PeriodKeys = "audit-retention/"

func chainName(tenantID string) string {
	if tenantID == "" {
		return tenancy.PlatformName
	}
	return tenantID
}

// Period is how long the records of a chain are kept.
type Period struct {
	// Chain is a tenant's id, or platform.
	Chain string `json:"chain"`
	// RetentionMS is the period in milliseconds; nil means for ever.
	RetentionMS *int64 `json:"retention_ms"`
}

func readPeriod(r storage.Reader, tenantID string) (ms *int64, err error) {
	_, err = jsonkv.Get(r, PeriodKeys+chainName(tenantID), &ms)
	return ms, err
}

type periodArgs struct {
	By          tenancy.By `json:"by"`
	TenantID    string     `json:"tenant_id"`
	RetentionMS *int64     `json:"retention_ms"`
}

// evalPeriod stores a period. Both the chain itself and that of the platform, which somebody else may be reading, say so.
func evalPeriod(tx storage.Tx, a periodArgs) (struct{}, error) {
	if a.TenantID != "" {
		if _, err := tenancy.GetTenant(tx, a.TenantID); err != nil {
			return struct{}{}, err
		}
	}
	key := PeriodKeys + chainName(a.TenantID)
	if a.RetentionMS == nil {
		tx.Delete(key)
	} else if err := jsonkv.Set(tx, key, a.RetentionMS); err != nil {
		return struct{}{}, err
	}
	details := map[string]any{"retention_ms": a.RetentionMS}
	if a.TenantID != "" {
		if err := a.By.In(a.TenantID).Audit(tx, "audit.retention", "audit/"+a.TenantID, details); err != nil {
			return struct{}{}, err
		}
	}
	return struct{}{}, a.By.In("").Audit(tx, "audit.retention", "audit/"+chainName(a.TenantID), details)
}

// RetentionOptions configures a Retention. Store, Commands and Signer are required.
type RetentionOptions struct {
	Store    storage.Store
	Commands *Commands
	Signer   Signer
	// Copied, if set, returns up to which record a chain has been copied to a place outside. Later ones are kept for it, up to maxHeld longer.
	Copied func(tenantID string) (sequence uint64)
	Logger *zap.Logger
}

// maxHeld is how long a copy outside of the cluster can hold up the deletion of audit records.
const maxHeld = 7 * 24 * time.Hour

// Retention deletes old audit records while its node is the leader.
type Retention struct {
	o    RetentionOptions
	task *leader.Task
	// chains has those with a period, by name. Only passes use it.
	chains map[string]*keptChain
}

// keptChain is a chain that has a period, and when it is shortened next.
type keptChain struct {
	kept  time.Duration
	again time.Time
}

// NewRetention returns a Retention, and registers it to run while this node leads. The store must not have been started.
func NewRetention(o RetentionOptions) *Retention {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	r := &Retention{o: o}
	r.task = leader.Start(leader.Options{
		Store: o.Store, Name: "audit_retention", Pass: r.pass, Track: PeriodKeys,
		DeletesByAge: true, MaxBackoff: time.Hour, Logger: o.Logger,
	})
	return r
}

// Close stops watching the store. Deleting ends with the node's leadership, or with the store.
func (r *Retention) Close() { r.task.Close() }

// Authorities returns the fingerprints of the CAs whose nodes sign for what is deleted, or have, the present one first.
func (r *Retention) Authorities() []string { return r.o.Signer.Authorities() }

// Get returns how long a chain is kept; an empty tenant stands for the platform's.
func (r *Retention) Get(ctx context.Context, read storage.Read, tenantID string) (p Period, index uint64, err error) {
	p.Chain = chainName(tenantID)
	err = r.o.Store.View(ctx, read, func(s storage.Snapshot) (err error) {
		index = s.Index()
		p.RetentionMS, err = readPeriod(s, tenantID)
		return err
	})
	return p, index, err
}

// Put changes how long a chain is kept. The caller must check that the request comes from a platform admin.
func (r *Retention) Put(ctx context.Context, by tenancy.Actor, tenantID string, ms *int64) (p Period, index uint64, err error) {
	if ms != nil {
		if err := tenancy.CheckRetention("audit_retention.retention_ms", "audit records", *ms); err != nil {
			return p, 0, err
		}
		if chainName(tenantID) == tenancy.PlatformName {
			if err := r.unambiguous(ctx); err != nil {
				return p, 0, err
			}
		}
	}
	_, index, err = r.o.Commands.period.Do(ctx, r.o.Store, id.New(id.Command), periodArgs{By: by.ForPlatform(), TenantID: tenantID, RetentionMS: ms})
	return Period{Chain: chainName(tenantID), RetentionMS: ms}, index, err
}

// unambiguous returns an error if a tenant has the name of the platform's chain, as earlier releases allowed: a period for one would shorten the other.
func (r *Retention) unambiguous(ctx context.Context) error {
	return r.o.Store.View(ctx, storage.Read{}, func(s storage.Snapshot) error {
		_, err := tenancy.GetTenant(s, tenancy.PlatformName)
		if fault.Is(err, fault.NotFound) {
			return nil
		}
		if err == nil {
			err = fault.New(fault.Conflict,
				"Cannot delete old audit records: the tenant id \"platform\" conflicts with the name of the cluster-wide audit log.")
		}
		return err
	})
}

// mostlyEvery is the longest time between two cuts of a chain. Each leaves a record, so there are few of them.
const mostlyEvery = 24 * time.Hour

// pass shortens the chains that are due, and returns when to look again. A chain that is damaged doesn't hold up others.
func (r *Retention) pass(ctx context.Context) (wait time.Duration, err error) {
	reset := func() { r.chains = map[string]*keptChain{} }
	err = r.task.Changed(ctx, reset, func(name string, value []byte) {
		var ms int64
		delete(r.chains, name)
		if json.Unmarshal(value, &ms) == nil {
			r.chains[name] = &keptChain{kept: time.Duration(ms) * time.Millisecond}
		}
	})
	if err != nil {
		return 0, err
	}

	now := time.Now()
	next := now.Add(mostlyEvery)
	for name, c := range r.chains {
		if !c.again.After(now) {
			if !r.task.Try(name, func() error { return r.shortenNamed(ctx, name, c.kept) }) {
				continue // the task is woken for it
			}
			c.again = now.Add(r.interval(c.kept))
		}
		if c.again.Before(next) {
			next = c.again
		}
	}
	return max(time.Until(next), 0), nil
}

// interval returns the time between two cuts of a chain.
func (r *Retention) interval(kept time.Duration) time.Duration {
	longest := mostlyEvery
	if r.o.Copied != nil { // a new leader doesn't know at first how far the copy is
		longest = time.Hour
	}
	return min(max(kept/10, time.Second), longest)
}

func (r *Retention) shortenNamed(ctx context.Context, name string, kept time.Duration) error {
	tenantID := name
	if name == tenancy.PlatformName {
		if err := r.unambiguous(ctx); err != nil {
			return err
		}
		tenantID = ""
	}
	return r.shorten(ctx, tenantID, time.Now().Add(-kept))
}

// shorten deletes the records of a chain that were written before a time.
func (r *Retention) shorten(ctx context.Context, tenantID string, before time.Time) error {
	var last Head
	copied := uint64(0)
	if r.o.Copied != nil {
		copied = r.o.Copied(tenantID)
	}
	err := r.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(s storage.Snapshot) (err error) {
		last, err = oldPart(s, tenantID, func(rec *Record) bool {
			return rec.Time.Before(before) && (r.o.Copied == nil || rec.Sequence <= copied || rec.Time.Before(before.Add(-maxHeld)))
		})
		return err
	})
	if err != nil || last.Sequence == 0 {
		return err
	}
	signature, err := r.o.Signer.Sign(statement(tenantID, last))
	if err != nil {
		return err
	}
	cut, _, err := r.o.Commands.cut.Do(ctx, r.o.Store, "", cutArgs{TenantID: tenantID, Cut: cutDetails{Sequence: last.Sequence, Hash: last.Hash, Signature: signature}})
	if cut {
		r.o.Logger.Info("old audit records deleted", zap.String("chain", chainName(tenantID)), zap.Uint64("up_to", last.Sequence))
	}
	return err
}

// oldPart returns the last record of those at the beginning of a chain that are old. It returns no record if there is none, or
// only one that stands for deleted ones already. Part of a chain that has been tampered with isn't deleted: it would hide that.
func oldPart(r storage.Reader, tenantID string, old func(*Record) bool) (Head, error) {
	var c chain
	n, cuts := 0, 0
	for rec, err := range Chain(r, tenantID) {
		if err != nil {
			return Head{}, err
		}
		if !old(&rec) {
			break
		}
		if n == 0 {
			c = chain{tenantID: tenantID, last: Head{Sequence: rec.Sequence - 1, Hash: rec.PrevHash}}
		}
		if err := c.add(rec); err != nil {
			return Head{}, err
		}
		n++
		if rec.Action == CutAction {
			cuts++
		}
	}
	if n == cuts && n < 2 {
		return Head{}, nil
	}
	return c.last, nil
}
