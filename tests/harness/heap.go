package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// LiveHeap returns the size of the node's heap after a garbage collection.
func (n *Node) LiveHeap(tb testing.TB) (size int64) {
	tb.Helper()

	profile := n.heapProfile(tb, "gc=1&debug=1")
	_, rest, _ := strings.Cut(string(profile), "# HeapAlloc = ")
	if _, err := fmt.Sscan(rest, &size); err != nil {
		tb.Fatalf("HeapAlloc in the heap profile: got %v, want a number", err)
	}
	return size
}

// engineAllocator allocates the storage engine's block cache and write buffers.
const engineAllocator = "pebble/v2/internal/manual"

// LiveHeapWithoutEngine is like LiveHeap, but omits the storage engine's block cache and write buffers.
// Those are bounded, but on a busy node they vary by tens of MiB. The result is estimated from samples.
func (n *Node) LiveHeapWithoutEngine(tb testing.TB) int64 {
	tb.Helper()

	dir := tb.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "heap.pprof"), n.heapProfile(tb, "gc=1"), 0o600); err != nil {
		tb.Fatal(err)
	}

	out := Command(tb, 5*time.Minute, dir, nil, "go", "tool", "pprof", "-top", "-sample_index=inuse_space",
		"-unit=B", "-nodefraction=0", "-ignore="+engineAllocator, "heap.pprof")
	_, summary, _ := strings.Cut(out.Stdout, "accounting for ")

	var size, total int64
	var percent float64
	_, err := fmt.Sscanf(summary, "%dB, %f%% of %dB", &size, &percent, &total)
	if err != nil || size == total {
		tb.Fatalf("the heap without %s: got %v, want a part of the total\n%s%s", engineAllocator, err, out.Stdout, out.Stderr)
	}
	return size
}

func (n *Node) heapProfile(tb testing.TB, query string) []byte {
	tb.Helper()

	c := n.Client("")
	c.Base = n.AdminURL()
	defer c.Close()

	return c.Want(tb, 200, "GET", "/debug/pprof/heap?"+query, nil).Body
}
