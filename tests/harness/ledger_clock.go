package harness

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"
)

const ledgerClockFile = "ledger-clock"

// ledgerClockBuild is shared by the tests of a process, because linking takes some seconds. Its
// directory is removed with the suite's.
var ledgerClockBuild struct {
	sync.Mutex
	path string
}

// LedgerClockBinary returns a binary whose ledgers follow Node.ShiftLedgerClock.
func LedgerClockBinary(tb testing.TB) string {
	tb.Helper()
	b := &ledgerClockBuild
	b.Lock()
	defer b.Unlock()
	if b.path != "" {
		return b.path
	}
	root, err := Root()
	if err != nil {
		tb.Fatal(err)
	}
	built := Compile(tb, root, "./cmd/agentos", "agentos", "-X github.com/nexixai/agentos/node.ledgerClockFile="+ledgerClockFile)
	dir, err := os.MkdirTemp("", "agentos-ledger-clock-")
	if err == nil {
		err = os.Rename(built, filepath.Join(dir, "agentos"))
	}
	if err != nil {
		tb.Fatal(err)
	}
	b.path = filepath.Join(dir, "agentos")
	return b.path
}

// ShiftLedgerClock sets how far the clock of the node's ledgers is ahead, at once and across
// restarts. The node must run LedgerClockBinary. Shift all nodes of both organisations alike.
func (n *Node) ShiftLedgerClock(tb testing.TB, ahead time.Duration) {
	tb.Helper()
	path := filepath.Join(n.DataDir, ledgerClockFile)
	err := os.WriteFile(path+".new", []byte(ahead.String()), 0o600)
	if err == nil {
		err = os.Rename(path+".new", path)
	}
	if err != nil {
		tb.Fatal(err)
	}
}

// UntilStatement returns the shift at which the statement of the present UTC month is due.
func UntilStatement() time.Duration {
	now := time.Now().UTC()
	return time.Date(now.Year(), now.Month()+1, 2, 0, 1, 0, 0, time.UTC).Sub(now)
}
