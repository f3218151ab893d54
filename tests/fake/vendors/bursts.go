package vendors

import (
	"hash/fnv"
	"math/rand/v2"
	"net/http"
	"os"
	"time"
	"unicode/utf8"
)

// StreamEvenly makes the server stream each text in two halves, with one event in each write.
func (s *Server) StreamEvenly() { s.even.Store(true) }

// randomFor returns a generator that depends only on the tests' seed and on a text.
func randomFor(text string) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(os.Getenv("AGENTOS_TEST_SEED") + "\x00" + text))
	return rand.New(rand.NewPCG(h.Sum64(), 0))
}

// fragments divides a text of the answer into what its events carry, about one token each. An answer
// that fails in the middle has two halves, so that tests know what precedes the failure.
func (a *answer) fragments(text string) (list []string) {
	if a.bursts == nil || a.breaks || a.late {
		first, second := halves(text)
		return []string{first, second}
	}

	longest := max(7, len(text)/4000) // bytes; a huge text has larger fragments, so that its test stays quick
	for text != "" {
		n := min(1+a.bursts.random.IntN(longest), len(text))
		for n < len(text) && !utf8.RuneStart(text[n]) {
			n++
		}

		list = append(list, text[:n])
		text = text[n:]
	}
	return list
}

// pauseAt makes the answer's pauses that are due once so many bytes of its text have been written.
func (a *answer) pauseAt(written int) {
	for len(a.pauses) > 0 && a.pauses[0].After <= written {
		if a.bursts != nil {
			a.bursts.Drain()
		}

		a.pauses[0].Wait()
		a.pauses = a.pauses[1:]
	}
}

// BurstWriter writes a stream as it arrives from a provider: mostly one to four events at once, sometimes
// hundreds, and often with an end inside an event or a character. Flush marks the end of an event.
type BurstWriter struct {
	http.ResponseWriter
	random  *rand.Rand
	pending []byte
	left    int // events until the next write
}

// NewBurstWriter returns a BurstWriter whose bursts depend on the tests' seed and on name. The caller
// must call Drain before it waits for the client, and at the end.
func NewBurstWriter(w http.ResponseWriter, name string) *BurstWriter {
	return &BurstWriter{ResponseWriter: w, random: randomFor(name)}
}

// Write implements io.Writer.
func (b *BurstWriter) Write(p []byte) (int, error) {
	b.pending = append(b.pending, p...)
	return len(p), nil
}

// Flush implements http.Flusher.
func (b *BurstWriter) Flush() {
	b.left--
	if b.left > 0 {
		return
	}

	b.send(b.endOfBurst())
	<-time.After(100 * time.Microsecond) // so that the client can read it before the next

	b.left = 1 + b.random.IntN(4)
	if b.random.IntN(16) == 0 {
		b.left = 1 + b.random.IntN(400)
	}
}

// Drain writes everything that is pending.
func (b *BurstWriter) Drain() { b.send(len(b.pending)) }

// endOfBurst returns how many of the pending bytes to write.
func (b *BurstWriter) endOfBurst() int {
	if b.random.IntN(2) == 0 {
		return len(b.pending)
	}

	end := max(len(b.pending)-b.random.IntN(200), 0)
	for i := end; i < len(b.pending); i++ {
		if !utf8.RuneStart(b.pending[i]) {
			return i
		}
	}
	return end
}

func (b *BurstWriter) send(n int) {
	_, _ = b.ResponseWriter.Write(b.pending[:n]) // the client may have left
	_ = http.NewResponseController(b.ResponseWriter).Flush()
	b.pending = b.pending[n:]
}
