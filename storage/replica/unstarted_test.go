package replica_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// A node answers other members before its store has started.
func TestView_beforeStart(t *testing.T) {
	s, err := replica.Open(replica.Options{
		Dir: t.TempDir(), ServerID: "one", ClusterID: "test", Registry: storage.NewRegistry(), Fast: true,
		DiskFloorBytes: -1, Bootstrap: true, RequestTimeout: 20 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	read := storage.Read{Consistency: storage.Linearizable}
	err = s.View(t.Context(), read, func(storage.Snapshot) error { return nil })
	if !fault.Is(err, fault.Unavailable) {
		t.Errorf("got %v, want dependency_unavailable", err)
	}
}
