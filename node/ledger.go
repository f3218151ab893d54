package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// ledgerClockFile is empty in every release. A test that needs a statement sets it with the linker
// to the name of a file in the data directory, which holds how far the ledger's clock is ahead.
var ledgerClockFile string

// maxLedgerWarnings limits the ledgers' lines in the cluster's status.
const maxLedgerWarnings = 10

func defineLedger(reg *storage.Registry, forwards *forward.Commands) *ledger.Commands {
	forwards.CheckLedgerWith(func(r storage.Reader, peeringID string, _ time.Time) (string, error) {
		return ledger.Refusal(r, peeringID)
	})
	return ledger.Define(reg, ledger.StoredRuns{})
}

// openLedger creates the service that keeps the ledgers with other organisations.
func (n *Node) openLedger() {
	o := ledger.Options{
		Store: n.w.store, Commands: n.w.commands.ledger, ClusterID: n.dir.id.ClusterID, Key: n.cluster.credentials.tls,
		Peerings: n.cluster.peerings, Links: n.federation.links, Addresses: n.answeringAddresses, Logger: n.log.Named("ledger"),
		Settlement: n.negotiatedSettlement,
	}
	if ledgerClockFile != "" {
		o.MaxSleep, o.Now = 250*time.Millisecond, func() time.Time {
			text, _ := os.ReadFile(filepath.Join(n.dir.Path, ledgerClockFile))
			ahead, _ := time.ParseDuration(string(text))
			return time.Now().Add(ahead)
		}
	}
	n.w.ledger = ledger.New(o)
	n.down.close("ledger", n.w.ledger.Close)
}

// answeringAddresses returns the listeners of a peering that respond, or all if none does.
func (n *Node) answeringAddresses(peeringID string) (addresses []string) {
	for _, p := range n.federation.peers.ByPeering(peeringID) {
		if p.Reachable && p.Address != "" {
			addresses = append(addresses, p.Address)
		}
	}
	if p, _ := n.cluster.peerings.ByID(peeringID); addresses == nil {
		return p.Addresses
	}
	return addresses
}

// negotiatedSettlement reports whether this cluster and a peering's have agreed on the feature settlement.
func (n *Node) negotiatedSettlement(peeringID string) bool {
	return slices.ContainsFunc(n.federation.peers.Nodes(peeringID), func(p registry.Peer) bool {
		return p.Agreement != nil && slices.Contains(p.Agreement.Features, "settlement")
	})
}

// ledgerMetrics counts the ledgers that need an operator.
func (n *Node) ledgerMetrics(set metric.Set) {
	counts, open, now := map[string]int{}, int64(0), n.w.ledger.Now()
	for _, l := range n.w.ledger.Known() {
		for _, p := range l.Problems(now) {
			counts[p.Name]++
		}
		if l.State == ledger.Open {
			open += l.OpenLines
		}
	}
	for _, name := range ledger.ProblemNames() {
		set("ledger_problems", "Ledgers with other organisations that need attention.", float64(counts[name]), "problem", name)
	}
	set("ledger_open_lines", "This cluster's ledger lines that are not on a signed page yet.", float64(open))
}

// ledgerWarnings returns a warning for each problem of a ledger, if this node leads.
func (n *Node) ledgerWarnings() (warnings []string) {
	if n.w.store.Status().Role != storage.Leader { // members may ask before the ledger is opened
		return nil
	}
	s := n.w.ledger
	now := s.Now()
	for _, l := range s.Known() {
		for _, p := range l.Problems(now) {
			warnings = append(warnings, fmt.Sprintf("The %s %s.", l.Title(), p.Text))
		}
	}
	slices.Sort(warnings)
	warnings = slices.Compact(warnings) // a local ledger has both sides here
	if more := len(warnings) - maxLedgerWarnings; more > 0 {
		return append(warnings[:maxLedgerWarnings], fmt.Sprintf("Ledgers have %d more problems.", more))
	}
	return warnings
}
