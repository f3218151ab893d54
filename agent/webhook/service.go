package webhook

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/urlkey"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// Sealer encrypts secrets for the store. A trust.Keyring is one.
type Sealer interface {
	Seal(purpose string, plain []byte) ([]byte, error)
	Open(purpose string, sealed []byte) ([]byte, error)
}

// Client sends requests to addresses that tenants choose. It doesn't follow redirects.
type Client interface {
	Do(*http.Request) (*http.Response, error)
	// Reach returns the error with which a request to a URL would be refused because of its address, or nil.
	Reach(ctx context.Context, target *url.URL) error
}

// Options configure a Service. Store, Commands and Client are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	Client   Client
	// Seal encrypts the secrets; without it, this node can neither create webhooks nor send to them.
	Seal   Sealer
	Logger *zap.Logger
}

// Service manages the webhooks of all tenants, and sends their deliveries while this node leads. It is safe for concurrent use, and checks no
// scopes.
type Service struct {
	tenancy.View[stored, Webhook]
	o       Options
	records tenancy.Records[stored]
	task    *leader.Task
	sent    totals
	held    holds
}

// New returns a Service, which must be closed. It must be called before the store starts.
func New(o Options) *Service {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	s := &Service{o: o, records: tenancy.Records[stored]{Table: &o.Commands.table, Store: o.Store, Log: o.Logger}}
	s.View = tenancy.NewView(&s.records, shown)
	s.task = leader.Start(leader.Options{
		Store: o.Store, Name: "webhooks", Queue: dueIndex(), Lane: lane, Pass: s.pass, Logger: o.Logger,
	})
	return s
}

// Close stops watching the store.
func (s *Service) Close() { s.task.Close() }

func purpose(tenantID, webhookID string) string { return "webhook/" + tenantID + "/" + webhookID }

// shown returns what others see of a record.
func shown(f *stored) *Webhook {
	return &f.Webhook
}

// Put creates a webhook, whose secret is then in the result, or replaces the one with its id, which keeps its secret and a person's pause.
func (s *Service) Put(ctx context.Context, by tenancy.Actor, w Webhook) (_ *Webhook, created bool, index uint64, err error) {
	keepsKey := mask.InURL(w.URL)
	former, sealsURLs, err := s.check(ctx, by.Auth.TenantID, &w)
	if err != nil {
		return nil, false, 0, err
	}
	if keepsKey { // the put must not bring back a key that is replaced meanwhile
		by.Editions = cmp.Or(by.Editions, tenancy.Edition(former.UpdatedAt))
	}

	address := urlkey.Stored{URL: w.URL}
	if sealsURLs {
		address, err = former.storedURL().Replace(s.o.Seal, s.o.Commands.table.Key(w.TenantID, w.ID), w.URL)
		if err != nil {
			return nil, false, 0, err
		}
	}
	w.URL = address.URL

	var key [32]byte
	_, _ = rand.Read(key[:]) // never fails: it crashes the process instead
	sealed, err := s.o.Seal.Seal(purpose(w.TenantID, w.ID), key[:])
	if err != nil {
		return nil, false, 0, err
	}

	args := putArgs{By: by.ForTenant(), Webhook: stored{Webhook: w, Sealed: sealed, SealedURL: address.Sealed}}
	done, index, err := s.o.Commands.put.Do(ctx, s.o.Store, id.New(id.Command), args)
	if err != nil {
		return nil, false, index, err
	}
	if done.Created {
		done.Webhook.Secret = SecretPrefix + base64.StdEncoding.EncodeToString(key[:])
	}
	return &done.Webhook, done.Created, index, nil
}

// check validates w, fills in its defaults, and restores the keys that its URL has masked. It returns
// the results of latest.
func (s *Service) check(ctx context.Context, tenantID string, w *Webhook) (former *stored, sealsURLs bool, err error) {
	w.TenantID = tenantID
	if err := w.normalize(); err != nil {
		return nil, false, err
	}
	if s.o.Seal == nil {
		return nil, false, fault.New(fault.Unavailable,
			"Failed to encrypt the webhook's secret: this node has no seal key. Send the request to another node.").With("service", "seal")
	}

	if former, sealsURLs, err = s.latest(ctx, tenantID, w.ID); err != nil {
		return nil, false, err
	}

	w.URL, err = former.storedURL().Restore(s.o.Seal, s.o.Commands.table.Key(tenantID, w.ID), "webhook.url", w.URL)
	return former, sealsURLs, err
}

// Warnings returns why deliveries to w would be refused.
func (s *Service) Warnings(ctx context.Context, w *Webhook) []string {
	target, err := url.Parse(w.URL)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if err := s.o.Client.Reach(ctx, target); err != nil {
		return []string{"Deliveries will fail. " + fault.Of(err).Message}
	}
	return nil
}

// Delete deletes a webhook, or returns fault.NotFound. Its deliveries are deleted with it.
func (s *Service) Delete(ctx context.Context, by tenancy.Actor, webhookID string) (index uint64, err error) {
	_, index, err = s.o.Commands.remove.Do(ctx, s.o.Store, id.New(id.Command), removeArgs{By: by.ForTenant(), ID: webhookID})
	return index, err
}

// Deliveries returns one page of a webhook's deliveries of the last days, the newest first.
func (s *Service) Deliveries(ctx context.Context, r storage.Read, tenantID, webhookID, cursor string, limit int) (list []Delivery, next string, index uint64, err error) {
	if limit, err = tenancy.PageLimit(limit); err != nil {
		return nil, "", 0, err
	}
	before, err := tenancy.ParseCursor(cursor, tenantID, "deliveries", webhookID)
	if err != nil {
		return nil, "", 0, err
	}
	list = []Delivery{}
	err = storage.Find(ctx, s.o.Store, r, func(v storage.Snapshot) error {
		index = v.Index()
		if _, err := s.o.Commands.table.Get(v, tenantID, webhookID); err != nil {
			return err
		}
		span := storage.Prefix(deliveryKey(tenantID, webhookID, ""))
		if span.Reverse = true; before != "" {
			span.To = deliveryKey(tenantID, webhookID, before)
		}
		var broken error
		list, next = list[:0], ""
		err := v.Scan(span, func(_ string, raw []byte) bool {
			var d storedDelivery
			if len(list) == limit {
				next = list[limit-1].ID
				return false
			}
			if broken = json.Unmarshal(raw, &d); broken == nil {
				list = append(list, d.Delivery)
			}
			return broken == nil
		})
		if err == nil {
			err = broken
		}
		for i := 0; i < len(list) && err == nil; i++ {
			err = list[i].loadLabels(v, tenantID)
		}
		return err
	})
	return list, tenancy.Cursor(tenantID, "deliveries", webhookID, next), index, err
}

// Redeliver sends an event again, under the same webhook-id.
func (s *Service) Redeliver(ctx context.Context, by tenancy.Actor, webhookID, eventID string) (*Delivery, uint64, error) {
	d, index, err := s.o.Commands.redeliver.Do(ctx, s.o.Store, id.New(id.Command), redeliverArgs{By: by.ForTenant(), WebhookID: webhookID, EventID: eventID})
	if err != nil {
		return nil, index, err
	}
	return &d, index, nil
}
