// Package jsonkv reads and writes records that are stored as JSON under one key. Its errors name
// the key, so it is not for keys that contain a secret.
package jsonkv

import (
	"encoding/json"
	"fmt"
	"sync/atomic"

	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
)

// Get decodes the record at key into v, and reports whether it has done so. If there is no record,
// v is unchanged.
func Get(r storage.Reader, key string, v any) (found bool, err error) {
	raw, err := r.Get(key)
	if err != nil || raw == nil {
		return false, err
	}
	err = Decode(key, raw, v)
	return err == nil, err
}

var decodings atomic.Int64

// Decodings returns how many records this process has decoded. Tests bound the cost of a run with it.
func Decodings() int64 { return decodings.Load() }

// Decode decodes a record that was read from key into v.
func Decode(key string, raw []byte, v any) error {
	decodings.Add(1)
	if err := unmarshal(raw, v); err != nil {
		return fmt.Errorf("failed to decode record %s: %w", key, err)
	}
	return nil
}

// unmarshal reads raw once. json.Unmarshal would read it twice, and a third time for a v that decodes itself.
func unmarshal(raw []byte, v any) error {
	if own, ok := v.(json.Unmarshaler); ok {
		return own.UnmarshalJSON(raw)
	}
	return strictjson.Unmarshal(raw, v)
}

// Find returns the record at key, or nil if there is none.
func Find[T any](r storage.Reader, key string) (*T, error) {
	v := new(T)
	if found, err := Get(r, key, v); !found {
		return nil, err
	}
	return v, nil
}

// Set stores v at key as json.Marshal encodes it.
func Set(tx storage.Tx, key string, v any) error { return set(tx, key, v, json.Marshal) }

// SetVerbatim stores v at key as storage.Encode encodes it, which leaves raw JSON in v unescaped.
func SetVerbatim(tx storage.Tx, key string, v any) error { return set(tx, key, v, storage.Encode) }

func set(tx storage.Tx, key string, v any, encode func(any) ([]byte, error)) error {
	raw, err := encode(v)
	if err != nil {
		return fmt.Errorf("failed to encode record %s: %w", key, err)
	}
	tx.Set(key, raw)
	return nil
}
