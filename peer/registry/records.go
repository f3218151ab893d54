package registry

import (
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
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
	ok, err := jsonkv.Get(r, key, &v)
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
		if err := jsonkv.Decode(key, value, &v); err != nil {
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

// putAudited is jsonkv.Set for a change that somebody has made.
func putAudited(tx storage.Tx, key string, v any, by tenancy.By, action, resource string, details map[string]any) error {
	if err := jsonkv.Set(tx, key, v); err != nil {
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
