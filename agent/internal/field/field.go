// Package field encodes the small records that Stack A's commands rewrite often: fields in a fixed order, as varints
// and length-prefixed strings. A reader gets zero for a field that an older writer did not write, and ignores fields
// that a newer writer added. New fields may therefore be added only at the end.
package field

import (
	"encoding/binary"
	"errors"
)

// Uint appends an unsigned field.
func Uint(b []byte, n uint64) []byte { return binary.AppendUvarint(b, n) }

// Int appends a signed field.
func Int(b []byte, n int64) []byte { return binary.AppendVarint(b, n) }

// String appends a string.
func String(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// Bytes appends bytes, in the same form as a string.
func Bytes(b, v []byte) []byte { return append(binary.AppendUvarint(b, uint64(len(v))), v...) }

// Bool appends a boolean.
func Bool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

// Reader reads fields in the order in which they were written. After the first error, every read returns zero.
type Reader struct {
	rest []byte
	err  error
}

// Read returns a Reader of b.
func Read(b []byte) Reader { return Reader{rest: b} }

var errBroken = errors.New("failed to decode a stored record: the data is corrupt")

// Uint reads an unsigned field.
func (r *Reader) Uint() uint64 { return varint(r, binary.Uvarint) }

// Int reads a signed field.
func (r *Reader) Int() int64 { return varint(r, binary.Varint) }

func varint[T int64 | uint64](r *Reader, decode func([]byte) (T, int)) T {
	if r.err != nil || len(r.rest) == 0 {
		return 0
	}
	n, size := decode(r.rest)
	if size <= 0 {
		r.err = errBroken
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

// String reads a string.
func (r *Reader) String() string { return string(r.Bytes()) }

// Bytes reads bytes without copying them.
func (r *Reader) Bytes() []byte {
	n := r.Uint()
	if n > uint64(len(r.rest)) {
		r.err = errBroken
		return nil
	}
	v := r.rest[:n:n]
	r.rest = r.rest[n:]
	return v
}

// Bool reads a boolean.
func (r *Reader) Bool() bool { return r.Uint() == 1 }

// Err returns the first error.
func (r *Reader) Err() error { return r.err }
