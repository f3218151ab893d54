// Package s3server is a bucket in memory. It serves single objects over the S3 protocol, without
// checking signatures, and also stands in for a client where tests have no sockets.
package s3server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httputil"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Bucket is safe for concurrent use. The zero value is empty.
type Bucket struct {
	// Down makes all requests fail.
	Down    atomic.Bool
	objects sync.Map
}

var errDown = errors.New("s3server: down")

// Put stores an object.
func (b *Bucket) Put(_ context.Context, name string, content []byte) error {
	if b.Down.Load() {
		return errDown
	}
	b.objects.Store(name, string(content))
	return nil
}

// Get returns a whole object, or fs.ErrNotExist.
func (b *Bucket) Get(_ context.Context, name string, _ int64) ([]byte, error) {
	if b.Down.Load() {
		return nil, errDown
	}
	if content, ok := b.objects.Load(name); ok {
		return []byte(content.(string)), nil
	}
	return nil, fs.ErrNotExist
}

// Delete deletes an object.
func (b *Bucket) Delete(_ context.Context, name string) error {
	if b.Down.Load() {
		return errDown
	}
	b.objects.Delete(name)
	return nil
}

// Close does nothing, as there is no connection.
func (*Bucket) Close() {}

// Objects returns a copy of all objects but the markers and the heartbeat of a file bucket.
func (b *Bucket) Objects() map[string][]byte {
	all := b.All()
	maps.DeleteFunc(all, func(name string, _ []byte) bool {
		return path.Base(name) == "heartbeat" || strings.HasPrefix(path.Base(name), "marker-")
	})
	return all
}

// All returns a copy of all objects.
func (b *Bucket) All() map[string][]byte {
	all := map[string][]byte{}
	for name, content := range b.objects.Range {
		all[name.(string)] = []byte(content.(string))
	}
	return all
}

// Settings returns the body that makes the server at endpoint a cluster's file bucket.
func Settings(endpoint string) string {
	return fmt.Sprintf(`{"file_bucket":{"s3":{"endpoint":%q,"region":"test","bucket":"files","prefix":"",
		"access_key_id":"a","secret_access_key":"not-a-real-secret"}}}`, endpoint)
}

// ServeHTTP implements http.Handler. The name of an object is its path.
func (b *Bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var content []byte
	var err error
	status := http.StatusOK
	switch r.Method {
	case http.MethodPut:
		var body io.Reader = r.Body
		if strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING") {
			body = httputil.NewChunkedReader(body)
		}
		var sent []byte
		if sent, err = io.ReadAll(body); err == nil {
			err = b.Put(r.Context(), r.URL.Path, sent)
		}
	case http.MethodDelete:
		status, err = http.StatusNoContent, b.Delete(r.Context(), r.URL.Path)
	default:
		content, err = b.Get(r.Context(), r.URL.Path, 0)
	}
	if errors.Is(err, fs.ErrNotExist) {
		status, content = http.StatusNotFound, []byte("<Error><Code>NoSuchKey</Code></Error>")
	} else if err != nil {
		status = http.StatusServiceUnavailable
	}
	w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
	w.Header().Set("X-Amz-Request-Id", "1")
	w.WriteHeader(status)
	_, _ = w.Write(content)
}
