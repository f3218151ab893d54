//go:build simulation

package lifecycle_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

// busyTenantID is the tenant, in each organisation, on which the drawn steps act.
const busyTenantID = "tnt_busy"

// world is one case under way: the organisations, and the model of what has happened in them.
//
// The nodes' goroutines only queue observations. Everything else, including all hooks of features,
// runs on the test's goroutine and needs no lock.
type world struct {
	t         *testing.T
	plan      *plan
	began     time.Time
	orgs      []*org
	listeners sync.Map // *process by federation address
	outside   a2aserver.Agent
	processes sync.WaitGroup
	logs      []processLog
	lagging   atomic.Bool // set during the steps, in which the views of followers may lag

	faultyModels sync.Map // *faultyModel by host

	mu           sync.Mutex
	ticks        tick
	observations []func()

	journals
	agent     client.Agent // the definition of every agent of the busy tenants
	keys      []string     // of all clients
	flows     map[string]flowRule
	states    map[reflect.Type]any
	alarms    []alarm
	started   bool      // every feature is set up
	disturbed time.Time // when a node, a leader or a connection was last missing
	trace     []string
	tally     map[string]int // how often the case got to what invariants are about
	outcomes  []*outcome     // of the steps so far
	acting    *outcome       // of the step that is acting; nil while invariants are checked
	closed    bool           // all its goroutines have ended
	violation *violation     // the first one
}

// tick orders everything that happens, also within one instant of virtual time.
type tick int64

type moment struct {
	tick tick
	time time.Time
}

type alarm struct {
	at time.Time
	do func()
	by *outcome // of the step that has set it
}

type processLog struct {
	process *process
	entries *observer.ObservedLogs
}

// violation is a broken invariant.
type violation struct{ invariant, details string }

// stateOf returns the world's only value of type T, in which a feature keeps its part of the model.
func stateOf[T any](w *world) *T {
	key := reflect.TypeFor[T]()
	if w.states[key] == nil {
		w.states[key] = new(T)
	}
	return w.states[key].(*T)
}

// put sets a key of a map that may still be nil.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

func newWorld(p *plan) *world {
	return &world{
		plan: p, journals: newJournals(), states: map[reflect.Type]any{}, tally: map[string]int{},
		agent: client.Agent{ModelRef: "tier:fast", MemoryOwner: "user"}, flows: flowRules(),
	}
}

// execute runs a plan in virtual time until its end or the first violation.
func execute(t *testing.T, p *plan) *world {
	w := newWorld(p)
	defer func() {
		if !w.closed || t.Failed() { // a panic, goroutines that never end, or world.must
			t.Logf("in the case of seed %d:\n%s", p.seed, strings.Join(w.trace, "\n"))
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		w.t, w.began = t, time.Now()
		defer w.close()
		w.start()
		w.pass(peersLearn)
		w.lagging.Store(true)
		for _, s := range p.steps {
			if w.violation != nil {
				return
			}
			w.log("%s", s.text)
			w.acting = &outcome{step: s}
			w.outcomes = append(w.outcomes, w.acting)
			s.do(w)
			w.acting = nil
			w.check()
		}
		w.finish()
	})
	w.closed = true
	return w
}

// peersLearn is the time after the start in which peers learn of each other's agents.
const peersLearn = 3 * time.Second

func (w *world) start() {
	for i, region := range w.plan.regions {
		o := newOrg(w, i, region, w.plan.nodes)
		o.admin = o.addTenant(busyTenantID)
		w.orgs = append(w.orgs, o)
	}
	for _, s := range w.plan.setup {
		w.log("%s", s.text)
		s.do(w)
	}
	for _, o := range w.orgs {
		for _, host := range w.orgs {
			a := w.agent
			a.Name = host.name
			_, err := o.admin.PutAgent(w.ctx(), agentOf(host.index), a)
			w.must(err)
		}
	}
	for _, f := range features {
		if f.started != nil && w.plan.has(f.name) {
			f.started(w)
		}
	}
	w.started = true
}

// finish lets everything end, and then checks the invariants of a system at rest.
func (w *world) finish() {
	w.log("no more steps")
	w.lagging.Store(false)
	if w.plan.has("lag") {
		w.pass(maxApplyLag + maxNotifyLag)
	}

	await := func(done func(*world) bool) {
		for giveUp := time.Now().Add(time.Hour); w.violation == nil && !done(w); w.pass(checkEvery) {
			if time.Now().After(giveUp) {
				w.violate("everything ends", "an hour after the last step, these runs go on: %v", w.unfinished())
			}
		}
	}
	await(func(w *world) bool { return len(w.alarms) == 0 && !w.disturbed.Equal(time.Now()) })
	await(func(w *world) bool {
		done := true
		for _, f := range features {
			done = (f.windDown == nil || f.windDown(w)) && done
		}
		w.check()
		return done && len(w.unfinished()) == 0
	})
	w.tally["runs"] = len(w.runs)
	for _, f := range features {
		if f.atRest != nil && w.violation == nil {
			f.atRest(w)
		}
	}
	for _, f := range features {
		if f.epilogue != nil && w.violation == nil {
			f.epilogue(w)
		}
	}
}

func (w *world) close() {
	for _, l := range w.logs {
		l.process.kill()
	}
	w.processes.Wait()
	for _, o := range w.orgs {
		o.store.Close()
	}
	<-time.After(time.Minute) // time stops with this goroutine, and timeouts have yet to end some others
}

// checkEvery is the most virtual time between two checks of the invariants.
const checkEvery = time.Second

// pass lets time pass.
func (w *world) pass(d time.Duration) {
	for end := time.Now().Add(d); w.violation == nil && time.Now().Before(end); w.check() {
		<-time.After(min(time.Until(end), checkEvery))
	}
}

// after calls do at the first check after d. If setting up a feature takes longer, do waits for all
// features, so that it never meets half of a configuration.
func (w *world) after(d time.Duration, do func()) {
	w.alarms = append(w.alarms, alarm{time.Now().Add(d), do, w.acting})
}

// check waits until all nodes are idle, brings the model up to date, and checks the invariants.
func (w *world) check() {
	defer func(acting *outcome) { w.acting = acting }(w.acting)
	w.acting = nil
	w.catchUp()
	for _, f := range features {
		if f.check != nil {
			f.check(w)
		}
	}
	for w.started {
		i := slices.IndexFunc(w.alarms, func(a alarm) bool { return !a.at.After(time.Now()) })
		if i < 0 {
			return
		}
		due := w.alarms[i]
		w.alarms = slices.Delete(w.alarms, i, i+1)
		w.acting = due.by
		due.do()
		w.catchUp()
	}
}

func (w *world) catchUp() {
	synctest.Wait()
	w.mu.Lock()
	observations := w.observations
	w.observations = nil
	w.mu.Unlock()
	for _, apply := range observations {
		apply()
	}
	if slices.ContainsFunc(w.orgs, func(o *org) bool { return !o.healthy() }) {
		w.disturbed = time.Now()
	}
}

// observe queues something that a node did, to be applied to the model in order. Any goroutine may call it.
func (w *world) observe(apply func(moment)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ticks++
	at := moment{w.ticks, time.Now()}
	w.observations = append(w.observations, func() { apply(at) })
}

// tick returns a tick after everything that has happened so far.
func (w *world) tick() tick {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ticks++
	return w.ticks
}

func (w *world) now() moment { return moment{w.tick(), time.Now()} }

// recovery is how long after a fault the cluster may need to catch up: the sessions of a killed
// node expire, and retries with backoff come round.
const recovery = 35 * time.Second

func (w *world) recovered() bool { return time.Since(w.disturbed) > recovery }

// late reports whether something that was due at a time, and is allowed a delay, should have
// happened by now. Faults excuse a delay until the cluster has recovered.
func (w *world) late(due time.Time, delay time.Duration) bool {
	if recovered := w.disturbed.Add(recovery); recovered.After(due) {
		due = recovered
	}
	return time.Now().After(due.Add(delay))
}

func (w *world) ctx() context.Context { return w.t.Context() }

func (w *world) log(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf("%7.1fs  ", time.Since(w.began).Seconds())+fmt.Sprintf(format, args...))
}

// violate records a broken invariant, which ends the case.
func (w *world) violate(invariant, format string, args ...any) {
	if w.violation == nil {
		w.violation = &violation{invariant, fmt.Sprintf(format, args...)}
		w.log("VIOLATION")
	}
}

// must ends the test if its own setup fails.
func (w *world) must(err error) {
	if err != nil {
		w.t.Helper()
		w.t.Fatal(err)
	}
}

// accepted reports whether a call of the API succeeded. Steps are drawn blindly, so refusals are
// normal, but all of them are well-formed, and none may meet an internal error.
func (w *world) accepted(err error) bool {
	if err == nil {
		return true
	}
	w.log("    refused: %.200v", err)
	if w.acting != nil {
		w.acting.refusal = err
	}
	if e, ok := errors.AsType[*fault.Error](err); ok && (e.Code == fault.Internal || e.Code == fault.InvalidRequest) {
		w.violate("valid requests are understood", "%v", err)
	}
	return false
}

// addTool gives all agents a tool. A nil definition means that it is built in.
func (w *world) addTool(toolID string, definition *client.Tool) {
	if !slices.Contains(w.agent.ToolIDs, toolID) {
		w.agent.ToolIDs = append(w.agent.ToolIDs, toolID)
	}
	for _, o := range w.orgs {
		if definition != nil {
			_, err := o.admin.PutTool(w.ctx(), toolID, *definition)
			w.must(err)
		}
	}
}

// setting is the history of a value that steps change. While a change is under way, and after one
// that failed, both the old and the new value may be in force.
type setting[T any] []settingPeriod[T]

type settingPeriod[T any] struct {
	value       T
	from, until tick // until is 0 while the value may be in force
}

// change records that call sets the value.
func (s *setting[T]) change(w *world, value T, call func() error) {
	*s = append(*s, settingPeriod[T]{value: value, from: w.tick()})
	if !w.accepted(call()) {
		return
	}
	for i := range len(*s) - 1 {
		if p := &(*s)[i]; p.until == 0 {
			p.until = w.tick()
		}
	}
}

// ever reports whether a value that satisfies ok may have been in force between two ticks.
func (s setting[T]) ever(from, to tick, ok func(T) bool) bool {
	return slices.ContainsFunc(s, func(p settingPeriod[T]) bool {
		return p.from <= to && (p.until == 0 || p.until >= from) && ok(p.value)
	})
}

// equals returns a condition for setting.ever.
func equals[T comparable](want T) func(T) bool {
	return func(got T) bool { return got == want }
}
