package quota

import (
	"time"

	"github.com/nexixai/agentos/storage"
)

// totalKeys has one row for each day, with all tenants' revenue and the model cost of their runs.
// It is only shown.
const totalKeys = "usage-total/"

// AddTotal changes the cluster's totals. A damaged row starts again at zero, and stops no booking.
func AddTotal(tx storage.Tx, at time.Time, cost, revenue int64) {
	if cost == 0 && revenue == 0 {
		return
	}
	var spent, earned int64
	key := totalKeys + at.UTC().Format(day)
	_, _ = readNumbers(tx, key, &spent, &earned)
	writeNumbers(tx, key, max(spent+cost, 0), max(earned+revenue, 0))
}

// EachTotal visits the cluster's totals, in nano-dollars, from the day of from to that of to.
func EachTotal(r storage.Reader, from, to time.Time, visit func(day string, cost, revenue int64)) error {
	days := storage.Range{From: totalKeys + from.UTC().Format(day), To: totalKeys + windowAt("day", to).end.Format(day)}
	return r.Scan(days, func(key string, value []byte) bool {
		var cost, revenue int64
		if parseNumbers(value, &cost, &revenue) == nil {
			visit(key[len(totalKeys):], cost, revenue)
		}
		return true
	})
}

// CoveredDays returns the first and the last UTC day of a usage report, which has only whole windows.
func CoveredDays(window string, from, to time.Time) (first, last string) {
	return windowAt(window, from).start.Format(day), windowAt(window, to).end.AddDate(0, 0, -1).Format(day)
}
