package run

import (
	"time"

	"github.com/nexixai/agentos/storage"
)

const (
	// wokenAtOnce is how many runs go on when a model has answered again. Each of them wakes as many if it gets an answer, too: so all are soon at
	// work if the model can take them, and few calls are made in vain if it can't.
	wokenAtOnce = 3
	// wakeAhead is how far ahead runs are looked for that wait for their model; none pauses for longer. wakeLooked limits how many entries of the
	// deadline index are looked at.
	wakeAhead  = 2 * time.Minute
	wakeLooked = 10_000
)

// wakeForModel lets a few runs go on that wait for their models, those first that have waited longest.
func wakeForModel(tx storage.Tx) error {
	now, looked := tx.Now(), 0
	var found []keys
	span := storage.Range{From: deadlineKey(now.UnixMilli(), "", ""), To: deadlineKey(now.Add(wakeAhead).UnixMilli(), "", "")}
	err := tx.Scan(span, func(key string, why []byte) bool {
		if e, ok := deadlines.Parse(key); ok && string(why) == string(ForModel) {
			found = append(found, keys{e.TenantID, e.ID})
		}
		looked++
		return len(found) < wokenAtOnce && looked < wakeLooked
	})
	for _, k := range found {
		if err != nil {
			return err
		}
		err = storage.Attempt(tx, func() error {
			return update(tx, k, func(st *state) error {
				if st.Status.Final() || st.phase() != awaitingModel {
					return nil
				}
				return st.wake(tx)
			})
		})
		if unreadable(err) {
			err = nil
		}
	}
	return err
}
