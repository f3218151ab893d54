package backup_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
)

// fakeS3 stores objects, and leaves the answer to a GET of one to get.
type fakeS3 struct {
	get func(w http.ResponseWriter, object []byte)

	mu      sync.Mutex
	objects map[string][]byte
}

func (s *fakeS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := path.Base(r.URL.Path)
	w.Header().Set("ETag", `"1"`)
	switch {
	case name == "bucket":
		fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
	case r.Method == http.MethodPut:
		s.objects[name], _ = io.ReadAll(httputil.NewChunkedReader(r.Body)) // signed chunks
	case r.Method == http.MethodDelete:
		delete(s.objects, name)
		w.WriteHeader(http.StatusNoContent)
	default:
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		s.get(w, s.objects[name])
	}
}

// has reports whether the name of an object ends with suffix.
func (s *fakeS3) has(suffix string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Keys(s.objects)), func(name string) bool { return strings.HasSuffix(name, suffix) })
}

// unsealed keeps secrets as they are.
type unsealed struct{}

func (unsealed) Seal(_ string, plain []byte) ([]byte, error)  { return plain, nil }
func (unsealed) Open(_ string, sealed []byte) ([]byte, error) { return sealed, nil }

// A backup is deleted only if it was read and found wrong, and the list of deleted tenants never.
// Otherwise an outage of reads would leave the bucket without them.
//
// Requirements: N7.
func TestTargets_ReadBack(t *testing.T) {
	refuse := func(status int, code string) func(http.ResponseWriter, []byte) {
		return func(w http.ResponseWriter, _ []byte) {
			w.WriteHeader(status)
			fmt.Fprintf(w, "<Error><Code>%s</Code><Message>No.</Message></Error>", code)
		}
	}
	breakOff := func(after int) func(http.ResponseWriter, []byte) {
		return func(w http.ResponseWriter, object []byte) {
			w.Header().Set("Content-Length", strconv.Itoa(len(object)))
			_, _ = w.Write(object[:min(after, len(object)-1)])
		}
	}
	for name, c := range map[string]struct {
		get    func(http.ResponseWriter, []byte)
		kept   bool
		reason string
	}{
		"403":                   {refuse(403, "AccessDenied"), true, "could not be read back: No (AccessDenied)"},
		"503, then 403":         {refuse(503, "SlowDown"), true, "could not be read back: No (AccessDenied)"},
		"no body":               {breakOff(0), true, "could not be read back"},
		"broken off":            {breakOff(700), true, "could not be read back"},
		"broken off at a block": {breakOff(1024), true, "could not be read back"},
		"damaged": {func(w http.ResponseWriter, object []byte) {
			object = bytes.ToUpper(object)
			w.Header().Set("Content-Length", strconv.Itoa(len(object)))
			_, _ = w.Write(object)
		}, false, replica.ErrBackup.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// The client repeats a read, for minutes in the background, until it is refused.
			reads := map[string]int{}
			s3 := &fakeS3{objects: map[string][]byte{}, get: func(w http.ResponseWriter, object []byte) {
				if reads[string(object)]++; reads[string(object)] > 2 && c.kept {
					refuse(403, "AccessDenied")(w, object)
				} else {
					c.get(w, object)
				}
			}}
			server := httptest.NewServer(s3)
			defer server.Close()
			failure := firstAttempt(t, backup.Target{S3: withKey(server.URL)}).LastFailure
			if failure == nil {
				t.Fatal("the attempt didn't fail")
			}
			if !strings.Contains(failure.Reason, c.reason) {
				t.Errorf("the target says %q, want %q", failure.Reason, c.reason)
			}
			if kept := s3.has(".backup"); kept != c.kept {
				t.Errorf("the backup is kept: %v, want %v", kept, c.kept)
			}
			if !s3.has("-deleted-tenants.json") {
				t.Error("the list of deleted tenants is gone")
			}
		})
	}
}

// firstAttempt lets a cluster with a deleted tenant write to a target once, and returns the target.
func firstAttempt(t *testing.T, target backup.Target) *backup.Target {
	t.Helper()
	stream, reg := copied(t), storage.NewRegistry()
	commands := backup.Define(reg)
	remove := storage.Define(reg, "test.remove", func(tx storage.Tx, tenantID string) (struct{}, error) {
		tx.Set(tenancy.DeletionKeys+tenantID, []byte(`{"tenant_id":"`+tenantID+`"}`))
		return struct{}{}, nil
	})
	store := mem.New(mem.Options{Registry: reg})
	targets := backup.New(backup.Options{
		Store: store, Commands: commands, ClusterID: "clu_a", StackID: "stk_a", Seal: unsealed{},
		Backup: func(context.Context, backup.Request) (*replica.Backup, error) {
			return &replica.Backup{ReadCloser: io.NopCloser(bytes.NewReader(stream)), Size: int64(len(stream))}, nil
		},
	})
	store.Start()
	defer store.Close()
	defer targets.Close()
	if _, _, err := remove.Do(t.Context(), store, "", "tnt_gone"); err != nil {
		t.Fatal(err)
	}
	target.Name = "nightly"
	if _, _, _, err := targets.Put(t.Context(), operator, target); err != nil {
		t.Fatal(err)
	}
	for tick, deadline := time.Tick(10*time.Millisecond), time.After(time.Minute); ; {
		v, _, err := targets.Get(t.Context(), storage.Read{}, "nightly")
		if err != nil {
			t.Fatal(err)
		}
		if v.LastFailure != nil || v.LastBackup != nil {
			return v
		}
		select {
		case <-tick:
		case <-deadline:
			t.Fatal("no attempt has ended")
		}
	}
}
