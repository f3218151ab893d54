package leader

import (
	"container/list"
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/storage"
)

// maxWait limits how long a timer is trusted: entries refer to the wall clock, which may be changed.
const maxWait = time.Minute

// queue mirrors the due part of an index in memory, by lane. It reads each key from the store
// once, however long that waits for its turn, and learns of later changes from the watch.
type queue struct {
	// Only passes use these.
	known map[string]*list.Element // of its lane's entries, by key
	lanes map[string]*lane
	turns list.List // of *lane; the one that was served longest ago comes first

	mu      sync.Mutex
	horizon string   // the keys below it are mirrored; "" if the mirror has to be rebuilt
	changes []change // to those keys, since the last load
}

type change struct {
	key    string
	exists bool
}

type lane struct {
	entries list.List // of Entry
	turn    *list.Element
}

func (q *queue) reset() {
	q.observe(nil)
	q.clear()
}

func (q *queue) clear() {
	q.known, q.lanes = map[string]*list.Element{}, map[string]*lane{}
	q.turns.Init()
}

func (q *queue) observe(changes []storage.Change) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if changes == nil || changes[0].RangeEnd != "" {
		q.horizon, q.changes = "", nil
	}
	for _, c := range changes {
		if c.Key < q.horizon {
			q.changes = append(q.changes, change{strings.Clone(c.Key), c.Value != nil})
		}
	}
}

// Due returns up to limit entries of Options.Queue that are due and Ready, one from each lane in
// turn, the oldest first. If admit is set, it is asked before each entry is taken, and false skips
// the rest of that lane. Only a pass may call Due. The task is woken for entries that become due
// later, but not for those that are left over: return a wait of 0, or use Go.
func (t *Task) Due(ctx context.Context, limit int, admit func(Entry) bool) (due []Entry, err error) {
	if err := t.load(ctx); err != nil {
		t.queue.reset()
		return nil, err
	}
	var later []*list.Element // where the lanes go on that have had a turn
	take := func(at *list.Element) {
		for at != nil && !t.Ready(at.Value.(Entry).Key) {
			at = at.Next()
		}
		if at != nil && (admit == nil || admit(at.Value.(Entry))) {
			due, later = append(due, at.Value.(Entry)), append(later, at.Next())
		}
	}
	for turn := t.queue.turns.Front(); turn != nil && len(due) < limit; turn = turn.Next() {
		take(turn.Value.(*lane).entries.Front())
	}
	for i := 0; i < len(later) && len(due) < limit; i++ {
		take(later[i])
	}
	return due, nil
}

// DueFairly is Due for entries that are started by Go: it keeps those that run at a time within atOnce,
// and those of one tenant within perTenant. The second half of atOnce is reserved for tenants that
// have none running, so that even many tenants with slow items don't delay another. If admit is set,
// it is asked last.
func (t *Task) DueFairly(ctx context.Context, atOnce, perTenant int, admit func(Entry) bool) ([]Entry, error) {
	started := t.Started()
	total, tenants := len(started), map[string]int{}
	for _, e := range started {
		tenants[e.TenantID]++
	}
	return t.Due(ctx, atOnce-total, func(e Entry) bool {
		busy := tenants[e.TenantID]
		if busy > 0 && (total >= atOnce/2 || busy >= perTenant) || admit != nil && !admit(e) {
			return false
		}
		total++
		tenants[e.TenantID]++
		return true
	})
}

// Started returns the entries of Options.Queue that were started by Go and have not ended.
func (t *Task) Started() []Entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	entries := make([]Entry, 0, len(t.running))
	for key := range t.running {
		e, _ := t.o.Queue.Parse(key)
		entries = append(entries, e)
	}
	return entries
}

// load brings the mirror up to date. The horizon moves before the snapshot is taken, so a change
// is in the snapshot or is observed; applying it twice is harmless.
func (t *Task) load(ctx context.Context) error {
	q, x, now := &t.queue, t.o.Queue, time.Now()
	horizon := x.Key(now.UnixMilli()) + "0" // '0' follows the slash
	q.mu.Lock()
	from := q.horizon
	if from == "" || from > horizon { // or the clock was set back
		q.clear()
		from, q.changes = x.Prefix, nil
	}
	q.horizon = horizon
	q.mu.Unlock()
	t.wakeAt(now.Add(maxWait))
	err := t.o.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		return r.Scan(storage.Range{From: from, To: storage.PrefixEnd(x.Prefix)}, func(key string, _ []byte) bool {
			if key < horizon {
				t.apply(change{strings.Clone(key), true})
				return true
			}
			e, _ := x.Parse(key)
			if e.MS > now.UnixMilli() {
				t.wakeAt(time.UnixMilli(e.MS))
			}
			return e.MS <= now.UnixMilli() // a malformed key must not hide the next time
		})
	})
	q.mu.Lock()
	changes := q.changes
	q.changes = nil
	q.mu.Unlock()
	for _, c := range changes {
		t.apply(c)
	}
	return err
}

func (t *Task) apply(c change) {
	q := &t.queue
	at := q.known[c.key]
	if c.exists == (at != nil) {
		return
	}
	e, _ := t.o.Queue.Parse(c.key)
	name := e.TenantID
	if t.o.Lane != nil {
		name = t.o.Lane(e)
	}
	l := q.lanes[name]
	if l == nil {
		l = new(lane)
		q.lanes[name], l.turn = l, q.turns.PushBack(l)
	}
	if c.exists {
		q.known[c.key] = l.entries.PushBack(e)
		return
	}
	delete(q.known, c.key)
	l.entries.Remove(at)
	q.turns.MoveToBack(l.turn)
	if l.entries.Len() == 0 {
		delete(q.lanes, name)
		q.turns.Remove(l.turn)
	}
}

// Index is a range of keys that is ordered by time: {Prefix}{time}/{tenant}/{id}.
type Index struct {
	// Prefix ends with a slash.
	Prefix string
	// Seconds says that keys have Unix seconds in 12 digits instead of Unix milliseconds in 13.
	Seconds bool
}

// Entry is a parsed key of an Index.
type Entry struct {
	Key string
	// MS is when the entry is due, in Unix milliseconds.
	MS       int64
	TenantID string
	// ID is the rest of the key. It may contain slashes.
	ID string
}

// Key returns the key for a time in Unix milliseconds, followed by parts. Without parts it is the
// lower bound of that time's keys. Keys sort by time from 1970 to 2286.
func (x Index) Key(ms int64, parts ...string) string {
	width := 13
	if x.Seconds {
		ms, width = ms/1000, 12
	}
	var buffer [20]byte
	digits := strconv.AppendInt(buffer[:0], max(ms, 0), 10)
	b := append(make([]byte, 0, 128), x.Prefix...)
	b = append(append(b, "0000000000000"[:max(width-len(digits), 0)]...), digits...)
	for _, part := range parts {
		b = append(append(b, '/'), part...)
	}
	return string(b)
}

// Parse parses a key of the index. For a malformed key it returns false and an entry with only
// Key set, which is due at once so that its task can remove it.
func (x Index) Parse(key string) (e Entry, ok bool) {
	digits, rest, ok := strings.Cut(strings.TrimPrefix(key, x.Prefix), "/")
	ms, err := strconv.ParseInt(digits, 10, 64)
	if !ok || err != nil {
		return Entry{Key: key}, false
	}
	if x.Seconds {
		ms *= 1000
	}
	tenantID, id, _ := strings.Cut(rest, "/")
	return Entry{Key: key, MS: ms, TenantID: tenantID, ID: id}, true
}
