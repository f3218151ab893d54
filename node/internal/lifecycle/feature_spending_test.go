//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Runs have limits on tokens and cost, and grants have budgets. A tree of runs is never charged beyond
// its root's limit, nor a grant beyond its budget, and all reservations return to zero.
var _ = register(feature{
	name:     "spending",
	counters: []string{"runs with limits"},
	shape: func(d *draw, r *request) {
		if d.chance(perCase(d, "limited runs", 20, 70)) {
			r.create.Options.MaxTokens = oneOf(d, nil, new(int64(60)), new(int64(400)), new(int64(3000)))
			r.create.Options.MaxCostUSD = oneOf(d, nil, new(0.0003), new(0.002))
		}
	},
	directives: []directive{{1, func(*draw) string { return "/tokens 1500" }}},
	onStored:   recordSpending,
	check:      checkSpending,
	atRest:     checkLimitsReleased,
})

// grantBudget is the budget of every grant that has one.
var grantBudget = quota.GrantBudget{MaxCostUSD: 0.02, Window: "month"}

// drawBudget gives some grants a budget.
func drawBudget(d *draw, g *client.Grant) {
	if !d.chance(perCase(d, "grants with budgets", 0, 0, 80)) {
		return
	}
	if g.Quotas == nil {
		g.Quotas = new(client.GrantQuotas)
	}
	g.Quotas.Budget = &client.GrantBudget{MaxCostUSD: grantBudget.MaxCostUSD, Window: grantBudget.Window}
	g.Quotas.MaxRunCostUSD = oneOf(d, new(0.002), new(0.008))
}

// modelCalls has the usage of all model calls by the ids of their events, which copies of a journal share.
type modelCalls struct{ byEvent map[string]modelCall }

type modelCall struct {
	runID    string
	tokens   int64
	costNUSD [3]int64 // as each organisation sees it
}

// runCounter is the stored counter of a run's limits, in tokens and nano-dollars.
type runCounter struct{ Limit, Spent, Reserved [2]int64 }

const neverBeyond = "nothing is charged beyond a limit"

func recordSpending(w *world, c change) {
	part := strings.Split(c.key, "/") // tenant/{tenant}/runs/{run}/…
	switch {
	case len(part) < 5 || part[0] != "tenant" || part[2] != "runs":
	case part[4] == "limit":
		var counter runCounter
		w.must(json.Unmarshal(c.value, &counter))
		for u, limit := range counter.Limit {
			if counter.Spent[u]+counter.Reserved[u] > limit {
				w.violate(neverBeyond, "%s at %s has %+v", part[3], c.org.name, counter)
			}
		}
	case part[4] == "events":
		var stored struct {
			Event struct {
				ID      string `json:"event_id"`
				Type    event.Type
				Payload struct{ Usage client.Spent }
			}
		}
		w.must(json.Unmarshal(c.value, &stored))
		if e := &stored.Event; e.Type == event.ModelCompleted {
			calls := stateOf[modelCalls](w)
			call := calls.byEvent[e.ID]
			call.runID, call.tokens = part[3], e.Payload.Usage.TotalTokens
			call.costNUSD[c.org.index] = quota.NUSD(e.Payload.Usage.CostUSD)
			put(&calls.byEvent, e.ID, call)
		}
	}
}

// checkSpending adds up the tokens in the journals of all organisations, including those that an origin has
// given up, and the cost that the origin sees: one that is withheld counts as 0. A price replaces the
// seller's own cost, and checkBills bounds it.
func checkSpending(w *world) {
	type total struct{ tokens, costNUSD int64 }
	sums := map[*lineage]total{}
	for _, call := range stateOf[modelCalls](w).byEvent {
		if root := w.lineageOf(call.runID).root(); root.request != nil {
			cost := call.costNUSD[root.request.origin]
			if r := w.byID[runKey{w.orgs[root.request.origin], call.runID}]; stateOf[sales](w).offered && r != nil && r.forwarded {
				cost = 0
			}
			sums[root] = total{sums[root].tokens + call.tokens, sums[root].costNUSD + cost}
		}
	}
	for root, sum := range sums {
		o := root.request.create.Options
		if o.MaxTokens != nil && sum.tokens > *o.MaxTokens || o.MaxCostUSD != nil && sum.costNUSD > quota.NUSD(*o.MaxCostUSD) {
			w.violate(neverBeyond, "the tree of %s has spent %+v under %s", root.id, sum, toJSON(o))
		}
	}
}

func checkLimitsReleased(w *world) {
	const invariant = "slots and reservations return to zero"
	for _, o := range w.orgs {
		o.read(func(s storage.Snapshot) error {
			spend, err := quota.ReadGrantSpend(s, busyTenantID, peeringOf(o.index), busyTenantID, time.Now())
			if err != nil {
				return err
			}
			if b := spend.Status(grantBudget); b.Reserved != 0 {
				w.violate(invariant, "the grant of %s has %+v", o.name, b)
			} else if b.Spent > b.Limit {
				w.violate(neverBeyond, "the grant of %s has %+v", o.name, b)
			}
			return s.Scan(storage.Prefix(tenancy.TenantKey(busyTenantID, "runs", "")), func(key string, value []byte) bool {
				var counter runCounter
				if strings.HasSuffix(key, "/limit") {
					w.must(json.Unmarshal(value, &counter))
					w.tally["runs with limits"]++
				}
				if counter.Reserved != [2]int64{} {
					w.violate(invariant, "%s has %s = %s", o.name, key, value)
				}
				return true
			})
		})
	}
}
