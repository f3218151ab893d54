package webhook

import (
	"cmp"
	"context"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/urlkey"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
)

func (w *stored) storedURL() urlkey.Stored { return urlkey.Stored{URL: w.URL, Sealed: w.SealedURL} }

// Prefix returns what the store's keys of a tenant's webhooks begin with.
func (c *Commands) Prefix(tenantID string) string { return c.table.Key(tenantID, "") }

// latest returns the stored webhook, which is the zero value if there is none, and whether the store
// takes sealed URLs.
func (s *Service) latest(ctx context.Context, tenantID, webhookID string) (w *stored, sealsURLs bool, err error) {
	err = s.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		w, err = s.o.Commands.table.Get(r, tenantID, webhookID)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}

		sealsURLs, err = feature.SealedURLs.IsOn(r)
		return err
	})
	return cmp.Or(w, new(stored)), sealsURLs, err
}

// Plan validates w as Put does, and changes it to the form in which it would be stored. Plan returns
// the webhook that w would replace, or nil. The URLs of both are whole.
func (s *Service) Plan(ctx context.Context, tenantID string, w *Webhook) (*Webhook, error) {
	former, _, err := s.check(ctx, tenantID, w)
	if err != nil || former.ID == "" {
		return nil, err
	}

	if former.pausedByPerson() {
		w.Status = Paused
	}

	before := former.Webhook
	whole, err := former.storedURL().Open(s.o.Seal, s.o.Commands.table.Key(tenantID, w.ID))
	if err == nil { // otherwise the put repairs the webhook
		before.URL = whole
	}
	return &before, nil
}
