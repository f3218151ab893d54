package zaplog_test

import (
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/internal/zaplog"
)

// Without the buffer, a reader that stops reading blocks every goroutine that logs, and the shutdown.
func TestBuffer_BlockedReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		var reported int64
		b := zaplog.NewBuffer(w, func(dropped int64) { reported += dropped })
		log, _, err := zaplog.New(zaplog.Options{Out: b})
		if err != nil {
			t.Fatal(err)
		}
		const lines = 3000
		for range lines {
			log.Info(strings.Repeat("x", 1000))
		}
		_ = log.Sync() // returns although nobody reads
		if b.Dropped() == 0 {
			t.Error("the buffer has no limit")
		}

		go func() { _ = log.Sync(); w.Close() }()
		text, _ := io.ReadAll(r)
		if got := int64(strings.Count(string(text), "\n")); got+b.Dropped() != lines || reported != b.Dropped() {
			t.Errorf("of %d lines, %d were written, %d dropped and %d reported", lines, got, b.Dropped(), reported)
		}
	})
}

// disk accepts a limited number of bytes.
type disk struct {
	strings.Builder
	free int
}

func (d *disk) Write(p []byte) (int, error) {
	n, _ := d.Builder.Write(p[:min(len(p), d.free)])
	if d.free -= n; n < len(p) {
		return n, syscall.ENOSPC
	}
	return n, nil
}

// A line that a full disk has cut off must not spoil the first line after it.
func TestBuffer_FullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{free: 6}
		var reported int64
		b := zaplog.NewBuffer(struct{ io.Writer }{d}, func(dropped int64) { reported += dropped })
		for _, line := range []string{"one\n", "two\n", "three\n", "four\n"} {
			if line == "four\n" {
				d.free = 100
			}
			if _, err := b.Write([]byte(line)); err != nil {
				t.Error(err)
			}
			_ = b.Sync()
		}
		if d.String() != "one\ntw\nfour\n" || b.Dropped() != 2 || reported != 2 {
			t.Errorf("written %q, dropped %d, reported %d", d.String(), b.Dropped(), reported)
		}
	})
}
