//go:build simulation

package lifecycle_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// expiring is the model of a tenant's periods and runs.
type expiring struct {
	*aged
	periods map[string]time.Duration // by agent, also a deleted agent, and the tenant's under ""
	exists  map[string]bool
	runs    []*expiringRun
	deleted int
}

type expiringRun struct {
	id, agentID string
	// ended is zero until it has, and expired unless its period is over.
	ended, expired time.Time
}

// check compares the runs with the model. It is called after each change, and at least once a second.
func (e *expiring) check() {
	now := time.Now()
	e.runs = slices.DeleteFunc(e.runs, func(r *expiringRun) bool {
		period := cmp.Or(e.periods[r.agentID], e.periods[""])
		over := period != 0 && !r.ended.IsZero() && !r.ended.Add(period).After(now)
		if !e.has(e.admin, r.id) {
			if !over {
				e.t.Fatalf("got %+v deleted at %v, want it kept by the period %v", r, now, period)
			}
			e.deleted++
			return true
		}

		if !over {
			r.expired = time.Time{}
		} else if r.expired = cmp.Or(r.expired, now); now.Sub(r.expired) > period/10 {
			e.t.Fatalf("got %+v still stored at %v, want it deleted within a tenth of %v", r, now, period)
		}
		return false
	})
}

func (e *expiring) step(random *rand.Rand) {
	agentID := []string{"agt_a", "agt_b", "agt_c"}[random.IntN(3)]
	period := []time.Duration{0, 10 * time.Second, 20 * time.Second, 100 * time.Second}[random.IntN(4)]
	exists := e.exists[agentID]
	hasRuns := slices.ContainsFunc(e.runs, func(r *expiringRun) bool { return r.agentID == agentID })
	waiting := slices.IndexFunc(e.runs, func(r *expiringRun) bool { return r.ended.IsZero() })

	switch n := random.IntN(20); {
	case n == 0:
		e.changeLeader()
	case n == 1:
		e.setPeriod(busyTenantID, period)
		e.periods[""] = period
	case n == 2, !exists && n%2 == 0: // a put that doesn't name the period
		_, err := e.admin.PutAgent(e.ctx(), agentID, client.Agent{ModelRef: "tier:fast", ToolIDs: []string{"tool.ask"}})
		e.must(err)
		e.exists[agentID] = true
		if !exists && !hasRuns {
			delete(e.periods, agentID)
		}
	case n == 3, !exists:
		e.putAgent(e.admin, agentID, period)
		e.exists[agentID] = true
		e.periods[agentID] = period
	case n == 4:
		e.must(e.admin.DeleteAgent(e.ctx(), agentID))
		e.exists[agentID] = false
	case n < 8 && waiting >= 0:
		_, err := e.admin.CancelRun(e.ctx(), e.runs[waiting].id)
		e.must(err)
		e.runs[waiting].ended = time.Now()
	case n < 11:
		e.runs = append(e.runs, &expiringRun{id: e.run(e.admin, agentID, askForever), agentID: agentID})
	default:
		r := &expiringRun{id: e.run(e.admin, agentID, "/say done"), agentID: agentID}
		ended, err := e.admin.GetRun(e.ctx(), r.id)
		e.must(err)
		r.ended = *ended.CompletedAt
		e.runs = append(e.runs, r)
	}
}

// The search for expired runs doesn't come back to what it has passed. No run may go early or late for
// that reason, whichever periods are shortened, lengthened or removed, and whenever a run ends. A put
// that omits an agent's period, or the agent's deletion, changes no run's period.
func TestAgeing_RetentionIsExact(t *testing.T) {
	random := seed.Rand(t)
	inAged(t, func(a *aged) {
		e := &expiring{aged: a, periods: map[string]time.Duration{}, exists: map[string]bool{}}
		for range form.Pick(300, 5000) {
			e.step(random)
			a.wait(0)
			e.check()

			for range random.IntN(8) {
				a.wait(time.Second)
				e.check()
			}
		}

		if e.deleted == 0 {
			a.t.Error("got no deleted run, want many")
		}
	})
}

// A customer's runs keep the period of a sold agent that has been deleted.
func TestAgeing_FollowedPeriodOfDeletedAgent(t *testing.T) {
	inAged(t, func(a *aged) {
		a.putAgent(a.admin, plainAgent, year)
		_, access, err := a.operator.AddCustomerOffer(a.ctx(), client.NewOffer{
			TenantID: busyTenantID, AgentID: plainAgent, CustomerID: "tnt_follower", Terms: &client.Terms{},
		})
		a.must(err)

		a.setPeriod(busyTenantID, time.Minute)
		customer := a.client(access.Secret)
		runID := a.run(customer, plainAgent, "/say done")
		a.must(a.admin.DeleteAgent(a.ctx(), plainAgent))

		a.wait(2 * time.Hour)
		if !a.has(customer, runID) {
			a.t.Error("got the customer's run deleted after two hours, want it kept for a year")
		}
	})
}

// A customer that follows its seller's period has no change of its own that would wake the task.
func TestAgeing_FollowedPeriods(t *testing.T) {
	for name, shorten := range map[string]func(*aged){
		"the agent's period is shortened": func(a *aged) { a.putAgent(a.admin, plainAgent, time.Minute) },
		"the agent's period is removed":   func(a *aged) { a.putAgent(a.admin, plainAgent, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			inAged(t, func(a *aged) {
				a.putAgent(a.admin, plainAgent, year)
				_, access, err := a.operator.AddCustomerOffer(a.ctx(), client.NewOffer{
					TenantID: busyTenantID, AgentID: plainAgent, CustomerID: "tnt_follower", Terms: &client.Terms{},
				})
				a.must(err)

				a.setPeriod(busyTenantID, time.Minute)
				customer := a.client(access.Secret)
				runID := a.run(customer, plainAgent, "/say done")
				a.wait(2 * time.Minute)
				before := a.has(customer, runID)

				shorten(a)
				a.wait(time.Second)
				if after := a.has(customer, runID); !before || after {
					a.t.Errorf("got the run %t before and %t afterwards, want true and false", before, after)
				}
			})
		})
	}
}
