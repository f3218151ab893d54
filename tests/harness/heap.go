package harness

import (
	"fmt"
	"strings"
	"testing"
)

// LiveHeap returns the size of the node's heap after a garbage collection.
func (n *Node) LiveHeap(tb testing.TB) (size int64) {
	tb.Helper()
	c := n.Client("")
	c.Base = n.AdminURL()
	defer c.Close()

	profile := c.Want(tb, 200, "GET", "/debug/pprof/heap?gc=1&debug=1", nil).Body
	_, rest, _ := strings.Cut(string(profile), "# HeapAlloc = ")
	if _, err := fmt.Sscan(rest, &size); err != nil {
		tb.Fatalf("HeapAlloc in the heap profile: got %v, want a number", err)
	}
	return size
}
