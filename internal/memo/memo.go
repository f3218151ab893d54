// Package memo caches the results of pure functions of a text. Each model call of a run repeats the
// run's history; with a Memo, each message is scanned, counted and encoded only once.
//
// A result is found by the text's content and by a key that holds everything else it depends on,
// such as a ruleset. Nothing needs to be invalidated: a changed text or key misses, and Sweep drops
// what is no longer used. Texts are referenced, not copied.
package memo

import (
	"bytes"
	"hash/maphash"
	"sync"
)

// MinLen is the length of the shortest text whose results are cached.
const MinLen = 32

// endLen is how many bytes at each end of a text are hashed at first.
const endLen = 64

// Memo holds cached results. The zero value is ready for use, and a nil *Memo caches nothing. It is
// safe for concurrent use.
type Memo struct {
	mu      sync.Mutex
	seed    maphash.Seed
	entries map[index]entry
}

type index struct {
	kind any // a nil pointer to the type of the result, so that equal keys of different types differ
	hash uint64
}

type entry struct {
	result any
	used   bool // since the last sweep
}

type result[K comparable, S, T any] struct {
	key   K
	text  S
	value T
}

// Text returns the result of compute, which must depend on nothing but key and text. Each function
// has a key type of its own. The result is shared and must not be modified.
func Text[K comparable, T any](m *Memo, key K, text string, compute func() T) T {
	if m == nil || len(text) < MinLen {
		return compute()
	}
	return lookUp(m, key, text, maphash.String, func(a, b string) bool { return a == b }, compute)
}

// Bytes is like Text. text must not be modified afterwards.
func Bytes[K comparable, T any](m *Memo, key K, text []byte, compute func() T) T {
	if m == nil || len(text) < MinLen {
		return compute()
	}
	return lookUp(m, key, text, maphash.Bytes, bytes.Equal, compute)
}

// lookUp first tries an index for which only the ends of the text are hashed. Comparing a text with
// itself takes constant time, so a hit there doesn't read the text. Texts that differ only in the
// middle are indexed by their whole content.
func lookUp[K comparable, S string | []byte, T any](
	m *Memo, key K, text S, hash func(maphash.Seed, S) uint64, equal func(a, b S) bool, compute func() T,
) T {
	m.mu.Lock()
	if m.entries == nil {
		m.seed, m.entries = maphash.MakeSeed(), make(map[index]entry)
	}
	n := min(len(text), endLen)
	ends := 31*hash(m.seed, text[:n]) + hash(m.seed, text[len(text)-n:]) + uint64(len(text))
	at := index{(*result[K, S, T])(nil), 31*maphash.Comparable(m.seed, key) + 61*ends}
	r, taken := m.entries[at].result.(*result[K, S, T])
	if taken && (r.key != key || !equal(r.text, text)) {
		at.hash += hash(m.seed, text)
		r, taken = m.entries[at].result.(*result[K, S, T])
		taken = taken && r.key == key && equal(r.text, text)
	}
	if !taken {
		m.mu.Unlock()
		r = &result[K, S, T]{key, text, compute()} // without the lock, because compute may use m
		m.mu.Lock()
	}
	m.entries[at] = entry{r, true}
	m.mu.Unlock()
	return r.value
}

// Sweep drops the results that haven't been used since the previous Sweep.
func Sweep(m *Memo) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for at, e := range m.entries {
		if e.used {
			m.entries[at] = entry{result: e.result}
		} else {
			delete(m.entries, at)
		}
	}
}
