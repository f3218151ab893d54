package cluster_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// fillerText returns random Cyrillic letters, which hardly compress, and which a search skips quickly.
func fillerText(size int) string {
	text := make([]byte, size)
	_, _ = rand.Read(text) // never fails

	for letter := range slices.Chunk(text, 2) {
		letter[0] = 0xd0 | letter[0]&3
		letter[1] = 0x80 | letter[1]&63
	}
	return string(text)
}

// TestErasure_Files erases a customer whose runs are in the store's tables. No member's new backup may
// have their inputs, not even that of a member that was down. The long form uses a store of more than
// 200 MB, and also searches the data directories.
func TestErasure_Files(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 3)
	root := c.Admin(t, 0)
	seller := harness.NewSeller(t, root, nil)
	gone, stays := seller.Customer(t, "tnt_gone"), seller.Customer(t, "tnt_stays")

	kept := harness.Marker()
	stays.Journal(t, stays.Ask(t, seller.Agent, kept))

	var inputs []string
	for i := range 20 {
		input := harness.Marker()
		inputs = append(inputs, input)
		gone.Journal(t, gone.Ask(t, seller.Agent, input))

		for range form.Pick(0, 4) {
			seller.Want(t, 201, "POST", fmt.Sprintf("/v1/files?name=%d.txt", i), fillerText(2600<<10), "Content-Type", "text/plain")
		}
	}

	countInputs := func(data []byte) int {
		if !harness.HasMarker(data, kept) {
			return -1 // the search doesn't work, or a file was replaced meanwhile
		}
		return len(slices.DeleteFunc(slices.Clone(inputs), func(input string) bool { return !harness.HasMarker(data, input) }))
	}
	awaitNone := func(where string, read func() []byte) {
		t.Helper()
		var found int
		clean := harness.Poll(5*time.Minute, time.Second, func() bool {
			found = countInputs(read())
			return found == 0
		})
		if !clean {
			t.Fatalf("got %d inputs in %s, want 0", found, where)
		}
	}

	c.Equal(t)
	for i := range c.Nodes {
		if got := countInputs(c.Nodes[i].DecryptedBackup(t, c.Admin(t, i))); got != len(inputs) {
			t.Fatalf("got %d inputs in a backup before the erasure, want %d", got, len(inputs))
		}
	}

	away := c.Nodes[2]
	away.Kill(t)
	c.Leader(t)
	root.Want(t, 200, "POST", "/v1/admin/tenants/"+gone.ID+":disable", nil)
	root.Want(t, 202, "DELETE", "/v1/admin/tenants/"+gone.ID+"?erase=true", nil)

	for i, n := range c.Nodes {
		if n == away {
			n.Launch(t)
			n.AwaitReady(t)
		}
		awaitNone("a backup of "+n.Name, func() []byte { return n.DecryptedBackup(t, c.Admin(t, i)) })
	}

	if form.Long() {
		for _, n := range c.Nodes {
			awaitNone("the files of "+n.Name, func() []byte { return harness.ReadFiles(t, n.DataDir) })
		}
	}
	c.Equal(t)
}
