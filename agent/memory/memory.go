package memory

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/memory/internal/index"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Limits for one item, in bytes.
const (
	MaxName     = 256
	MaxValue    = 256 << 10
	MaxMetadata = 16 << 10
)

// Item is a stored value with its metadata.
type Item struct {
	TenantID  string          `json:"tenant_id"`
	Namespace string          `json:"namespace"`
	Key       string          `json:"key"`
	Value     json.RawMessage `json:"value"`
	Metadata  json.RawMessage `json:"metadata"` // an object
	CreatedAt time.Time       `json:"created_at"`
	UpdatedAt time.Time       `json:"updated_at"`
}

// Write is a value to store.
type Write struct {
	Namespace, Key string
	// Value is any JSON; Metadata is a JSON object or empty.
	Value, Metadata json.RawMessage
	// EffectID, if set, makes repetitions of the same write within ten minutes have no further effect.
	EffectID string
	// Screen limits what connected models get of the value, now and later. It may be nil.
	Screen Screen
	// Buyer is set if the namespace is that buyer's alone, and outlasts its runs.
	Buyer tenancy.LocalBuyer
	// HideKey keeps the key out of the audit log, from which nothing can be erased.
	HideKey bool
}

// Embedder converts text into vectors.
type Embedder interface {
	// Embed returns the vector of text and the name of the model that computed it, because only vectors of the same model can be
	// compared. The cost is charged to by.
	Embed(ctx context.Context, by *tenancy.Auth, text string) (vector []float32, model string, err error)
}

// Options configures a Store. Store and Commands are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	// Embedder may be nil; then vector search isn't available.
	Embedder Embedder
	// Connected may be nil; then only Embedder is used.
	Connected Connected
	// Tenants calls visit with the id of each tenant. It is required with Connected.
	Tenants func(ctx context.Context, visit func(tenantID string) error) error
	// DefaultScreen returns the Screen for the values of a namespace that were stored without one. It may be nil.
	DefaultScreen func(ctx context.Context, tenantID, namespace string) (Screen, error)
	// OnDemand reports whether the values of a namespace go to a connected model only when a search by
	// meaning reads that namespace. It may be nil.
	OnDemand func(namespace string) bool
	// Turns limits the searches of large namespaces; nil means a queue of the Store's own.
	Turns *turns.Queue
	// IndexDir is the directory of the search indexes. If it is empty, they are kept in memory.
	IndexDir string
	// CheckDisk returns an error while the disk is too full for indexing. It may be nil.
	CheckDisk func() error
	// Logger may be nil.
	Logger *zap.Logger
}

// Store is the memory of all tenants. It is safe for concurrent use. It checks no scopes; that is up to the caller.
type Store struct {
	store    storage.Store
	commands *Commands
	embedder Embedder
	log      *zap.Logger
	indexes  *index.Set
	turns    *turns.Queue

	connected Connected
	tenants   func(context.Context, func(string) error) error
	onDemand  func(namespace string) bool
	indexing  *indexing // nil without connected

	searchFailures sync.Map // the failure of the connected model in each tenant's last search

	defaultScreen func(ctx context.Context, tenantID, namespace string) (Screen, error)
}

// New returns a Store, which must be closed. With Options.Connected, it must be created before the store starts.
func New(o Options) *Store { return newStore(o, index.DefaultLimits()) }

func newStore(o Options, limits index.Limits) *Store {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.OnDemand == nil {
		o.OnDemand = func(string) bool { return false }
	}
	if o.CheckDisk == nil {
		o.CheckDisk = func() error { return nil }
	}
	if o.Turns == nil {
		o.Turns = turns.New(turns.Options{})
	}

	s := &Store{
		store: o.Store, commands: o.Commands, embedder: o.Embedder, log: o.Logger, turns: o.Turns,
		connected: o.Connected, tenants: o.Tenants, onDemand: o.OnDemand, defaultScreen: o.DefaultScreen,
	}
	s.indexes = index.Open(index.Options{
		Store: o.Store, Source: indexSource{onDemand: o.OnDemand}, Watch: tenantsPrefix,
		Dir: o.IndexDir, CheckDisk: o.CheckDisk, Limits: limits, Logger: o.Logger,
	})
	if s.connected != nil {
		s.startIndexing()
	}
	return s
}

// ValidName reports whether s is a valid name for a namespace or a key: 1 to MaxName bytes from [A-Za-z0-9._-], but not "." or
// "..".
func ValidName(s string) bool {
	if len(s) == 0 || len(s) > MaxName || s == "." || s == ".." {
		return false
	}
	for i := 0; i < len(s); i++ {
		c := s[i]
		if !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '.' || c == '_' || c == '-') {
			return false
		}
	}
	return true
}

func checkNames(namespace, key string) error {
	if !ValidName(namespace) {
		return fault.Invalid("namespace", "namespace must be 1 to %d letters, digits, '.', '_' and '-'.", MaxName)
	}
	if !ValidName(key) {
		return fault.Invalid("key", "key must be 1 to %d letters, digits, '.', '_' and '-'.", MaxName)
	}
	return nil
}

// validate validates w and compacts its JSON.
func (w *Write) validate() error {
	if err := checkNames(w.Namespace, w.Key); err != nil {
		return err
	}
	var value, metadata bytes.Buffer
	if len(w.Value) == 0 || json.Compact(&value, w.Value) != nil {
		return fault.Invalid("value", "value is required and must be valid JSON.")
	}
	if value.Len() > MaxValue {
		return fault.New(fault.PayloadTooLarge, "value must be at most %d bytes.", MaxValue).With("field", "value")
	}
	if len(w.Metadata) == 0 || string(bytes.TrimSpace(w.Metadata)) == "null" {
		w.Metadata = json.RawMessage("{}")
	}
	if json.Compact(&metadata, w.Metadata) != nil || metadata.Bytes()[0] != '{' {
		return fault.Invalid("metadata", "metadata must be a JSON object.")
	}
	if metadata.Len() > MaxMetadata {
		return fault.New(fault.PayloadTooLarge, "metadata must be at most %d bytes.", MaxMetadata).With("field", "metadata")
	}
	w.Value, w.Metadata = value.Bytes(), metadata.Bytes()
	return nil
}

// Put stores w for by's tenant and replaces any previous value. It returns fault.QuotaExceeded if the tenant's memory is full.
func (s *Store) Put(ctx context.Context, by tenancy.Actor, w Write) (item *Item, created bool, index uint64, err error) {
	if err := w.validate(); err != nil {
		return nil, false, 0, err
	}
	args := putArgs{
		By: by.ForTenant(), Namespace: w.Namespace, Key: w.Key, Value: w.Value, Metadata: w.Metadata,
		Screening: w.Screen.screening(w.Value), Buyer: w.Buyer, HideKey: w.HideKey,
	}
	args.Vector, err = s.embed(ctx, by.Auth, w.Value)
	if err != nil {
		return nil, false, 0, err
	}
	commandID := id.New(id.Command)
	if w.EffectID != "" {
		commandID = "memory.put/" + args.TenantID + "/" + w.EffectID
	}
	done, index, err := s.commands.put.Do(ctx, s.store, commandID, args)
	if err != nil {
		return nil, false, index, err
	}
	if !s.onDemand(w.Namespace) {
		s.stored(place{args.TenantID, w.Namespace, w.Key})
	}
	return &Item{
		TenantID: args.TenantID, Namespace: w.Namespace, Key: w.Key, Value: w.Value, Metadata: w.Metadata,
		CreatedAt: done.CreatedAt, UpdatedAt: done.UpdatedAt,
	}, done.Created, index, nil
}

// embed returns the encoded vector of a value, or nil if there is none. It returns an error only if ctx has ended.
func (s *Store) embed(ctx context.Context, by *tenancy.Auth, value json.RawMessage) ([]byte, error) {
	if s.embedder == nil {
		return nil, nil
	}
	text := textOf(value, maxEmbedded)
	if text == "" {
		return nil, nil
	}
	vector, model, err := s.embedder.Embed(ctx, by, text)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		s.log.Warn("failed to compute embedding for memory entry; storing the entry without an embedding",
			zap.String("tenant_id", by.TenantID), zap.Error(err))
		return nil, nil
	}
	return encodeVector(vector, model), nil
}

// Delete deletes a value, or returns fault.NotFound.
func (s *Store) Delete(ctx context.Context, by tenancy.Actor, namespace, key string) (index uint64, err error) {
	if err := checkNames(namespace, key); err != nil {
		return 0, err
	}
	_, index, err = s.commands.remove.Do(ctx, s.store, id.New(id.Command), removeArgs{By: by.ForTenant(), Namespace: namespace, Key: key})
	return index, err
}

// Get returns a value, or fault.NotFound.
func (s *Store) Get(ctx context.Context, r storage.Read, tenantID, namespace, key string) (item *Item, index uint64, err error) {
	if err := checkNames(namespace, key); err != nil {
		return nil, 0, err
	}
	err = storage.Find(ctx, s.store, r, func(v storage.Snapshot) error {
		index = v.Index()
		raw, err := v.Get(itemKey(tenantID, namespace, key))
		if err != nil {
			return err
		}
		if raw == nil {
			return notFound()
		}
		item, err = decodeItem(tenantID, namespace, key, bytes.Clone(raw))
		return err
	})
	if err != nil {
		return nil, index, err
	}
	return item, index, nil
}

func notFound() error { return fault.New(fault.NotFound, "Memory entry not found.") }
