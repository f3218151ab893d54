package webhook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

const (
	// answerIn is how long a receiver may take.
	answerIn = 15 * time.Second
	// atOnce limits the requests at a time, perTenant those of one tenant, and perWebhook those to one
	// webhook. The second half of atOnce is reserved for tenants without a request, so that even many
	// tenants with slow receivers don't delay another.
	atOnce, perTenant, perWebhook = 256, 32, 4
)

// lane returns the tenant and the webhook of an entry. Webhooks take turns.
func lane(e leader.Entry) string {
	webhookID, _, _ := strings.Cut(e.ID, "/")
	return e.TenantID + "/" + webhookID
}

// pass starts the deliveries that are due, as far as the limits allow.
func (s *Service) pass(ctx context.Context) (time.Duration, error) {
	total, tenants, webhooks := 0, map[string]int{}, map[string]int{}
	add := func(e leader.Entry) {
		total++
		tenants[e.TenantID]++
		webhooks[lane(e)]++
	}
	for _, e := range s.task.Started() {
		add(e)
	}
	due, err := s.task.Due(ctx, atOnce-total, func(e leader.Entry) bool {
		busy := tenants[e.TenantID]
		if busy > 0 && (total >= atOnce/2 || busy >= perTenant || webhooks[lane(e)] >= perWebhook) {
			return false
		}
		add(e)
		return true
	})
	for _, e := range due {
		webhookID, eventID, _ := strings.Cut(e.ID, "/")
		s.task.Go(e.Key, func() error { return s.deliver(ctx, entry{e.Key, e.TenantID, webhookID, eventID}) })
	}
	return leader.Idle, err
}

// deliver makes one attempt and records it, or removes what has been in the log for long enough.
func (s *Service) deliver(ctx context.Context, e entry) error {
	var w *stored
	var d *storedDelivery
	err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		if w, err = s.o.Commands.table.Get(r, e.TenantID, e.WebhookID); err != nil {
			return err
		}
		if d, err = readDelivery(r, e.TenantID, e.WebhookID, e.EventID); err != nil || d.Status != Pending {
			return err
		}
		return d.loadLabels(r, e.TenantID)
	})
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	args := recordArgs{Entry: e}
	if err == nil && d.Status == Pending && d.due(e.TenantID) == e.Key {
		args.Attempt = s.attempt(ctx, w, d)
	}
	if ctx.Err() != nil {
		return ctx.Err() // the next leader tries again
	}
	_, _, err = s.o.Commands.record.Do(ctx, s.o.Store, "", args)
	if err == nil && args.Attempt != nil {
		s.sent.record(args.Attempt, d)
	}
	return err
}

// attempt sends one request.
func (s *Service) attempt(ctx context.Context, w *stored, d *storedDelivery) *Attempt {
	began := time.Now()
	a := &Attempt{At: began.UTC()}
	var err error
	a.StatusCode, err = s.post(ctx, w, d)
	a.DurationMS = time.Since(began).Milliseconds()
	switch {
	case err != nil:
		a.Error = fault.Of(err).Message
	case a.StatusCode/100 == 3:
		a.Error = "The address redirects, which isn't followed."
	}
	return a
}

func (s *Service) post(ctx context.Context, w *stored, d *storedDelivery) (status int, err error) {
	if s.o.Seal == nil {
		return 0, fault.New(fault.Unavailable, "The leading node has no seal key to read the webhook's secret with.")
	}
	key, err := s.o.Seal.Open(purpose(w.TenantID, w.ID), w.Sealed)
	if err != nil {
		return 0, fault.New(fault.Unavailable, "The webhook's secret can't be read; delete the webhook and create it again.").Because(err)
	}
	body, err := json.Marshal(struct {
		Type      string    `json:"type"`
		Timestamp time.Time `json:"timestamp"`
		Data      Data      `json:"data"`
	}{d.Type, d.Timestamp, d.Data})
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, answerIn)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.URL, bytes.NewReader(body))
	if err != nil {
		return 0, fault.New(fault.InvalidRequest, "The address can't be used.").Because(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "agentos-webhook")
	Sign(req.Header, key, d.ID, time.Now(), body)
	resp, err := s.o.Client.Do(req)
	if err != nil {
		if _, ok := errors.AsType[*fault.Error](err); ok {
			return 0, err
		}
		if ctx.Err() != nil {
			return 0, fault.New(fault.Timeout, "%s didn't answer within %v.", req.URL.Host, answerIn)
		}
		return 0, fault.New(fault.Unavailable, "%s can't be reached.", req.URL.Host).Because(err)
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, 4096) // so that the connection can be used again
	return resp.StatusCode, nil
}
