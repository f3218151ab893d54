//go:build simulation

package lifecycle_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

const (
	// provenHealthy is how long a target must have been healthy before the promises hold.
	provenHealthy = 10 * time.Second
	// missingModel is a fault of the agent's definition, and not of its model server.
	missingModel modelFault = "doesn't exist"
	// disconnected is a fault of a seller's network.
	disconnected modelFault = "is cut off"
)

// traffic is how many runs a period has, and at what interval.
type traffic struct {
	name  string
	runs  int
	every time.Duration
}

// period is a time in which no target fails or is repaired. Targets are named by their organisations.
type period struct {
	faults       map[string]modelFault
	healthySince map[string]time.Time
	end          time.Time
	orders       []sentOrder
}

type sentOrder struct {
	runID string
	// dependable are the targets that had been healthy for long enough, and unmarked those of them that the
	// buyer saw as neither unavailable nor unreachable.
	dependable, unmarked []string
}

type seededRepairs struct {
	*routingMarket
	random  *rand.Rand
	action  string
	traffic traffic
	periods []*period
}

// Three targets, of which one is local, fail and are repaired in any order. While one has been healthy for
// 10 s, each failing one costs at most three runs beside its trials, and no run that can be replaced.
//
// Requirements: P5.
func TestRouting_SeededRepairs(t *testing.T) {
	first := seed.Get(t)

	for i := range uint64(form.Pick(1, 10)) {
		for _, action := range []string{"avoid", "replace"} {
			for _, load := range []traffic{{"high", 50, time.Second / 3}, {"low", 12, 20 * time.Second}} {
				t.Run(fmt.Sprintf("%s,%s,seed=%d", action, load.name, first+i), func(t *testing.T) {
					form.RequireLongUnless(t, slices.Contains([]string{"avoid,low", "replace,high"}, action+","+load.name))
					inRoutingMarket(t, plan{seed: first + i}, func(m *routingMarket) {
						s := &seededRepairs{routingMarket: m, random: rand.New(rand.NewPCG(first+i, 0)), action: action, traffic: load}
						s.play()
						s.check()
					})
				})
			}
		}
	}
}

func (s *seededRepairs) play() {
	weights := []int{s.random.IntN(2), 0, 0}
	weights[s.random.IntN(len(weights))] = 3

	s.define(s.buyer)
	s.trade(onFailure(s.action), weights...)

	current := &period{faults: make(map[string]modelFault), healthySince: make(map[string]time.Time)}
	for _, name := range orgNames {
		current.healthySince[name] = time.Now()
	}

	// Each set of failing targets occurs once, in any order, and then some again.
	sets := s.random.Perm(1 << len(orgNames))
	for _, failing := range append(sets, s.random.Perm(len(sets))[:2]...) {
		current = s.next(current, failing)
		s.periods = append(s.periods, current)

		for range s.traffic.runs {
			current.orders = append(current.orders, s.send(current))
			<-time.After(s.traffic.every)
		}
		current.end = time.Now()
	}
}

// next begins a period in which the targets fail whose bits are set.
func (s *seededRepairs) next(last *period, failing int) *period {
	faults := []modelFault{returns500, returns500, closes, noCredit, hangs, missingModel, disconnected}
	p := &period{faults: maps.Clone(last.faults), healthySince: maps.Clone(last.healthySince)}

	for i, name := range orgNames {
		target := s.parties[name]
		fault, failed := p.faults[name]

		switch fails := failing&(1<<i) != 0; {
		case fails == failed:
		case fails:
			p.faults[name] = faults[s.random.IntN(len(faults))]
			if target == s.buyer && p.faults[name] == disconnected {
				p.faults[name] = closes
			}

			delete(p.healthySince, name)
			s.damage(target, p.faults[name])
		default:
			delete(p.faults, name)
			p.healthySince[name] = time.Now()
			s.repair(target, fault)
		}
	}
	return p
}

func (s *seededRepairs) damage(target *party, fault modelFault) {
	switch fault {
	case missingModel:
		s.loseModel(target)
	case disconnected:
		target.org.uplink.Load().cut()
	default:
		target.model.set(fault)
	}
}

func (s *seededRepairs) repair(target *party, fault modelFault) {
	switch fault {
	case missingModel:
		s.define(target)
	case disconnected:
		target.org.connect()
	default:
		target.model.set(healthy)
	}
}

func (s *seededRepairs) send(p *period) (o sentOrder) {
	for name, since := range p.healthySince {
		if time.Since(since) >= provenHealthy {
			o.dependable = append(o.dependable, name)
		}
	}

	if s.action == "replace" && len(p.faults) > 0 && len(o.dependable) > 0 {
		states := s.states(purchase{s.buyer, s.routeID})
		o.unmarked = slices.DeleteFunc(slices.Clone(o.dependable), func(name string) bool {
			return slices.Contains(states[name], "unavailable") || slices.Contains(states[name], "unreachable")
		})
	}

	o.runID = s.create(s.buyer, order("hello"))
	return o
}

func (s *seededRepairs) check() {
	judged := 0

	for i, p := range s.periods {
		lost := make(map[string]int)

		for _, o := range p.orders {
			_, last := s.result(s.buyer, o.runID)
			at := last.Placement.Organization

			_, failing := p.faults[at]
			metNextFault := !failing && last.CompletedAt.After(p.end)
			if len(o.dependable) == 0 || metNextFault {
				continue
			}
			judged++

			if last.Status != "completed" {
				lost[at]++
				s.checkUnreplaceable(p, o, last)
			}
		}

		for name, count := range lost {
			if most := s.mayLose(p.faults[name]); count > most {
				s.w.t.Errorf("period %d with %v: got %d lost runs at %s, want at most %d", i, p.faults, count, name, most)
			}
		}
		s.w.t.Logf("period %d with %v: lost %v", i, p.faults, lost)
	}

	if judged < s.traffic.runs {
		s.w.t.Errorf("got only %d runs while a target was healthy", judged)
	}
}

// mayLose returns how many runs of a period may fail at a target with a fault, which is "" for a healthy one.
func (s *seededRepairs) mayLose(fault modelFault) int {
	if fault == "" {
		return 0
	}

	const opening, trialEvery, slowAfter = 3, 20, 2 * time.Second
	trials := (s.traffic.runs + trialEvery - 1) / trialEvery

	inFlight := 0
	if fault == hangs {
		inFlight = int(slowAfter / s.traffic.every)
	}
	return opening + trials + inFlight
}

// checkUnreplaceable checks that the manual has a reason why a lost run wasn't replaced.
func (s *seededRepairs) checkUnreplaceable(p *period, o sentOrder, last *client.Run) {
	at := last.Placement.Organization
	silent := p.faults[at] == hangs || p.faults[at] == disconnected
	excused := at == s.buyer.org.name || silent || len(o.unmarked) == 0

	if s.action == "replace" && !excused {
		s.w.t.Errorf("with %v: got %s, want a replacement at one of %v", p.faults, toJSON(last), o.unmarked)
	}
}
