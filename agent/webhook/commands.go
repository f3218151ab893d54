package webhook

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// pauses are the times between the attempts of a delivery: ten attempts take three days.
var pauses = [...]time.Duration{
	5 * time.Second, time.Minute, 10 * time.Minute, time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, 20 * time.Hour, 29 * time.Hour,
}

const (
	// kept is how long a delivery stays in the log after it has ended, and keptAttempts how many of its attempts.
	kept         = 7 * 24 * time.Hour
	keptAttempts = 20
	// dueKeys is the prefix of the index of deliveries to do something about: webhook-due/{ms}/{tenant}/{webhook}/{event}.
	dueKeys = "webhook-due/"
	gone    = 410
)

// Commands are the commands that change webhooks and their deliveries.
type Commands struct {
	table     tenancy.Table[stored]
	put       storage.Call[putArgs, putDone]
	remove    storage.Call[removeArgs, struct{}]
	setStatus storage.Call[statusArgs, struct{}]
	record    storage.Call[recordArgs, struct{}]
	redeliver storage.Call[redeliverArgs, Delivery]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	c := &Commands{table: newTable()}
	c.put = storage.Define(reg, "webhook.put", c.evalPut)
	c.remove = storage.Define(reg, "webhook.delete", c.evalRemove)
	c.setStatus = storage.Define(reg, "webhook.set_status", c.evalSetStatus)
	c.record = storage.Define(reg, "webhook.record", c.evalRecord)
	c.redeliver = storage.Define(reg, "webhook.redeliver", c.evalRedeliver)
	c.table.DefineManage(reg, func(w *stored) *string { return &w.ManagedBy })
	c.table.Declare(reg, "webhook", tenancy.ExportJSON(shown))
	tenancy.DeclareExported(reg, "delivery", "tenant/{tenant}/deliveries/{webhook}/{event}",
		tenancy.ExportJSON(tenancy.Whole[Delivery]))
	tenancy.Derived.Declare(reg,
		"tenant/{tenant}/webhook-any/",
		"tenant/{tenant}/webhook-open/{webhook}",
		"tenant/{tenant}/webhook-held/{webhook}/{event}",
		"tenant/{tenant}/webhook-dropped/{webhook}",
		dueKeys+"{ms}/{tenant}/{webhook}/{event}",
	)
	return c
}

func newTable() tenancy.Table[stored] {
	return tenancy.Table[stored]{
		Part: "webhooks", Noun: "webhook", Plural: "webhooks", ListedBy: "GET /v1/webhooks", Max: MaxWebhooks,
		ID:    func(w *stored) string { return w.ID },
		Dates: func(w *stored) (created, updated *time.Time) { return &w.CreatedAt, &w.UpdatedAt },
	}
}

type putArgs struct {
	tenancy.By
	Webhook stored `json:"webhook"`
}

type putDone struct {
	Webhook Webhook `json:"webhook"`
	Created bool    `json:"created"`
}

// evalPut keeps the secret of a webhook that exists.
func (c *Commands) evalPut(tx storage.Tx, a putArgs) (putDone, error) {
	former, err := c.table.Get(tx, a.TenantID, a.Webhook.ID)
	switch {
	case err == nil:
		a.Webhook.Sealed = former.Sealed
		if former.pausedByPerson() {
			a.Webhook.Status = Paused
		}
		if former.Status == Active { // the put that resumes a webhook keeps the count, so that it can be seen
			tx.Delete(droppedKey(a.TenantID, a.Webhook.ID))
		}
	case !fault.Is(err, fault.NotFound):
		return putDone{}, err
	default: // an old store may still have deliveries of a deleted webhook
		deleteDeliveries(tx, a.TenantID, a.Webhook.ID)
	}
	tx.Set(anyKey(a.TenantID), nil)
	created, err := c.table.Put(tx, a.By, &a.Webhook, map[string]any{"url": mask.URL(a.Webhook.URL)})
	if err != nil {
		return putDone{}, err
	}

	if _, err := c.release(tx, a.TenantID, a.Webhook.ID); err != nil {
		return putDone{}, err
	}

	done := putDone{a.Webhook.Webhook, created}
	done.Webhook.Dropped, err = readDropped(tx, a.TenantID, a.Webhook.ID)
	return done, err
}

type removeArgs struct {
	tenancy.By
	ID string `json:"webhook_id"`
}

func (c *Commands) evalRemove(tx storage.Tx, a removeArgs) (none struct{}, err error) {
	if err := c.table.Delete(tx, a.By, a.ID); err != nil {
		return none, err
	}
	deleteDeliveries(tx, a.TenantID, a.ID)
	return none, nil
}

// deleteDeliveries deletes a webhook's deliveries. The sender removes their entries from the index.
func deleteDeliveries(tx storage.Tx, tenantID, webhookID string) {
	tx.Delete(openKey(tenantID, webhookID))
	tx.Delete(droppedKey(tenantID, webhookID))
	tx.DeleteRange(storage.Prefix(heldKey(tenantID, webhookID, "")))
	tx.DeleteRange(storage.Prefix(deliveryKey(tenantID, webhookID, "")))
}

// anyKey exists if the tenant has, or had, webhooks. Looking one key up is much cheaper than a scan, and most tenants have none.
func anyKey(tenantID string) string { return tenancy.TenantKey(tenantID, "webhook-any", "") }

// Notify stores a delivery for every webhook of the tenant that wants to hear of an event, as part of the command that appends it. news is
// called only if the tenant has webhooks. It writes at most 160 KiB, so that the end of a run fits
// into its command.
func Notify(tx storage.Tx, tenantID string, news func() (*News, error)) error {
	if known, err := tx.Get(anyKey(tenantID)); err != nil || known == nil {
		return err
	}
	var hooks []*stored
	// The table keeps what it has decoded. A tenant's webhooks may be megabytes, and all writes wait.
	table := storage.Memo(tx, func() *tenancy.Table[stored] { return new(newTable()) })
	err := tx.Scan(storage.Prefix(table.Key(tenantID, "")), func(key string, raw []byte) bool {
		if w, err := table.Decode(key, raw); err == nil { // a damaged webhook must not keep runs from ending
			hooks = append(hooks, w)
		}
		return true
	})
	if err != nil || len(hooks) == 0 {
		return err
	}
	n, err := news()
	if err != nil {
		return err
	}
	hooks = slices.DeleteFunc(hooks, func(w *stored) bool { return !w.wants(n) })
	data, err := shareLabels(tx, tenantID, n, len(hooks))
	if err != nil {
		return err
	}
	if len(hooks) > 0 {
		tx.Set(tenancy.RunLinkKey(tenantID, n.Data.RunID, tenancy.LinkEvent, n.EventID), nil)
	}
	for _, w := range hooks {
		d := &storedDelivery{Delivery: Delivery{ID: n.EventID, WebhookID: w.ID, Type: n.Type, Status: Pending, Timestamp: n.Time, Data: data, Attempts: []Attempt{}}}
		d.Buyer = n.Buyer
		if err := d.create(tx, tenantID, w.Status); err != nil {
			return err
		}
	}
	return nil
}

// create stores a new delivery to a webhook with a status.
func (d *storedDelivery) create(tx storage.Tx, tenantID, status string) error {
	if status == Paused {
		return d.hold(tx, tenantID)
	}

	if _, err := count(tx, tenantID, d.WebhookID, 1); err != nil {
		return err
	}
	return d.save(tx, tenantID, tx.Now())
}

func openKey(tenantID, webhookID string) string {
	return tenancy.TenantKey(tenantID, "webhook-open", webhookID)
}

// Open returns the number of a tenant's deliveries that have not ended.
func Open(r storage.Reader, tenantID string) (pending int64, err error) {
	err = r.Scan(storage.Prefix(openKey(tenantID, "")), func(_ string, value []byte) bool {
		n, _ := strconv.ParseInt(string(value), 10, 64)
		pending += n
		return true
	})
	return pending, err
}

// count changes the number of pending deliveries of a webhook, and returns it.
func count(tx storage.Tx, tenantID, webhookID string, by int64) (int64, error) {
	key := openKey(tenantID, webhookID)
	raw, err := tx.Get(key)
	if err != nil {
		return 0, err
	}
	n, _ := strconv.ParseInt(string(raw), 10, 64)
	n = max(n+by, 0)
	tx.Set(key, strconv.AppendInt(nil, n, 10))
	return n, nil
}

// pause is the node's own pause of a webhook, which a put ends.
func pause(tx storage.Tx, table *tenancy.Table[stored], tenantID, webhookID, why string) error {
	former, err := table.Get(tx, tenantID, webhookID)
	if err != nil || former.Status == Paused {
		return err
	}
	w := *former
	w.Status, w.PausedBecause = Paused, why
	_, err = table.Put(tx, tenancy.By{TenantID: tenantID, Principal: tenancy.NodePrincipal}, &w, map[string]any{"status": Paused, "because": why})
	return err
}

func deliveryKey(tenantID, webhookID, eventID string) string {
	return tenancy.TenantKey(tenantID, "deliveries", webhookID+"/"+eventID)
}

func dueIndex() leader.Index { return leader.Index{Prefix: dueKeys} }

func (d *storedDelivery) due(tenantID string) string {
	return dueIndex().Key(d.DueMS, tenantID, d.WebhookID, d.ID)
}

// save stores d, about which there is something to do at a certain time.
func (d *storedDelivery) save(tx storage.Tx, tenantID string, at time.Time) error {
	if d.DueMS != 0 {
		tx.Delete(d.due(tenantID))
	}
	d.DueMS, d.NextAt = at.UnixMilli(), nil
	if d.Status == Pending {
		at = at.UTC()
		d.NextAt = &at
	}
	raw, err := storage.Encode(d)
	if err != nil {
		return fmt.Errorf("webhook: failed to encode delivery: %w", err)
	}
	tx.Set(deliveryKey(tenantID, d.WebhookID, d.ID), raw)
	tx.Set(d.due(tenantID), nil)
	return nil
}

func errNoDelivery() error {
	return fault.New(fault.NotFound,
		"There is no such delivery; see GET /v1/webhooks/{webhook_id}/deliveries for recent deliveries.")
}

func readDelivery(r storage.Reader, tenantID, webhookID, eventID string) (*storedDelivery, error) {
	if !id.Valid(webhookID) || !id.Valid(eventID) {
		return nil, errNoDelivery()
	}
	raw, err := r.Get(deliveryKey(tenantID, webhookID, eventID))
	if err != nil {
		return nil, err
	}
	if raw == nil {
		return nil, errNoDelivery()
	}
	d := new(storedDelivery)
	if err := json.Unmarshal(raw, d); err != nil {
		return nil, fmt.Errorf("webhook: failed to decode delivery: %w", err)
	}
	return d, nil
}

// entry is an entry of the index of due deliveries.
type entry struct {
	Key       string `json:"key"`
	TenantID  string `json:"tenant_id"`
	WebhookID string `json:"webhook_id"`
	EventID   string `json:"event_id"`
}

type recordArgs struct {
	Entry entry `json:"entry"`
	// Attempt is nil if there was none: the delivery has ended long ago, or its webhook is gone.
	Attempt *Attempt `json:"attempt"`
	// RetryAfter is how long the receiver has asked to wait.
	RetryAfter time.Duration `json:"retry_after,omitempty"`
}

// evalRecord records an attempt and decides what follows. It does nothing if the delivery has gone on since.
func (c *Commands) evalRecord(tx storage.Tx, a recordArgs) (none struct{}, err error) {
	e := &a.Entry
	d, err := readDelivery(tx, e.TenantID, e.WebhookID, e.EventID)
	if err != nil || d.due(e.TenantID) != e.Key {
		tx.Delete(e.Key)
		if fault.Is(err, fault.NotFound) {
			err = nil
		}
		return none, err
	}
	if a.Attempt == nil {
		if used, err := c.labelsInUse(tx, e.TenantID, d); err != nil {
			return none, err
		} else if used {
			return none, d.save(tx, e.TenantID, tx.Now().Add(recheckLabels))
		}
		tx.Delete(e.Key)
		tx.Delete(deliveryKey(e.TenantID, e.WebhookID, e.EventID))
		return none, nil
	}
	d.Tries++
	d.Attempts = append(d.Attempts, *a.Attempt)
	d.Attempts = d.Attempts[max(len(d.Attempts)-keptAttempts, 0):]
	next, why := tx.Now().Add(kept), ""
	switch code := a.Attempt.StatusCode; {
	case a.Attempt.delivered():
		d.Status = Delivered
	case code == gone:
		d.Status, why = Failed, "The webhook URL returned 410 Gone."
	case d.Tries > len(pauses):
		d.Status, why = Failed, fmt.Sprintf("A delivery failed %d times.", d.Tries)
	default:
		next = tx.Now().Add(max(pauses[d.Tries-1], a.RetryAfter))
	}
	var change int64
	if d.Status != Pending {
		change = -1
	}
	open, err := count(tx, e.TenantID, e.WebhookID, change)
	if err != nil {
		return none, err
	}

	catchingUp := false
	if why == "" {
		if catchingUp, err = c.release(tx, e.TenantID, e.WebhookID); err != nil {
			return none, err
		}
	}

	recovers := catchingUp && d.Status == Delivered
	if open >= MaxOpen && why == "" && !recovers { // not in Notify, whose command has no room for many webhooks
		why = fmt.Sprintf("%d deliveries are pending.", open)
	}
	if why != "" {
		if err := pause(tx, &c.table, e.TenantID, e.WebhookID, why); err != nil && !fault.Is(err, fault.NotFound) {
			return none, err
		}
	}
	return none, d.save(tx, e.TenantID, next)
}

type redeliverArgs struct {
	tenancy.By
	WebhookID string `json:"webhook_id"`
	EventID   string `json:"event_id"`
}

// evalRedeliver begins a delivery anew, also one of a paused webhook.
func (c *Commands) evalRedeliver(tx storage.Tx, a redeliverArgs) (Delivery, error) {
	if _, err := c.table.Get(tx, a.TenantID, a.WebhookID); err != nil {
		return Delivery{}, err
	}
	d, err := readDelivery(tx, a.TenantID, a.WebhookID, a.EventID)
	if err != nil {
		return Delivery{}, err
	}
	if d.Status != Pending {
		if _, err := count(tx, a.TenantID, a.WebhookID, 1); err != nil {
			return Delivery{}, err
		}
	}
	d.unhold(tx, a.TenantID)
	d.Status, d.Tries = Pending, 0
	if err := d.save(tx, a.TenantID, tx.Now()); err != nil {
		return Delivery{}, err
	}
	if err := d.loadLabels(tx, a.TenantID); err != nil {
		return Delivery{}, err
	}
	return d.Delivery, a.Audit(tx, "webhook.redeliver", "webhook/"+a.WebhookID, map[string]any{"delivery_id": a.EventID})
}
