//go:build simulation

package lifecycle_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

const (
	claimant, neighbour = "claimant-7", "claimant-8"

	deletedEverywhere = "deleted, globex: deleted"
	waitingAtBroker   = "deleted, globex: waiting"
)

var ofClaimant = client.DeletionOrder{UserID: claimant}

// A user's data goes at the buyer, the broker and the seller, and nothing else does.
func TestRunDeletion_Chain(t *testing.T) {
	inClaims(t, 3, true, func(c *claims) {
		for _, host := range c.orgs {
			c.claim(host, claimant, "/say done")
			c.claim(host, neighbour, "/say done")
		}
		c.claim(c.seller, claimant, askForever)
		c.wait(time.Minute)

		var before []map[string]string
		for _, o := range c.orgs {
			before = append(before, o.recordsWith(secretOf(neighbour)))
		}

		planned := c.awaitOutcomes(c.admin, ofClaimant, "planned, globex: planned")
		if left := planned.Remaining; left.Runs != 4 || left.Files != 4 || left.MemoryValues != 1 {
			t.Errorf("got the plan %+v, want 4 runs, 4 files and 1 value", left)
		}
		c.wait(time.Minute)
		c.wantStored(true, secretOf(claimant), c.orgs...)

		done := c.carryOut(c.admin, ofClaimant, deletedEverywhere)
		c.wantStored(false, secretOf(claimant), c.orgs...)
		for i, o := range c.orgs {
			for key, value := range o.recordsWith(claimant) {
				if !strings.Contains(value, `"memory.put"`) { // the audit log is never rewritten
					t.Errorf("%s: got the user's id in %s: %s", o.name, key, value)
				}
			}
			if after := o.recordsWith(secretOf(neighbour)); len(after) == 0 || !maps.Equal(after, before[i]) {
				t.Errorf("%s: got %d records of the other user, want the same %d", o.name, len(after), len(before[i]))
			}
		}

		if again := c.carryOut(c.admin, ofClaimant, deletedEverywhere); again.ID != done.ID {
			t.Errorf("a repetition: got the request %s, want %s", again.ID, done.ID)
		}
		c.wantAudit(c.buyer, "answer complete request")
		c.wantAudit(c.broker, "answer complete request")
		c.wantAudit(c.seller, "complete request")
	})
}

// Without a promise, each administrator decides. The request covers no run that comes meanwhile.
func TestRunDeletion_SellerDecides(t *testing.T) {
	inClaims(t, 1, false, func(c *claims) {
		c.claim(c.seller, claimant, "/say done")
		c.carryOut(c.admin, ofClaimant, waitingAtBroker)
		later := c.runAs(c.admin, agentOf(2), claimant, "/say back again")
		c.wait(time.Hour)

		c.wantStored(true, secretOf(claimant), c.broker, c.seller)
		if open := c.openRequests(c.broker); len(open) != 1 || open[0].UserID != claimant || len(c.openRequests(c.seller)) > 0 {
			t.Fatalf("got the broker's requests %s, want one, and none at the seller", toJSON(open))
		}

		c.carryOut(c.broker.admin, client.DeletionOrder{Buyer: "acme"}, "deleted, initech: waiting")
		c.wait(time.Minute)
		c.order(c.seller.admin, client.DeletionOrder{Buyer: "globex", Refusal: "initech keeps it", Confirm: true})

		refused := c.awaitOutcomes(c.admin, ofClaimant, "deleted, globex: refused")
		if strings.Contains(toJSON(refused), "initech") {
			t.Errorf("got %s, want nothing about the broker's supplier", toJSON(refused))
		}
		c.wantStored(false, secretOf(claimant), c.buyer, c.broker)
		c.wantStored(true, secretOf(claimant), c.seller)
		for _, o := range c.orgs {
			if !c.has(o.admin, later) || len(c.openRequests(o)) > 0 {
				t.Errorf("%s: want the later run, and no open request", o.name)
			}
		}
		c.wantAudit(c.broker, "answer approve complete request")
		c.wantAudit(c.seller, "refuse request")
	})
}

// Only those who were sent the data are asked, also after the buyer's run has expired, and by the pseudonym
// that they know.
func TestRunDeletion_Addressees(t *testing.T) {
	inClaims(t, 1, true, func(c *claims) {
		c.claim(c.buyer, neighbour, "/say done")
		c.carryOut(c.admin, client.DeletionOrder{UserID: neighbour}, "deleted")
		c.wantAudit(c.broker, "")

		const address = "ann@example.com"
		c.must(c.admin.DeleteRoute(c.ctx(), "rte_initech"))
		_, err := c.admin.PutRoute(c.ctx(), "rte_new", client.Route{
			Match: client.RouteMatch{AgentID: agentOf(2)}, Targets: []client.RouteTarget{{Organization: "globex"}},
		})
		c.must(err)

		c.plan.unkeyed = true
		runID := c.runAs(c.admin, agentOf(2), address, "/say "+secretOf(claimant))
		c.setPeriod(busyTenantID, time.Second)
		c.wait(5 * time.Minute)
		if c.has(c.admin, runID) {
			t.Fatal("the buyer's run hasn't expired")
		}
		c.wantStored(false, address, c.orgs...)
		c.wantStored(true, secretOf(claimant), c.broker, c.seller)

		c.carryOut(c.admin, client.DeletionOrder{UserID: address}, deletedEverywhere)
		c.wantStored(false, secretOf(claimant), c.orgs...)
	})
}

// One run goes at all three, and the user's other runs stay.
func TestRunDeletion_OneForwardedRun(t *testing.T) {
	inClaims(t, 1, true, func(c *claims) {
		gone := c.runAs(c.admin, agentOf(2), claimant, "/say "+secretOf(claimant))
		kept := c.runAs(c.admin, agentOf(2), claimant, "/say other")

		c.carryOut(c.admin, client.DeletionOrder{RunID: gone}, deletedEverywhere)
		c.wantStored(false, secretOf(claimant), c.orgs...)
		for _, o := range c.orgs {
			if !c.has(o.admin, kept) {
				t.Errorf("%s has lost the user's other run", o.name)
			}
		}
	})
}

// A user's later request hides neither a peer's refusal, nor the runs that an open request leaves.
func TestRunDeletion_SecondRequest(t *testing.T) {
	inClaims(t, 1, false, func(c *claims) {
		c.runAs(c.admin, agentOf(1), claimant, "/say first")
		c.carryOut(c.admin, ofClaimant, waitingAtBroker)
		c.runAs(c.admin, agentOf(0), claimant, "/say second")

		confirmed := client.DeletionOrder{UserID: claimant, Confirm: true}
		if got := c.order(c.admin, confirmed); len(got) != 1 || got[0].Remaining == nil || got[0].Remaining.LaterRuns != 1 {
			t.Errorf("got %s, want the open request with one later run", toJSON(got))
		}

		c.wait(time.Minute)
		c.order(c.broker.admin, client.DeletionOrder{Buyer: "acme", Refusal: "legal hold", Confirm: true})
		c.awaitOutcomes(c.admin, ofClaimant, "deleted, globex: refused")

		for _, o := range []client.DeletionOrder{confirmed, ofClaimant} {
			if got := c.order(c.admin, o); len(got) != 2 || outcomesOf(got[1]) != "deleted, globex: refused" {
				t.Errorf("got %s, want the second request and the refusal of the first", toJSON(got))
			}
			c.wait(time.Minute)
		}
	})
}

// A replay at the seller, while the request waits there, doesn't take the memory of a user who has returned.
func TestRunDeletion_ReturnedUser(t *testing.T) {
	inClaims(t, 1, false, func(c *claims) {
		covered := c.runAs(c.admin, agentOf(1), claimant, "/say "+secretOf(claimant))
		c.carryOut(c.admin, ofClaimant, waitingAtBroker)

		later := c.runAs(c.admin, agentOf(1), claimant, `/call tool.kv.put {"key":"new","value":"after-the-request"}`)
		c.wait(time.Minute)
		_, err := c.broker.admin.ReplayRun(c.ctx(), covered, client.Replay{})
		c.must(err)
		c.wait(time.Minute)

		before := c.broker.recordsWith("after-the-request")
		c.order(c.broker.admin, client.DeletionOrder{Buyer: "acme", Confirm: true})
		c.awaitOutcomes(c.admin, ofClaimant, deletedEverywhere)

		c.wantStored(false, secretOf(claimant), c.broker)
		if after := c.broker.recordsWith("after-the-request"); !maps.Equal(before, after) || !c.has(c.broker.admin, later) {
			t.Errorf("got %d records of the later run and its memory, want the same %d", len(after), len(before))
		}
	})
}

// Deleting a retry also reaches the peer of the first attempt, which has expired at the buyer.
func TestRunDeletion_ExpiredAttempt(t *testing.T) {
	inClaims(t, 1, true, func(c *claims) {
		c.plan.unkeyed = true
		request := userRequest(claimant, "/wait 5s\n/say "+secretOf(claimant))
		request.Options.TimeoutMS = 2000
		first := c.create(c.admin, agentOf(1), request)
		c.setPeriod(busyTenantID, 10*time.Minute)
		c.wait(8 * time.Minute)

		c.must(c.admin.DeleteRoute(c.ctx(), "rte_globex"))
		failed, err := c.admin.GetRun(c.ctx(), first)
		c.must(err)
		created, err := c.admin.RetryRun(c.ctx(), failed)
		c.must(err)
		retry := created.ID
		c.wait(5 * time.Minute)
		if c.has(c.admin, first) || !c.has(c.admin, retry) {
			t.Fatal("want only the first attempt to have expired")
		}

		c.carryOut(c.admin, client.DeletionOrder{RunID: retry}, deletedEverywhere)
		c.wantStored(false, secretOf(claimant), c.orgs...)
	})
}

// A buyer can't have invented ids stored beside one of its real runs.
func TestRunDeletion_InventedIDs(t *testing.T) {
	inClaims(t, 1, true, func(c *claims) {
		a := c.arrival(busyTenantID, "")
		bought := c.runAs(c.admin, agentOf(1), claimant, "/say done")
		a.RunIDs = []string{bought, "run_invented"}
		_, err := c.broker.running()[0].node.Deletions().Receive(c.ctx(), a)
		c.must(err)
		c.wait(time.Minute)

		c.wantStored(false, "run_invented", c.broker)
		if c.has(c.broker.admin, bought) {
			t.Error("the real run is still stored")
		}
	})
}

// sell makes the broker's own agent cost a fee.
func (c *claims) sell() {
	_, err := c.broker.operator.AddOffer(c.ctx(), client.NewOffer{
		TenantID: busyTenantID, AgentID: agentOf(1), Organization: "acme", PartnerTenantID: busyTenantID,
		Terms: &client.Terms{PerRunUSD: 0.25}, KeepGrant: true,
	})
	c.must(err)
	c.wait(time.Minute)

	c.must(c.admin.DeleteRoute(c.ctx(), "rte_globex"))
	c.must(c.admin.DeleteAgent(c.ctx(), agentOf(1)))
	_, err = c.admin.UseOffer(c.ctx(), "globex", agentOf(1), client.OfferUse{})
	c.must(err)
}

// A run that is canceled for a buyer's request costs what the buyer's own cancellation costs.
func TestRunDeletion_CancelsAsBuyer(t *testing.T) {
	inClaims(t, 1, true, func(c *claims) {
		c.sell()
		if entry, err := c.admin.GetCatalogEntry(c.ctx(), "globex", agentOf(1)); err != nil || !entry.DeleteOnRequest {
			t.Errorf("got the offer %+v and %v, want its promise", entry, err)
		}

		canceled := c.runAs(c.admin, agentOf(1), neighbour, askForever)
		_, err := c.admin.CancelRun(c.ctx(), canceled)
		c.must(err)

		deleted := c.runAs(c.admin, agentOf(1), claimant, askForever)
		c.carryOut(c.admin, ofClaimant, deletedEverywhere)

		// A buyer's node cancels its runs before it asks, but another implementation need not.
		stillOpen := c.runAs(c.admin, agentOf(1), "claimant-9", askForever)
		_, err = c.broker.running()[0].node.Deletions().Receive(c.ctx(), c.arrival(busyTenantID, "claimant-9"))
		c.must(err)
		c.wait(5 * time.Minute)

		for _, runID := range []string{canceled, deleted, stillOpen} {
			sold, _ := c.broker.line(busyTenantID, runID, ledger.Executor)
			if sold.Line.Status != "canceled" || sold.Line.Fee != receipt.FeeDue {
				t.Errorf("got the line %+v, want a canceled run whose fee is due", sold.Line)
			}
		}
		if bought, _ := c.buyer.line(busyTenantID, deleted, ledger.Origin); bought.State != receipt.Agreed {
			t.Errorf("got a line that is %s, want an agreed one", bought.State)
		}
	})
}

// A dispute keeps the seller's copy of that run until both have agreed on an amount.
func TestRunDeletion_Dispute(t *testing.T) {
	inClaims(t, 1, true, func(c *claims) {
		c.sell()
		other := c.runAs(c.admin, agentOf(1), claimant, "/say other")
		c.wait(time.Minute)

		created, err := c.admin.CreateRun(c.ctx(), agentOf(1), userRequest(claimant, "/say "+secretOf(claimant)))
		c.must(err)
		ownLine := "ledger/lines/" + busyTenantID + "/" + created.ID
		for len(c.buyer.recordsWith(ownLine)) == 0 {
			c.wait(time.Millisecond)
		}
		lines := c.buyer.recordsWith(ownLine)
		c.overwrite(c.buyer, func(set func(key, value string)) {
			for key, value := range lines {
				set(key, strings.Replace(value, `"input_tokens":`, `"input_tokens":1`, 1))
			}
		})
		c.wait(time.Minute)

		sold, _ := c.broker.line(busyTenantID, created.ID, ledger.Executor)
		if sold.State != receipt.Disputed {
			t.Fatalf("got a line that is %s, want a disputed one", sold.State)
		}

		c.carryOut(c.admin, ofClaimant, waitingAtBroker)
		c.wait(time.Hour)
		held := c.awaitOutcomes(c.admin, ofClaimant, waitingAtBroker)
		if !strings.Contains(held.Peers[0].Reason, "dispute") || !c.has(c.broker.admin, created.ID) || c.has(c.broker.admin, other) {
			t.Errorf("got %s, want the seller to keep only the disputed run", toJSON(held))
		}
		c.wantStored(false, secretOf(claimant), c.buyer)

		for _, o := range c.orgs[:2] {
			_, err := o.operator.ProposeAdjustment(c.ctx(), peeringOf(1), sold.Ledger.ID,
				client.Adjustment{Page: sold.Number, Position: sold.Position})
			c.must(err)
		}
		c.awaitOutcomes(c.admin, ofClaimant, deletedEverywhere)
		c.wantStored(false, secretOf(claimant), c.broker)
	})
}

// arrival returns the request of a tenant of the buyer, as the broker's federation listener passes it on.
func (c *claims) arrival(callerTenantID, userID string) deletion.Arrival {
	a := deletion.Arrival{
		From:     run.Origin{PeeringID: peeringOf(1), Organization: "acme", TrustDomain: c.buyer.record.TrustDomain, TenantID: callerTenantID},
		TenantID: busyTenantID, Granted: true, Promised: true,
	}
	a.UserID = userID
	a.Until = time.Now()
	return a
}

// A peer reaches only its own tenant's runs, gets the same answer whatever others have, and can't fill the store.
func TestRunDeletion_Isolation(t *testing.T) {
	inClaims(t, 1, false, func(c *claims) {
		bought := c.claim(c.broker, claimant, "/say done")
		own := c.runAs(c.broker.admin, agentOf(1), claimant, "/say own")
		c.wait(time.Minute)

		seller := c.broker.running()[0].node.Deletions()
		stored := len(c.broker.recordsWith("deletion"))

		otherOrganization := c.arrival(busyTenantID, claimant)
		otherOrganization.From.TrustDomain = c.seller.record.TrustDomain
		othersRuns, sellersRun := c.arrival("tnt_other", ""), c.arrival(busyTenantID, "")
		othersRuns.RunIDs = []string{bought, own}
		sellersRun.RunIDs = []string{own}
		noTenant := c.arrival(busyTenantID, claimant)
		noTenant.TenantID = "tnt_none"

		arrivals := []deletion.Arrival{c.arrival("tnt_other", claimant), otherOrganization, othersRuns, sellersRun, noTenant}
		for i := range 1000 {
			arrivals = append(arrivals, c.arrival(busyTenantID, fmt.Sprint("nobody-", i)))
		}
		for _, a := range arrivals {
			if got, err := seller.Receive(c.ctx(), a); err != nil || got != (deletion.Outcome{Status: deletion.Deleted}) {
				t.Fatalf("%+v: got %+v and %v, want the answer for an unknown user", a, got, err)
			}
		}
		c.wait(time.Minute)
		if got := len(c.broker.recordsWith("deletion")); got != stored || !c.has(c.broker.admin, bought) || !c.has(c.broker.admin, own) {
			t.Fatalf("got %d more records, want none, and both runs", got-stored)
		}

		limited := 0
		for i := range 2 * deletion.MaxOpen {
			a := c.arrival(busyTenantID, claimant)
			a.Promised = false
			a.Until = a.Until.Add(time.Duration(i) * time.Millisecond)
			if _, err := seller.Receive(c.ctx(), a); fault.Is(err, fault.RateLimited) {
				limited++
			}
		}
		if open := len(c.openRequests(c.broker)); open != deletion.MaxOpen || limited != deletion.MaxOpen {
			t.Errorf("a flood: got %d open and %d limited requests, want %d of each", open, limited, deletion.MaxOpen)
		}

		c.order(c.broker.admin, client.DeletionOrder{Buyer: "acme", Confirm: true})
		c.wait(time.Minute)
		if len(c.openRequests(c.broker)) > 0 || c.has(c.broker.admin, bought) || !c.has(c.broker.admin, own) {
			t.Error("want all requests ended, the buyer's run deleted, and the run of the seller's own user kept")
		}
	})
}

// A seller lists the runs of a buyer's user, and doesn't take its own user of that name for the same person.
func TestRunDeletion_ListsBuyersUser(t *testing.T) {
	inClaims(t, 1, false, func(c *claims) {
		bought := c.runAs(c.admin, agentOf(1), claimant, "/say bought")
		own := c.runAs(c.broker.admin, agentOf(1), claimant, "/say own")
		c.runAs(c.admin, agentOf(1), neighbour, "/say other")

		for _, tc := range []struct {
			filter client.RunFilter
			want   string
		}{
			{client.RunFilter{UserID: claimant, ForwardedFrom: "acme"}, bought},
			{client.RunFilter{UserID: claimant, Partner: "acme"}, bought},
			{client.RunFilter{UserID: claimant + "@acme.invalid/" + busyTenantID}, bought},
			{client.RunFilter{UserID: claimant}, own},
			{client.RunFilter{UserID: claimant, ForwardedFrom: "initech"}, ""},
		} {
			got := ""
			for r, err := range c.broker.admin.Runs(tc.filter).All(c.ctx()) {
				c.must(err)
				got += r.ID
			}
			if got != tc.want {
				t.Errorf("%+v: got %q, want %q", tc.filter, got, tc.want)
			}
		}
	})
}

// disturb repairs what earlier calls have broken, with a chance, and then breaks something else.
func (c *claims) disturb(chance *rand.Rand) {
	c.repair(func() bool { return chance.IntN(2) == 0 })

	o := c.orgs[chance.IntN(len(c.orgs))]
	leader, _ := o.store.currentLeader()
	switch chance.IntN(4) {
	case 0:
		o.uplink.Load().cut()
	case 1:
		o.store.repeat(3)
		o.elect(chance.IntN(3))
	default: // between the commit of one of the leader's next commands and its answer
		for _, p := range o.running() {
			if p.store == leader {
				p.killIn.Store(1 + chance.Int64N(3))
			}
		}
	}
}

func (c *claims) repair(now func() bool) {
	for _, o := range c.orgs {
		if o.uplink.Load().Err() != nil && now() {
			o.connect()
		}
		for i := range o.nodes {
			if o.nodes[i].Load().alive.Err() != nil && now() {
				o.restart(i)
			}
		}
		if leader, _ := o.store.currentLeader(); leader == nil {
			o.elect(0)
		}
	}
}

// Leaders are killed and links are cut while a request makes its way. It ends with a recorded outcome, and
// is never reported as deleted where a marker remains.
func TestRunDeletion_Seeded(t *testing.T) {
	first := seed.Get(t)
	for i := range form.Pick[uint64](3, 40) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			inClaims(t, 2, true, func(c *claims) { c.deleteUnderFaults(rand.New(rand.NewPCG(first+i, 0))) })
		})
	}
}

func (c *claims) deleteUnderFaults(chance *rand.Rand) {
	for _, host := range c.orgs {
		c.claim(host, neighbour, "/say done")
		c.claim(host, claimant, []string{"/say done", "/wait 20s", askForever}[chance.IntN(3)])
	}

	const faultySteps = 25
	order := client.DeletionOrder{UserID: claimant, Confirm: true}
	for step := 0; ; step++ {
		if step < faultySteps {
			c.disturb(chance)
		} else {
			c.repair(func() bool { return true })
		}

		outcomes := "unknown"
		if result, err := c.admin.DeleteRuns(c.ctx(), order); err == nil {
			order.Confirm = false
			outcomes = outcomesOf(result.Deletions[0])
		}
		if strings.HasPrefix(outcomes, "deleted") {
			c.wantStored(false, secretOf(claimant), c.buyer)
		}
		if strings.HasSuffix(outcomes, "globex: deleted") {
			c.wantStored(false, secretOf(claimant), c.broker, c.seller)
		}

		if outcomes == deletedEverywhere {
			break
		}
		if step > faultySteps+600 {
			c.t.Fatalf("got %s, want %s", outcomes, deletedEverywhere)
		}
		c.wait(time.Duration(1+chance.IntN(2000)) * time.Millisecond)
	}

	for _, o := range c.orgs {
		for _, p := range o.running() {
			p.killIn.Store(0)
		}
	}
	c.wait(time.Second)
	c.repair(func() bool { return true })

	c.wantStored(true, secretOf(neighbour), c.orgs...)
	c.wantAudit(c.buyer, "answer complete request")
	c.wantAudit(c.seller, "complete request")
}
