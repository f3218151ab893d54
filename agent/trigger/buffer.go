package trigger

import (
	"slices"
	"sync"

	"github.com/nexixai/agentos/agent/run"
)

const (
	// smallBody is what any connection may buffer. Most events are smaller.
	smallBody = 32 << 10
	// maxLargeBodies is how many larger bodies a node buffers before they are verified.
	maxLargeBodies = 128
)

// buffers bounds the memory of unverified bodies. When it is full, the oldest body is discarded.
// Refusing the newest body instead would let stalled uploads lock out the real sender.
type buffers struct {
	mu    sync.Mutex
	large []*buffer // the oldest first
}

// buffer keeps a body, unless the body is too large for a run or newer bodies displace it.
type buffer struct {
	pool      *buffers
	data      []byte
	discarded bool
}

// Write implements io.Writer. It never fails, so that a discarded body is still verified.
func (b *buffer) Write(p []byte) (int, error) {
	b.pool.mu.Lock()
	defer b.pool.mu.Unlock()

	size := len(b.data) + len(p)
	if size > run.MaxInput {
		b.discard()
	}
	if b.discarded {
		return len(p), nil
	}

	if len(b.data) <= smallBody && size > smallBody {
		if len(b.pool.large) == maxLargeBodies {
			b.pool.large[0].discard()
		}
		b.pool.large = append(b.pool.large, b)
	}

	b.data = append(b.data, p...)
	return len(p), nil
}

// take releases the buffer. It returns the body, or nil if the body was discarded.
func (b *buffer) take() []byte {
	b.pool.mu.Lock()
	defer b.pool.mu.Unlock()

	data := b.data
	b.discard()
	return data
}

// discard must be called with the pool's lock.
func (b *buffer) discard() {
	b.data = nil
	b.discarded = true
	b.pool.large = slices.DeleteFunc(b.pool.large, func(other *buffer) bool { return other == b })
}
