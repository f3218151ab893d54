package harness

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

const ledgerClockFile = "ledger-clock"

// LedgerClockBinary builds a binary whose ledgers follow Node.ShiftLedgerClock. Linking takes some
// seconds, so a test should call it once.
func LedgerClockBinary(tb testing.TB) string {
	tb.Helper()
	root, err := Root()
	if err != nil {
		tb.Fatal(err)
	}
	flag := "-X github.com/nexixai/agentos/node.ledgerClockFile=" + ledgerClockFile
	return Compile(tb, root, "./cmd/agentos", "agentos-ledger-clock", flag)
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
