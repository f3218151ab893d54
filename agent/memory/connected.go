package memory

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// Connected gives access to the embedding models that an operator has connected. They understand more than the built-in one, but cost
// something and may be away. So a value is stored with the vector of the built-in model, and gets that of a connected one afterwards.
type Connected interface {
	// Any reports whether an embedding model is connected at all.
	Any() bool
	// Model returns the connected model for a tenant's memory, or "" if the tenant may use none. current is the
	// model that its values were last embedded by, or "".
	Model(ctx context.Context, tenantID, current string) (string, error)
	// Embed returns one vector for each text.
	Embed(ctx context.Context, r EmbedRequest) ([][]float32, error)
	// Redact returns what Embed would send of a tenant's text, or the error with which it would refuse.
	Redact(ctx context.Context, tenantID, text string) (string, error)
	// RulesChangedAt returns the last time at which the results of Redact may have changed.
	RulesChangedAt(ctx context.Context, tenantID string) (time.Time, error)
	// PutAt returns when the backend of a model was last put.
	PutAt(model string) time.Time
}

// EmbedRequest asks a connected model for vectors. The cost is charged to the tenant and its principal.
type EmbedRequest struct {
	TenantID, Principal string
	Model               string
	Texts               []string
	// Deferrable means that the request must leave a part of the tenant's budget to others. If it
	// wouldn't, it fails with an error that wraps ErrDeferred.
	Deferrable bool
}

// ErrDeferred is the cause of the error for a deferrable request that has to wait for budget.
var ErrDeferred = errors.New("the rest of the budget is kept for other calls")

const (
	// indexer is the principal to which embedding in the background is charged.
	indexer = "memory"
	// batchSize is how many values are embedded in one call.
	batchSize = 32
	// maxConnected limits how much of a value's text a connected model gets, in bytes: many take 8,192 tokens.
	maxConnected = 16 << 10
	// passEvery is how often the leader looks for tenants that got another model, and recheckEvery how often it looks at all their values.
	passEvery    = time.Minute
	recheckEvery = time.Hour
	// turn is how long the leader embeds the values of one tenant before those of the next.
	turn = 5 * time.Second
	// callTimeout limits how long a model that hangs can extend a turn.
	callTimeout = 5 * time.Minute
	// The pauses between failed checks of a model.
	firstCheckPause = 5 * time.Second
	maxCheckPause   = 5 * time.Minute
)

// place is where a value is stored.
type place struct{ tenantID, namespace, key string }

// indexing embeds values in the background: those that this node has stored, and, while it leads, all that lack a vector of the model that
// their tenant uses now.
type indexing struct {
	s       *Store
	cancel  context.CancelFunc
	wg      sync.WaitGroup
	task    *leader.Task
	scans   map[string]scan // the leader's, by tenant
	claimed sync.Map        // the places that are being embedded

	// silent says until when a model that hasn't answered a probe gets no other. It is the leader's.
	silent     map[version]time.Time
	unfinished unfinished

	mu         sync.Mutex
	backlogs   map[string][]place // by tenant, while its goroutine runs
	startDrain func(tenantID string)
}

// version is a model, and when its backend was last put, in Unix milliseconds.
type version struct {
	model string
	putAt int64
}

// scan is the leader's progress through the values of a tenant.
type scan struct {
	version
	after string
	again time.Time // when it goes on
	// seen and scanned are the tenant's usage at seenAt, and when the scan began.
	seen, scanned usage
	seenAt        time.Time
	failed        bool          // some values were skipped
	pause         time.Duration // after the next scan that skips values

	reviewed      bool
	checkAt       time.Time // when the model is checked next
	checkFailures int       // in a row
}

// restart lets the scan begin again at once.
func (s *scan) restart() {
	s.after = ""
	s.again = time.Time{}
}

// backOff delays the next scan, for longer each time.
func (s *scan) backOff() {
	s.again = time.Now().Add(s.pause)
	s.pause = min(2*s.pause+passEvery, recheckEvery)
}

// usage changes when a tenant's values are written or embedded.
type usage struct{ values, vectors int64 }

func (x *indexing) usageOf(ctx context.Context, tenantID string) (u usage, err error) {
	err = x.s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		if u.values, err = Used(r, tenantID); err == nil {
			u.vectors, err = count(r, connectedBytesKey(tenantID))
		}
		return err
	})
	return u, err
}

func (s *Store) startIndexing() {
	ctx, cancel := context.WithCancel(context.Background())
	s.indexing = &indexing{s: s, backlogs: map[string][]place{}, cancel: cancel, startDrain: func(tenantID string) {
		if ctx.Err() == nil {
			s.indexing.wg.Go(func() { s.indexing.drain(ctx, tenantID) })
		}
	}}
	s.indexing.task = leader.Start(leader.Options{ // it watches nothing, so there is nothing to close
		Store: s.store, Name: "memory_embedding", Pass: s.indexing.pass, Logger: s.log,
		Begin: func() {
			s.indexing.scans = map[string]scan{}
			s.indexing.silent = map[version]time.Time{}
		},
	})
}

// Close stops the background work and waits for it.
func (s *Store) Close() {
	s.indexes.Close()

	if s.indexing != nil {
		s.indexing.mu.Lock()
		s.indexing.cancel()
		s.indexing.mu.Unlock()
		s.indexing.wg.Wait()
	}
}

// Models returns the connected models that embed the memory of tenants, by tenant. The result only
// informs, so Models waits briefly for the lists of models, and omits what it can't find.
func (s *Store) Models(ctx context.Context, tenantIDs []string) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	models := make(map[string]string)
	for _, tenantID := range tenantIDs {
		if name, _ := s.Model(ctx, tenantID); name != "" {
			models[tenantID] = name
		}
	}
	return models
}

// Model returns the connected model that embeds a tenant's memory, or "" if there is none.
func (s *Store) Model(ctx context.Context, tenantID string) (string, error) {
	if s.connected == nil {
		return "", nil
	}
	var current string
	err := s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		raw, err := r.Get(modelKey(tenantID))
		if current = string(raw); err != nil || raw != nil {
			return err
		}
		// An old store has the model's name only in its vectors.
		return r.Scan(storage.Prefix(connectedPrefix(tenantID)), func(_ string, raw []byte) bool {
			current = modelOf(raw[min(updatedBytes, len(raw)):])
			return false
		})
	})
	if err != nil {
		return "", err
	}
	return s.connected.Model(ctx, tenantID, current)
}

// BackendsChanged tells s that a backend was put again, and so may have another model under the same name.
// It returns at once.
func (s *Store) BackendsChanged() {
	if s.indexing != nil {
		s.indexing.task.Wake()
	}
}

// pass gives each tenant a turn at embedding what lacks a vector of its model. A model that fails is
// the tenant's matter, and doesn't count against the task's health.
func (x *indexing) pass(ctx context.Context) (wait time.Duration, err error) {
	if wait = passEvery; !x.s.connected.Any() {
		return wait, nil
	}

	// A silence lasts for at least the pass in which it began, however long other servers take.
	maps.DeleteFunc(x.silent, func(_ version, until time.Time) bool { return time.Now().After(until) })

	err = x.s.tenants(ctx, func(tenantID string) error {
		model, err := x.s.Model(ctx, tenantID)
		if err != nil || model == "" {
			return nil
		}

		s := x.scans[tenantID]
		current := version{model, x.s.connected.PutAt(model).UnixMilli()}
		if s.version != current {
			s = scan{version: current, reviewed: s.reviewed}
		}

		x.check(ctx, tenantID, &s)
		if x.advance(ctx, tenantID, &s) {
			wait = 0
		}
		if s.checkFailures > 0 {
			wait = min(wait, max(time.Until(s.checkAt), firstCheckPause))
		}

		x.scans[tenantID] = s
		return nil
	})

	return wait, err
}

// check makes sure that a tenant's vectors are of the model that has their name now, if that is due.
func (x *indexing) check(ctx context.Context, tenantID string, s *scan) {
	if time.Now().Before(s.checkAt) {
		return
	}
	if until, silent := x.silent[s.version]; silent {
		s.checkAt = until // or each tenant would wait for the same server
		return
	}

	var err error
	if !s.reviewed {
		err = x.review(ctx, tenantID)
		s.reviewed = err == nil
		s.restart()
	}

	var found finding
	if err == nil {
		found, err = x.checkModel(ctx, tenantID, s.model, time.UnixMilli(s.putAt))
	}
	if found == replaced {
		s.restart()
	}
	x.reportCheck(ctx, tenantID, s.model, err)

	if err == nil {
		s.checkFailures = 0
		if found != noVectors { // or the first vectors might remain unchecked for an hour
			s.checkAt = time.Now().Add(recheckEvery)
		}
		return
	}

	s.checkAt = time.Now().Add(retry.Backoff(firstCheckPause, maxCheckPause, s.checkFailures))
	s.checkFailures++
	if fault.Is(err, fault.Timeout) {
		x.silent[s.version] = time.Now().Add(passEvery)
	}
}

// advance gives a tenant's scan a turn, if that is due, and reports whether it wants the next at once.
func (x *indexing) advance(ctx context.Context, tenantID string, s *scan) (more bool) {
	// Once writing and embedding have stopped, a scan finds what any node has dropped.
	if time.Since(s.seenAt) >= passEvery {
		now, err := x.usageOf(ctx, tenantID)
		if err == nil && now == s.seen && now != s.scanned {
			s.again = time.Time{}
		}
		s.seen = now
		s.seenAt = time.Now()
	}
	if time.Now().Before(s.again) {
		return false
	}

	if s.after == "" {
		s.scanned = s.seen
		s.failed = false
	}

	var err error
	s.after, err = x.embedSome(ctx, tenantID, s.model, s.after)
	x.report(ctx, tenantID, s.model, err)

	switch {
	case errors.Is(err, errUnusable): // no value would fare better, and each try is paid for
		s.after = ""
		s.pause = max(s.pause, passEvery)
		s.backOff()
	case err != nil:
		s.again = time.Now().Add(passEvery)
		s.failed = true
		if errors.Is(err, ErrDeferred) { // trying costs nothing
			s.pause = 0
		}
	case s.after == "" && !s.failed:
		s.again = time.Now().Add(recheckEvery)
		s.pause = 0
	case s.after == "": // a value that always fails may be paid for each time
		s.backOff()
	}

	return !time.Now().Before(s.again)
}

// embedSome embeds a tenant's values that have no vector of model, for one turn. It begins after a
// key, and returns where to go on, or "" at the end. That is after a value that failed, which
// would otherwise hold up the rest.
func (x *indexing) embedSome(ctx context.Context, tenantID, model, after string) (string, error) {
	for end := time.Now().Add(turn); ; {
		places, next, err := x.lacking(ctx, tenantID, model, after)
		var failure error
		if err == nil && len(places) > 0 {
			failure = x.embed(ctx, tenantID, model, places)
		}
		if errors.Is(failure, errUnusable) {
			return "", failure
		}
		if failure != nil {
			singlesEnd := time.Now().Add(turn)
			for _, p := range places { // a server may always fail on one text
				if err := x.embed(ctx, tenantID, model, []place{p}); err != nil || time.Now().After(singlesEnd) {
					return itemKey(tenantID, p.namespace, p.key), err
				}
			}
		}
		if after = next; err != nil || next == "" || time.Now().After(end) {
			return next, err
		}
	}
}

// lacking returns up to batchSize values after the store's key after that have no vector of model, and where to go on.
func (x *indexing) lacking(ctx context.Context, tenantID, model, after string) (places []place, next string, err error) {
	const most = 4096 // values looked at in one snapshot
	err = x.s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		span := storage.Prefix(memoryPrefix(tenantID))
		if after != "" {
			span.From = after + "\x00"
		}
		seen := 0
		var broken error
		err := r.Scan(span, func(key string, raw []byte) bool {
			if seen++; seen > most || len(places) == batchSize {
				return false
			}
			next = key
			p, ok := placeOf(tenantID, key)
			rec, err := decode(raw)
			if !ok || err != nil || x.s.onDemand(p.namespace) {
				return true
			}
			var vector []byte
			if vector, broken = r.Get(connectedKey(p)); broken != nil {
				return false
			}
			if _, current := connectedVector(vector, model, rec.updated); !current {
				places = append(places, p)
			}
			return true
		})
		if seen <= most && len(places) < batchSize {
			next = ""
		}
		return errors.Join(err, broken)
	})
	return places, next, err
}
