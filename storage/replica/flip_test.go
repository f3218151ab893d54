package replica_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tests/form"
)

// flips lists the files in which one bit is flipped.
var flips = []struct{ name, glob string }{
	{"log table", "log/*.sst"},
	{"log manifest", "log/MANIFEST-*"},
	{"state table", "st/state-0/*.sst"},
	{"state manifest", "st/state-0/MANIFEST-*"},
	{"CURRENT", "st/CURRENT"},
	{"log journal", "log/*.log"},
}

// TestOpen_Flip checks that a flipped bit on disk leads to an error that names the location, never to wrong data.
func TestOpen_Flip(t *testing.T) {
	t.Parallel()
	for _, f := range flips {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			out, err := child(t, "flip", "DIR="+t.TempDir(), "GLOB="+f.glob).Output()
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			t.Logf("%s", out)
		})
	}
}

// childFlip creates a node, flips bits in its files one at a time, and opens a copy each time. It needs a separate process
// because a node that detects damage while running terminates its process.
func childFlip() error {
	dir, reg := os.Getenv("DIR"), storage.NewRegistry()
	count := counter(reg)
	o := replica.Options{Dir: filepath.Join(dir, "node"), ServerID: "one", ClusterID: "test", Registry: reg, Bootstrap: true, DiskFloorBytes: -1}
	o.RequestTimeout = time.Minute
	s, err := replica.Open(o)
	if err != nil {
		return err
	}
	if err := errors.Join(s.Start(context.Background()), s.Ready(context.Background())); err != nil {
		return err
	}
	for i := range 300 {
		if _, _, err := count.Do(context.Background(), s, "", fmt.Sprint(i)); err != nil {
			return err
		}
	}
	if err := s.Close(); err != nil {
		return err
	}
	// Start and stop a second time, so that the log has a table and the journals end at a known position.
	o.Bootstrap = false
	if s, err = replica.Open(o); err != nil {
		return err
	}
	if err := errors.Join(s.Start(context.Background()), s.Ready(context.Background()), s.Close()); err != nil {
		return err
	}
	names, err := filepath.Glob(filepath.Join(o.Dir, os.Getenv("GLOB")))
	if err != nil || len(names) == 0 {
		return fmt.Errorf("no file %s: %w", os.Getenv("GLOB"), err)
	}
	refused, whole := 0, 0
	var last error
	places := form.Pick(6, 48)
	for i := range places {
		copied := filepath.Join(dir, fmt.Sprint("copy", i))
		if err := os.CopyFS(copied, os.DirFS(o.Dir)); err != nil {
			return err
		}
		name := names[i%len(names)]
		rel, err := filepath.Rel(o.Dir, name)
		if err != nil {
			return err
		}
		if ok, err := flip(filepath.Join(copied, rel), i, places); err != nil || !ok {
			return errors.Join(err, fmt.Errorf("%s is empty", rel))
		}
		if err := look(copied, o); err != nil {
			if strings.Contains(err.Error(), "WRONG") {
				return fmt.Errorf("%s, place %d: %w", rel, i, err)
			}
			if !blames(err, rel) {
				return fmt.Errorf("%s, place %d: the refusal does not name it: %w", rel, i, err)
			}
			refused, last = refused+1, err
		} else {
			whole++ // the bit carried no information, and all data is there
		}
	}
	if refused == 0 {
		return errors.New("no turned bit was noticed")
	}
	fmt.Printf("%d refused, %d harmless; the last: %v\n", refused, whole, last)
	return nil
}

// blames reports whether err names the damaged file or log entry.
func blames(err error, file string) bool {
	return strings.Contains(err.Error(), filepath.Base(file)) || strings.Contains(err.Error(), "log entry")
}

// flip flips one bit in the i-th of parts sections of the file. For the last two sections of a manifest or journal, the bit is
// at the very end.
func flip(path string, i, parts int) (bool, error) {
	b, err := os.ReadFile(path)
	if err != nil || len(b) == 0 {
		return false, err
	}
	if end := slices.IndexFunc(b, func(c byte) bool { return c != 0 }); end < 0 {
		return false, nil
	}
	used := len(b)
	for used > 0 && b[used-1] == 0 { // skip the unused end of a preallocated file
		used--
	}
	at := used * (2*i + 1) / (2 * parts)
	if i >= parts-2 && (strings.HasPrefix(filepath.Base(path), "MANIFEST") || strings.HasSuffix(path, ".log")) {
		at = used - 1
	}
	b[at] ^= 0x10
	return true, os.WriteFile(path, b, 0o600)
}

// look opens a copy and reads everything. It returns the error with which the node rejected it. An error that contains WRONG
// means that the node returned wrong data or did not respond.
func look(dir string, o replica.Options) error {
	o.Dir = dir
	ended := make(chan error, 1)
	o.Fatal = func(err error) { ended <- err; select {} }
	result := make(chan error, 1)
	go func() {
		s, err := replica.Open(o)
		if err != nil {
			result <- err
			return
		}
		if err := errors.Join(s.Start(context.Background()), s.Ready(context.Background())); err != nil {
			result <- err
			return
		}
		n := 0
		err = s.View(context.Background(), storage.Read{}, func(v storage.Snapshot) error {
			return v.Scan(storage.Prefix("k/"), func(string, []byte) bool { n++; return true })
		})
		if err == nil && n != 300 {
			err = fmt.Errorf("WRONG: %d keys of 300", n)
		}
		if err != nil {
			result <- err
			return
		}
		result <- s.Close()
	}()
	select {
	case err := <-ended:
		return err
	case err := <-result:
		return err
	case <-time.After(time.Minute):
		return errors.New("WRONG: no answer")
	}
}
