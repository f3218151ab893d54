package directory

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/instance"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
)

// DefaultEvery is how often a listener that answers is polled, if runs can be routed to it.
const DefaultEvery = 2 * time.Second

// Peerings provides the peerings. *registry.PeeringCache implements it.
type Peerings interface {
	All() []registry.Peering
	Subscribe(changed func())
}

var _ Peerings = (*registry.PeeringCache)(nil)

// Links sends requests to peers. *link.Links implements it.
type Links interface {
	Do(ctx context.Context, to link.Target, r link.Request) (*http.Response, error)
}

var _ Links = (*link.Links)(nil)

// Options configure a Directory. All but Duplicates, Refused, Every and Logger are required.
type Options struct {
	Store    storage.Store
	Commands *registry.ReportCommands
	Peerings Peerings
	Links    Links
	// Offer returns what this node can do, for the negotiation with peers.
	Offer func() negotiation.Offer
	// Members lists this cluster's own nodes.
	Members func() []registry.Peer
	// Addresses returns the HOST:PORT of this cluster's federation listeners, which the polled peers are told.
	Addresses func() []string
	// Routed reports whether a route leads to an organisation, or to a node with this stack id. It must answer from memory. The
	// listeners of other peerings are polled less often if there are many.
	Routed func(organization, stackID string) bool
	// Self has this cluster's organisation and id, and RestoredAt returns when it was restored, if it
	// was. Both are optional, and serve to explain a detachment.
	Self       registry.Info
	RestoredAt func() time.Time
	// Local returns the nodes of a local peering, which is neither polled nor listed. Optional.
	Local func(peeringID string) []registry.Peer
	// Duplicates receives the nodes of which a second process is seen.
	Duplicates *instance.Duplicates
	// Refused is called when a peer says that another process holds this node's identity.
	Refused func()
	// Every is how often a listener that answers is polled; 0 means DefaultEvery.
	Every time.Duration
	// Resumed returns when this process went on after its last pause (package running).
	Resumed func() time.Time
	Logger  *zap.Logger
}

// Directory is the list of peers, kept up to date until Close. It is safe for concurrent use.
type Directory struct {
	o        Options
	log      *zap.Logger
	warnings *zaplog.Limiter
	ctx      context.Context
	cancel   context.CancelFunc
	work     sync.WaitGroup
	reports  *cache.Cache[registry.Reports]
	wake     chan struct{} // capacity 1: there is something to do for run
	stale    atomic.Bool   // peerings or reports have changed
	polled   atomic.Int64  // number of listeners that are polled
	unpolled atomic.Int64  // number of those that have not been polled yet

	peeringsRead atomic.Bool   // Options.Peerings has read the store
	loaded       chan struct{} // closed by markLoaded, see AwaitLoaded
	markLoaded   func()

	mu          sync.Mutex
	relations   map[string]*relation // by peering id
	index       *index               // nil after a change of its nodes
	silent      []*relation          // those with something that doesn't answer, by peering id
	reachable   int                  // number of nodes that answer
	unreachable int                  // number of listeners and nodes that don't
	changed     map[string]bool      // ids of the peerings that the subscribers have to be told about
	subscribers []func(peeringIDs []string)
}

// New returns a Directory that is kept up to date. The store need not have been started yet.
func New(o Options) *Directory {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	o.Every = cmp.Or(o.Every, DefaultEvery)
	if o.Duplicates == nil {
		o.Duplicates = instance.NewDuplicates(o.Logger)
	}
	d := &Directory{
		o: o, log: o.Logger, warnings: zaplog.NewLimiter(time.Minute), wake: make(chan struct{}, 1), relations: make(map[string]*relation),
		reports: registry.NewReportCache(o.Store, o.Logger), changed: make(map[string]bool),
	}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.loaded = make(chan struct{})
	d.markLoaded = sync.OnceFunc(func() { close(d.loaded) })

	d.work.Go(d.run)
	o.Peerings.Subscribe(func() {
		d.peeringsRead.Store(true)
		d.reread()
	})
	d.reports.Subscribe(d.reread)
	d.reread()
	return d
}

// Close stops all exchanges and waits until they have ended.
func (d *Directory) Close() {
	d.reports.Close()
	d.mu.Lock()
	d.cancel() // from here on, poll starts nothing
	d.mu.Unlock()
	d.work.Wait()
}

// Subscribe calls changed with all peerings, and then with those whose nodes have changed in more
// than times and load, until the directory is closed. changed must return quickly, and must not
// modify the list.
func (d *Directory) Subscribe(changed func(peeringIDs []string)) {
	d.mu.Lock()
	d.subscribers = append(d.subscribers, changed)
	all := slices.Collect(maps.Keys(d.relations))
	d.mu.Unlock()
	changed(all)
}

// reread makes run compare all peerings and reports with what the directory has.
func (d *Directory) reread() {
	d.stale.Store(true)
	retry.Signal(d.wake)
}

// run adopts changed peerings and reports, and calls the subscribers.
func (d *Directory) run() {
	for {
		select {
		case <-d.ctx.Done():
			return
		case <-d.wake:
		}
		if d.stale.Swap(false) {
			d.update()
		}
		peeringIDs, subscribers := d.takeChanges()
		for _, changed := range subscribers {
			changed(peeringIDs)
		}
	}
}

// update adopts the peerings and reports that have changed.
func (d *Directory) update() {
	peeringsRead := d.peeringsRead.Load()
	all := d.o.Peerings.All()
	reports, complete := d.reports.Get()
	if peeringsRead && complete {
		defer d.markLoaded()
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range all {
		r := d.relations[all[i].ID]
		if r == nil {
			r = &relation{id: all[i].ID, pollers: make(map[string]*poller), holders: instance.Arbiter{Hold: instance.ReportFor}}
			d.relations[all[i].ID] = r
		}
		if r.peering != nil && r.peering.ClusterID != all[i].ClusterID {
			d.reattach(r, all[i].ClusterID)
		}
		latest := r.reports
		if complete {
			latest = reports[all[i].ID]
		}
		if r.peering == nil || !same(r.peering, &all[i]) || !identical(r.reports, latest) {
			if r.peering == nil || !same(r.peering, &all[i]) {
				r.activate()
			}
			peering := all[i] // a copy, so that one relation doesn't keep the whole list in memory
			r.peering, r.reports, d.index = &peering, latest, nil
			d.poll(r)
			d.refresh(r)
		}
	}
	if len(d.relations) > len(all) {
		d.removeOthers(all)
	}
}

// takeChanges returns the peerings that have changed and, if there are any, the subscribers.
func (d *Directory) takeChanges() (peeringIDs []string, subscribers []func([]string)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.changed) == 0 {
		return nil, nil
	}
	peeringIDs, d.changed = slices.Collect(maps.Keys(d.changed)), make(map[string]bool)
	return peeringIDs, slices.Clone(d.subscribers)
}

// same reports whether two versions of a peering are the same as far as the directory is concerned.
func same(a, b *registry.Peering) bool {
	return a.UpdatedAt.Equal(b.UpdatedAt) &&
		a.State == b.State && a.Organization == b.Organization && a.TrustDomain == b.TrustDomain &&
		a.ClusterID == b.ClusterID && slices.Equal(a.Addresses, b.Addresses) && reflect.DeepEqual(a.Imports, b.Imports)
}

// identical reports whether two lists of reports are the same one; the cache replaces the list of a peering when a report changes.
func identical(a, b []registry.Report) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}

// removeOthers removes the relations whose peering no longer exists. The caller must hold d.mu.
func (d *Directory) removeOthers(all []registry.Peering) {
	exists := make(map[string]bool, len(all))
	for i := range all {
		exists[all[i].ID] = true
	}
	for peeringID, r := range d.relations {
		if !exists[peeringID] {
			r.peering, r.reports = nil, nil
			d.poll(r)
			d.refresh(r)
			delete(d.relations, peeringID)
			d.index = nil
		}
	}
}
