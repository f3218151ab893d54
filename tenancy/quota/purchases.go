package quota

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// The cluster's purchases are summed by day and seller, so that a report needn't read every tenant's
// usage records. Older usage records are in no sum, so SumPurchases adds the tenants in the order
// of their ids. A booking changes the sums only if its tenant has been added.
const (
	purchaseKeys = "usage-bought/"
	// summedKey has the id of the last tenant that has been added.
	summedKey = "usage-bought-through"
	// allSummed sorts after every id.
	allSummed = "~"
)

// SumPurchases stops after this many tenants or purchases, because all writes wait for it.
const maxSummed = 500

// eachPurchase visits what a tenant has bought from peers, in nano-dollars, from the day of from to that of to.
func eachPurchase(
	r storage.Reader, tenantID string, from, to time.Time, visit func(day, seller string, cost int64),
) error {
	prefix := tenancy.TenantKey(tenantID, "usage", "day", "")
	return r.Scan(rows(tenantID, from.UTC(), windowAt("day", to).end), func(key string, value []byte) bool {
		key, bought := strings.CutSuffix(key[len(prefix):], "/"+BoughtRun)
		if !bought {
			return true
		}

		if seller, ok := strings.CutPrefix(nameOf(path.Base(key)), PeerModels); ok {
			day, _, _ := strings.Cut(key, "/")
			t, _ := parseTally(value) // usage reports name a damaged row
			visit(day, seller, t.cost)
		}
		return true
	})
}

// Owed returns what a tenant has bought from organisations other than own, in nano-dollars, from the day
// of from to that of to.
func Owed(r storage.Reader, tenantID, own string, from, to time.Time) (sum int64, err error) {
	err = eachPurchase(r, tenantID, from, to, func(_, seller string, cost int64) {
		if seller != own {
			sum = add(sum, cost)
		}
	})
	return sum, err
}

// OwedByAll is Owed for the whole cluster.
func OwedByAll(r storage.Reader, own string, from, to time.Time) (sum int64, err error) {
	days := storage.Range{
		From: purchaseKeys + from.UTC().Format(day),
		To:   purchaseKeys + windowAt("day", to).end.Format(day),
	}
	err = r.Scan(days, func(key string, value []byte) bool {
		var cost int64
		if nameOf(path.Base(key)) != own && parseNumbers(value, &cost) == nil {
			sum = add(sum, cost)
		}
		return true
	})
	if err != nil {
		return 0, err
	}

	unsummed, err := unsummedTenants(r)
	if err != nil {
		return 0, err
	}
	for _, tenantID := range unsummed {
		owed, err := Owed(r, tenantID, own, from, to)
		if err != nil {
			return 0, err
		}
		sum = add(sum, owed)
	}
	return sum, nil
}

// PurchasesSummed reports whether SumPurchases has added all tenants.
func PurchasesSummed(r storage.Reader) (bool, error) {
	last, err := r.Get(summedKey)
	return string(last) == allSummed, err
}

func unsummedTenants(r storage.Reader) ([]string, error) {
	last, err := r.Get(summedKey)
	if err != nil || string(last) == allSummed {
		return nil, err
	}

	tenantIDs, err := tenancy.TenantIDs(r)
	return slices.DeleteFunc(tenantIDs, func(tenantID string) bool { return tenantID <= string(last) }), err
}

// SumPurchases adds the next tenants' purchases since the day of from to the cluster's sums.
func SumPurchases(tx storage.Tx, from time.Time) error {
	tenantIDs, err := unsummedTenants(tx)
	if err != nil {
		return err
	}

	type purchase struct {
		key  string
		cost int64
	}
	var found []purchase
	last := allSummed
	for i, tenantID := range tenantIDs {
		// A clock may have been ahead when a purchase was booked.
		err := eachPurchase(tx, tenantID, from, tx.Now().AddDate(1, 0, 0), func(day, seller string, cost int64) {
			found = append(found, purchase{purchaseKey(day, seller), cost})
		})
		if err != nil {
			return err
		}

		if i+1 >= maxSummed || len(found) >= maxSummed {
			last = tenantID
			break
		}
	}

	for _, p := range found {
		addPurchase(tx, p.key, p.cost)
	}
	tx.Set(summedKey, []byte(last))
	return nil
}

// notePurchase changes the cluster's sums after the cost in u's row has changed.
func notePurchase(tx storage.Tx, tenantID string, at time.Time, u *Usage, change int64) error {
	seller, fromPeer := strings.CutPrefix(u.Model, PeerModels)
	if u.Operation != BoughtRun || !fromPeer || change == 0 {
		return nil
	}

	last, err := tx.Get(summedKey)
	if err == nil && tenantID <= string(last) {
		addPurchase(tx, purchaseKey(at.UTC().Format(day), seller), change)
	}
	return err
}

func purchaseKey(day, seller string) string {
	return string(appendName([]byte(purchaseKeys+day+"/"), seller))
}

// addPurchase changes one sum. A damaged one starts again at zero, and stops no booking.
func addPurchase(tx storage.Tx, key string, change int64) {
	var sum int64
	_, _ = readNumbers(tx, key, &sum)
	if change > 0 {
		writeNumbers(tx, key, add(sum, change))
	} else {
		writeNumbers(tx, key, max(sum+change, 0))
	}
}
