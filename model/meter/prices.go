package meter

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
	"github.com/nexixai/agentos/tenancy"
)

// pricesKey holds the cluster's price list; if it doesn't exist, DefaultTable applies.
const pricesKey = "model/prices"

// Commands are the commands that change prices.
type Commands struct {
	put storage.Call[putArgs, struct{}]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	tenancy.Platform.Declare(reg, pricesKey)
	return &Commands{put: storage.Define(reg, "prices.put", put)}
}

type putArgs struct {
	tenancy.By
	Table json.RawMessage `json:"table"`
}

func put(tx storage.Tx, a putArgs) (none struct{}, err error) {
	tx.Set(pricesKey, a.Table)
	return none, a.Audit(tx, "prices.put", "prices", nil)
}

// PricesOptions configures Prices. All fields except Logger are required.
type PricesOptions struct {
	Store    storage.Store
	Commands *Commands
	Meter    *Meter
	Logger   *zap.Logger
}

// Prices keeps the price list in the store and updates the node's meter from it. A new list applies at this node when Put
// returns, and at the others as soon as it reaches their copies of the store.
type Prices struct {
	o     PricesOptions
	cache *cache.Cache[cache.Records]
}

// NewPrices returns the prices in o.Store, which need not be started yet. They must be closed.
func NewPrices(o PricesOptions) *Prices {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	p := &Prices{o: o}
	p.cache = cache.New(cache.RecordOptions(o.Store, pricesKey, "prices", p.use))
	return p
}

// use puts the stored list in force.
func (p *Prices) use(stored cache.Records) {
	t, err := decodeTable(stored[pricesKey])
	if err == nil {
		err = p.o.Meter.Replace(t)
	}
	if err != nil {
		p.o.Logger.Error("failed to load updated model prices; keeping the previous prices", zap.Error(err))
	}
}

// Of returns the price of a model. It is the default price unless known is set.
func (p *Prices) Of(backend, name string) (price Price, known bool) {
	return p.o.Meter.price(backend, name)
}

// Default returns the price of the models that have none.
func (p *Prices) Default() Price { return p.o.Meter.table.Load().Default }

// Close stops following the store.
func (p *Prices) Close() { p.cache.Close() }

// Put replaces the price list. Validation errors name the field, relative to prices.
func (p *Prices) Put(ctx context.Context, by tenancy.Actor, l *PriceList) (*PriceList, uint64, error) {
	t, err := l.Table(time.Now())
	if err != nil {
		return nil, 0, strictjson.Within("prices", err)
	}
	raw, err := json.Marshal(t)
	if err != nil {
		return nil, 0, fmt.Errorf("meter: failed to encode prices: %w", err)
	}
	_, index, err := p.o.Commands.put.Do(ctx, p.o.Store, id.New(id.Command), putArgs{By: by.ForTenant(), Table: raw})
	if err != nil {
		return nil, index, err
	}
	_ = p.cache.Refresh(ctx, storage.Read{MinIndex: index}) // the list is stored in any case
	return t.List(), index, nil
}

// Get returns the current price list.
func (p *Prices) Get(ctx context.Context, read storage.Read) (l *PriceList, index uint64, err error) {
	var t Table
	err = p.o.Store.View(ctx, read, func(s storage.Snapshot) error {
		index = s.Index()
		raw, err := s.Get(pricesKey)
		if err == nil {
			t, err = decodeTable(raw)
		}
		return err
	})
	return t.List(), index, err
}

// decodeTable decodes a stored list; nil stands for DefaultTable.
func decodeTable(raw []byte) (t Table, err error) {
	if raw == nil {
		return DefaultTable(), nil
	}
	if err = json.Unmarshal(raw, &t); err != nil {
		err = fmt.Errorf("meter: failed to decode prices: %w", err)
	}
	return t, err
}
