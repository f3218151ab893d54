package jsonkv

import (
	"bytes"
	"reflect"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"
)

// The recently decoded records have at most 8 MiB of JSON. A forwarded run reads about five records
// again and again, so that fewer slots would let a hundred runs evict each other's.
const (
	recentSlots    = 2048
	maxRecentBytes = 4 << 10
	// largeSlots is how many larger records DecodeRecentLarge keeps.
	largeSlots = 8
)

// recent memoizes a pure function: an entry is used only for the same bytes and the same type. So it
// needs no invalidation, and all stores of a process can share it.
var recent [recentSlots + largeSlots]atomic.Pointer[decoded]

type decoded struct {
	raw   []byte
	value any // a pointer to a value that is never changed
}

// DecodeRecent is Decode for a record that is read many times between its changes. It copies the result
// of an earlier call if it can; the caller may change what it gets. Decoding a T must put no pointer,
// slice or map into an unexported field, unless that is immutable.
func DecodeRecent[T any](key string, raw []byte) (*T, error) {
	if len(raw) > maxRecentBytes {
		v := new(T)
		return v, Decode(key, raw, v)
	}
	return DecodeRecentLarge[T](key, raw)
}

// DecodeRecentLarge is DecodeRecent for a kind of record of which a few may be large. It keeps records
// of any size.
func DecodeRecentLarge[T any](key string, raw []byte) (*T, error) {
	shared, err := DecodeShared[T](key, raw)
	v := new(*shared)
	detach(reflect.ValueOf(v).Elem())
	return v, err
}

// DecodeShared is DecodeRecentLarge without the copy, so the caller must not modify what it gets.
func DecodeShared[T any](key string, raw []byte) (*T, error) {
	hash := xxhash.Sum64String(key)
	slot := &recent[hash%recentSlots]
	if len(raw) > maxRecentBytes {
		slot = &recent[recentSlots+hash%largeSlots]
	}

	var kept *T
	if d := slot.Load(); d != nil && bytes.Equal(d.raw, raw) {
		kept, _ = d.value.(*T)
	}
	if kept == nil {
		kept = new(T)
		if err := Decode(key, raw, kept); err != nil {
			return new(T), err
		}
		slot.Store(&decoded{bytes.Clone(raw), kept})
	}
	return kept, nil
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
