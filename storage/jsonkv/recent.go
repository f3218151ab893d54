package jsonkv

import (
	"bytes"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// The recently decoded records have at most 16 MiB of JSON in small records, and 12 MiB in large ones. A
// forwarded run reads about five records again and again, until its receipt is written.
const (
	recentSlots    = 4096
	maxSmallRecord = 4 << 10
	maxLargeBytes  = 12 << 20
)

// recent memoizes a pure function: an entry is used only for the same bytes and the same type. So it
// needs no invalidation, and all stores of a process can share it.
var (
	recent [recentSlots]atomic.Pointer[decoded]
	large  largeRecords
)

type decoded struct {
	slot  *atomic.Pointer[decoded]
	raw   []byte
	value any // a pointer to a value that is never changed
}

// largeRecords lists the entries of recent that exceed maxSmallRecord, the oldest first.
type largeRecords struct {
	mu      sync.Mutex
	entries []*decoded
	bytes   int
}

// add lists an entry, and evicts the oldest ones beyond maxLargeBytes.
func (l *largeRecords) add(d *decoded) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.entries = append(l.entries, d)
	l.bytes += len(d.raw)
	for l.bytes > maxLargeBytes {
		oldest := l.entries[0]
		l.entries[0] = nil
		l.entries = l.entries[1:]
		l.bytes -= len(oldest.raw)
		oldest.slot.CompareAndSwap(oldest, nil)
	}
}

// DecodeRecent is Decode for a record that is read many times between its changes. It copies the result
// of an earlier call if it can; the caller may change what it gets. Decoding a T must put no pointer,
// slice or map into an unexported field, unless that is immutable.
func DecodeRecent[T any](key string, raw []byte) (*T, error) {
	shared, err := DecodeShared[T](key, raw)
	v := new(*shared)
	detach(reflect.ValueOf(v).Elem())
	return v, err
}

// DecodeShared is DecodeRecent without the copy, so the caller must not modify what it gets.
func DecodeShared[T any](key string, raw []byte) (*T, error) {
	slot := &recent[xxhash.Sum64String(key)%recentSlots]

	var kept *T
	if d := slot.Load(); d != nil && bytes.Equal(d.raw, raw) {
		kept, _ = d.value.(*T)
	}
	if kept == nil {
		kept = new(T)
		if err := Decode(key, raw, kept); err != nil {
			return new(T), err
		}
		keep(&decoded{slot: slot, raw: bytes.Clone(raw), value: kept})
	}
	return kept, nil
}

func keep(d *decoded) {
	d.slot.Store(d)
	if len(d.raw) > maxSmallRecord {
		large.add(d)
	}
}

// detach turns a shallow copy into a deep one, apart from unexported fields.
func detach(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			detach(v.Field(i))
		}
	case reflect.Array:
		detachElements(v)
	case reflect.Pointer, reflect.Interface, reflect.Slice, reflect.Map:
		if v.CanSet() && !v.IsNil() {
			v.Set(copyReferent(v))
		}
	}
}

func detachElements(v reflect.Value) {
	if v.Type().Elem().Kind() == reflect.Uint8 {
		return
	}
	for i := range v.Len() {
		detach(v.Index(i))
	}
}

// copyReferent returns a value like v that refers to a deep copy.
func copyReferent(v reflect.Value) reflect.Value {
	switch v.Kind() {
	case reflect.Pointer:
		return deepCopy(v.Elem()).Addr()
	case reflect.Slice:
		s := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		reflect.Copy(s, v)
		detachElements(s)
		return s
	case reflect.Map:
		m := reflect.MakeMapWithSize(v.Type(), v.Len())
		for key, value := range v.Seq2() {
			m.SetMapIndex(key, deepCopy(value))
		}
		return m
	}
	return deepCopy(v.Elem())
}

func deepCopy(v reflect.Value) reflect.Value {
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	detach(c)
	return c
}
