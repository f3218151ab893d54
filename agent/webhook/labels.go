package webhook

import (
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// Copies of a run's labels for all webhooks may exceed a command, and the run may be deleted before
// its deliveries. So large labels are stored once for an event, in a record that has the form of an
// ended delivery to a webhook with the event's id. In this form, it expires like one.

const (
	// maxCopies limits the copies of an event's labels, in bytes. Up to this size each delivery has
	// its own.
	maxCopies = 64 << 10
	// recheckLabels is how much longer shared labels are kept if a delivery still needs them.
	recheckLabels = 24 * time.Hour
)

// shareLabels returns the data for each of an event's deliveries. If that many copies of the labels
// would be too large, it stores them once and leaves them out.
func shareLabels(tx storage.Tx, tenantID string, n *News, deliveries int) (Data, error) {
	data := n.Data
	raw, err := storage.Encode(data.Labels)
	if err != nil || deliveries*len(raw) <= maxCopies {
		return data, err
	}
	shared := &storedDelivery{Delivery: Delivery{ID: n.EventID, WebhookID: n.EventID, Timestamp: n.Time, Data: data}}
	shared.Buyer = n.Buyer
	data.Labels = map[string]string{}
	return data, shared.save(tx, tenantID, tx.Now().Add(kept+time.Hour))
}

// loadLabels fills in the shared labels of d's event, if it has any.
func (d *Delivery) loadLabels(r storage.Reader, tenantID string) error {
	if len(d.Data.Labels) > 0 {
		return nil
	}
	shared, err := readDelivery(r, tenantID, d.ID, d.ID)
	if err == nil {
		d.Data.Labels = shared.Data.Labels
	} else if !fault.Is(err, fault.NotFound) {
		return err
	}
	return nil
}

// labelsInUse reports whether d holds the shared labels of an event that still has a delivery.
func (c *Commands) labelsInUse(r storage.Reader, tenantID string, d *storedDelivery) (used bool, err error) {
	if d.WebhookID != d.ID {
		return false, nil
	}
	prefix := c.table.Key(tenantID, "")
	err = r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		raw, err := r.Get(deliveryKey(tenantID, key[len(prefix):], d.ID))
		used = raw != nil || err != nil
		return !used
	})
	return used, err
}
