package run

import (
	"time"

	"github.com/nexixai/agentos/storage"
)

const (
	// wakeBatch is how many runs go on when a model has answered again. Each of them wakes as many if it gets an answer, too: so all are soon at
	// work if the model can take them, and few calls are made in vain if it can't.
	wakeBatch = 3
	// wakeAhead is how far ahead runs are looked for that wait for their model; none pauses for longer. wakeScanLimit limits how many entries of the
	// deadline index are looked at.
	wakeAhead     = 2 * time.Minute
	wakeScanLimit = 10_000
)

// wakeForModel lets a few runs go on that wait for their models, those first that have waited longest.
func wakeForModel(tx storage.Tx) error {
	now, looked := tx.Now(), 0
	var found []Keys
	span := storage.Range{From: DeadlineKey(now.UnixMilli(), "", ""), To: DeadlineKey(now.Add(wakeAhead).UnixMilli(), "", "")}
	err := tx.Scan(span, func(key string, why []byte) bool {
		if e, ok := Deadlines.Parse(key); ok && string(why) == string(ForModel) {
			found = append(found, KeysOf(e.TenantID, e.ID))
		}
		looked++
		return len(found) < wakeBatch && looked < wakeScanLimit
	})
	for _, k := range found {
		if err != nil {
			return err
		}
		err = storage.Attempt(tx, func() error {
			return Update(tx, k, func(st *State) error {
				if st.Status.Final() || st.Phase() != AwaitingModel {
					return nil
				}
				return st.Wake(tx)
			})
		})
		if Unreadable(err) {
			err = nil
		}
	}
	return err
}
