//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/api/client"
)

const (
	timedTenantID = "tnt_timed"
	timedFeeUSD   = 0.25

	slowWork    = "/wait 185s\n/say done"
	endlessWork = "/wait 200s\n/wait 200s\n/say done"
	manySteps   = "/call tool.echo {}\n/call tool.echo {}\n/call tool.echo {}"

	halfAnHour  = `{"timeout_ms":1800000}`
	fourMinutes = `{"timeout_ms":240000}`
	sellersTime = "only the seller can raise it, in the agent's run_defaults.timeout_ms"
)

// timedMarket has a tenant in each of three organisations. The middle one is paired with both others.
type timedMarket struct {
	w       *world
	tenants []*client.Client
}

// inTimedMarket runs a test in virtual time.
func inTimedMarket(t *testing.T, test func(*timedMarket)) {
	avoidRaceDetectorCrash(t)
	pair := newStep(func(w *world) { w.pair(make([]*client.Grant, 3), 0) }, "pair the organisations")
	w := newWorld(&plan{regions: []string{"us", "us", "us"}, nodes: 1, setup: []step{pair}})

	synctest.Test(t, func(t *testing.T) {
		w.t = t
		defer w.close()
		w.start()

		m := &timedMarket{w: w}
		for _, o := range w.orgs {
			m.tenants = append(m.tenants, o.addTenant(timedTenantID))
		}
		<-time.After(peersLearn)

		test(m)
	})
}

func (m *timedMarket) define(org int, agentID, defaults string) {
	_, err := m.tenants[org].PutAgent(m.w.ctx(), agentID, client.Agent{
		ModelRef: "builtin/echo-1", ToolIDs: []string{"tool.echo", "tool.ask"}, RunDefaults: json.RawMessage(defaults),
	})
	m.w.must(err)
}

func (m *timedMarket) offer(seller, buyer int, agentID string, feeUSD float64) {
	_, err := m.w.orgs[seller].operator.AddOffer(m.w.ctx(), client.NewOffer{
		TenantID: timedTenantID, AgentID: agentID, Organization: orgNames[buyer],
		Terms: &client.Terms{PerRunUSD: feeUSD, Subcontracts: true, Repeatable: true},
	})
	m.w.must(err)
}

// sell offers an agent, and has the buyer send all of its runs to its sellers.
func (m *timedMarket) sell(seller, buyer int, agentID string) *client.UsedOffer {
	m.offer(seller, buyer, agentID, timedFeeUSD)
	use := client.OfferUse{Also: true, AsTool: "tool." + agentID}
	used, err := m.tenants[buyer].UseOffer(m.w.ctx(), orgNames[seller], agentID, use)
	m.w.must(err)

	if used.Route.Targets[0].Local {
		m.editRoute(buyer, used, func(r *client.Route) { r.Targets[0].Weight = new(0) })
	}
	return used
}

func (m *timedMarket) editRoute(org int, used *client.UsedOffer, edit func(*client.Route)) {
	route, err := m.tenants[org].GetRoute(m.w.ctx(), used.Route.ID)
	m.w.must(err)

	edit(route)
	_, err = m.tenants[org].PutRoute(m.w.ctx(), route.ID, *route)
	m.w.must(err)
}

func (m *timedMarket) create(org int, agentID, text string, options client.RunOptions) string {
	create := client.RunCreate{Input: client.Text{Type: "text", Text: text}, Options: &options}
	created, err := m.tenants[org].CreateRun(m.w.ctx(), agentID, create)
	m.w.must(err)
	return created.ID
}

func (m *timedMarket) get(org int, runID string) *client.Run {
	r, err := m.tenants[org].GetRun(m.w.ctx(), runID)
	m.w.must(err)
	return r
}

// wantEnd checks a run's time limit, and that it has failed with the advice, or completed if that is "".
func (m *timedMarket) wantEnd(name string, r *client.Run, limit time.Duration, advice string) {
	if got := r.Deadline.Sub(r.CreatedAt); (got - limit).Abs() > 2*time.Second {
		m.w.t.Errorf("%s: got a time limit of %v, want %v", name, got, limit)
	}

	switch {
	case advice == "" && r.Status != "completed":
		m.w.t.Errorf("%s: got %s (%s), want completed", name, r.Status, toJSON(r.Error))
	case !strings.Contains(toJSON(r.Error), advice):
		m.w.t.Errorf("%s: got %s (%s), want an error with %q", name, r.Status, toJSON(r.Error), advice)
	}
}

// wantFees checks all receipts of an agent's runs at an organisation, as a buyer and as a seller.
func (m *timedMarket) wantFees(name string, org int, agentID string, feeUSD float64) {
	found := 0
	for receipt, err := range m.tenants[org].FindReceipts(client.ReceiptFilter{}).All(m.w.ctx()) {
		m.w.must(err)
		s := receipt.Summary
		if !strings.HasPrefix(s.AgentID, agentID) {
			continue
		}

		found++
		if s.State != "agreed" || s.CostUSD != feeUSD {
			m.w.t.Errorf("%s: got a receipt at %s that is %s for $%v, want agreed for $%v",
				name, orgNames[org], s.State, s.CostUSD, feeUSD)
		}
	}

	if found == 0 {
		m.w.t.Errorf("%s: got no receipt at %s, want one", name, orgNames[org])
	}
}

// timedCase is a run that the first organisation buys from the second.
type timedCase struct {
	name string
	// These are run_defaults. The buyer's own agent and the seller's supplier exist only if they have any.
	buyer, seller, supplier string
	asTool                  bool // the seller calls its supplier as a tool, and doesn't pass the run on
	refused                 bool // the supplier refuses the run, which the seller then executes
	storedRoute             bool // the buyer's route lacks adopt_timeout
	text                    string
	options                 client.RunOptions

	limit  time.Duration
	advice string
	feeUSD float64
}

func (c *timedCase) start(m *timedMarket, agentID string) (runID string) {
	m.define(1, agentID, c.seller)
	if c.buyer != "" {
		m.define(0, agentID, c.buyer)
	}

	switch supplied := agentID + "_supplied"; {
	case c.asTool:
		m.define(2, supplied, c.supplier)
		m.sell(2, 1, supplied)
		broker := client.Agent{OnlyTool: "tool." + supplied, RunDefaults: json.RawMessage(c.seller)}
		_, err := m.tenants[1].PutAgent(m.w.ctx(), agentID, broker)
		m.w.must(err)
	case c.supplier != "":
		m.define(2, agentID, c.supplier)
		m.sell(2, 1, agentID)
	}
	if c.refused {
		m.offer(2, 1, agentID, 2*timedFeeUSD)
	}

	used := m.sell(1, 0, agentID)
	if c.seller == halfAnHour && used.Entry.TimeoutMS != 1_800_000 {
		m.w.t.Errorf("%s: got an offer with a limit of %d ms, want half an hour", c.name, used.Entry.TimeoutMS)
	}
	if c.storedRoute {
		m.editRoute(0, used, func(r *client.Route) { r.AdoptTimeout = false })
		m.sell(1, 0, agentID) // which must not set it again
	}

	<-time.After(time.Second)
	return m.create(0, agentID, c.text, c.options)
}

var timedCases = []timedCase{
	{name: "adopted", seller: halfAnHour, text: slowWork, limit: 30 * time.Minute, feeUSD: timedFeeUSD},
	{
		name: "beside a local agent", buyer: halfAnHour, seller: halfAnHour, text: slowWork,
		limit: 30 * time.Minute, feeUSD: timedFeeUSD,
	},
	{
		name: "with a short wait", seller: halfAnHour, text: endlessWork, options: client.RunOptions{MaxWaitMS: 1},
		limit: 30 * time.Minute, feeUSD: timedFeeUSD,
	},
	{name: "at the adopted limit", seller: fourMinutes, text: endlessWork, limit: 4 * time.Minute, advice: sellersTime},
	{
		name: "a stored route", seller: halfAnHour, storedRoute: true, text: slowWork,
		limit: 3 * time.Minute, advice: "--adopt-timeout",
	},
	{
		name: "the buyer's timeout", seller: halfAnHour, text: slowWork, options: client.RunOptions{TimeoutMS: 60_000},
		limit: time.Minute, advice: "increase run_options.timeout_ms", feeUSD: timedFeeUSD,
	},
	{
		name: "above the seller's timeout", text: slowWork, options: client.RunOptions{TimeoutMS: 1_800_000},
		limit: 30 * time.Minute, advice: sellersTime,
	},
	{
		name: "above the seller's steps", seller: `{"max_steps":2}`, text: manySteps, options: client.RunOptions{MaxSteps: 9},
		limit: 3 * time.Minute, advice: "only the seller can raise it, in the agent's run_defaults.max_steps",
	},
	{
		name: "an unanswered question", text: `/call tool.ask {"question":"Which?"}`, options: client.RunOptions{TimeoutMS: 9000},
		limit: 9 * time.Second, advice: "run_options.timeout_ms or max_wait_ms", feeUSD: timedFeeUSD,
	},
	{name: "passed on", supplier: halfAnHour, text: slowWork, limit: 30 * time.Minute, feeUSD: timedFeeUSD},
	{
		name: "passed on, at the broker's limit", seller: fourMinutes, supplier: halfAnHour, text: endlessWork,
		limit: 4 * time.Minute, advice: sellersTime,
	},
	{
		name: "passed on, from a stored route", supplier: halfAnHour, storedRoute: true, text: slowWork,
		limit: 3 * time.Minute, advice: "--adopt-timeout",
	},
	{
		name: "executed by the broker", seller: halfAnHour, supplier: fourMinutes, refused: true, text: slowWork,
		limit: 30 * time.Minute, feeUSD: timedFeeUSD,
	},
	{
		name: "subcontracted", seller: halfAnHour, supplier: halfAnHour, asTool: true, text: slowWork,
		limit: 30 * time.Minute, feeUSD: timedFeeUSD,
	},
	{
		name: "subcontracted, at the broker's limit", seller: fourMinutes, supplier: halfAnHour, asTool: true, text: endlessWork,
		limit: 4 * time.Minute, advice: sellersTime,
	},
}

// Without it, a bought run could end after three minutes although its seller allows more, a buyer or a
// broker could pay for a deadline that it never chose, or an error could name a setting that doesn't help.
func TestTimeLimits(t *testing.T) {
	inTimedMarket(t, func(m *timedMarket) {
		agentID := func(i int) string { return fmt.Sprintf("agt_%02d", i) }
		var runIDs []string
		for i, c := range timedCases {
			runIDs = append(runIDs, c.start(m, agentID(i)))
		}

		m.define(0, "agt_local", "")
		omitted := m.create(0, "agt_local", slowWork, client.RunOptions{})
		given := m.create(0, "agt_local", slowWork, client.RunOptions{TimeoutMS: 60_000})

		<-time.After(8 * time.Minute)

		m.wantEnd("local", m.get(0, omitted), 3*time.Minute, "the agent's run_defaults.timeout_ms")
		m.wantEnd("local, with a timeout", m.get(0, given), time.Minute, "increase run_options.timeout_ms")

		for i, c := range timedCases {
			m.wantEnd(c.name, m.get(0, runIDs[i]), c.limit, c.advice)
			if c.advice == "" {
				m.wantEnd(c.name+", at the seller", m.get(1, runIDs[i]), c.limit, "")
			}

			m.wantFees(c.name, 0, agentID(i), c.feeUSD)
			m.wantFees(c.name, 1, agentID(i), c.feeUSD)
		}
	})
}

// A replacement has the time that its lost run had adopted, and that isn't the buyer's limit. A run that
// nobody accepts keeps its three minutes.
func TestTimeLimits_LostSeller(t *testing.T) {
	inTimedMarket(t, func(m *timedMarket) {
		const fallback, buyer, first = 0, 1, 2
		for _, agentID := range []string{"agt_slow", "agt_endless"} {
			m.define(first, agentID, fourMinutes)
			m.define(fallback, agentID, halfAnHour)
			m.sell(first, buyer, agentID)
			m.editRoute(buyer, m.sell(fallback, buyer, agentID), func(r *client.Route) {
				r.Targets[1].Weight = new(0)
				r.LostAfterMS = 5000
				r.OnLost = "replace"
			})
		}
		m.define(first, "agt_away", halfAnHour)
		m.sell(first, buyer, "agt_away")
		<-time.After(time.Second)

		slow := m.create(buyer, "agt_slow", slowWork, client.RunOptions{})
		endless := m.create(buyer, "agt_endless", endlessWork, client.RunOptions{})
		<-time.After(time.Second)

		m.w.orgs[first].uplink.Load().cut()
		<-time.After(time.Minute)

		held := m.create(buyer, "agt_away", slowWork, client.RunOptions{})
		<-time.After(4 * time.Minute)

		m.wantEnd("held", m.get(buyer, held), 3*time.Minute, "No peer accepted the run")
		for runID, advice := range map[string]string{slow: "", endless: "the time that a replaced run had left"} {
			lost := m.get(buyer, runID)
			m.wantEnd("lost", lost, 4*time.Minute, "was replaced")

			replacement := m.get(buyer, lost.ReplacedBy)
			m.wantEnd("replacement", replacement, lost.Deadline.Sub(replacement.CreatedAt), advice)
		}

		m.wantFees("a completed replacement", fallback, "agt_slow", timedFeeUSD)
		m.wantFees("a replacement at its deadline", fallback, "agt_endless", 0)
	})
}

// A broker's run that times out cancels its child. Without it, the child would cost the fee whenever
// that cancel is faster than the supplier's own timeout.
func TestTimeLimits_CancelAtDeadline(t *testing.T) {
	inTimedMarket(t, func(m *timedMarket) {
		for _, c := range []struct {
			agentID, text string
			left          time.Duration
			feeUSD        float64
		}{
			{"agt_early", endlessWork, 5 * time.Second, timedFeeUSD},
			{"agt_late", endlessWork, 500 * time.Millisecond, 0},
			{"agt_waiting", `/call tool.ask {"question":"Which?"}`, 500 * time.Millisecond, timedFeeUSD}, // as at a timeout
		} {
			m.define(1, c.agentID, `{"timeout_ms":10000}`)
			m.sell(1, 0, c.agentID)
			runID := m.create(0, c.agentID, c.text, client.RunOptions{})
			<-time.After(10*time.Second - c.left)

			_, err := m.tenants[0].CancelRun(m.w.ctx(), runID)
			m.w.must(err)
			<-time.After(time.Minute)

			m.wantFees(c.agentID, 0, c.agentID, c.feeUSD)
		}
	})
}

// A buyer that uses an offer as a tool hasn't chosen the default deadline of its own agent either.
func TestTimeLimits_AsTool(t *testing.T) {
	inTimedMarket(t, func(m *timedMarket) {
		for _, c := range []struct {
			agentID, defaults string
			options           client.RunOptions
			feeUSD            float64
		}{
			{"agt_default", "", client.RunOptions{}, 0},
			{"agt_own_limit", `{"timeout_ms":60000}`, client.RunOptions{}, timedFeeUSD},
			{"agt_requested", "", client.RunOptions{TimeoutMS: 180_000}, timedFeeUSD},
		} {
			m.define(1, c.agentID, halfAnHour)
			m.sell(1, 0, c.agentID)

			parent := client.Agent{OnlyTool: "tool." + c.agentID, RunDefaults: json.RawMessage(c.defaults)}
			_, err := m.tenants[0].PutAgent(m.w.ctx(), "agt_parent", parent)
			m.w.must(err)
			<-time.After(time.Second)

			m.create(0, "agt_parent", slowWork, c.options)
			<-time.After(5 * time.Minute)

			m.wantFees(c.agentID, 0, c.agentID, c.feeUSD)
			m.wantFees(c.agentID, 1, c.agentID, c.feeUSD)
		}
	})
}
