package webhook

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// A paused webhook's events are held: their deliveries are pending, but not due. One command can't make
// thousands due, so resuming releases the oldest few, and each attempt releases the next few.

// Dropped counts the events that a paused webhook has lost, because MaxOpen deliveries were pending. It is
// stored apart from the webhook, which the end of a run has no room to rewrite.
type Dropped struct {
	DroppedEvents int64      `json:"dropped_events,omitempty"`
	DroppedSince  *time.Time `json:"dropped_since,omitempty"`
	// DropsEvents is never set. It is a field of /v1, so a put may have it.
	DropsEvents bool `json:"drops_events,omitempty"`
}

func heldKey(tenantID, webhookID, eventID string) string {
	return tenancy.TenantKey(tenantID, "webhook-held", webhookID+"/"+eventID)
}

func droppedKey(tenantID, webhookID string) string {
	return tenancy.TenantKey(tenantID, "webhook-dropped", webhookID)
}

// hold stores the new delivery of a paused webhook, or counts it as dropped.
func (d *storedDelivery) hold(tx storage.Tx, tenantID string) error {
	open, err := count(tx, tenantID, d.WebhookID, 0)
	if err != nil {
		return err
	}
	if open >= MaxOpen {
		return drop(tx, tenantID, d.WebhookID)
	}

	if _, err := count(tx, tenantID, d.WebhookID, 1); err != nil {
		return err
	}
	raw, err := storage.Encode(d)
	if err != nil {
		return fmt.Errorf("webhook: failed to encode delivery: %w", err)
	}

	tx.Set(deliveryKey(tenantID, d.WebhookID, d.ID), raw)
	tx.Set(heldKey(tenantID, d.WebhookID, d.ID), nil)
	return nil
}

// unhold removes a delivery from the held ones, if it is one.
func (d *storedDelivery) unhold(tx storage.Tx, tenantID string) {
	if d.DueMS == 0 {
		tx.Delete(heldKey(tenantID, d.WebhookID, d.ID))
	}
}

func drop(tx storage.Tx, tenantID, webhookID string) error {
	dropped, err := readDropped(tx, tenantID, webhookID)
	if err != nil {
		return err
	}

	dropped.DroppedEvents++
	if dropped.DroppedSince == nil {
		dropped.DroppedSince = new(tx.Now().UTC())
	}
	return jsonkv.Set(tx, droppedKey(tenantID, webhookID), dropped)
}

func readDropped(r storage.Reader, tenantID, webhookID string) (Dropped, error) {
	dropped, err := jsonkv.Find[Dropped](r, droppedKey(tenantID, webhookID))
	if dropped == nil {
		return Dropped{}, err
	}
	return *dropped, err
}

// release makes the oldest held deliveries of an active webhook due, and reports whether there were any.
func (c *Commands) release(tx storage.Tx, tenantID, webhookID string) (released bool, err error) {
	var eventIDs []string
	prefix := heldKey(tenantID, webhookID, "")
	err = tx.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		eventIDs = append(eventIDs, strings.Clone(key[len(prefix):]))
		return len(eventIDs) < perWebhook
	})
	if err != nil || eventIDs == nil {
		return false, err
	}

	w, err := c.table.Get(tx, tenantID, webhookID)
	if err != nil || w.Status != Active {
		return false, err
	}

	for _, eventID := range eventIDs {
		tx.Delete(prefix + eventID)
		d, err := readDelivery(tx, tenantID, webhookID, eventID)
		if err == nil {
			err = d.save(tx, tenantID, tx.Now())
		}
		if err != nil && !fault.Is(err, fault.NotFound) {
			return false, err
		}
	}
	return true, nil
}

// Get returns one of the tenant's webhooks, or fault.NotFound.
func (s *Service) Get(ctx context.Context, read storage.Read, tenantID, webhookID string) (*Webhook, uint64, error) {
	stored, index, err := s.View.Get(ctx, read, tenantID, webhookID)
	if err != nil {
		return nil, index, err
	}

	list := []Webhook{*stored}
	return &list[0], index, s.addDropped(ctx, tenantID, list)
}

// List returns one page of the tenant's webhooks.
func (s *Service) List(
	ctx context.Context, read storage.Read, tenantID, cursor string, limit int,
) (list []Webhook, next string, index uint64, err error) {
	list, next, index, err = s.View.List(ctx, read, tenantID, cursor, limit)
	if err == nil {
		err = s.addDropped(ctx, tenantID, list)
	}
	return list, next, index, err
}

// addDropped completes webhooks that were just read from this node's copy of the store.
func (s *Service) addDropped(ctx context.Context, tenantID string, list []Webhook) error {
	return s.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		for i := 0; i < len(list) && err == nil; i++ {
			list[i].Dropped, err = readDropped(r, tenantID, list[i].ID)
		}
		return err
	})
}
