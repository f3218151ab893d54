package run

import (
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/storage"
)

// ExpectEnd notes that a peer has sent the line of a run that is still open here, so the run has ended
// there. Unless its final event comes within the grace period, the run is lost: its line, and with it
// the whole ledger, must not wait for the run's deadline. Other runs are left alone.
func ExpectEnd(tx storage.Tx, peeringID, tenantID, runID string) error {
	err := update(tx, keys{tenantID, runID}, func(st *state) error {
		if st.Status.Final() || st.Remote&receiptOut == 0 {
			return nil
		}
		f, err := readForwarding(tx, st.keys)
		if err != nil || f.Target().PeeringID != peeringID {
			return err
		}
		st.watch(tx, tx.Now().UnixMilli())
		if f.LineMS != 0 {
			return nil
		}
		f.LineMS = tx.Now().UnixMilli()
		return f.save(tx, st.keys)
	})
	if unreadable(err) {
		return nil
	}
	return err
}

// expectNoLine releases what a run that has ended has reserved for its executor's line. If the run
// has never arrived there, a marker withdraws the origin's own line.
func (st *state) expectNoLine(tx storage.Tx, f *Forwarding, arrived bool) error {
	a, err := st.readAccount(tx)
	if err == nil && a.Bought != nil {
		err = a.Bought.Open.release(tx)
	}
	if err != nil || arrived || f.Phase == Accepted || st.Remote&receiptOut == 0 || !feature.Settlement.Enabled(tx) {
		return err
	}
	tx.Set(st.marker(AsOrigin), []byte{byte(concluded | givenUp)})
	f.Ending = NeverArrived
	return f.save(tx, st.keys)
}
