package quota

import (
	"cmp"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
)

// Rebook changes the usage of the day that contains at, and the budget, by a cost for which there is
// no reservation. A negative cost comes out of the day's records of u's agent, model and operation,
// whatever their principal, and is limited to what those hold.
func Rebook(tx storage.Tx, tenantID string, at time.Time, u *Usage) error {
	h := held{made: at, window: "hour"}
	if u.CostNUSD >= 0 {
		return cmp.Or(book(tx, tenantID, at, u), h.refund(tx, tenantID, func(s *spend) { s.add(u) }))
	}
	marked := *u
	marked.PrincipalID = "*" // which no id contains
	prefix, suffix, _ := strings.Cut(rowKey(tenantID, at, &marked), "*")
	var keys []string
	err := tx.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		if strings.HasSuffix(key, suffix) {
			keys = append(keys, strings.Clone(key))
		}
		return true
	})
	var taken int64
	for _, key := range keys {
		row, err := readTally(tx, key)
		if err != nil {
			return err
		}
		part := min(row.cost, -u.CostNUSD-taken)
		row.cost, taken = row.cost-part, taken+part
		row.write(tx, key)
	}
	return cmp.Or(err, h.refund(tx, tenantID, func(s *spend) { s.cost = max(s.cost-taken, 0) }))
}
