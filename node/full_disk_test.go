package node_test

import (
	"testing"

	"github.com/nexixai/agentos/node"
)

// A misspelled name would silently keep its command from working on a full disk, and a rule that is too
// wide would let tenants fill the rest of it.
func TestEssential(t *testing.T) {
	reg := node.Registry()
	for _, kind := range node.EssentialCommands {
		if _, err := reg.DecodeArgs(kind, []byte("null")); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
	for kind, want := range map[string]bool{
		"file.delete": true, "memory.delete": true, "response.delete": true, "run.expire": true, "tenancy.key.revoke": true,
		"memory.batch.delete": true, "memory.batch": false,
		"backup.target.run": true, "cluster.join": true,
		"tenancy.tenant.erase": true, "run.erase": true,
		"feed.open": true, "feed.configure": true, "feed.restart": true, "feed.copied": true, "feed.resolve": true,
		"feed.missing": true, "feed.dismiss": true, // or a database that has lost runs stalls the copy, and with it retention
		"bucket.key": true, "bucket.ownership": true, "bucket.prune": true, "bucket.abandon": true, "file.begin": false,
		"run.review": true, "ledger.rewind": true, // the first start after a restore or a recovery
		"run.create": false, "run.append": false, "file.write": false, "memory.put": false, "agent.put": false,
		"response.write": false, "forward.take": false, "forward.ingest": false, "audit.refused": false,
	} {
		if _, err := reg.DecodeArgs(kind, []byte("null")); err != nil || node.Essential(kind) != want {
			t.Errorf("%s: essential is %v, want %v (%v)", kind, !want, want, err)
		}
	}
}

// Indexing pauses 64 MiB before the store does, so that derived data never stops a node's writes.
func TestPausesIndexing(t *testing.T) {
	const floor, margin = 1 << 30, 64 << 20

	for free, want := range map[int64]bool{
		0: false, 1: true, floor: true, floor + margin - 1: true, floor + margin: false, // 0 is unknown
	} {
		if got := node.PausesIndexing(free, floor); got != want {
			t.Errorf("%d free bytes: got %t, want %t", free, got, want)
		}
	}
}
