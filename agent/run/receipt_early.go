package run

import (
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/storage"
)

// ExpectEnd notes that a peer has sent the line of a run that is still open here, so the run has ended
// there. Unless its final event comes within the grace period, the run is lost: its line, and with it
// the whole ledger, must not wait for the run's deadline. Other runs are left alone.
func ExpectEnd(tx storage.Tx, peeringID, tenantID, runID string) error {
	err := Update(tx, KeysOf(tenantID, runID), func(st *State) error {
		if st.Status.Final() || st.Remote&ReceiptOut == 0 {
			return nil
		}
		f, err := ReadForwarding(tx, st.Keys)
		if err != nil || f.Target().PeeringID != peeringID {
			return err
		}
		st.SetCheckTime(tx, tx.Now().UnixMilli())
		if f.LineMS != 0 {
			return nil
		}
		f.LineMS = tx.Now().UnixMilli()
		return st.SaveForwarding(tx, f)
	})
	if Unreadable(err) {
		return nil
	}
	return err
}

// expectNoLine releases what a run that has ended has reserved for its executor's line. If the run
// has never arrived there, a marker withdraws the origin's own line.
func expectNoLine(tx storage.Tx, st *State, f *Forwarding, arrived bool) error {
	a, err := st.ReadAccount(tx)
	if err == nil && a.Bought != nil {
		err = ReleaseReservation(tx, a.Bought.Open)
	}
	if err != nil || arrived || f.Phase == Accepted || st.Remote&ReceiptOut == 0 || !feature.Settlement.Enabled(tx) {
		return err
	}
	tx.Set(st.MarkerKey(AsOrigin), []byte{byte(MarkerConcluded | MarkerGivenUp)})
	f.Ending = NeverArrived
	return st.SaveForwarding(tx, f)
}
