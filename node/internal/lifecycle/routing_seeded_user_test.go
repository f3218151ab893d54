//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// mishap is something that goes wrong for ann at a healthy seller.
type mishap struct {
	name string
	// counted says that the manual counts it as a failure of the target.
	counted bool
	send    func(*unluckyUser)
}

func sends(text string, timeout time.Duration) func(*unluckyUser) {
	return func(u *unluckyUser) { u.send(withTimeout(text, timeout)) }
}

func cancels(text string) func(*unluckyUser) {
	return func(u *unluckyUser) {
		runID := u.send(order(text))
		<-time.After(2 * modelLatency)

		_, err := u.own.CancelRun(u.w.ctx(), runID)
		u.w.must(err)
	}
}

func waitsForBudget(text string) func(*unluckyUser) {
	return func(u *unluckyUser) { u.waitForBudget(text) }
}

func mishapsOfModels() []mishap {
	return []mishap{
		{"the model returns 500", true, sends(crashesModel, 20*time.Second)},
		{"the model closes the connection", true, sends(dropsModel, 20*time.Second)},
		{"the tool returns 500", false, sends(fmt.Sprintf(callsTool, crashesTool), 8*time.Second)},
		{"a filtered prompt", false, sends(filteredWords, 8*time.Second)},
		{"a flagged prompt", false, sends(flaggedWords, 8*time.Second)},
		{"a timeout in a model call", false, sends("/wait 20s", time.Second)},
		{"a timeout in a tool call", false, sends(fmt.Sprintf(callsTool, slowAnswer), time.Second)},
		{"a cancel in a model call", false, cancels("/wait 20s")},
		{"a cancel in a tool call", false, cancels(fmt.Sprintf(callsTool, slowAnswer))},
		{"waits for the budget", false, waitsForBudget("/wait 6s")},
	}
}

func mishapsOfOutsideAgents() []mishap {
	return []mishap{
		{"the agent returns 500", true, sends("say "+crashesAgent, 8*time.Second)},
		{"the agent reports a crash", true, sends("say "+failsAgent, 8*time.Second)},
		{"the agent refuses the input", false, sends("refuse", 8*time.Second)},
		{"a timeout in a message", false, sends("say "+slowAnswer, time.Second)},
		{"a timeout in a task", false, sends("work", time.Second)},
		{"a cancel in a message", false, cancels("say " + slowAnswer)},
		{"a cancel in a task", false, cancels("work")},
		{"waits for the budget", false, waitsForBudget("say " + slowAnswer)},
	}
}

// unluckyUser is a market in which ann, a user of the tenant own, sends everything that goes wrong.
type unluckyUser struct {
	*routingMarket
	random *rand.Rand
	own    purchase
	others []purchase

	pending []string // ann's runs in this episode
	story   []string // her mishaps in this episode
	budgets int
}

// One user sends everything that goes wrong at a healthy seller. No run of another tenant moves, is refused
// or is marked, and another user's conversation moves only after three failures that the manual counts.
//
// Requirements: P5.
func TestRouting_SeededUser(t *testing.T) {
	first := seed.Get(t)

	for i := range uint64(form.Pick(1, 10)) {
		for _, c := range []struct {
			agent, action string
			define        func(*routingMarket, *party)
			mishaps       []mishap
			inShortForm   bool
		}{
			{"model", "avoid", (*routingMarket).defineWithTool, mishapsOfModels(), false},
			{"model", "replace", (*routingMarket).defineWithTool, mishapsOfModels(), true},
			{"a2a", "avoid", (*routingMarket).defineOutside, mishapsOfOutsideAgents(), true},
			{"a2a", "replace", (*routingMarket).defineOutside, mishapsOfOutsideAgents(), false},
		} {
			t.Run(fmt.Sprintf("%s,%s,seed=%d", c.agent, c.action, first+i), func(t *testing.T) {
				form.RequireLongUnless(t, c.inShortForm)
				p := plan{seed: first + i, names: []string{"acme", "hooli", "globex", "initech", "umbrella"}}
				inRoutingMarket(t, p, func(m *routingMarket) { newUnluckyUser(m, c.action, c.define).play(c.mishaps) })
			})
		}
	}
}

func newUnluckyUser(m *routingMarket, action string, define func(*routingMarket, *party)) *unluckyUser {
	u := &unluckyUser{routingMarket: m, random: rand.New(rand.NewPCG(m.w.plan.seed, 0))}
	sellers := []*party{m.parties["globex"], m.parties["initech"], m.parties["umbrella"]}
	hooli := m.parties["hooli"]

	for _, seller := range sellers {
		define(m, seller)
		m.pair(m.buyer, seller)
		m.pair(hooli, seller)
	}

	u.own = m.buyFrom(m.buyer, action, sellers...)
	u.others = []purchase{
		m.buyFrom(m.addParty(m.buyer.org, "tnt_second"), action, sellers...),
		m.buyFrom(hooli, action, sellers...),
		m.buyFrom(m.addParty(hooli.org, "tnt_second"), action, sellers[1], sellers[2], sellers[0]),
	}
	return u
}

func (u *unluckyUser) send(create client.RunCreate) string {
	runID := u.create(u.own.party, ofUser("usr_ann", create))
	u.pending = append(u.pending, runID)
	return runID
}

// waitForBudget has three runs wait for one that has reserved most of ann's budget.
func (u *unluckyUser) waitForBudget(text string) {
	u.budgets++
	userID := fmt.Sprint("usr_ann_", u.budgets) // what she has spent before would leave no room

	rule := client.BudgetRule{Per: "user", ID: userID, MaxCostUSD: 1.5 * routedFeeUSD, Window: "day"}
	_, err := u.own.PutBudget(u.w.ctx(), userID, rule)
	u.w.must(err)

	for _, timeout := range []time.Duration{time.Minute, 2 * time.Second, 2 * time.Second, 5 * time.Second} {
		u.pending = append(u.pending, u.create(u.own.party, ofUser(userID, withTimeout(text, timeout))))
	}
}

// play has an episode for each mishap, in which it is repeated and mixed with others. The last episode has all.
func (u *unluckyUser) play(mishaps []mishap) {
	for i, index := range u.random.Perm(len(mishaps)) {
		episode := slices.Repeat(mishaps[index:index+1], 3)
		for range u.random.IntN(3) {
			episode = append(episode, mishaps[u.random.IntN(len(mishaps))])
		}

		counted := 0
		episode = slices.DeleteFunc(episode, func(m mishap) bool {
			if m.counted {
				counted++
			}
			return m.counted && counted > 2
		})
		u.playEpisode(i, episode)
	}

	u.playEpisode(len(mishaps), slices.Repeat(mishaps, 2))
}

func (u *unluckyUser) playEpisode(number int, episode []mishap) {
	u.pending = nil
	u.story = nil

	// bob's conversation begins wherever the route sends it.
	turn := ofUser("usr_bob", turnOf(number, "say ticket"))
	home := u.places(u.own.party, 1, turn)
	<-time.After(time.Second) // until its completion is counted

	counted := 0
	u.random.Shuffle(len(episode), func(i, j int) { episode[i], episode[j] = episode[j], episode[i] })
	for _, m := range episode {
		u.story = append(u.story, m.name)
		m.send(u)

		if m.counted {
			counted++
		}
		<-time.After(time.Duration(u.random.IntN(1000)) * time.Millisecond)
	}

	// An answer would close the circuits and end the marks, so time passes before the others send runs.
	for _, wait := range []time.Duration{time.Duration(4+u.random.IntN(12)) * time.Second, markArrives} {
		<-time.After(wait)

		checks := []func(){u.checkOthers, func() {
			if got := u.places(u.own.party, 1, turn); !slices.Equal(got, home) && !u.mayMove(counted) {
				u.w.t.Errorf("after %q: got bob's turn at %v, want %v", u.story, got, home)
			}
		}}
		for _, i := range u.random.Perm(len(checks)) {
			checks[i]()
		}
	}

	for _, runID := range u.pending {
		u.result(u.own.party, runID)
	}
}

// mayMove reports whether three of ann's runs have failed in a way that counts. counted is how many were
// meant to. Their retries can open the seller's circuit for her tenant, which then fails her other runs too.
func (u *unluckyUser) mayMove(counted int) bool {
	if counted >= 3 {
		return true
	}
	if counted == 0 {
		return false
	}

	failed := 0
	for _, runID := range u.pending {
		if u.metUnavailableModel(runID) {
			failed++
		}
	}
	return failed >= 3
}

// metUnavailableModel waits for the end of one of ann's runs, and reports whether its model was unavailable.
func (u *unluckyUser) metUnavailableModel(runID string) (met bool) {
	for frame, err := range u.own.Follow(u.w.ctx(), runID, 0) {
		u.w.must(err)
		if frame.Event == nil || frame.Event.Type != string(event.ModelCompleted) {
			continue
		}

		var call payload.ModelCompleted
		u.w.must(json.Unmarshal(frame.Event.Payload, &call))
		if call.Error != nil && call.Error.Code == fault.Unavailable {
			met = true
		}
	}
	return met
}

func (u *unluckyUser) checkOthers() {
	for i, other := range u.others {
		for name, states := range u.states(other) {
			if !slices.Contains(states, "healthy") {
				u.w.t.Errorf("after %q: tenant %d sees %s as %v, want healthy", u.story, i, name, states)
			}
		}
	}

	for i, other := range u.others {
		primary := []string{"globex", "globex", "initech"}[i]

		r, _ := u.result(other.party, u.create(other.party, order("say hello")))
		if r.Status != "completed" || r.Placement.Organization != primary || r.Summary.ModelCalls > 1 {
			u.w.t.Errorf("after %q: tenant %d got %s, want an answer of %s without a retry", u.story, i, toJSON(r), primary)
		}
	}
}
