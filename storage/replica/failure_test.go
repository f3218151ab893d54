package replica_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// TestStore_EIOBeforeStart fails each write, sync and close of the operations on a store that
// isn't started. They must return an error that names the file, and lose nothing.
//
// Requirements: Q3.
func TestStore_EIOBeforeStart(t *testing.T) {
	t.Parallel()
	if here, out, err := inItsOwn(t); !here { // a failed store is never closed
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	reg := storage.NewRegistry()
	count := counter(reg)
	options := func(fs vfs.FS) replica.Options {
		return replica.Options{
			Dir: "node", ServerID: "one", ClusterID: "test", Registry: reg, FS: fs, MemTableBytes: 64 << 10,
		}
	}

	// Each restart adds a table to the log's engine. The twelfth starts a compaction while it opens.
	const starts = 12
	used := vfs.NewCrashableMem()
	var backup []byte
	for i := range starts {
		o := options(used)
		o.Bootstrap = i == 0
		s := mustOpen(t, o)
		mustStart(t, s)
		if _, _, err := count.Do(t.Context(), s, "", fmt.Sprint(i)); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			backup = readBackup(t, s)
		}
		mustClose(t, s)
	}

	openAndClose := func(o replica.Options) error {
		s, err := replica.Open(o)
		if err != nil {
			return err
		}
		return s.Close()
	}
	restore := func(o replica.Options) error {
		_, err := replica.Restore(o, bytes.NewReader(backup), func(_ storage.Tx, patches replica.Values) error {
			return patches(func(key string, _ []byte) error { return fmt.Errorf("unexpected patch %q", key) })
		})
		return err
	}
	for _, c := range []struct {
		name      string
		disk      *vfs.MemFS
		operation func(replica.Options) error
	}{
		{"reopen", used, openAndClose},
		{"recover", used, replica.Recover},
		{"create", vfs.NewCrashableMem(), openAndClose},
		{"restore", vfs.NewCrashableMem(), restore},
	} {
		for _, permanent := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/permanent=%t", c.name, permanent), func(t *testing.T) {
				for n := 1; ; n++ {
					disk := c.disk.CrashClone(vfs.CrashCloneCfg{})
					if !failCall(t, options(disk), n, permanent, c.operation) {
						if n < 10 {
							t.Errorf("only %d calls", n-1)
						}
						return
					}
					if c.disk != used {
						continue
					}
					s := mustOpen(t, options(disk.CrashClone(vfs.CrashCloneCfg{})))
					mustStart(t, s)
					if total, _ := mustCount(t, s); total != starts {
						t.Errorf("call %d: %d of %d commands are left", n, total, starts)
					}
					mustClose(t, s)
				}
			})
		}
	}
}

// A background failure before Start is returned by Start and Close, and never ends the process.
func TestStore_BackgroundFailureBeforeStart(t *testing.T) {
	t.Parallel()
	s, err := replica.Open(replica.Options{
		Dir: "node", ServerID: "one", ClusterID: "test", Registry: storage.NewRegistry(), FS: vfs.NewMem(),
		Fatal: func(err error) { t.Errorf("the process would end: %v", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Fail(replica.ErrDamaged)
	if err := s.Start(t.Context()); !errors.Is(err, replica.ErrDamaged) {
		t.Errorf("Start returns %v", err)
	}
	s.Fail(replica.ErrDamaged) // the engine retries
	if err := s.Close(); !errors.Is(err, replica.ErrDamaged) {
		t.Errorf("Close returns %v", err)
	}
}

// failCall fails the n-th write, sync or close of operation, and all later ones if permanent is set.
// It checks the result, and reports whether the operation made that many calls.
func failCall(t *testing.T, o replica.Options, n int, permanent bool, operation func(replica.Options) error) bool {
	t.Helper()
	var mu sync.Mutex
	var calls int
	var failed []string
	o.FS = &faultFS{FS: o.FS, closes: true, before: func(_, path string) error {
		mu.Lock()
		defer mu.Unlock()
		if calls++; calls < n || calls > n && !permanent {
			return nil
		}
		failed = append(failed, path)
		return syscall.EIO
	}}
	done := make(chan error, 1)
	go func() { done <- operation(o) }()
	var err error
	select {
	case err = <-done:
	case <-time.After(time.Minute):
		t.Fatalf("call %d: the operation hangs", n)
	}
	mu.Lock()
	defer mu.Unlock()
	if len(failed) == 0 && err == nil {
		return false
	}
	for _, path := range failed {
		if errors.Is(err, syscall.EIO) && strings.Contains(err.Error(), path) {
			return true
		}
	}
	t.Fatalf("call %d: got %v, want an I/O error that names one of %q", n, err, failed)
	return false
}

func readBackup(t *testing.T, s *replica.Store) []byte {
	t.Helper()
	stream, err := s.Backup(t.Context(), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	backup, err := io.ReadAll(stream)
	if err := errors.Join(err, stream.Close()); err != nil {
		t.Fatal(err)
	}
	return backup
}
