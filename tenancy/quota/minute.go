package quota

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/nexixai/agentos/storage"
)

// span is the number of seconds that a per-minute limit covers: 60, and the current second, which has only begun. Thus no
// interval of 60 seconds, wherever it begins, contains more than the limit.
const span = 61

// minute counts the events of the last minute, by second.
type minute struct {
	head   int64        // Unix second of counts[0]
	counts [span]uint32 // by age in seconds
}

const minuteSize = 8 + 4*span

func readMinute(r storage.Reader, key string) (m minute, err error) {
	raw, err := r.Get(key)
	if err != nil || raw == nil {
		return m, err
	}
	if len(raw) != minuteSize {
		return m, fmt.Errorf("quota: record %s has an invalid length (%d bytes)", key, len(raw))
	}
	m.head = int64(binary.BigEndian.Uint64(raw))
	for i := range m.counts {
		m.counts[i] = binary.BigEndian.Uint32(raw[8+4*i:])
	}
	return m, nil
}

func (m *minute) write(tx storage.Tx, key string) {
	var b [minuteSize]byte
	binary.BigEndian.PutUint64(b[:], uint64(m.head))
	for i, n := range m.counts {
		binary.BigEndian.PutUint32(b[8+4*i:], n)
	}
	tx.Set(key, b[:])
}

// advance moves the window to now. If the clock has stepped back a little, the window waits for it. After a larger step the
// window moves back with all its counts, except that the oldest are dropped if it would otherwise be full: the one call that this
// lets in stores the window's new position, which a refusal could not do because it writes nothing.
func (m *minute) advance(most int64, now time.Time) {
	second := now.Unix()
	switch gone := second - m.head; {
	case gone > 0:
		n := int(min(gone, span))
		copy(m.counts[n:], m.counts[:span-n])
		clear(m.counts[:n])
		m.head = second
	case -gone > int64(smallStep/time.Second):
		over := m.sum() - most + 1
		for age := span - 1; age >= 0 && over > 0; age-- {
			out := min(int64(m.counts[age]), over)
			m.counts[age] -= uint32(out)
			over -= out
		}
		m.head = second
	}
}

func (m *minute) sum() (n int64) {
	for _, c := range m.counts {
		n += int64(c)
	}
	return n
}

// take counts one more event, or returns how long to wait until one fits.
func (m *minute) take(most int64, now time.Time) (wait time.Duration) {
	if most <= 0 {
		return neverRetry
	}
	m.advance(most, now)
	if sum := m.sum(); sum >= most {
		return m.wait(sum-most+1, now)
	}
	if m.counts[0] < math.MaxUint32 {
		m.counts[0]++
	}
	return 0
}

// add adds n, which may be negative, to the count of a second, if that is still in the window.
func (m *minute) add(age, n int64) {
	if 0 <= age && age < span {
		m.counts[age] = uint32(min(max(int64(m.counts[age])+n, 0), math.MaxUint32))
	}
}

// wait returns how long it takes until the oldest n events have left the window.
func (m *minute) wait(n int64, now time.Time) time.Duration {
	for age := span - 1; age >= 0; age-- {
		if n -= int64(m.counts[age]); n <= 0 {
			return time.Unix(m.head+int64(span-age), 0).Sub(now)
		}
	}
	return time.Minute
}
