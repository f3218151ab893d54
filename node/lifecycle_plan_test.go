package node_test

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"pgregory.net/rapid"
)

// feature is a part of the product: what the test may do with it, and what must hold. Every field
// but name is optional.
type feature struct {
	name string
	// always keeps the feature in every case. Of the others, each case enables a random subset.
	always bool

	// These are drawn only in cases that enable the feature.
	configure  func(*draw)           // changes the topology in draw.plan
	setup      func(*draw) step      // runs before the first step
	actions    []action              // the steps
	directives []directive           // what requests tell the built-in model
	shape      func(*draw, *request) // adds to every request

	// These hold the invariants, and run in every case. They report with world.violate.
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
}

func newStep(do func(*world), format string, args ...any) step {
	return step{fmt.Sprintf(format, args...), do}
}

// plan is a case. It is drawn completely before it runs, so a seed yields the same plan however
// goroutines are scheduled. A step that needs a run or a call draws a choice, and applies it to those
// that exist when its turn comes.
type plan struct {
	features []string
	regions  []string // one for each organisation
	nodes    int      // in each organisation
	setup    []step
	steps    []step
	requests []*request
}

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

// plans generates cases by swarm testing: each one leaves out some features and stresses some
// actions, so that it goes deeper into the others than a uniform mix would.
var plans = rapid.Custom(func(t *rapid.T) *plan {
	d := &draw{t: t, plan: &plan{regions: []string{"us"}, nodes: 1}, habits: map[string]int{}}
	var actions []action
	focus := focusedFeatures()
	for _, f := range features {
		if f.always || focus == nil && d.chance(65) || slices.Contains(focus, f.name) {
			d.enabled, d.plan.features = append(d.enabled, f), append(d.plan.features, f.name)
			actions = append(actions, stressSome(d, f.actions)...)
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
})

// focusedFeatures returns the optional features that every case enables, or nil if each draws its own.
func focusedFeatures() []string {
	if names := os.Getenv("AGENTOS_LIFECYCLE_FEATURES"); names != "" {
		return strings.Split(names, ",")
	}
	return nil
}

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

func (d *draw) has(name string) bool { return slices.Contains(d.plan.features, name) }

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
