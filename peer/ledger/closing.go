package ledger

import (
	"errors"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// The reasons for which a ledger is closed. One that had stopped keeps the reason for that.
const (
	closedRestored = "restored"
	closedRevoked  = "revoked"
)

// settles reports whether a restore has closed the ledger. It gets no new lines, but the two sides
// still exchange its pages and sign its statements.
func (l *Ledger) settles() bool { return l.State == Closed && l.Reason == closedRestored }

// closeReason returns why the ledger has to be closed at a cluster, or "". p is zero if it was deleted.
func (l *Ledger) closeReason(clusterID string, p *registry.Peering) string {
	switch {
	case !p.Live() && (l.State != Closed || l.settles()):
		return closedRevoked
	case l.State != Closed && !l.joins(clusterID, p):
		return closedRestored
	}
	return ""
}

// close ends the ledger, which lifts its hold on priced runs. What is pending stays unsettled.
func (l *Ledger) close(tx storage.Tx, reason string) error {
	if l.State != Stopped {
		l.Reason = reason
	}
	l.State, l.Overdue, l.Rejected, l.SyncedAt = Closed, false, "", time.Time{}
	l.Rewound, l.BehindSince = false, time.Time{}
	if l.Head == 0 && l.OpenLines == 0 {
		return nil
	}
	return l.audit(tx, "ledger.close", map[string]any{"reason": l.Reason, "head": l.Head, "open_lines": l.OpenLines})
}

// closeArgs carry this cluster's id.
type closeArgs struct {
	target
	ClusterID string `json:"cluster_id"`
}

func evalClose(tx storage.Tx, l *Ledger, a closeArgs) error {
	var p registry.Peering
	if _, err := jsonkv.Get(tx, registry.PeeringKeys+l.PeeringID, &p); err != nil {
		return err
	}
	if reason := l.closeReason(a.ClusterID, &p); reason != "" {
		return l.close(tx, reason)
	}
	return nil
}

// Reattach is the ledgers' part of a reattachment of p. It closes the ledgers with a former cluster,
// and begins a new generation for each stopped one. It reports whether anything has changed.
func Reattach(tx storage.Tx, p *registry.Peering) (changed bool, err error) {
	own, err := registry.GetCluster(tx)
	if err != nil {
		return false, err
	}
	all, err := List(tx, p.ID)
	for i := 0; i < len(all) && err == nil; i++ {
		switch l := &all[i]; {
		case l.closeReason(own.ID, p) != "":
			err = l.close(tx, closedRestored)
		case !l.joins(own.ID, p):
			continue
		case l.settles(): // a mistaken reattachment is undone
			l.State, l.Reason = Open, ""
		case !l.BehindSince.IsZero() && tx.Now().Sub(l.BehindSince) > returnWait:
			l.Rewound = false // see gaveUp
		case l.State == Stopped:
			err = l.succeed(tx)
		case l.State == Closed && !slices.ContainsFunc(all, l.precedes): // the mistake has closed a stopped one
			l.State = Stopped
		default:
			continue
		}
		changed, err = true, errors.Join(err, all[i].put(tx))
	}
	return changed, err
}

// precedes reports whether other is the next generation of l.
func (l *Ledger) precedes(other Ledger) bool {
	next := l.Name
	next.Generation++
	return other.Name == next
}

// succeed closes a stopped ledger, and stores the next generation.
func (l *Ledger) succeed(tx storage.Tx) error {
	if !l.StopShared { // it would go on writing this one
		return fault.New(fault.Conflict,
			"Cannot start a new ledger: peer %s must first be notified that the old ledger has stopped. Check the connection "+
				"with 'agentos peers check %[1]s', then retry.", l.Organization)
	}
	name := l.Name
	name.Generation++
	next, err := newLedger(tx, name, l.Role, tx.Now())
	if err != nil {
		return err
	}
	return errors.Join(l.close(tx, ""), next.put(tx))
}
