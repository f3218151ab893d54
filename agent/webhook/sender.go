package webhook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

const (
	// answerIn is how long a receiver may take.
	answerIn = 15 * time.Second
	// atOnce limits the requests at a time, perTenant those of one tenant, and perWebhook those to one
	// webhook.
	atOnce, perTenant, perWebhook = 256, 32, 4
)

// lane returns the tenant and the webhook of an entry. Webhooks take turns.
func lane(e leader.Entry) string {
	webhookID, _, _ := strings.Cut(e.ID, "/")
	return e.TenantID + "/" + webhookID
}

// pass starts the deliveries that are due, as far as the limits allow.
func (s *Service) pass(ctx context.Context) (time.Duration, error) {
	webhooks := map[string]int{}
	for _, e := range s.task.Started() {
		webhooks[lane(e)]++
	}
	wait := leader.Idle
	due, err := s.task.DueFairly(ctx, atOnce, perTenant, func(e leader.Entry) bool {
		if left := s.held.left(lane(e)); left > 0 {
			wait = min(wait, left)
			return false
		}
		webhooks[lane(e)]++
		return webhooks[lane(e)] <= perWebhook
	})
	for _, e := range due {
		webhookID, eventID, _ := strings.Cut(e.ID, "/")
		s.task.Go(e.Key, func() error { return s.deliver(ctx, entry{e.Key, e.TenantID, webhookID, eventID}) })
	}
	return wait, err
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
		args.Attempt, args.RetryAfter = s.attempt(ctx, w, d)
		s.held.hold(e.TenantID+"/"+e.WebhookID, args.RetryAfter)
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

// attempt sends one request. It also returns how long the receiver asks to wait for the next.
func (s *Service) attempt(ctx context.Context, w *stored, d *storedDelivery) (*Attempt, time.Duration) {
	began := time.Now()
	a := &Attempt{At: began.UTC()}
	resp, err := s.post(ctx, w, d)
	a.DurationMS = time.Since(began).Milliseconds()
	if err != nil {
		a.Error = fault.Of(err).Message
		return a, 0
	}
	switch a.StatusCode = resp.StatusCode; {
	case a.StatusCode/100 == 3:
		a.Error = "The webhook URL returned a redirect; redirects are not followed."
	case a.StatusCode >= 400:
		return a, safehttp.RetryAfter(resp.Header)
	}
	return a, 0
}

// post returns the response with its body closed.
func (s *Service) post(ctx context.Context, w *stored, d *storedDelivery) (*http.Response, error) {
	if s.o.Seal == nil {
		return nil, fault.New(fault.Unavailable, "Failed to decrypt the webhook's secret: the leader node has no seal key.")
	}
	key, err := s.o.Seal.Open(purpose(w.TenantID, w.ID), w.Sealed)
	if err != nil {
		return nil, fault.New(fault.Unavailable,
			"Failed to decrypt the webhook's secret; delete the webhook and create it again.").Because(err)
	}
	address, err := w.storedURL().Open(s.o.Seal, s.o.Commands.table.Key(w.TenantID, w.ID))
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(struct {
		Type      string    `json:"type"`
		Timestamp time.Time `json:"timestamp"`
		Data      Data      `json:"data"`
	}{d.Type, d.Timestamp, d.Data})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(connlimit.WithOwner(ctx, w.TenantID), answerIn)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return nil, fault.New(fault.InvalidRequest, "Cannot deliver the webhook: its URL can't be parsed.").Because(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "agentos-webhook")
	Sign(req.Header, key, d.ID, time.Now(), body)
	resp, err := s.o.Client.Do(req)
	if err != nil {
		if _, ok := errors.AsType[*fault.Error](err); ok {
			return nil, err
		}
		if ctx.Err() != nil {
			return nil, fault.New(fault.Timeout, "%s did not respond within %v.", req.URL.Host, answerIn)
		}
		return nil, fault.New(fault.Unavailable, "%s can't be reached%s.", req.URL.Host, safehttp.CertificateTrouble(err)).Because(err)
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, 4096) // so that the connection can be used again
	return resp, nil
}

// holds says until when webhooks have asked for no requests, by lane. Only the leader knows them;
// the delivery that got the response has the time in the store.
type holds struct {
	mu    sync.Mutex
	until map[string]time.Time
}

func (h *holds) hold(lane string, wait time.Duration) {
	if wait <= 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.until, func(_ string, until time.Time) bool { return time.Now().After(until) })
	if h.until == nil {
		h.until = map[string]time.Time{}
	}
	h.until[lane] = time.Now().Add(wait)
}

func (h *holds) left(lane string) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Until(h.until[lane])
}

// totals count what this node has sent since it started.
type totals struct{ delivered, failed, dropped atomic.Int64 }

// record counts an attempt for d, which is as it was before.
func (t *totals) record(a *Attempt, d *storedDelivery) {
	switch {
	case a.delivered():
		t.delivered.Add(1)
		return
	case a.StatusCode == gone || d.Tries >= len(pauses):
		t.dropped.Add(1)
	}
	t.failed.Add(1)
}

// delivered reports whether the receiver has accepted the delivery.
func (a *Attempt) delivered() bool { return a.StatusCode/100 == 2 }

// Figures returns what this node has sent to webhooks, and how long the delivery that is due first has been due, for metrics. The backlog is left
// to Open, since it is counted by tenant.
func (s *Service) Figures() metric.Delivery {
	f := metric.Delivery{Delivered: s.sent.delivered.Load(), Failed: s.sent.failed.Load(), Dropped: s.sent.dropped.Load()}
	_ = s.o.Store.View(context.Background(), storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix(dueKeys), func(key string, _ []byte) bool {
			if e, ok := dueIndex().Parse(key); ok {
				f.Oldest = max(time.Since(time.UnixMilli(e.MS)), 0)
			}
			return false
		})
	}) // a store that can't be read has metrics of its own
	return f
}
