package check

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/registry"
)

const (
	ledgerStep = "ledger"
	// receiptsFeature is the negotiated feature of peers that keep ledgers.
	receiptsFeature = "receipts"
	ledgerTimeout   = 5 * time.Second
)

// Ledgers reads this cluster's ledgers. *ledger.Service implements it.
type Ledgers interface {
	Known() []*ledger.Ledger
	Now() time.Time
	Probe(ctx context.Context, l *ledger.Ledger) (head int64, err error)
}

// ledgers names the head of each ledger with the peer, and fails for one that makes no progress.
func (k *check) ledgers(ctx context.Context) []Step {
	priced := func(o registry.OfferSummary) bool { return o.Terms.Priced() }
	if !k.caps.Supports[receiptsFeature] && slices.ContainsFunc(k.caps.Offers, priced) {
		return []Step{warning(ledgerStep, k.atPeer("upgrade to a release with receipts, or implement them"),
			"priced runs get no receipts and are on no statement, because the peer lacks the feature %s", receiptsFeature)}
	}
	if !k.caps.Supports[receiptsFeature] || k.o.Ledgers == nil {
		return skipped("the peer's release does not support receipts", ledgerStep)
	}
	ctx, cancel := context.WithTimeout(ctx, ledgerTimeout)
	defer cancel()
	var failures []Step
	var heads []string
	none := "no runs recorded yet"
	for _, l := range k.o.Ledgers.Known() {
		if l.PeeringID != k.peering.ID {
			continue
		}
		if l.State == ledger.Closed {
			if l.Head > 0 || l.OpenLines > 0 {
				none = "all recorded runs are in closed ledgers: agentos peerings statement " + k.peering.Organization
			}
			continue
		}
		for _, p := range l.Problems(k.o.Ledgers.Now()) {
			if p.Stuck {
				failures = append(failures, failed(ledgerStep, k.ledgerRemedy(l), "the %s %s", l.Title(), p.Text))
			}
		}
		head := fmt.Sprintf("%s: page %d, countersigned %d", l.Title(), l.Head, l.Countersigned)
		if l.Role == ledger.Origin && l.State == ledger.Open {
			theirs, err := k.o.Ledgers.Probe(ctx, l)
			if err != nil {
				failures = append(failures, failed(ledgerStep, k.ledgerRemedy(l), "the %s: %v", l.Title(), err))
			}
			head = fmt.Sprintf("%s: page %d of %d", l.Title(), l.Head, theirs)
		}
		heads = append(heads, fmt.Sprintf("%s, %d disputed, %d missing", head, l.DisputedLines, l.MissingLines))
	}
	if heads == nil {
		heads = []string{none}
	}
	slices.Sort(heads)
	return summarize(failures, passed(ledgerStep, "%s", strings.Join(heads, "; ")))
}

func (k *check) ledgerRemedy(l *ledger.Ledger) string {
	if l.State == ledger.Stopped {
		return "resolve the cause with the partner, then run 'agentos peerings reattach' on both sides; on this side, specify " + k.peering.Organization
	}
	if l.Rejected != "" {
		return k.seeAppendix("Syncing a ledger")
	}
	return k.askPeer()
}
