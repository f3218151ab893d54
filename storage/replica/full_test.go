package replica_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// fullDisks is a cluster in which the third member's disk can be filled. Its log then refuses entries.
type fullDisks struct {
	*cluster
	count storage.Call[string, int]
	disk  *vfs.MemFS
	files *faultFS
	lines *observer.ObservedLogs // of the third member
}

func newFullDisks(t *testing.T) *fullDisks {
	reg := storage.NewRegistry()
	d := &fullDisks{count: counter(reg), disk: vfs.NewMem()}
	d.files = &faultFS{FS: d.disk}
	core, lines := observer.New(zap.WarnLevel)
	d.lines = lines
	d.free(1 << 29)
	d.cluster = mustCluster(t, 3, reg, func(i int, o *replica.Options) {
		o.SnapshotInterval = time.Hour // an installed state would replace the log
		if i == 2 {
			o.Dir, o.FS, o.DiskFloorBytes, o.LogFloorBytes, o.Logger = "node", d.files, 64<<20, 32<<20, zap.New(core)
		}
	})
	return d
}

func (d *fullDisks) free(n uint64) {
	d.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: n, TotalBytes: 1 << 30})
}

// overrule gives the third member entries that the others overrule. It leaves it isolated.
func (d *fullDisks) overrule(t *testing.T) *node {
	t.Helper()
	full := d.nodes[2]
	d.mustLead(t, full)
	d.isolate(full.id, d.nodes[0].id, d.nodes[1].id)
	var wg sync.WaitGroup
	for range 10 {
		wg.Go(func() { _ = full.store.Barrier() })
	}
	wg.Wait()
	for i := range 20 {
		if _, _, err := d.count.Do(t.Context(), d.nodes[0].store, "", fmt.Sprint(i)); err != nil {
			t.Fatal(err)
		}
	}
	return full
}

// mustRefuse writes at another member until the third member's log has refused entries for lack of space.
func (d *fullDisks) mustRefuse(t *testing.T) {
	t.Helper()
	d.mustWait(t, d.nodes[2], func(ctx context.Context) error {
		if _, _, err := d.count.Do(ctx, d.nodes[0].store, "", "more"); err != nil {
			return err
		}
		for _, line := range d.lines.All() {
			if text, _ := line.ContextMap()["detail"].(string); strings.Contains(text, "not enough free disk space") {
				return nil
			}
		}
		return errors.New("its log has refused nothing")
	})
}

// TestCluster_ConflictOnFullDisk checks that a member whose disk is full while its log conflicts with the leader's catches up once
// there is space again, and can lead.
func TestCluster_ConflictOnFullDisk(t *testing.T) {
	t.Run("full before the conflict", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			d := newFullDisks(t)
			full := d.overrule(t)
			d.free(16 << 20)
			d.mend()
			d.mustRefuse(t)
			d.free(1 << 29)
			d.mustAgree(t)
			d.mustLead(t, full)
		})
	})
	t.Run("full while the conflict is resolved", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			d := newFullDisks(t)
			full := d.overrule(t)
			d.files.set(func(op, path string) error {
				if op == "sync" && strings.HasSuffix(path, "TAIL") { // the end of the log is about to be removed
					d.free(16 << 20)
				}
				return nil
			})
			d.mend()
			d.mustRefuse(t)
			d.files.set(nil)
			d.free(1 << 29)
			d.mustAgree(t)
			d.mustLead(t, full)
		})
	})
}

// TestCluster_ChangeOnFullDisk checks that a leader whose log refuses entries does not act on a membership that no log contains.
func TestCluster_ChangeOnFullDisk(t *testing.T) {
	simulate(t, func(t *testing.T) {
		d := newFullDisks(t)
		full := d.nodes[2]
		d.mustLead(t, full)
		d.free(16 << 20)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		err := full.store.AddNonvoter(ctx, "n9", "127.0.0.1:9")
		d.free(1 << 29)
		d.mustAgree(t)
		for _, n := range d.nodes {
			if got := len(n.store.Configuration()); (got == 4) != (err == nil) {
				t.Errorf("%s has %d members after a change that ended with %v", n.id, got, err)
			}
		}
	})
}
