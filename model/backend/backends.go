package backend

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
)

// Sealer encrypts keys for the store. A trust.Keyring is one.
type Sealer interface {
	Seal(purpose string, plain []byte) ([]byte, error)
	Open(purpose string, sealed []byte) ([]byte, error)
}

// Options configures Backends. Store and Commands are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	// Seal encrypts the keys; without it, this node can neither store nor use a sealed key.
	Seal Sealer
	// Taken are names that can't be connected, because this node has built-in backends with them.
	Taken []string
	// Keys are the keys of backends in Own that aren't in files, by the backends' names.
	Keys map[string]transport.Key
	// KeyCommands are the commands that backends may name as the source of their key.
	KeyCommands map[string]KeyCommand
	// KeyRead is called when a backend's key file is first read, and whenever it has another key. It
	// must return quickly, and may be nil.
	KeyRead func(backend, path string)
	// Changed is called when the backends may have changed. It must return quickly, and may be nil.
	Changed func()
	// PutAgain, if set, is called when an existing backend has been put. It must return at once.
	PutAgain func()
	// Replaced is called when a backend has been removed, or may have another server or account. It must
	// return quickly, and may be nil.
	Replaced func(backend string)
	// Tested is told the result of each call that Test makes. It may be nil.
	Tested func(backend, name string, rep model.Report)
	// RootCAs are the authorities that are trusted for all backends; nil means those of the system.
	RootCAs *x509.CertPool
	// Connections bounds the requests and connections to all backends, together with those of other clients; nil means no limit.
	Connections *connlimit.Outbound
	// Transport is for tests; nil means that each backend has its own.
	Transport http.RoundTripper
	// Own are the backends from this node's settings. They win over connected ones of the same name.
	Own []Record
	// Known says what public lists know about models; nil knows nothing.
	Known Known
	// Disputed reports whether those lists disagree about a model's price. It may be nil.
	Disputed func(kind, model string) bool
	// Confine, unless nil, is like Wrap, but also applies to backends that are only being tried.
	Confine func(model.Provider) model.Provider
	// Wrap returns a provider to be used in the place of another one; nil changes nothing.
	Wrap   func(model.Provider) model.Provider
	Logger *zap.Logger
}

// Backends are the connected backends of a cluster. A change is in force at this node when the call that made it returns, and at the
// others as soon as it reaches their copies of the store. It is safe for concurrent use.
type Backends struct {
	o       Options
	current atomic.Pointer[model.Connected]
	cache   *cache.Cache[cache.Records]
	// kinds has the kind of each backend. It needs no lock, because the gateway asks for prices under its own.
	kinds atomic.Pointer[map[string]string]
	// commandKeys are the cached keys of Options.KeyCommands. Backends with the same command share one.
	commandKeys map[string]*transport.ExpiringKey

	mu     sync.Mutex
	open   map[string]*opened
	stored cache.Records // from which open was made
}

// opened is a backend in use.
type opened struct {
	Record
	raw []byte // nil for one of Options.Own
	model.ConnectedBackend
	close func()
	// isLocked says that the node couldn't decrypt the credentials when it opened the backend.
	isLocked bool
}

// New returns the backends in o.Store, which need not be started yet. They must be closed.
func New(o Options) (*Backends, error) {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Wrap == nil {
		o.Wrap = func(p model.Provider) model.Provider { return p }
	}
	b := &Backends{o: o, open: make(map[string]*opened), commandKeys: make(map[string]*transport.ExpiringKey)}
	for name, command := range o.KeyCommands {
		b.commandKeys[name] = transport.NewExpiringKey(command.fetch)
	}
	for _, r := range o.Own {
		own, err := b.start(r, nil)
		if err != nil {
			return nil, err
		}
		b.open[r.Name] = own
	}
	b.use(nil)
	b.cache = cache.New(cache.RecordOptions(o.Store, keys, "model backends", b.use))
	return b, nil
}

// Close stops following the store, and closes idle connections.
func (b *Backends) Close() {
	b.cache.Close()
	for _, key := range b.commandKeys {
		key.Close()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, o := range b.open {
		o.close()
	}
}

// Connected returns what a gateway uses; see model.Options.Connected.
func (b *Backends) Connected() *model.Connected { return b.current.Load() }

// start makes a backend usable. raw is its record as stored.
func (b *Backends) start(r Record, raw []byte) (*opened, error) {
	if whole, err := b.openURL(&r); err == nil { // otherwise every call fails with that error
		r.URL = whole
	}

	isLocked := !b.canUnseal(&r)
	p, err := b.provider(&r)
	if err != nil {
		return nil, fault.Invalid("backend.url", "The backend %q can't be used: %s.", r.Name, err)
	}
	o := &opened{Record: r, raw: bytes.Clone(raw), close: func() {}, isLocked: isLocked}
	o.ConnectedBackend = model.ConnectedBackend{
		Provider: b.o.Wrap(p), Complete: b.completer(&r), Tenants: r.Tenants, Exclusive: r.Exclusive, Hosting: r.hosting(),
		IsPrivate: r.privateModels(),
	}
	o.Successors = func(listed []model.Info, retired string) ([]model.Info, bool) {
		return b.rank(&r, listed).successors(retired)
	}
	o.Delisted = func(listed []model.Info) string { return b.rank(&r, listed).delisted() }
	if c, ok := p.(interface{ Close() }); ok {
		o.close = c.Close
	}
	return o, nil
}

// completer returns the function that completes the backend's list of models. The chat model that
// serves the automatic tiers is the first.
func (b *Backends) completer(r *Record) func([]model.Info) []model.Info {
	return func(listed []model.Info) []model.Info { return b.rank(r, listed).automaticFirst() }
}

// use puts the stored backends and tiers in force. Those that have not changed stay open.
func (b *Backends) use(stored cache.Records) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.stored = stored
	b.reopen()
}

// RetrySealed opens the backends again whose credentials the node can only now decrypt. A new member may
// receive a backend before the list of seal keys that its own key belongs to.
func (b *Backends) RetrySealed() {
	b.mu.Lock()
	defer b.mu.Unlock()

	if slices.ContainsFunc(slices.Collect(maps.Values(b.open)), b.canUnlock) {
		b.reopen()
	}
}

func (b *Backends) canUnlock(o *opened) bool { return o.isLocked && b.canUnseal(&o.Record) }

// reopen puts b.stored in force. The caller holds b.mu.
func (b *Backends) reopen() {
	stored := b.stored
	var closed []*opened
	for name, o := range b.open {
		hasChanged := o.raw != nil && !bytes.Equal(o.raw, stored[backendKeys+name])
		if hasChanged || b.canUnlock(o) {
			o.close()
			delete(b.open, name)
			closed = append(closed, o)
		}
	}
	next := &model.Connected{Tiers: make(map[string][]string), Canaries: make(map[string]*model.Canary)}
	for key, raw := range stored {
		if tier, ok := strings.CutPrefix(key, tierKeys); ok {
			models := []string{}
			if json.Unmarshal(raw, &models) == nil {
				next.Tiers[tier] = models
			}
		} else if tier, ok := strings.CutPrefix(key, canaryKeys); ok {
			next.Canaries[tier] = decodeCanary(raw)
		} else if name, ok := strings.CutPrefix(key, backendKeys); ok && b.open[name] == nil {
			b.openStored(name, raw)
		}
	}
	list := slices.SortedFunc(maps.Values(b.open), func(x, y *opened) int {
		return cmp.Or(x.CreatedAt.Compare(y.CreatedAt), strings.Compare(x.Name, y.Name))
	})
	kinds := make(map[string]string, len(list))
	for _, o := range list {
		next.Backends = append(next.Backends, o.ConnectedBackend)
		kinds[o.Name] = o.Kind
	}
	b.kinds.Store(&kinds)
	b.current.Store(next)

	for _, old := range closed {
		if b.o.Replaced != nil && !old.sameAccount(b.open[old.Name]) {
			b.o.Replaced(old.Name)
		}
	}

	putAgain := slices.ContainsFunc(closed, func(old *opened) bool { return b.open[old.Name] != nil })
	if putAgain && b.o.PutAgain != nil {
		b.o.PutAgain()
	}

	if b.o.Changed != nil {
		b.o.Changed()
	}
}

// sameAccount reports whether next, which may be nil, is known to call the same server with the same key.
func (o *opened) sameAccount(next *opened) bool {
	if next == nil || o.KeyFile+o.KeyCommand+next.KeyFile+next.KeyCommand != "" { // these may have a new key
		return false
	}

	sameServer := o.URL == next.URL && o.Region == next.Region

	return sameServer && bytes.Equal(o.Key, next.Key) && bytes.Equal(o.Headers, next.Headers)
}

// openStored opens a stored backend. The caller holds b.mu.
func (b *Backends) openStored(name string, raw []byte) {
	var r Record
	err := json.Unmarshal(raw, &r)
	if err == nil {
		var o *opened
		if o, err = b.start(r, raw); err == nil {
			b.open[name] = o
			return
		}
	}
	b.o.Logger.Error("failed to load model backend", zap.String("backend", name), zap.Error(err))
}

// reach waits until this node uses what was stored at index. The change has happened in any case, so there is no error.
func (b *Backends) reach(ctx context.Context, index uint64) {
	_ = b.cache.Refresh(ctx, storage.Read{MinIndex: index})
}

// PutAt returns when the backend that this node uses under a name was last put. It is zero for one
// that is part of the node.
func (b *Backends) PutAt(name string) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()

	if o := b.open[name]; o != nil {
		return o.UpdatedAt
	}

	return time.Time{}
}
