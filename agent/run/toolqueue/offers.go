package toolqueue

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Limits of what a tool worker offers.
const (
	maxToolOffers  = 128
	maxOfferName   = 128
	maxOfferText   = 4 << 10
	maxOfferSchema = 64 << 10
	maxOfferBytes  = 256 << 10
)

// Offer is a tool of the server behind a tool worker, as the server describes it. It isn't used before the tenant has put a tool that refers
// to the worker's queue.
type Offer struct {
	Name        string          `json:"name"`
	Description string          `json:"description,omitempty"`
	InputSchema json.RawMessage `json:"input_schema,omitempty"`
}

// encodeOffers checks what a worker offers, and returns it as it is stored.
func encodeOffers(offers []Offer) ([]byte, error) {
	if len(offers) > maxToolOffers {
		return nil, fault.Invalid("fetch.offers", "fetch.offers must contain at most %d tools.", maxToolOffers)
	}
	for i := range offers {
		o, field := &offers[i], fmt.Sprintf("fetch.offers[%d]", i)
		if string(o.InputSchema) == "null" {
			o.InputSchema = nil
		}

		schema := bytes.TrimSpace(o.InputSchema)
		switch {
		case o.Name == "" || len(o.Name) > maxOfferName || !utf8.ValidString(o.Name):
			return nil, fault.Invalid(field+".name", "A tool's name must be 1 to %d bytes.", maxOfferName)
		case len(o.Description) > maxOfferText || !utf8.ValidString(o.Description):
			return nil, fault.Invalid(field+".description", "A tool's description must be at most %d bytes.", maxOfferText)
		case len(schema) > maxOfferSchema || len(schema) > 0 && schema[0] != '{':
			return nil, fault.Invalid(field+".input_schema", "input_schema must be a JSON object of at most %d bytes.", maxOfferSchema)
		}
	}
	raw, err := storage.Encode(offers)
	if err == nil && len(raw) > maxOfferBytes {
		err = fault.Invalid("fetch.offers", "fetch.offers must total at most %d bytes.", maxOfferBytes)
	}
	return raw, err
}

func offersKey(tenantID, queue string) string {
	return tenancy.TenantKey(tenantID, "tool-offers", queue)
}

type offersArgs struct {
	TenantID string          `json:"tenant_id"`
	Queue    string          `json:"queue"`
	Offers   json.RawMessage `json:"offers"`
}

func evalOffers(tx storage.Tx, a offersArgs) (none struct{}, err error) {
	tx.Set(offersKey(a.TenantID, a.Queue), a.Offers)
	return none, nil
}

// keepOffers stores what the server behind a queue offers, if that has changed.
func (s *Service) keepOffers(ctx context.Context, tenantID, queue string, offers []Offer) error {
	raw, err := encodeOffers(offers)
	if err != nil {
		return err
	}
	same := false
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		kept, err := r.Get(offersKey(tenantID, queue))
		same = kept != nil && bytes.Equal(kept, raw)
		return err
	})
	if err == nil && !same {
		_, _, err = s.commands.offers.Do(ctx, s.store, "", offersArgs{TenantID: tenantID, Queue: queue, Offers: raw})
	}
	return err
}

// Offers returns what the server behind a queue offered when its worker last said so, or fault.NotFound if none ever did.
func (s *Service) Offers(ctx context.Context, read storage.Read, tenantID, queue string) (offers []Offer, err error) {
	err = storage.Find(ctx, s.store, read, func(r storage.Snapshot) error {
		found, err := jsonkv.Get(r, offersKey(tenantID, queue), &offers)
		if err == nil && !found {
			return fault.New(fault.NotFound,
				"No worker has registered tools for queue %q yet; start a worker with 'agentos tools serve'.", queue)
		}
		return err
	})
	return offers, err
}
