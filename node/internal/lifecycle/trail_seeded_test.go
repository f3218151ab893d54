//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/audit"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// seededTrail has a buyer with three sellers and a local fallback. Each seller logs the inputs that reach it.
type seededTrail struct {
	*routingMarket
	random  *rand.Rand
	sellers []*party
	// repairs are due at the step that is their key.
	repairs  map[int][]func()
	troubled map[string]bool // by organisation

	mu      sync.Mutex
	reached map[delivery]bool
}

type delivery struct{ seller, runID string }

// Sellers go down, raise prices, run out of budget, drain, suspend the peering and fail runs, and the buyer's
// nodes are killed. The buyer's audit log names each input before it reaches a seller, and each executor.
//
// Requirements: T5.
func TestTrail_Seeded(t *testing.T) {
	first := seed.Get(t)
	for i := range uint64(form.Pick(1, 10)) {
		t.Run(fmt.Sprint("seed=", first+i), func(t *testing.T) {
			s := &seededTrail{
				random: rand.New(rand.NewPCG(first+i, 0)), repairs: make(map[int][]func()),
				troubled: make(map[string]bool), reached: make(map[delivery]bool),
			}
			p := plan{seed: first + i, nodes: 2, names: []string{"acme", "globex", "initech", "hooli"}, onForward: s.logInput}

			inRoutingMarket(t, p, func(m *routingMarket) {
				s.open(m)
				s.play(form.Pick(300, 600))
				s.check()
			})
		})
	}
}

func (s *seededTrail) open(m *routingMarket) {
	s.routingMarket = m
	for _, name := range m.w.plan.names[1:] {
		seller := m.parties[name]
		m.define(seller)
		m.pair(m.buyer, seller)
		m.routeID = m.buy(m.buyer, seller, client.OfferUse{NoRedact: name == "initech"})
		s.sellers = append(s.sellers, seller)
	}

	m.define(m.buyer)
	m.edit(func(r *client.Route) {
		replaceAll(r)
		r.Targets = append(r.Targets, client.RouteTarget{Local: true, Weight: new(0)})
	}, 4, 2, 1)
}

// logInput is the sellers' log. It also checks that the buyer's audit log has the input already.
func (s *seededTrail) logInput(to *org, body []byte) {
	var request struct {
		Forward struct {
			Origin struct {
				RunID string `json:"run_id"`
			}
		}
	}
	if json.Unmarshal(body, &request) != nil { // the connection has broken
		return
	}
	runID := request.Forward.Origin.RunID

	s.mu.Lock()
	s.reached[delivery{to.name, runID}] = true
	s.mu.Unlock()

	s.buyer.org.read(func(r storage.Snapshot) error {
		records, _, err := audit.List(r, routedTenantID, audit.Filter{Organization: to.name, Newest: true}, 100)
		last := slices.IndexFunc(records, func(r audit.Record) bool { return r.Resource == "run/"+runID })
		if last < 0 || records[last].Details["sent"] == false {
			s.w.t.Errorf("%s has reached %s, but the audit log doesn't say so yet", runID, to.name)
		}
		return err
	})
}

func (s *seededTrail) play(steps int) {
	troubles := []func(*party) (repair func()){
		s.disconnect, s.raisePrice, s.spendBudget, s.drain, s.suspend, s.failRuns, s.killBuyer,
	}

	const every, longest = 6, 30
	for step := range steps + longest + 1 {
		for _, repair := range s.repairs[step] {
			repair()
		}
		if step >= steps {
			continue
		}

		if step%every == 0 { // each kind of trouble has its turn
			s.cause(troubles[step/every%len(troubles)], step+1+s.random.IntN(longest))
		}

		// A killed node may have created the run all the same.
		_, _ = s.buyer.CreateRun(s.w.ctx(), routedAgentID, order(fmt.Sprint("order ", step)))
		<-time.After(time.Duration(s.random.IntN(4)) * time.Second / 4)
	}
	<-time.After(2 * time.Minute)
}

// cause gives a seller a trouble until a step, unless all sellers have one.
func (s *seededTrail) cause(trouble func(*party) func(), until int) {
	untroubled := slices.DeleteFunc(slices.Clone(s.sellers), func(p *party) bool { return s.troubled[p.org.name] })
	if len(untroubled) == 0 {
		return
	}

	seller := untroubled[s.random.IntN(len(untroubled))]
	s.troubled[seller.org.name] = true
	s.repairs[until] = append(s.repairs[until], trouble(seller), func() { s.troubled[seller.org.name] = false })
}

func (s *seededTrail) disconnect(seller *party) func() {
	seller.org.uplink.Load().cut()
	return seller.org.connect
}

func (s *seededTrail) raisePrice(seller *party) func() {
	s.offer(seller, s.buyer, 2*routedFeeUSD)
	return func() { s.offer(seller, s.buyer, routedFeeUSD) }
}

func (s *seededTrail) spendBudget(seller *party) func() {
	setBudget := func(usd float64) {
		_, err := seller.org.operator.AddOffer(s.w.ctx(), client.NewOffer{
			TenantID: seller.tenantID, AgentID: routedAgentID, Organization: s.buyer.org.name, PartnerTenantID: s.buyer.tenantID,
			Budget: &client.GrantBudget{MaxCostUSD: usd, Window: "day"},
		})
		s.w.must(err)
	}

	setBudget(routedFeeUSD)
	return func() { setBudget(1000) }
}

func (s *seededTrail) drain(seller *party) func() {
	setDrained := func(drained bool) {
		for _, p := range seller.org.running() {
			p.node.SetDrained(drained)
		}
	}

	setDrained(true)
	return func() { setDrained(false) }
}

func (s *seededTrail) suspend(seller *party) func() {
	peeringID := "prg_" + s.buyer.org.name + "_" + seller.org.name
	_, err := seller.org.operator.SuspendPeering(s.w.ctx(), peeringID)
	s.w.must(err)

	return func() {
		_, err := seller.org.operator.ResumePeering(s.w.ctx(), peeringID)
		s.w.must(err)
	}
}

func (s *seededTrail) failRuns(seller *party) func() {
	seller.model.set(noCredit)
	return func() { seller.model.set(healthy) }
}

// killBuyer kills a node of the buyer between the commit of one of its next commands and the answer, while
// a seller refuses runs.
func (s *seededTrail) killBuyer(seller *party) func() {
	o := s.buyer.org
	restorePrice := s.raisePrice(seller)
	if s.troubled[o.name] {
		return restorePrice
	}

	s.troubled[o.name] = true
	index := s.random.IntN(len(o.nodes))
	victim := o.nodes[index].Load()
	o.store.appoint(o.nodes[1-index].Load().store)
	victim.killIn.Store(int64(1 + s.random.IntN(6)))

	return func() {
		restorePrice()
		victim.kill()
		o.restart(index)
		s.troubled[o.name] = false
	}
}

// account is what the audit log says about one run.
type account struct {
	// executor is the organisation that has taken the run, or "". unsure says that it may not have.
	executor string
	unsure   bool
	unsent   map[string]bool
}

func (s *seededTrail) readAccounts() (accounts map[string]*account, actions map[string]int) {
	accounts = make(map[string]*account)
	actions = make(map[string]int)

	for r, err := range s.buyer.Audit(client.AuditFilter{Action: "run."}).All(s.w.ctx()) {
		s.w.must(err)
		actions[r.Action]++

		runID := strings.TrimPrefix(r.Resource, "run/")
		if r.Action == "run.create" {
			accounts[runID] = &account{executor: s.buyer.org.name, unsent: make(map[string]bool)}
		}

		a, organization := accounts[runID], r.Organization()
		a.unsent[organization] = r.Details["sent"] == false
		switch {
		case r.Action == "run.return":
			a.executor = s.buyer.org.name
		case r.Action == "run.withdraw" && a.executor == organization:
			a.executor = ""
		case r.Action != "run.withdraw" && organization != "":
			a.executor = organization
			a.unsure = r.Action == "run.abandon"
		}
	}
	return accounts, actions
}

func (s *seededTrail) check() {
	t := s.w.t
	accounts, actions := s.readAccounts()
	t.Logf("%d inputs have reached a seller; the records are %v", len(s.reached), actions)

	for _, action := range []string{"run.withdraw", "run.forward", "run.accept", "run.replace"} {
		if actions[action] == 0 {
			t.Errorf("got no record %s, so the troubles have had no effect", action)
		}
	}

	for _, seller := range s.sellers {
		name := seller.org.name
		named := s.runsOfPeer(s.buyer, name)
		for d := range s.reached {
			if d.seller == name && (!named[d.runID] || accounts[d.runID].unsent[name]) {
				t.Errorf("%s has reached %s, but the audit log doesn't say so", d.runID, name)
			}
		}
	}

	executors := s.readExecutors()
	for r, err := range s.buyer.Runs(client.RunFilter{}).All(s.w.ctx()) {
		s.w.must(err)
		s.checkRun(&r, accounts[r.ID], executors[r.ID])
	}
}

// readExecutors returns the seller that has taken each run.
func (s *seededTrail) readExecutors() map[string]string {
	executors := make(map[string]string)
	for _, seller := range s.sellers {
		for r, err := range seller.Runs(client.RunFilter{}).All(s.w.ctx()) {
			s.w.must(err)
			executors[r.ID] += seller.org.name
		}
	}
	return executors
}

func (s *seededTrail) checkRun(r *client.Run, a *account, executor string) {
	t := s.w.t
	if r.Placement.Phase == "" {
		executor += s.buyer.org.name
	}

	neverArrived := a.unsure && executor == ""
	if a.executor != executor && !neverArrived {
		trail, _ := s.trailOf(s.buyer, r.ID)
		t.Errorf("%s: got the executor %q from the records %q, want %q", r.ID, a.executor, trail, executor)
	}

	for _, seller := range s.sellers {
		name := seller.org.name
		isMarked := func(p client.PassedTarget) bool {
			return p.Organization == name && p.Sent && p.Code != "" && p.Message != ""
		}
		left := s.reached[delivery{name, r.ID}] && name != r.Placement.Organization
		if left && !slices.ContainsFunc(r.Placement.Passed(), isMarked) {
			t.Errorf("%s has left %s, but got %s", r.ID, name, toJSON(r.Placement))
		}
	}
}
