package quota_test

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// countingReader counts the scans of a report.
type countingReader struct {
	storage.Reader
	scans int
}

func (r *countingReader) Scan(span storage.Range, visit func(string, []byte) bool) error {
	r.scans++
	return r.Reader.Scan(span, visit)
}

func tenantNumber(i int) string { return fmt.Sprintf("tnt_%04d", i) }

// The cluster owes what its tenants owe, whether purchases and refunds are booked before, while or after
// the leader sums them. Afterwards a report no longer reads the tenants.
func TestOwedByAll(t *testing.T) {
	const tenants = 1100 // three steps of SumPurchases
	from := noon.AddDate(0, 0, -7)

	rapid.Check(t, func(rt *rapid.T) {
		tx := newTx()
		for i := range tenants {
			tx.Set("tenants/"+tenantNumber(i), []byte("{}"))
		}

		buyers := []int{0, 499, 500, 999, 1000, tenants - 1}
		book := func() {
			tenantID := tenantNumber(rapid.SampledFrom(buyers).Draw(rt, "buyer"))
			at := noon.AddDate(0, 0, -rapid.SampledFrom([]int{0, 7, 8}).Draw(rt, "days ago"))
			usage := quota.Usage{
				PrincipalID: "usr_a", AgentID: "agt_a", Operation: quota.BoughtRun,
				Model:    quota.PeerModels + rapid.SampledFrom([]string{"acme", "globex"}).Draw(rt, "seller"),
				CostNUSD: rapid.Int64Range(-100, 100).Draw(rt, "cost"),
			}
			must(t, quota.Rebook(tx, tenantID, at, &usage, budget.Spender{}))
		}
		compare := func() (scans int) {
			var want int64
			for _, i := range buyers {
				owed, err := quota.Owed(tx, tenantNumber(i), "acme", from, noon)
				must(t, err)
				want += owed
			}

			reader := &countingReader{Reader: tx}
			got, err := quota.OwedByAll(reader, "acme", from, noon)
			if err != nil || got != want {
				rt.Fatalf("got %d and %v, want %d", got, err, want)
			}
			return reader.scans
		}

		for range 4 {
			for range rapid.IntRange(0, 30).Draw(rt, "bookings") {
				book()
			}
			compare()
			must(t, quota.SumPurchases(tx, from))
		}

		if scans := compare(); scans != 1 {
			rt.Fatalf("the report made %d scans, want 1", scans)
		}
	})
}
