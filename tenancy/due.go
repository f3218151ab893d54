package tenancy

import (
	"errors"
	"fmt"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// DueItem is an entry of the due index whose time has come.
type DueItem struct {
	TenantID, What string
}

// dueAgain is when an entry is due again whose record could not be read or ended.
const dueAgain = time.Hour

// ExpireDue removes at most limit entries of one kind that are due from the index, oldest first, and calls end for each. It returns
// how many there were. If end fails for an entry, its writes are undone, the entry is due again an hour later, and the others are
// not affected; the error then names what failed, and the command must not be abandoned for it.
func ExpireDue(tx storage.Tx, kind string, limit int, end func(DueItem) error) (int, error) {
	var due []string
	x := dueIndex(kind)
	err := tx.Scan(storage.Range{From: x.Prefix, To: x.Key(tx.Now().Add(time.Second).UnixMilli())}, func(key string, _ []byte) bool {
		due = append(due, key)
		return len(due) < limit
	})
	if err != nil {
		return 0, fmt.Errorf("tenancy: failed to scan the expiry index: %w", err)
	}
	var failed []error
	for _, key := range due {
		tx.Delete(key)
		e, _ := x.Parse(key)
		tenantID, what := e.TenantID, e.ID
		if what == "" {
			failed = append(failed, fmt.Errorf("tenancy: removed invalid entry %q from the expiry index", key))
			continue
		}
		if err := storage.Attempt(tx, func() error { return end(DueItem{tenantID, what}) }); err != nil {
			tx.Set(DueKey(kind, tx.Now().Add(dueAgain), tenantID, what), nil)
			failed = append(failed, fmt.Errorf("tenancy: failed to expire %s record %s of tenant %s: %w", kind, what, tenantID, err))
		}
	}
	return len(due), errors.Join(failed...)
}

// DueIndexes returns the indexes of the keys that DueKey returns, one for each kind.
func DueIndexes() (all []leader.Index) {
	for _, kind := range dueKinds {
		all = append(all, dueIndex(kind))
	}
	return all
}

// dueKinds lists the kinds of due entries, of this package and of others.
var dueKinds = [...]string{dueIdempotency, dueSecret, DueReservation, DueFile, DueSession, DueResponse, DueBudgetCounter, DueRunRemains}

// DueRunRemains is the kind of due entry for what package retention keeps of deleted runs.
const DueRunRemains = "run-remains"

// DueBudgetCounter is the kind of due entry for the counters of package budget.
const DueBudgetCounter = "budget-counter"

// DueReservation is the kind of due entry for the reservations of package quota.
const DueReservation = "reservation"

// DueFile is the kind of due entry for the files of package file, which belongs to Stack A.
const DueFile = "file"

// DueSession is the kind of due entry for the console sessions of package session.
const DueSession = "session"

// DueResponse is the kind of due entry for the responses of package responsestore.
const DueResponse = "response"

// NextDue returns the time of the first due entry of any kind; ok is false if there is none.
func NextDue(r storage.Reader) (first time.Time, ok bool, err error) {
	for _, x := range DueIndexes() {
		err := r.Scan(storage.Prefix(x.Prefix), func(key string, _ []byte) bool {
			e, is := x.Parse(key)
			if t := time.UnixMilli(e.MS).UTC(); is && (!ok || t.Before(first)) {
				first, ok = t, true
			}
			return !is
		})
		if err != nil {
			return first, ok, fmt.Errorf("tenancy: failed to scan the expiry index: %w", err)
		}
	}
	return first, ok, nil
}

// Sweep removes this package's expired records: idempotency records and replaced secrets, at most limit of each. It returns the
// larger of the two counts. It runs within package sweep's command, and its errors are those of ExpireDue.
func Sweep(tx storage.Tx, limit int) (int, error) {
	records, failed := sweepIdempotency(tx, limit)
	secrets, err := sweepSecrets(tx, limit)
	return max(records, secrets), errors.Join(failed, err)
}
