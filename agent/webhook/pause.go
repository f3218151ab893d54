package webhook

import (
	"context"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/tenancy"
)

// pausedByPerson reports whether the webhook stays paused when it is put again.
func (w *Webhook) pausedByPerson() bool { return w.Status == Paused && w.PausedBecause == "" }

// Pause holds the later events of a webhook until Resume.
func (s *Service) Pause(ctx context.Context, by tenancy.Actor, webhookID string) (*Webhook, uint64, error) {
	return s.setStatus(ctx, statusArgs{By: by.ForTenant(), ID: webhookID, Status: Paused})
}

// Resume makes a webhook active, whoever has paused it, and sends its held events.
func (s *Service) Resume(ctx context.Context, by tenancy.Actor, webhookID string) (*Webhook, uint64, error) {
	return s.setStatus(ctx, statusArgs{By: by.ForTenant(), ID: webhookID, Status: Active})
}

func (s *Service) setStatus(ctx context.Context, a statusArgs) (*Webhook, uint64, error) {
	// A leader of an earlier release doesn't know the command.
	err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error { return feature.WebhookPauses.Require(r) })
	if err != nil {
		return nil, 0, err
	}

	_, index, err := s.o.Commands.setStatus.Do(ctx, s.o.Store, id.New(id.Command), a)
	if err != nil {
		return nil, index, err
	}
	return s.Get(ctx, storage.Read{MinIndex: index}, a.TenantID, a.ID)
}

type statusArgs struct {
	tenancy.By
	ID     string `json:"webhook_id"`
	Status string `json:"status"`
}

func (c *Commands) evalSetStatus(tx storage.Tx, a statusArgs) (none struct{}, err error) {
	former, err := c.table.Get(tx, a.TenantID, a.ID)
	if err != nil {
		return none, err
	}
	if former.Status == a.Status && former.PausedBecause == "" {
		return none, nil
	}

	w := *former
	w.Status = a.Status
	w.PausedBecause = ""
	if _, err := c.table.Put(tx, a.By, &w, map[string]any{"status": a.Status}); err != nil {
		return none, err
	}

	_, err = c.release(tx, a.TenantID, a.ID)
	return none, err
}
