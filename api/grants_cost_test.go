package api_test

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tests/form"
)

// sendGrants sends what "apply" and "diff" send for grants with one offer each.
func (c *largeContent) sendGrants(method, verb string, count int) {
	const body = `{"grant":{"offers":[{"agent_id":"agt_a","terms":{"per_run_usd":0.25}}]}}`
	for i := range count {
		c.send(method, fmt.Sprintf("/v1/federation/grants/globex/tnt_%d%s", i, verb), body)
	}
	synctest.Wait()
}

func allocations(do func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return after.Mallocs - before.Mallocs
}

// grantAllocations returns the allocations for each of a peering's grants, in a put that creates the
// grant, and in a plan without changes.
func grantAllocations(t *testing.T, count int) (put, plan uint64) {
	synctest.Test(t, func(t *testing.T) {
		c := newLargeContent(t, nil)
		c.putPeering(peeringWith("globex"))

		put = allocations(func() { c.sendGrants("PUT", "", count) })
		plan = allocations(func() { c.sendGrants("POST", ":plan", count) })
	})
	return put / uint64(count), plan / uint64(count)
}

// All grants of a peering are in one record, which a put must encode and decode once. Apart from that,
// their number must not multiply the work for each.
func TestGrants_CostOfMany(t *testing.T) {
	form.RequireReliablePools(t)

	fewPut, fewPlan := grantAllocations(t, 20)
	manyPut, manyPlan := grantAllocations(t, registry.MaxOffers)
	t.Logf("a put: %d and %d allocations; a plan: %d and %d", fewPut, manyPut, fewPlan, manyPlan)

	if manyPut > 3*fewPut {
		t.Errorf("a put: got %d allocations with many grants, want at most three times the %d with few", manyPut, fewPut)
	}
	if manyPlan > 2*fewPlan {
		t.Errorf("a plan: got %d allocations with many grants, want at most twice the %d with few", manyPlan, fewPlan)
	}
}
