package event

import (
	"bytes"
	"sort"
	"sync"

	"github.com/nexixai/agentos/storage"
)

// topic buffers the frames of the newest events of one run, in order. They form a byte stream that grows at the end and is truncated at the
// beginning. Bytes already written never change, so readers can share them.
type topic struct {
	journal string
	// unread are the newest records, while the topic has no readers. Both fields are guarded by Hub.mu.
	unread      []record
	unreadBytes int

	mu      sync.Mutex
	readers int    // writes also require Hub.mu
	recent  bool   // is in Hub.recent; writes also require Hub.mu
	base    uint64 // offset of buf[0] in the stream
	buf     []byte
	marks   []mark // one for each event in buf
	head    uint64 // newest sequence seen by the topic
	final   bool   // head is the final event
	jumps   uint64 // how often the store was replaced or events were removed, which invalidates the window
	synced  uint64 // value of jumps as of which the store has been read again
	erased  bool   // the whole journal was removed: who follows it may read on, but the run is gone
	wakeup  signal // for any change
	urgent  signal // for any change but a delta
	stopped signal // for an event that ends the run or makes it wait, and for a jump
	stop    uint64 // the newest such event
	answers answers
}

// tip describes the end of a journal.
type tip struct {
	head  uint64 // newest sequence; 0 if the journal is empty
	final bool   // head is the final event
}

// tip returns the end of the journal as far as the topic knows it. The caller holds t.mu.
func (t *topic) tip() tip { return tip{head: t.head, final: t.final} }

// mark gives the stream offset at which an event's frame begins.
type mark struct{ sequence, at uint64 }

func (t *topic) end() uint64 { return t.base + uint64(len(t.buf)) }

// drop drops the window. Readers that have read all of it keep a valid position.
func (t *topic) drop(h *Hub) {
	h.held.Add(-int64(len(t.buf)))
	t.base, t.buf, t.marks = t.end(), nil, nil
}

// reset drops the window when the next frame won't follow the last one directly. It invalidates the position of every reader.
func (t *topic) reset(h *Hub) {
	t.drop(h)
	t.base++
}

// makeRoom makes room for n more bytes: if they don't fit into the window, or the hub's total memory is exceeded, the window starts
// empty. Readers that still use the old bytes keep them alive.
func (t *topic) makeRoom(h *Hub, n int) {
	if len(t.buf) > 0 && (len(t.buf)+n > h.window || h.held.Load()+int64(n) > h.memory) {
		t.drop(h)
	}
	if need := len(t.buf) + n; need > cap(t.buf) && need < shortJournal {
		t.buf = append(make([]byte, 0, min(4*need, shortJournal)), t.buf...)
	}
}

// shortJournal is the size up to which a window grows in large steps. With those of append, the frames
// of a three-step run would be copied several times.
const shortJournal = 12 << 10

// keep holds a record for a later reader, in place of the older ones if there is no room. The caller
// holds h.mu.
func (t *topic) keep(h *Hub, r record) {
	t.mu.Lock()
	t.answers.dropBefore(h, r.last)
	t.mu.Unlock()

	n, window := len(r.value), min(h.window, recentWindow)
	if n > window { // the reader gets it from the store
		t.invalidate(h)
		return
	}
	if t.unreadBytes+n > window || h.held.Load()+int64(n) > h.memory {
		t.takeUnread(h)
	}
	t.unread, t.unreadBytes = append(t.unread, record{r.last, bytes.Clone(r.value)}), t.unreadBytes+n
	h.held.Add(int64(n))
}

// takeUnread removes and returns the records that keep holds. The caller holds h.mu.
func (t *topic) takeUnread(h *Hub) (records []record) {
	h.held.Add(-int64(t.unreadBytes))
	records, t.unread, t.unreadBytes = t.unread, nil, 0
	return records
}

// addRecord appends the events of a record.
func (t *topic) addRecord(h *Hub, r record) {
	unpack(r.value, 1, r.last, func(sequence uint64, envelope []byte) bool {
		t.add(h, sequence, envelope)
		return true
	})
}

// add appends one event. If the event isn't the next in sequence, some were missed, and the window restarts with this event.
func (t *topic) add(h *Hub, sequence uint64, data []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if sequence <= t.head {
		return
	}
	if sequence != t.head+1 {
		t.reset(h)
	}
	t.makeRoom(h, len(data)+64)
	before := len(t.buf)
	t.marks = append(t.marks, mark{sequence: sequence, at: t.end()})
	t.buf = appendFrame(t.buf, sequence, data)
	h.held.Add(int64(len(t.buf) - before))
	t.head = sequence

	kind := typeOf(data)
	t.final = t.final || kind.Final()
	if kind.Final() || kind == RunWaiting {
		t.stop = sequence
		t.stopped.fire()
	}
}

// offsetOf returns the stream offset of the event with this sequence; ok is false if the event isn't in the window.
func (t *topic) offsetOf(sequence uint64) (at uint64, ok bool) {
	i := sort.Search(len(t.marks), func(i int) bool { return t.marks[i].sequence >= sequence })
	if i == len(t.marks) || t.marks[i].sequence != sequence {
		return 0, false
	}
	return t.marks[i].at, true
}

// invalidate sends every reader back to the store, because the topic may have missed events or hold events that were removed.
// The caller holds h.mu.
func (t *topic) invalidate(h *Hub) {
	t.takeUnread(h)
	t.mu.Lock()
	t.reset(h)
	t.jumps++
	t.stopped.fire()
	t.mu.Unlock()
	t.notify()
}

// notify wakes all waiting readers.
func (t *topic) notify() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wakeup.fire()
	t.urgent.fire()
}

// signal wakes all who wait for it. It is guarded by topic.mu.
type signal struct{ ch chan struct{} }

// next returns a channel that the next fire closes.
func (s *signal) next() <-chan struct{} {
	if s.ch == nil {
		s.ch = make(chan struct{})
	}
	return s.ch
}

func (s *signal) fire() {
	if s.ch != nil {
		close(s.ch)
		s.ch = nil
	}
}

// currentTip returns the end of the journal. sure is true if the topic has been fed without interruption since it learned the end,
// so that the store would give the same answer.
func (t *topic) currentTip() (p tip, sure bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.tip(), t.head > 0 && t.synced == t.jumps && !t.erased
}

// observe takes over the result of a read of the store, which may be outdated by now.
func (t *topic) observe(h *Hub, p tip) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.head > t.head {
		t.reset(h)
		t.head = p.head
	}
	t.final = t.final || p.final
}

// readTip reads the end of a journal from the store.
func readTip(r storage.Reader, journal string) (p tip, err error) {
	span := storage.Prefix(journal)
	span.Reverse = true
	var broken error
	err = r.Scan(span, func(key string, value []byte) bool {
		_, sequence, ok := splitKey(key)
		if !ok {
			return true
		}
		p.head = sequence
		return unpack(value, sequence, sequence, func(_ uint64, envelope []byte) bool {
			v, err := ScanOwn(envelope)
			p.final, broken = v.Final(), err
			return false
		})
	})
	if err == nil {
		err = broken
	}
	return p, err
}

// newest returns the end of the journal: the one in n or, if the store was replaced since the topic was last in sync, a new
// reading.
func (t *topic) newest(s storage.Snapshot, n need) (tip, error) {
	t.mu.Lock()
	sure := t.synced >= n.jumps
	t.mu.Unlock()
	if sure {
		return n.tip, nil
	}
	return readTip(s, t.journal)
}

// sync records that the store has been read as of this number of jumps.
func (t *topic) sync(jumps uint64) {
	t.mu.Lock()
	t.synced = max(t.synced, jumps)
	t.mu.Unlock()
}
