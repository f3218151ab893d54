package webhook

import (
	"encoding/json"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// DeliveryPrefix returns the prefix of the keys of all of a tenant's deliveries.
func DeliveryPrefix(tenantID string) string { return tenancy.TenantKey(tenantID, "deliveries", "") }

// DeliveryOwner returns the run of a stored delivery, and that run's buyer if the delivery names it.
// Both are empty for a damaged delivery.
func DeliveryOwner(stored []byte) (runID string, buyer tenancy.LocalBuyer) {
	var d storedDelivery
	if json.Unmarshal(stored, &d) != nil {
		return "", buyer
	}
	return d.Data.RunID, d.Buyer
}

// EraseDelivery deletes the delivery under a key, even if it is pending. It must be part of a command.
func EraseDelivery(tx storage.Tx, tenantID, key string) error {
	d, err := jsonkv.Find[storedDelivery](tx, key)
	if err != nil || d == nil {
		return err
	}

	tx.Delete(key)
	tx.Delete(d.due(tenantID))
	d.unhold(tx, tenantID)
	if d.Status == Pending {
		_, err = count(tx, tenantID, d.WebhookID, -1)
	}
	return err
}

// EraseEvents is EraseDelivery for the deliveries of events to all of a tenant's webhooks.
func EraseEvents(tx storage.Tx, tenantID string, eventIDs []string) error {
	if len(eventIDs) == 0 {
		return nil
	}

	table := newTable()
	prefix := table.Key(tenantID, "")
	var keys []string
	err := tx.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		for _, eventID := range eventIDs {
			keys = append(keys, deliveryKey(tenantID, key[len(prefix):], eventID))
		}
		return true
	})

	for i := 0; i < len(keys) && err == nil; i++ {
		err = EraseDelivery(tx, tenantID, keys[i])
	}
	return err
}
