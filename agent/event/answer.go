package event

import (
	"slices"
	"time"
)

// Deltas don't pass through a topic's window. The topic holds the text of each model call instead, and
// a cursor has an offset in that text. So a reader can fall behind without losing anything, and
// whatever it has received is a prefix of the text.

// Limits of the answers that a topic holds.
const (
	// maxAnswerBytes limits their texts together. The journal holds no answer that is as long.
	maxAnswerBytes = 1 << 20
	// maxAnswers limits their number. A lagging member or reader can be several model calls behind.
	maxAnswers = 32
	// keptFragments is how many of an answer's latest fragments stay separate, at least. A reader
	// that is further behind gets the older ones joined.
	keptFragments = 64
)

// Delta is a fragment of a model's answer, sent while the answer is still being generated.
type Delta struct {
	TenantID, AgentID, RunID string
	StepID, SpanID           string
	Traceparent              string
	ModelRef, Text           string
	// After is the sequence of the event that announces the model call. Readers get the fragment
	// between that event and the next.
	After uint64
	// Offset is the number of bytes of the answer before Text.
	Offset int
}

// answer is the text of one model call so far. Its slices are only appended to or replaced, so a copy
// can be read without the topic's lock.
type answer struct {
	call    Delta // without Text and Offset
	text    []byte
	ends    []int32   // offsets at which the latest fragments end
	updated time.Time // when the latest fragment arrived
}

func (a *answer) add(fragment string, now time.Time) {
	if len(a.ends) == 2*keptFragments {
		a.ends = append(make([]int32, 0, 2*keptFragments), a.ends[keptFragments:]...)
	}

	a.text = append(a.text, fragment...)
	a.ends = append(a.ends, int32(len(a.text)))
	a.updated = now
}

// answers are the answers of a topic, oldest first. They are guarded by topic.mu.
type answers struct {
	list  []*answer
	bytes int
	// open is the answer that takes further fragments, or nil.
	open *answer
	// latest is the After of the latest answer, which may have been dropped.
	latest uint64
}

// add takes a fragment that begins an answer or directly continues the open one, and reports whether
// it did. Any other fragment closes the open answer for good: this is where every loss becomes harmless.
func (s *answers) add(h *Hub, d *Delta) bool {
	if d.After < s.latest { // of a worker that has lost its lease
		return false
	}
	if d.After > s.latest && d.Offset == 0 {
		s.begin(h, *d)
	}

	continues := s.open != nil && d.After == s.latest && d.Offset == len(s.open.text)
	if !continues || !s.makeRoom(h, len(d.Text)) {
		s.open = nil
		return false
	}

	s.open.add(d.Text, h.now())
	s.bytes += len(d.Text)
	h.held.Add(int64(len(d.Text)))
	return true
}

func (s *answers) begin(h *Hub, call Delta) {
	if len(s.list) == maxAnswers {
		s.dropOldest(h)
	}

	call.Text = ""
	s.open = &answer{call: call}
	s.list = append(s.list, s.open)
	s.latest = call.After
}

// makeRoom drops earlier answers until n more bytes fit, and reports whether they do. If the hub's
// memory is used up, a run still gets the size of a window, so that no run stops the streams of others.
func (s *answers) makeRoom(h *Hub, n int) bool {
	limit := maxAnswerBytes
	if h.held.Load()+int64(n) > h.memory {
		limit = h.window
	}

	for s.bytes+n > limit && len(s.list) > 1 {
		s.dropOldest(h)
	}
	return s.bytes+n <= limit
}

// dropBefore drops the answers that precede the event with this sequence.
func (s *answers) dropBefore(h *Hub, sequence uint64) {
	for len(s.list) > 0 && s.list[0].call.After < sequence {
		s.dropOldest(h)
	}
}

func (s *answers) dropAll(h *Hub) { s.dropBefore(h, s.latest+1) }

func (s *answers) dropOldest(h *Hub) {
	oldest := s.list[0]
	if oldest == s.open {
		s.open = nil
	}

	s.list = slices.Delete(s.list, 0, 1)
	s.bytes -= len(oldest.text)
	h.held.Add(-int64(len(oldest.text)))
}

// length returns the number of bytes of the answer that follows the event with this sequence.
func (s *answers) length(sequence uint64) int {
	for _, a := range slices.Backward(s.list) {
		if a.call.After == sequence {
			return len(a.text)
		}
	}
	return 0
}

// Delta passes a fragment of a model's answer to the readers that follow the run at this node, or that
// begin to during the model call. It is never stored. If a fragment is missing or repeated, the rest of
// that call's fragments are dropped.
func (h *Hub) Delta(d Delta) {
	if d.Text == "" {
		return
	}

	journal := JournalPrefix(d.TenantID, d.RunID)
	if d.Offset == 0 {
		h.ensureTopic(journal)
	}

	h.mu.RLock() // until the end, so that a deleted topic gets no text
	defer h.mu.RUnlock()
	t := h.topics[journal]
	if t == nil {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.final || t.erased || d.After < t.head {
		return
	}

	if t.answers.add(h, &d) && d.After == t.head {
		t.wakeup.fire()
	}
}

// ensureTopic makes a run a recent one unless it has a topic. Its first reader may be on its way, and
// a lagging member may not have applied the run's first event yet.
func (h *Hub) ensureTopic(journal string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.topics[journal] == nil {
		h.addRecent(journal)
	}
}
