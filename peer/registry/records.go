package registry

import (
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Keys of the cluster's own tables, which belong to no tenant.
const (
	allKeys     = "cluster/"
	clusterKey  = "cluster/record"
	memberKeys  = feature.MemberKeys
	tokenKeys   = "cluster/join-tokens/"
	secretKeys  = "cluster/join-secrets/"
	transferKey = "cluster/office" // the requested transfer of leadership; the key is that of the first release
	versionKey  = feature.VersionKey
)

// find reads one record. If there is none, the error is fault.NotFound with the given message.
func find[T any](r storage.Reader, key, missing string, args ...any) (v T, err error) {
	ok, err := get(r, key, &v)
	if err == nil && !ok {
		err = fault.New(fault.NotFound, missing, args...)
	}
	return v, err
}

// list reads all records under prefix. It leaves out those that can't be read, and calls damaged with an error that names them.
func list[T any](r storage.Reader, prefix string, damaged func(error)) ([]T, error) {
	var out []T
	err := r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
		var v T
		if err := decode(key, value, &v); err != nil {
			damaged(err)
			return true
		}
		out = append(out, v)
		return true
	})
	return out, err
}

// skip is for lists in which a damaged record must not hide the others, and is named elsewhere or soon replaced.
func skip(error) {}

func get(r storage.Reader, key string, into any) (bool, error) {
	b, err := r.Get(key)
	if err != nil || b == nil {
		return false, err
	}
	err = decode(key, b, into)
	return err == nil, err
}

func decode(key string, raw []byte, into any) error {
	if err := json.Unmarshal(raw, into); err != nil {
		return fmt.Errorf("registry: %s: %w", key, err)
	}
	return nil
}

func put(tx storage.Tx, key string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("registry: %s: %w", key, err)
	}
	tx.Set(key, b)
	return nil
}

// putAudited is put for a change that somebody has made.
func putAudited(tx storage.Tx, key string, v any, by tenancy.By, action, resource string, details map[string]any) error {
	if err := put(tx, key, v); err != nil {
		return err
	}
	return by.Audit(tx, action, resource, details)
}

// deleteAll deletes the records below prefix that over selects; nil selects all.
func deleteAll(tx storage.Tx, prefix string, over func(key string, raw []byte) bool) error {
	var old []string
	err := tx.Scan(storage.Prefix(prefix), func(key string, raw []byte) bool {
		if over == nil || over(key, raw) {
			old = append(old, key)
		}
		return true
	})
	for _, key := range old {
		tx.Delete(key)
	}
	return err
}
