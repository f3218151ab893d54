//go:build simulation

package lifecycle_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"pgregory.net/rapid"
)

// feature is a part of the product: what the test may do with it, and what must hold. Every field
// but name and counters is optional.
type feature struct {
	name string
	// always keeps the feature in every case. Of the others, each case enables a random subset.
	always bool
	// counters are the keys of world.tally which show that the invariants had something to check. In
	// cases with only this feature and those that it needs, each must rise and each action must take
	// effect (TestLifecycle_Effects).
	counters, needs []string

	// These are drawn only in cases that enable the feature.
	configure  func(*draw)           // changes the topology in draw.plan
	setup      func(*draw) step      // runs before the first step
	started    func(*world)          // runs after all setups, when the agents are defined
	actions    []action              // the steps
	directives []directive           // what requests tell the built-in model
	shape      func(*draw, *request) // adds to every request

	// These hold the invariants, and run in every case. They report with world.violate.
	flows      map[string]flowRule // where the markers of each kind may appear
	sealed     []string            // the kinds of markers that no store may have as plain text
	onStored   func(*world, change)
	onEvent    func(*world, *modelRun, *journalEvent)
	onReceived func(*world, received)
	onEffect   func(*world, effect)
	check      func(*world) // after each step, and each second
	// windDown is called after the last step until it returns true and all runs have ended.
	windDown func(*world) bool
	atRest   func(*world) // after that
	// epilogue comes last, and may do what the model can't follow. It checks its own invariants.
	epilogue func(*world)
	// restored and drilled are part of the epilogues in which a copy of a store serves the API.
	restored func(*world, *backup)
	drilled  func(*world, *backup, http.RoundTripper)
}

// features are all features, ordered by name.
var features []*feature

// register adds a feature to the test: var _ = register(feature{…}).
func register(f feature) bool {
	features = append(features, &f)
	slices.SortFunc(features, func(a, b *feature) int { return strings.Compare(a.name, b.name) })
	return true
}

// weighted is a way to draw a T, and how often it is chosen relative to others.
type weighted[T any] struct {
	weight int
	draw   func(*draw) T
}

type (
	action    = weighted[step]
	directive = weighted[string]
)

// step is something that a user, an operator or a fault does.
type step struct {
	text string
	do   func(*world)
	// action names the action that has drawn it, and kind tells that action's steps apart. A step
	// without a kind stands in for one that isn't possible.
	action, kind string
}

// newStep returns a step whose kind is its format.
func newStep(do func(*world), format string, args ...any) step {
	return step{text: fmt.Sprintf(format, args...), do: do, kind: format}
}

// instead marks a step as a stand-in for one that the case has no use for.
func instead(s step) step {
	s.kind = ""
	return s
}

// plan is a case. It is drawn completely before it runs, so a seed yields the same plan however
// goroutines are scheduled. A step that needs a run or a call draws a choice, and applies it to those
// that exist when its turn comes.
type plan struct {
	seed     uint64
	features []string
	regions  []string // one for each organisation
	nodes    int      // in each organisation
	unkeyed  bool     // requests are sent without their idempotency keys
	setup    []step
	steps    []step
	requests []*request

	names        []string // of the organisations, in place of orgNames
	buyerWorkers int      // of each node of the first organisation; 0 is the default

	// onForward gets the body of each request that forwards a run, before the organisation reads it.
	onForward func(to *org, body []byte)
	// onEndpoint gets the body of each request to a tool or a webhook.
	onEndpoint func(path string, body []byte)

	collector     string // the URL to which nodes send traces
	tracedContent bool   // traces have prompts and the data of tools
}

func (p *plan) has(feature string) bool { return slices.Contains(p.features, feature) }

// draw draws the parts of one plan.
type draw struct {
	t          *rapid.T
	plan       *plan
	enabled    []*feature
	directives []directive
	habits     map[string]int

	created []*request // by createRun
	request *request   // the one being drawn
	depth   int        // of the program being drawn; 0 for a request's own
}

const stepsPerCase = 60

// drawPlan draws a case by swarm testing: each one leaves out some features and stresses some
// actions, so that it goes deeper into the others than a uniform mix would. If focus isn't nil, the
// case has exactly those optional features. The required ones are added in either case.
func drawPlan(seed uint64, focus []string, required ...string) *plan {
	return rapid.Custom(func(t *rapid.T) *plan {
		d := &draw{t: t, plan: &plan{seed: seed, regions: []string{"us"}, nodes: 1}, habits: map[string]int{}}
		var actions []action
		for _, f := range features {
			drawn := !f.always && focus == nil && d.chance(65)
			if f.always || drawn || slices.Contains(focus, f.name) || slices.Contains(required, f.name) {
				d.enabled, d.plan.features = append(d.enabled, f), append(d.plan.features, f.name)
				actions = append(actions, stressSome(d, f.namedActions())...)
				d.directives = append(d.directives, stressSome(d, f.directives)...)
				if f.configure != nil {
					f.configure(d)
				}
			}
		}
		for _, f := range d.enabled {
			if f.setup != nil {
				d.plan.setup = append(d.plan.setup, f.setup(d))
			}
		}
		for range stepsPerCase {
			d.plan.steps = append(d.plan.steps, drawWeighted(d, actions))
		}
		return d.plan
	}).Example(int(seed))
}

// namedActions returns the feature's actions, which put their names on their steps.
func (f *feature) namedActions() (named []action) {
	for i, a := range f.actions {
		named = append(named, action{a.weight, func(d *draw) step {
			s := a.draw(d)
			s.action = f.actionName(i)
			return s
		}})
	}
	return named
}

func (f *feature) actionName(i int) string { return fmt.Sprintf("%s.actions[%d]", f.name, i) }

func stressSome[T any](d *draw, options []weighted[T]) []weighted[T] {
	options = slices.Clone(options)
	for i := range options {
		options[i].weight *= oneOf(d, 1, 1, 3)
	}
	return options
}

func drawWeighted[T any](d *draw, options []weighted[T]) T {
	total := 0
	for _, o := range options {
		total += o.weight
	}
	i := 0
	for n := d.below(total); n >= options[i].weight; i++ {
		n -= options[i].weight
	}
	return options[i].draw(d)
}

// below draws a number in [0, n) uniformly. Rapid's integers favour small values, which would
// distort the weights.
func (d *draw) below(n int) int {
	bits := 0
	for range 16 {
		if bits *= 2; rapid.Bool().Draw(d.t, "bit") {
			bits++
		}
	}
	return bits * n >> 16
}

func (d *draw) chance(percent int) bool { return d.below(100) < percent }

// choice draws a number that selects among things whose count is known only later.
func (d *draw) choice() int { return d.below(1000) }

func (d *draw) org() int { return d.below(len(d.plan.regions)) }

func (d *draw) has(name string) bool { return d.plan.has(name) }

func oneOf[T any](d *draw, options ...T) T { return options[d.below(len(options))] }

// perCase is like oneOf, but all of a case's draws under one name give the same option.
func perCase[T any](d *draw, name string, options ...T) T {
	if _, ok := d.habits[name]; !ok {
		d.habits[name] = d.choice()
	}
	return options[d.habits[name]%len(options)]
}

// habit is perCase half of the time, and oneOf otherwise. Bugs often need several requests that are alike.
func habit[T any](d *draw, name string, options ...T) T {
	if d.chance(50) {
		return perCase(d, name, options...)
	}
	return oneOf(d, options...)
}
