// Package feed remembers which runs receivers outside of the cluster have yet to be told of: a collector of traces, a database.
//
// The command that ends a run, or has it wait, also stores one small entry for every receiver, so none is lost, whoever dies. The leader delivers
// them in batches and deletes what has arrived. An entry is its own position: there is no order between runs to agree on, and a cluster without
// receivers stores nothing. Whoever leads next begins with what is left, so a receiver may be told twice and has to recognise it.
package feed

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// Store keys of the feed. An entry's key says everything about it.
//
//	feed-receivers                                      who is told
//	feed-count/{receiver}                               how many entries there are
//	feed/{receiver}/{Unix ms}/{tenant}/{run}/{sequence} the journal of a run is to be delivered up to an event, from that time on
const (
	receiversKey = "feed-receivers"
	countKeys    = "feed-count/"
	entryKeys    = "feed/"
)

// ShortWait is how long a run may wait for calls before receivers are told what it has done so far. They are told a little later, so that clocks which
// differ a little agree on which waits were short.
const (
	ShortWait = time.Minute
	margin    = 5 * time.Second
)

// registered is a receiver as the store knows it.
type registered struct {
	Name string `json:"name"`
	// Holds says that runs aren't deleted before the receiver has them, for a limited time.
	Holds bool `json:"holds,omitempty"`
	Settings
}

func named(name string) func(registered) bool {
	return func(o registered) bool { return o.Name == name }
}

// WholeJournal is the Sequence of an entry that stands for all events of its run.
const WholeJournal = math.MaxUint64

// Entry says that the journal of a run is to be delivered up to an event.
type Entry struct {
	TenantID, RunID string
	Sequence        uint64
	// Due is when the entry may be delivered.
	Due time.Time
	key string
}

func entryPrefix(receiver string) string { return entryKeys + receiver + "/" }

func index(receiver string) leader.Index { return leader.Index{Prefix: entryPrefix(receiver)} }

func parseEntry(receiver, key string) (Entry, error) {
	e, _ := index(receiver).Parse(key)
	runID, number, _ := strings.Cut(e.ID, "/")
	sequence, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return Entry{}, fmt.Errorf("feed: corrupt entry %q: %w", key, err)
	}
	return Entry{TenantID: e.TenantID, RunID: runID, Sequence: sequence, Due: time.UnixMilli(e.MS), key: key}, nil
}

func readReceivers(r storage.Reader) (list []registered, err error) {
	_, err = jsonkv.Get(r, receiversKey, &list)
	return list, err
}

// readReceiver returns the zero value for a receiver that isn't registered.
func readReceiver(r storage.Reader, name string) (registered, error) {
	list, err := readReceivers(r)
	if i := slices.IndexFunc(list, named(name)); i >= 0 {
		return list[i], err
	}
	return registered{}, err
}

// HasReceiver reports whether the cluster tells a receiver of its runs.
func HasReceiver(r storage.Reader, name string) (bool, error) {
	receiver, err := readReceiver(r, name)
	return receiver.Name != "", err
}

func saveReceivers(tx storage.Tx, list []registered) error {
	if len(list) == 0 {
		tx.Delete(receiversKey)
		return nil
	}
	return jsonkv.SetVerbatim(tx, receiversKey, list)
}

// Note has all receivers told of a run's journal up to an event, with which the run ended or began to wait. It belongs to the command that appends
// the event.
func Note(tx storage.Tx, tenantID, runID string, sequence uint64, ended bool) error {
	list, err := readReceivers(tx)
	if err != nil {
		return err
	}
	due := tx.Now()
	if !ended {
		due = due.Add(ShortWait + margin)
	}
	for i := range list {
		if err := list[i].add(tx, Entry{TenantID: tenantID, RunID: runID, Sequence: sequence, Due: due}, ended); err != nil {
			return err
		}
	}
	return nil
}

// NoteCharge has an archive copy an ended run again, because the run's charge has changed.
func NoteCharge(tx storage.Tx, tenantID, runID string) error {
	list, err := readReceivers(tx)
	for i := 0; i < len(list) && err == nil; i++ {
		if list[i].Backfill || list[i].Content {
			err = list[i].addAgain(tx, tenantID, runID)
		}
	}
	return err
}

func (o *registered) keyOf(e Entry) string {
	return index(o.Name).Key(e.Due.UnixMilli(), e.TenantID, e.RunID, strconv.FormatUint(e.Sequence, 10))
}

// add stores an entry. Under a backfill, an ended run is kept until the entry is delivered.
func (o *registered) add(tx storage.Tx, e Entry, ended bool) error {
	key := o.keyOf(e)
	tx.Set(key, nil)
	if o.Backfill && ended {
		tx.Set(pendingKey(e.TenantID, e.RunID), []byte(key))
	}
	return count(tx, o.Name, 1)
}

// addAgain stores a further entry for a run, under a key that no entry in flight has.
func (o *registered) addAgain(tx storage.Tx, tenantID, runID string) error {
	e := Entry{TenantID: tenantID, RunID: runID, Sequence: WholeJournal, Due: tx.Now()}
	for {
		taken, err := tx.Get(o.keyOf(e))
		if err != nil {
			return err
		}
		if taken == nil {
			return o.add(tx, e, true)
		}
		e.Due = e.Due.Add(time.Millisecond)
	}
}

// Count returns how many entries a receiver has yet to get.
func Count(r storage.Reader, receiver string) (n int64, err error) {
	raw, err := r.Get(countKeys + receiver)
	if err != nil || raw == nil {
		return 0, err
	}
	return strconv.ParseInt(string(raw), 10, 64)
}

func count(tx storage.Tx, receiver string, by int64) error {
	n, err := Count(tx, receiver)
	if err == nil {
		tx.Set(countKeys+receiver, strconv.AppendInt(nil, max(n+by, 0), 10))
	}
	return err
}

// Oldest returns when the oldest entry of a receiver was due; the zero time means that there is none.
func Oldest(r storage.Reader, receiver string) (due time.Time, err error) {
	err = r.Scan(storage.Prefix(entryPrefix(receiver)), func(key string, _ []byte) bool {
		var e Entry
		if e, err = parseEntry(receiver, key); err == nil {
			due = e.Due
		}
		return false
	})
	return due, err
}

// Held returns the time from which on ended runs aren't deleted yet, because a receiver waits for them; the zero time means that none does.
func Held(r storage.Reader) (from time.Time, err error) {
	list, err := readReceivers(r)
	for i := range list {
		if !list[i].Holds || list[i].Backfill { // a Backfill decides for each run
			continue
		}
		due, err := Oldest(r, list[i].Name)
		if err != nil {
			return from, err
		}
		if !due.IsZero() && (from.IsZero() || due.Before(from)) {
			from = due
		}
	}
	return from, err
}

// Commands are the commands that change the feed.
type Commands struct {
	open  storage.Call[openArgs, struct{}]
	close storage.Call[closeArgs, struct{}]
	done  storage.Call[doneArgs, struct{}]

	configure storage.Call[configureArgs, struct{}]
	restart   storage.Call[int64, struct{}]
	copied    storage.Call[copiedArgs, struct{}]
	resolve   storage.Call[resolveArgs, resolved]
	missing   storage.Call[missingArgs, struct{}]
	dismiss   storage.Call[tenancy.By, bool]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	c := new(Commands)
	c.open = storage.Define(reg, "feed.open", evalOpen)
	c.close = storage.Define(reg, "feed.close", evalClose)
	c.done = storage.Define(reg, "feed.done", evalDone)
	c.configure = storage.Define(reg, "feed.configure", evalConfigure)
	c.restart = storage.Define(reg, "feed.restart", evalRestart)
	c.copied = storage.Define(reg, "feed.copied", evalCopied)
	c.resolve = storage.Define(reg, "feed.resolve", evalResolve)
	c.missing = storage.Define(reg, "feed.missing", evalMissing)
	c.dismiss = storage.Define(reg, "feed.dismiss", evalDismiss)

	tenancy.Platform.Declare(reg, receiversKey, countKeys+"{receiver}", backfillKey, gapKey)
	tenancy.Derived.Declare(reg, pendingKeys+"{tenant}/{run}", refusedKeys+"{tenant}/{run}")
	tenancy.Derived.Declare(reg, deletedKeys+"{tenant}/last", missingKeys+"{tenant}/{run}")
	tenancy.Transient.Declare(reg, entryKeys+"{receiver}/{ms}/{tenant}/{run}/{sequence}")
	return c
}

type openArgs struct {
	Name  string `json:"name"`
	Holds bool   `json:"holds,omitempty"`
}

func evalOpen(tx storage.Tx, a openArgs) (none struct{}, err error) {
	list, err := readReceivers(tx)
	same := func(o registered) bool { return o.Name == a.Name && o.Holds == a.Holds }
	if err != nil || slices.ContainsFunc(list, same) {
		return none, err
	}

	list = slices.DeleteFunc(list, named(a.Name))
	return none, saveReceivers(tx, append(list, registered{Name: a.Name, Holds: a.Holds}))
}

// refuseBackfill returns an error if a receiver has a backfill, whose entries only evalCopied may delete.
// A former leader may not know of the backfill.
func refuseBackfill(r storage.Reader, name string) error {
	receiver, err := readReceiver(r, name)
	if receiver.Backfill {
		return fault.New(fault.Conflict, "The receiver %s has a backfill.", name)
	}
	return err
}

type closeArgs struct {
	Name string `json:"name"`
}

// evalClose forgets a receiver and everything that it was to be told.
func evalClose(tx storage.Tx, a closeArgs) (none struct{}, err error) {
	if err := refuseBackfill(tx, a.Name); err != nil {
		return none, err
	}
	list, err := readReceivers(tx)
	if err != nil {
		return none, err
	}
	tx.DeleteRange(storage.Prefix(entryPrefix(a.Name)))
	tx.Delete(countKeys + a.Name)
	return none, saveReceivers(tx, slices.DeleteFunc(list, named(a.Name)))
}

type doneArgs struct {
	Name string `json:"name"`
	// Keys are those of entries, in order.
	Keys []string `json:"keys"`
}

func evalDone(tx storage.Tx, a doneArgs) (none struct{}, err error) {
	if err := refuseBackfill(tx, a.Name); err != nil {
		return none, err
	}
	return none, deleteEntries(tx, a.Name, a.Keys)
}

// deleteEntries deletes entries. If no others lie between them, they go as one range: the engine keeps a marker for everything deleted, and many of
// them would slow the search for the oldest entry.
func deleteEntries(tx storage.Tx, receiver string, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	var there []string
	alone := true
	span := storage.Range{From: keys[0], To: keys[len(keys)-1] + "\x00"}
	err := tx.Scan(span, func(key string, _ []byte) bool {
		if _, found := slices.BinarySearch(keys, key); found {
			there = append(there, strings.Clone(key))
		} else {
			alone = false
		}
		return len(there) < len(keys)
	})
	if err != nil || len(there) == 0 {
		return err
	}
	if alone {
		tx.DeleteRange(span)
	} else {
		for _, key := range there {
			tx.Delete(key)
		}
	}
	return count(tx, receiver, -int64(len(there)))
}
