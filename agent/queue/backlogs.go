package queue

import (
	"container/list"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/storage"
)

// Backlogs estimates how long a new item would wait for a worker. It follows the turns in this
// node's copy of the store, so it knows when each item has entered the queue, however old its run is.
// Items from before the node's start and requeued ones are unknown to it. It is safe for concurrent
// use.
type Backlogs struct {
	stop func()
	// account returns the account against which the items of a party count.
	account func(party string) string

	mu      sync.Mutex
	tenants map[string]map[accountLine]*waitingItems
}

// accountLine identifies the items of one account of a tenant in one line.
type accountLine struct {
	account, region string
	rank            Priority
}

// waitingItems are the items of an accountLine. There is at least one.
type waitingItems struct {
	byAge   list.List                // of waitingItem, oldest first
	byTurn  map[string]*list.Element // by the key of the turn
	byParty map[string]int
	served  int  // items that have left the queue
	full    bool // see Outlook.Full
}

type waitingItem struct {
	since        time.Time
	servedBefore int // waitingItems.served at that time
}

// Outlook describes the backlog ahead of a new item. It is zero if there is none.
type Outlook struct {
	// Waited is how long the oldest item has waited. Expected is how long the new one would wait.
	Waited, Expected time.Duration
	// Full says that an item was added as refused since the backlog was last empty.
	Full bool
}

// NewBacklogs returns Backlogs for a queue outside the store, whose owner calls Add and Remove. The items
// of parties with the same account count against each other.
func NewBacklogs(account func(party string) string) *Backlogs {
	return &Backlogs{account: account, tenants: map[string]map[accountLine]*waitingItems{}}
}

// WatchBacklogs returns Backlogs that follow the store until Close.
func WatchBacklogs(s storage.Store, account func(party string) string) *Backlogs {
	b := NewBacklogs(account)
	b.stop = s.Watch(turnKeys, b)
	return b
}

// Close stops following the store.
func (b *Backlogs) Close() { b.stop() }

// Applied implements storage.Watcher.
func (b *Backlogs) Applied(_ uint64, changes []storage.Change) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, c := range changes {
		switch {
		case c.RangeEnd != "":
			b.removeRange(c.Key, c.RangeEnd)
		case c.Value == nil:
			b.remove(b.locate(c.Key), true)
		default:
			b.add(b.locate(strings.Clone(c.Key)))
		}
	}
}

// Jumped implements storage.Watcher.
func (b *Backlogs) Jumped(uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	clear(b.tenants)
}

// Add records that an item waits, unless it does already. refused says that its server had no room for it.
func (b *Backlogs) Add(it Item, refused bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	w := b.add(b.spotOf(&it))
	w.full = w.full || refused
}

// Remove records that an item no longer waits. served says that its work has begun.
func (b *Backlogs) Remove(it Item, served bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.remove(b.spotOf(&it), served)
}

// spot is where an item waits. key identifies the item there.
type spot struct {
	tenantID, party, key string
	line                 accountLine
}

func (b *Backlogs) spotOf(it *Item) spot {
	line := accountLine{account: b.account(it.Party), region: it.region(), rank: it.Priority}
	return spot{tenantID: it.TenantID, party: it.Party, key: it.RunID, line: line}
}

// locate parses the key of a turn. The tenant is "" if the key is corrupt.
func (b *Backlogs) locate(turnKey string) spot {
	part := strings.Split(strings.TrimPrefix(turnKey, turnKeys), "/")
	if len(part) != 7 {
		return spot{key: turnKey}
	}

	rank, _ := strconv.Atoi(part[1])
	line := accountLine{account: b.account(part[6]), region: part[0], rank: Priority(rank)}
	return spot{tenantID: part[2], party: part[6], key: turnKey, line: line}
}

func (b *Backlogs) add(at spot) *waitingItems {
	if b.tenants[at.tenantID] == nil {
		b.tenants[at.tenantID] = map[accountLine]*waitingItems{}
	}

	w := b.tenants[at.tenantID][at.line]
	if w == nil {
		w = &waitingItems{byTurn: map[string]*list.Element{}, byParty: map[string]int{}}
		b.tenants[at.tenantID][at.line] = w
	}

	if w.byTurn[at.key] == nil { // otherwise the item has only changed its place
		w.byTurn[at.key] = w.byAge.PushBack(waitingItem{since: time.Now(), servedBefore: w.served})
		w.byParty[at.party]++
	}
	return w
}

func (b *Backlogs) remove(at spot, served bool) {
	w := b.tenants[at.tenantID][at.line]
	if w == nil {
		return
	}

	if served {
		w.served++
	}
	if w.byTurn[at.key] == nil {
		return
	}

	w.byAge.Remove(w.byTurn[at.key])
	delete(w.byTurn, at.key)
	w.byParty[at.party]--

	if w.byParty[at.party] == 0 {
		delete(w.byParty, at.party)
	}
	if len(w.byTurn) == 0 {
		delete(b.tenants[at.tenantID], at.line)
	}
	if len(b.tenants[at.tenantID]) == 0 {
		delete(b.tenants, at.tenantID)
	}
}

func (b *Backlogs) removeRange(from, to string) {
	for _, lines := range b.tenants {
		for _, w := range lines {
			for turnKey := range w.byTurn {
				if from <= turnKey && turnKey < to {
					b.remove(b.locate(turnKey), true)
				}
			}
		}
	}
}

// Outlook returns what awaits a new item: the items of its account and region, at its priority or above.
func (b *Backlogs) Outlook(it Item) (o Outlook) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for rank := High; rank <= it.Priority; rank++ {
		w := b.tenants[it.TenantID][accountLine{account: b.account(it.Party), region: it.region(), rank: rank}]
		if w == nil {
			continue
		}

		ahead := len(w.byTurn)
		if rank == it.Priority { // parties take turns
			ahead = min(ahead, len(w.byParty)*(w.byParty[it.Party]+1))
		}

		oldest := w.byAge.Front().Value.(waitingItem)
		waited := time.Since(oldest.since)
		o.Full = o.Full || w.full
		o.Waited = max(o.Waited, waited)
		o.Expected += timeToServe(ahead, w.served-oldest.servedBefore, waited)
	}
	return o
}

// timeToServe returns how long items take to leave a queue that has served so many in a period.
func timeToServe(items, served int, period time.Duration) time.Duration {
	if served == 0 { // the rate is unknown, and many workers may be about to become free
		served = min(items, DefaultWorkers)
	}
	return period / time.Duration(served) * time.Duration(items)
}
