package ledger

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/leader"
)

// maxPageRate limits the pages per second that the leader writes and accepts, over all ledgers.
const maxPageRate = 100

// Key signs as this node. *trust.Credentials implements it.
type Key interface {
	receipt.Key
	// Authority returns the fingerprint of the CA that has signed the node's certificate.
	Authority() string
}

// Links calls peers. *link.Links implements it.
type Links interface {
	Do(ctx context.Context, to link.Target, r link.Request) (*http.Response, error)
}

// Options configure a Service. Settlement, Now, MaxSleep and Logger are optional.
type Options struct {
	Store     storage.Store
	Commands  *Commands
	ClusterID string
	Key       Key
	Peerings  link.Peerings
	Links     Links
	// Addresses returns the listeners of a peering that are worth a call.
	Addresses func(peeringID string) []string
	// Settlement reports whether the feature settlement is negotiated with a peering; nil means never.
	Settlement func(peeringID string) bool
	// Now is the ledger's clock; nil means time.Now. It is read at least every MaxSleep.
	Now      func() time.Time
	MaxSleep time.Duration
	Logger   *zap.Logger
}

// Service keeps this cluster's ledgers. It is safe for concurrent use.
type Service struct {
	o     Options
	log   *zap.Logger
	known *cache.Cache[*table]
	pages *rate.Limiter

	lines *leader.Task
	// Only passes of lines use these.
	nextLines    time.Time
	nextLocal    time.Time
	localMarkers map[string]bool
	// closingSince has the time of the first CloseLocal for each peering that is being closed.
	closingSince sync.Map
	afterTenant  string

	syncs *leader.Task
	// Only passes of syncs use this map.
	timings map[string]*timing
	agenda  agenda

	upkeep *leader.Task
	// awaited has, by ledger id, the time at which a run first waited for that ledger's recovery.
	awaited sync.Map
}

// New returns a Service, and registers its leader tasks with the store, which must not have been
// started. The Service must be closed.
func New(o Options) *Service {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Settlement == nil {
		o.Settlement = func(string) bool { return false }
	}
	o.MaxSleep = cmp.Or(o.MaxSleep, leader.Idle)
	s := &Service{o: o, log: cmp.Or(o.Logger, zap.NewNop()), pages: rate.NewLimiter(maxPageRate, 1)}
	s.agenda.task = syncTask
	s.known = cache.New(cache.Options[*table]{
		Store: o.Store, Prefixes: []string{ledgerKeys, holdKeys}, What: "ledgers", Logger: s.log,
		Read: readTable, Apply: (*table).apply, Empty: &table{},
	})
	s.lines = leader.Start(leader.Options{
		Store: o.Store, Name: "receipt_lines", Pass: s.linesPass, Watch: []string{run.MarkerKeys}, Logger: s.log,
	})
	s.syncs = leader.Start(leader.Options{
		Store: o.Store, Name: "ledgers", Pass: s.syncPass, Logger: s.log,
		Begin: func() { s.timings = map[string]*timing{}; s.agenda.reset() },
	})
	s.known.Subscribe(s.syncs.Wake)
	o.Peerings.Subscribe(func() { s.agenda.reset(); s.syncs.Wake() })
	s.upkeep = s.startUpkeep()
	return s
}

// Close stops following the store.
func (s *Service) Close() {
	s.lines.Close()
	s.syncs.Close()
	s.upkeep.Close()
	s.known.Close()
}

// Now returns the time of the ledger's clock.
func (s *Service) Now() time.Time { return s.now() }

// Key returns what signs as this node.
func (s *Service) Key() receipt.Key { return s.o.Key }

func (s *Service) now() time.Time { return s.o.Now().UTC().Truncate(time.Millisecond) }

func (s *Service) target(l *Ledger) target { return target{l.Name, l.Role, s.now()} }

func (s *Service) view(ctx context.Context, read func(storage.Snapshot) error) error {
	return s.o.Store.View(ctx, storage.Read{}, read)
}

// commit runs a command. Pages wait for their turn under maxPageRate; each ledger has one waiting
// at a time, so none can take more than its share.
func commit[A any](ctx context.Context, s *Service, call storage.Call[A, struct{}], args A) error {
	switch any(args).(type) {
	case writeArgs, acceptArgs:
		if err := s.pages.Wait(ctx); err != nil {
			return err
		}
	}
	_, _, err := call.Do(ctx, s.o.Store, "", args)
	return err
}

// update is commit, and then reads l again.
func update[A any](ctx context.Context, s *Service, l *Ledger, call storage.Call[A, struct{}], args A) error {
	if err := commit(ctx, s, call, args); err != nil {
		return err
	}
	return s.view(ctx, func(r storage.Snapshot) error { return l.reload(r) })
}

func (l *Ledger) reload(r storage.Reader) error {
	stored, err := Get(r, l.PeeringID, l.ID)
	if err == nil {
		*l = *stored
	}
	return err
}

// Known returns all ledgers from memory, in no order. They are shared and must not be modified.
func (s *Service) Known() []*Ledger {
	t, _ := s.known.Get()
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Values(t.ledgers))
}

// Stopped reports from memory whether the ledger of the runs that go to a peering has stopped.
func (s *Service) Stopped(peeringID string) bool {
	t, _ := s.known.Get()
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.holds[holdKey(peeringID, Origin)]
}

// table mirrors the ledgers and their holds, by key.
type table struct {
	mu      sync.RWMutex
	ledgers map[string]*Ledger
	holds   map[string]bool
	awake   [taskCount]map[string]*Ledger // see agenda
}

func readTable(r storage.Snapshot) (*table, error) {
	t := &table{ledgers: map[string]*Ledger{}, holds: map[string]bool{}}
	visit := func(key string, raw []byte) bool {
		t.apply([]storage.Change{{Key: key, Value: raw}})
		return true
	}
	return t, cmp.Or(r.Scan(storage.Prefix(ledgerKeys), visit), r.Scan(storage.Prefix(holdKeys), visit))
}

// apply leaves out a ledger that can't be read, so that it doesn't hide the others.
func (t *table) apply(changes []storage.Change) *table {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range changes {
		delete(t.ledgers, c.Key)
		delete(t.holds, c.Key)
		switch l := new(Ledger); {
		case c.Value == nil:
		case strings.HasPrefix(c.Key, holdKeys):
			t.holds[strings.Clone(c.Key)] = true
		case jsonkv.Decode(c.Key, c.Value, l) == nil:
			t.ledgers[strings.Clone(c.Key)] = l
		}
		t.wake(c.Key)
	}
	return t
}

// joinsStored is joins for the cluster and the peering as r has them.
func (l *Ledger) joinsStored(r storage.Reader) (bool, error) {
	if l.State == Closed {
		return false, nil
	}
	c, err := registry.GetCluster(r)
	if err != nil {
		return false, err
	}
	p, err := jsonkv.Find[registry.Peering](r, registry.PeeringKeys+l.PeeringID)
	return p != nil && l.joins(c.ID, p), err
}
