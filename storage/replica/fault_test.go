package replica_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// ledger records the acknowledged keys.
type ledger struct {
	mu    sync.Mutex
	acked map[string]bool
}

func (l *ledger) add(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.acked == nil {
		l.acked = make(map[string]bool)
	}
	l.acked[key] = true
}

func (l *ledger) size() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

func (l *ledger) copy() map[string]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.acked)
}

// load starts writers that count keys until stop is closed or a command fails.
func (l *ledger) load(s storage.Store, count storage.Call[string, int], writers int, stop <-chan struct{}) *sync.WaitGroup {
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				key := fmt.Sprintf("%d/%d", w, i)
				if _, _, err := count.Do(context.Background(), s, "", key); err != nil {
					return
				}
				l.add(key)
			}
		})
	}
	return &wg
}

// missing returns the keys in acked that are not in keys.
func missing(acked, keys map[string]bool) (out []string) {
	for key := range acked {
		if !keys[key] {
			out = append(out, key)
		}
	}
	slices.Sort(out)
	return out
}

// TestStore_PowerLoss simulates power failures before or right after a sync. Each unsynced block may or may not survive.
// Everything acknowledged by then must be there after a restart.
// Requirements: Q3.
func TestStore_PowerLoss(t *testing.T) {
	crashes, every := form.Pick(24, 400), form.Pick[int64](9, 3)
	rng := seed.Rand(t)
	disk := vfs.NewCrashableMem()
	files := &faultFS{FS: disk}
	reg := storage.NewRegistry()
	count := counter(reg)
	s := mustOpen(t, replica.Options{
		Dir: "node", Registry: reg, Bootstrap: true, FS: files, MemTableBytes: 64 << 10, SnapshotInterval: 20 * time.Millisecond,
	})
	mustStart(t, s)

	type crash struct {
		disk  *vfs.MemFS
		acked map[string]bool
	}
	var all ledger
	var mu sync.Mutex
	var crashed []crash
	var syncs int64
	stop := make(chan struct{})
	files.set(func(op, _ string) error {
		mu.Lock()
		defer mu.Unlock()
		if syncs++; op != "sync" || syncs%every != 0 || len(crashed) == crashes {
			return nil
		}
		if len(crashed) == crashes-1 && all.size() < 100 { // on a slow machine, most syncs belong to snapshots
			return nil
		}
		// The acknowledged keys are copied first: later ones may be lost.
		acked := all.copy()
		crashed = append(crashed, crash{disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng}), acked})
		if len(crashed) == crashes {
			close(stop)
		}
		return nil
	})
	all.load(s, count, 8, stop).Wait()
	files.set(nil)
	mustClose(t, s)
	for i, c := range crashed {
		s := mustOpen(t, replica.Options{Dir: "node", Registry: reg, FS: c.disk})
		mustStart(t, s)
		if _, keys := mustCount(t, s); len(missing(c.acked, keys)) > 0 {
			t.Errorf("crash %d: of %d acknowledged these are gone: %q", i, len(c.acked), missing(c.acked, keys))
		}
		mustClose(t, s)
	}
	if n := len(crashed[len(crashed)-1].acked); n < 100 {
		t.Errorf("only %d commands were acknowledged: the crashes came too early to mean anything", n)
	}
}

// TestStore_PowerLossAtInit checks that a power failure during the creation of a directory leaves it either complete or to be
// created again.
func TestStore_PowerLossAtInit(t *testing.T) {
	reg := storage.NewRegistry()
	count := counter(reg)
	for at := 1; ; at++ {
		disk := vfs.NewCrashableMem()
		files := &faultFS{FS: disk}
		var clone *vfs.MemFS
		ops := 0
		files.set(func(string, string) error {
			if ops++; ops == at {
				clone = disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(uint64(at), 0))})
			}
			return nil
		})
		s := mustOpen(t, replica.Options{Dir: "node", Registry: reg, Bootstrap: true, FS: files})
		files.set(nil)
		mustClose(t, s)
		if clone == nil {
			if at < 10 {
				t.Fatalf("making a directory took only %d writes and syncs", at)
			}
			return
		}
		there, err := replica.Exists(clone, "node")
		if err != nil {
			t.Fatal(err)
		}
		s = mustOpen(t, replica.Options{Dir: "node", Registry: reg, Bootstrap: !there, FS: clone})
		mustStart(t, s)
		if _, _, err := count.Do(t.Context(), s, "", "k"); err != nil {
			t.Fatalf("cut at %d: %v", at, err)
		}
		mustClose(t, s)
	}
}

// TestStore_EIO runs childEIO for each engine and operation.
//
// Requirements: Q3.
func TestStore_EIO(t *testing.T) {
	t.Parallel()
	for _, folder := range []string{"log", "st"} {
		for _, op := range []string{"write", "sync"} {
			t.Run(folder+"/"+op, func(t *testing.T) {
				out, err := child(t, "eio", "FOLDER="+folder, "OP="+op).Output()
				if err != nil {
					t.Fatalf("%v\n%s", err, out)
				}
				if n := strings.Count(string(out), "ended"); n != 10 {
					t.Errorf("%d of 10 failures ended the process:\n%s", n, out)
				}
			})
		}
	}
}

// childEIO makes the n-th write or sync of one engine fail, for n = 1…10 with a new node each time, and then checks what a
// crash at that moment would leave. It needs a separate process because a node that has failed is never closed.
func childEIO() error {
	if os.Getenv("FOLDER") == "exit" {
		return eioExit()
	}
	for n := int64(1); n <= 10; n++ {
		if err := eio(os.Getenv("FOLDER"), os.Getenv("OP"), n); err != nil {
			return fmt.Errorf("%s %d of %s: %w", os.Getenv("OP"), n, os.Getenv("FOLDER"), err)
		}
		fmt.Println("ended", n)
	}
	return nil
}

// eioExit tests the default of Options.Fatal.
func eioExit() error {
	files := &faultFS{FS: vfs.NewMem()}
	reg := storage.NewRegistry()
	count := counter(reg)
	s, err := replica.Open(replica.Options{
		Dir: "node", ServerID: "one", ClusterID: "test", Registry: reg, Bootstrap: true, FS: files, Fast: true, DiskFloorBytes: -1,
		RequestTimeout: time.Minute,
	})
	if err != nil {
		return err
	}
	if err := errors.Join(s.Start(context.Background()), s.Ready(context.Background())); err != nil {
		return err
	}
	files.set(func(string, string) error { return syscall.EIO })
	_, _, err = count.Do(context.Background(), s, "", "k")
	return fmt.Errorf("still here: %w", err)
}

func eio(folder, op string, n int64) error {
	disk := vfs.NewCrashableMem()
	files := &faultFS{FS: disk}
	reg := storage.NewRegistry()
	count := counter(reg)
	ended := make(chan error, 1)
	o := replica.Options{
		Dir: "node", ServerID: "one", ClusterID: "test", Registry: reg, Bootstrap: true, FS: files, Fast: true, DiskFloorBytes: -1,
		MemTableBytes: 64 << 10, SnapshotInterval: 20 * time.Millisecond, RequestTimeout: time.Minute,
		Fatal: func(err error) { ended <- err; select {} },
	}
	s, err := replica.Open(o)
	if err != nil {
		return err
	}
	if err := errors.Join(s.Start(context.Background()), s.Ready(context.Background())); err != nil {
		return err
	}
	var seen, after atomic.Int64
	files.set(func(o, path string) error {
		if o != op || !strings.Contains(path, "node/"+folder) {
			return nil
		}
		switch at := seen.Add(1); {
		case at == n:
			return syscall.EIO
		case at > n && op == "sync" && folder == "log":
			after.Add(1) // another sync of the same log
		}
		return nil
	})
	var all ledger
	all.load(s, count, 8, nil)
	var cause error
	select {
	case cause = <-ended:
	case <-time.After(30 * time.Second):
		return errors.New("the process did not end")
	}
	if !errors.Is(cause, syscall.EIO) {
		return fmt.Errorf("the process ended because of %w", cause)
	}
	// Everything ever acknowledged, even after the failure, must be among the data synced by then.
	clone := disk.CrashClone(vfs.CrashCloneCfg{})
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	if _, _, err := count.Do(ctx, s, "", "late"); err == nil {
		return errors.New("a command was acknowledged after the failure")
	}
	if after.Load() > 0 {
		return fmt.Errorf("the log was synced %d times more", after.Load())
	}
	acked := all.copy()
	o.Bootstrap, o.FS, o.Fatal = false, clone, func(err error) { panic(err) }
	again, err := replica.Open(o)
	if err != nil {
		return err
	}
	if err := errors.Join(again.Start(context.Background()), again.Ready(context.Background())); err != nil {
		return err
	}
	keys := make(map[string]bool)
	err = again.View(context.Background(), storage.Read{}, func(v storage.Snapshot) error {
		return v.Scan(storage.Prefix("k/"), func(key string, _ []byte) bool { keys[strings.TrimPrefix(key, "k/")] = true; return true })
	})
	if gone := missing(acked, keys); err == nil && len(gone) > 0 {
		err = fmt.Errorf("of %d acknowledged these are gone: %q", len(acked), gone)
	}
	return errors.Join(err, again.Close())
}

// TestStore_FatalDefault checks that the process terminates itself if Options.Fatal is not set.
func TestStore_FatalDefault(t *testing.T) {
	err := child(t, "eio", "FOLDER=exit").Run()
	if err == nil || !strings.Contains(err.Error(), "exit status 1") {
		t.Errorf("the process ended with %v", err)
	}
}

// TestStore_DiskFloor checks that new commands are rejected below the floor while reads still work, and that commands are
// accepted again once there is space.
// Requirements: Q3.
func TestStore_DiskFloor(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		disk := vfs.NewMem()
		free := func(n uint64) { disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: n, TotalBytes: 1 << 30}) }
		free(1 << 29)
		reg := storage.NewRegistry()
		count := counter(reg)
		s := mustOpen(t, replica.Options{Dir: "node", Registry: reg, Bootstrap: true, FS: disk, DiskFloorBytes: 64 << 20})
		mustStart(t, s)
		until := func(what string, done func(error) bool) {
			t.Helper()
			deadline := time.Now().Add(20 * time.Second)
			for i := 0; ; i++ {
				_, _, err := count.Do(t.Context(), s, "", fmt.Sprint(what, i))
				if done(err) {
					return
				}
				if time.Now().After(deadline) {
					t.Fatalf("%s never came, but %v", what, err)
				}
				time.Sleep(10 * time.Millisecond)
			}
		}
		until("work", func(err error) bool { return err == nil })
		free(1 << 25)
		var refused *fault.Error
		_, _, err := count.Do(t.Context(), s, "", "the first below the floor")
		if !errors.As(err, &refused) {
			t.Fatalf("the first command after the disk has filled: %v, want a refusal", err)
		}
		if refused.Code != fault.Unavailable || refused.Details["service"] != "disk" {
			t.Errorf("refused with %v, %v", refused, refused.Details)
		}
		if n, _ := mustCount(t, s); n == 0 {
			t.Error("nothing can be read below the floor")
		}
		free(1 << 29)
		until("work again", func(err error) bool { return err == nil })
		free(1 << 20) // below LogFloorBytes
		until("a refusal again", func(err error) bool { return err != nil })
		free(1 << 29)
		until("work after the log's floor", func(err error) bool { return err == nil })
	})
}
