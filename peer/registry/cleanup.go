package registry

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// deleteOldInvitations deletes invitations that have expired, or can't be read and therefore not accepted. Their peerings stay, in
// state invited.
func deleteOldInvitations(tx storage.Tx) error {
	return deleteAll(tx, invitationKeys, func(key string, raw []byte) bool {
		var i invitation
		return jsonkv.Decode(key, raw, &i) != nil || !tx.Now().Before(i.ExpiresAt)
	})
}

// endedAt returns when the peering ended, because it was revoked or because its invitation expired unaccepted. ok is false if
// it has not ended.
func (p *Peering) endedAt(now time.Time) (at time.Time, ok bool) {
	switch {
	case p.State == PeeringRevoked:
		return p.UpdatedAt, true
	case p.State == PeeringInvited && p.InvitationExpiresAt != nil && !now.Before(*p.InvitationExpiresAt):
		return *p.InvitationExpiresAt, true
	}
	return at, false
}

// makeRoom makes room for one more peering. It deletes those that ended longest ago, which remain in the audit log, and
// returns fault.QuotaExceeded if too few have ended.
func makeRoom(tx storage.Tx) error {
	if err := deleteOldReports(tx); err != nil {
		return err
	}
	count := 0
	err := tx.Scan(storage.Prefix(PeeringKeys), func(_ string, raw []byte) bool {
		if !isLocalRecord(raw) {
			count++
		}
		return true
	})
	if err != nil || count < maxPeerings {
		return err
	}
	all, err := ListPeerings(tx)
	if err != nil {
		return err
	}
	var ended []Peering
	for i := range all {
		if _, ok := all[i].endedAt(tx.Now()); ok {
			ended = append(ended, all[i])
		}
	}
	surplus := len(all) - maxPeerings + 1
	if len(ended) < surplus {
		return fault.New(fault.QuotaExceeded,
			"The cluster has reached its limit of peerings and open invitations (%d); delete any that are no longer needed.",
			len(all)-len(ended))
	}
	slices.SortFunc(ended, func(a, b Peering) int {
		x, _ := a.endedAt(tx.Now())
		y, _ := b.endedAt(tx.Now())
		return x.Compare(y)
	})
	for _, p := range ended[:surplus] {
		tx.Delete(PeeringKeys + p.ID)
		tx.Delete(grantMemoryKeys + p.ID)
		tx.Delete(invitationKeys + p.ID)
		if err := deleteReports(tx, p.ID); err != nil {
			return err
		}
	}
	return nil
}

// keepReports is how long the nodes of a revoked peering are still listed.
const keepReports = 7 * 24 * time.Hour

// deleteOldReports deletes the reports of the peerings that were revoked long ago.
func deleteOldReports(tx storage.Tx) error {
	over, err := searchPeerings(tx, string(PeeringRevoked))
	if err != nil {
		return err
	}
	for i := range over {
		p := &over[i]
		if p.State != PeeringRevoked || tx.Now().Sub(p.UpdatedAt) < keepReports {
			continue
		}
		if err := deleteReports(tx, p.ID); err != nil {
			return err
		}
	}
	return nil
}

func deleteReports(tx storage.Tx, peeringID string) error {
	return deleteAll(tx, ReportKeys+peeringID+"/", nil)
}
