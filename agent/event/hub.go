package event

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// Default values of Options.
const (
	DefaultWindow = 64 << 10
	DefaultMemory = 64 << 20
)

// Options configures a Hub. Store is required; the other fields have defaults.
type Options struct {
	Store storage.Store
	// Organization is ours, as others are told whose limit has ended their run.
	Organization string
	// Heartbeat is how long Cursor.Next waits for an event before it returns a heartbeat; 0 means forever.
	Heartbeat time.Duration
	// Window is how many bytes of frames are buffered for each followed run. Readers that lag further behind read the store.
	Window int
	// Memory is the total size of all windows and streamed answers, in bytes, above which each window keeps only the newest frames.
	Memory int64
	// Now is the clock that timestamps deltas; nil means time.Now.
	Now func() time.Time
}

// Hub lets any number of readers follow runs. It has no goroutine of its own: the store's applier feeds it, and readers block in
// Cursor.Next. It is safe for concurrent use.
//
// Lock order: Hub.mu, then topic.mu.
type Hub struct {
	store        storage.Store
	heartbeat    time.Duration
	organization string
	window       int
	memory       int64
	now          func() time.Time
	stop         func()
	closed       chan struct{}
	held         atomic.Int64 // total size of all windows and answers in bytes
	followers    atomic.Int64

	mu     sync.RWMutex
	topics map[string]*topic          // by journal prefix: the followed and the recent runs
	recent []*topic                   // the most recently created runs, oldest first
	stops  map[string][]chan struct{} // by journal prefix; see WatchStops
}

// Whoever creates a run usually follows its events a moment later. The newest runs are therefore buffered from their first event
// on, whether or not anybody follows them, so that such a reader doesn't need to scan the store. Their frames are built when
// the first reader comes.
const (
	recentTopics = 512
	recentWindow = 16 << 10 // window in bytes of a run that nobody follows
)

// New returns a Hub that watches o.Store until Close is called.
func New(o Options) *Hub {
	if o.Window <= 0 {
		o.Window = DefaultWindow
	}
	if o.Memory <= 0 {
		o.Memory = DefaultMemory
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	h := &Hub{
		store: o.Store, organization: o.Organization, heartbeat: o.Heartbeat, window: o.Window, memory: o.Memory, now: o.Now,
		closed: make(chan struct{}), topics: make(map[string]*topic), stops: make(map[string][]chan struct{}),
	}
	h.stop = o.Store.Watch("tenant/", (*feed)(h))
	return h
}

// Close stops the watch; every blocked Next returns storage.ErrClosed. It must be called only once.
func (h *Hub) Close() {
	h.stop()
	close(h.closed)
}

// Followers returns the number of open cursors.
func (h *Hub) Followers() int { return int(h.followers.Load()) }

// feed is the Hub's storage.Watcher.
type feed Hub

var _ storage.Watcher = (*feed)(nil)

// Applied implements storage.Watcher.
func (f *feed) Applied(_ uint64, changes []storage.Change) {
	h := (*Hub)(f)
	h.mu.Lock()
	defer h.mu.Unlock()
	var woken *topic
	for i := range changes {
		if changes[i].RangeEnd != "" {
			h.removed(&changes[i])
			continue
		}
		journal, sequence, ok := splitKey(changes[i].Key)
		if !ok {
			continue
		}
		t, r := h.topics[journal], record{sequence, changes[i].Value}
		if h.stops[journal] != nil && r.mayStop() {
			h.signalStop(journal)
		}
		switch {
		case changes[i].Value == nil:
			if t != nil {
				t.invalidate(h)
			}
			continue
		case t == nil && sequence == 1: // run.created is never in a pack
			t = h.addRecent(journal)
		case t == nil:
			continue
		}
		if t.readers == 0 {
			t.keep(h, r)
			continue
		}
		t.addRecord(h, r)
		if woken != nil && woken != t { // keys are sorted, so a journal's events are adjacent
			woken.notify()
		}
		woken = t
	}
	if woken != nil {
		woken.notify()
	}
}

// Jumped implements storage.Watcher. Every window may have missed events, so readers go back to the store.
func (f *feed) Jumped(uint64) {
	h := (*Hub)(f)
	h.mu.Lock()
	defer h.mu.Unlock()
	for len(h.recent) > 0 {
		h.retireOldest()
	}
	for _, t := range h.topics {
		t.invalidate(h)
	}
	for journal := range h.stops {
		h.signalStop(journal)
	}
}

// removed handles the removal of a range of keys by retention. The caller holds h.mu.
func (h *Hub) removed(c *storage.Change) {
	for _, t := range h.topics {
		if end := storage.PrefixEnd(t.journal); t.journal < c.RangeEnd && c.Key < end {
			t.mu.Lock()
			t.erased = t.erased || c.Key <= t.journal && end <= c.RangeEnd
			if t.erased {
				t.answers.dropAll(h)
			}
			t.mu.Unlock()
			t.invalidate(h)
		}
	}
}

// addRecent creates the topic of a run that has just been created, or begins an answer. The caller holds h.mu.
func (h *Hub) addRecent(journal string) *topic {
	if len(h.recent) >= recentTopics {
		h.retireOldest()
	}
	journal = strings.Clone(journal) // the key may share memory with something larger
	t := &topic{journal: journal, recent: true}
	h.topics[journal] = t
	h.recent = append(h.recent, t)
	return t
}

// retireOldest removes the oldest topic from the recent ones, and deletes it unless somebody follows it. The caller holds h.mu.
func (h *Hub) retireOldest() {
	t := h.recent[0]
	h.recent[0] = nil
	h.recent = h.recent[1:]
	t.takeUnread(h)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.recent = false; t.readers == 0 {
		delete(h.topics, t.journal)
		t.drop(h)
		t.answers.dropAll(h)
	}
}

// deltaPause returns how long a reader collects further deltas after it has received some. Each
// batch costs a write to a client, so the pause grows with the number of readers.
func (h *Hub) deltaPause() time.Duration {
	const perReader, least, most = 50 * time.Microsecond, time.Millisecond, 50 * time.Millisecond
	return min(max(time.Duration(h.followers.Load())*perReader, least), most)
}

// subscribe ensures that the hub sees every event of a journal from now on.
func (h *Hub) subscribe(journal string) *topic {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := h.topics[journal]
	if t == nil {
		t = &topic{journal: journal}
		h.topics[journal] = t
	}
	t.mu.Lock()
	t.readers++
	t.mu.Unlock()
	for _, r := range t.takeUnread(h) {
		t.addRecord(h, r)
	}
	h.followers.Add(1)
	return t
}

func (h *Hub) unsubscribe(t *topic) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.followers.Add(-1)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.readers--
	if t.readers > 0 {
		return
	}

	t.answers.dropBefore(h, t.head)
	if !t.recent {
		delete(h.topics, t.journal)
		t.drop(h)
		t.answers.dropAll(h)
	}
}

// Follow returns a cursor over the events of a run whose sequence is greater than after. It returns fault.NotFound if the run
// doesn't exist or belongs to another tenant. The caller must close the cursor.
func (h *Hub) Follow(ctx context.Context, r storage.Read, tenantID, runID string, after uint64) (*Cursor, error) {
	return h.follow(ctx, r, &Cursor{hub: h, tenantID: tenantID, runID: runID, last: after})
}

// FollowForPeer is like Follow, for the organisation that the run comes from: of our quotas it learns only what ErrorForPeer says.
func (h *Hub) FollowForPeer(ctx context.Context, r storage.Read, tenantID, runID string, after uint64) (*Cursor, error) {
	return h.follow(ctx, r, &Cursor{hub: h, tenantID: tenantID, runID: runID, last: after, forPeer: true})
}

func (h *Hub) follow(ctx context.Context, r storage.Read, c *Cursor) (*Cursor, error) {
	if !id.Valid(c.tenantID) || !id.Valid(c.runID) {
		return nil, errNoRun()
	}
	c.topic = h.subscribe(JournalPrefix(c.tenantID, c.runID))
	err := storage.Find(ctx, h.store, r, func(s storage.Snapshot) error {
		end, sure := c.topic.currentTip()
		if !sure {
			var err error
			if end, err = readTip(s, c.topic.journal); err != nil {
				return err
			}
			if end.head == 0 {
				return errNoRun()
			}
			c.topic.observe(h, end)
		}
		c.ended = end.final && c.last >= end.head
		return nil
	})
	if err != nil {
		c.Close()
		return nil, err
	}
	c.topic.mu.Lock()
	c.skipEarlierAnswers(c.topic)
	c.topic.mu.Unlock()
	return c, nil
}

func errNoRun() error { return fault.New(fault.NotFound, "There is no such run.") }
