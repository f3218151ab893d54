package leader

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// Idle is what a pass returns if it has nothing to do until the task is woken.
const Idle = time.Hour

// firstBackoff is the pause after a first failure. It doubles with each further one.
const firstBackoff = 250 * time.Millisecond

// Options configures a Task. Store, Name and Pass are required.
type Options struct {
	Store storage.Store
	// Name identifies the task in the log, in metrics and in the status.
	Name string
	// Pass does the work, and returns the longest time to wait before the next pass. Its ctx ends
	// with the node's leadership. Passes never overlap.
	Pass func(ctx context.Context) (wait time.Duration, err error)
	// Begin and End, if set, are called before the first pass of a leadership and after its last.
	Begin, End func()
	// Watch lists prefixes under which any change wakes the task.
	Watch []string
	// Track is a prefix like those in Watch, whose changes Task.Changed returns.
	Track string
	// Indexes lists indexes whose new entries wake the task when they are due. The pass itself has
	// to find out when older ones are.
	Indexes []Index
	// Queue is the index that Task.Due reads. All its entries wake the task when they are due.
	Queue Index
	// Lane names the group of entries that takes turns with other groups in Task.Due. The default
	// is the entry's tenant.
	Lane func(Entry) string
	// Gather delays the wake-ups by Indexes, so that one pass handles many entries.
	Gather time.Duration
	// DeletesByAge says that the task does nothing else, so no pass begins while Task.DeletionsPostponed.
	DeletesByAge bool
	// MaxBackoff limits the pause after a failed pass or item. The default is 30 seconds.
	MaxBackoff time.Duration
	Logger     *zap.Logger
}

// Task is a task that runs while its node leads. It is safe for concurrent use.
type Task struct {
	o         Options
	stops     []func()
	sooner    chan struct{} // capacity 1: next has moved
	workers   sync.WaitGroup
	queue     queue
	changed   changedKeys
	admit     func(context.Context, string) bool // the Monitor's, or nil
	postponed func() bool                        // the Monitor's, or nil

	mu        sync.Mutex
	leading   <-chan struct{} // closed when the leadership ends; nil while this node doesn't lead
	began     time.Time       // of the leadership
	next      time.Time       // of the next pass
	passBegan time.Time       // zero between passes
	succeeded time.Time
	failed    failure // of the passes since then
	items     map[string]*failure
	running   map[string]bool
}

// Start registers a task with o.Store, which must not have been started. The task must be closed.
func Start(o Options) *Task {
	o.MaxBackoff = cmp.Or(o.MaxBackoff, 30*time.Second)
	o.Logger = cmp.Or(o.Logger, zap.NewNop()).With(zap.String("task", o.Name))
	t := &Task{o: o, sooner: make(chan struct{}, 1), items: map[string]*failure{}, running: map[string]bool{}}
	for _, prefix := range o.Watch {
		t.watch(prefix, func([]storage.Change) { t.Wake() })
	}
	if o.Track != "" {
		t.watch(o.Track, func(changes []storage.Change) {
			t.changed.observe(changes)
			t.Wake()
		})
	}
	for _, x := range o.Indexes {
		t.watch(x.Prefix, func(changes []storage.Change) { t.wakeFor(x, changes) })
	}
	if o.Queue.Prefix != "" {
		t.watch(o.Queue.Prefix, func(changes []storage.Change) {
			t.queue.observe(changes)
			t.wakeFor(o.Queue, changes)
		})
	}
	if m, ok := o.Store.(interface{ register(*Task) }); ok {
		m.register(t)
	}
	o.Store.Lead(t.run)
	return t
}

// Close stops watching the store. The passes end with the node's leadership, or with the store.
func (t *Task) Close() {
	for _, stop := range t.stops {
		stop()
	}
}

// watcher is a storage.Watcher that gets no changes if the whole state was replaced.
type watcher func([]storage.Change)

// Applied implements storage.Watcher.
func (w watcher) Applied(_ uint64, changes []storage.Change) { w(changes) }

// Jumped implements storage.Watcher.
func (w watcher) Jumped(uint64) { w(nil) }

func (t *Task) watch(prefix string, w watcher) { t.stops = append(t.stops, t.o.Store.Watch(prefix, w)) }

func (t *Task) wakeFor(x Index, changes []storage.Change) {
	if changes == nil {
		t.Wake()
	}
	for _, c := range changes {
		if c.Value != nil {
			e, _ := x.Parse(c.Key)
			t.wakeAt(time.UnixMilli(e.MS).Add(t.o.Gather))
		}
	}
}

// Wake asks for a pass that begins after this call. It doesn't block, nor cut a backoff short.
func (t *Task) Wake() { t.wakeAt(time.Now()) }

func (t *Task) wakeAt(at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if at.Before(t.next) {
		t.next = at
		retry.Signal(t.sooner)
	}
}

// Began returns when this node's leadership began.
func (t *Task) Began() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.began
}

type nameKey struct{}

// NameOf returns the name of the task whose pass has got ctx, or "". Tests count each task's reads by it.
func NameOf(ctx context.Context) string {
	name, _ := ctx.Value(nameKey{}).(string)
	return name
}

func (t *Task) run(ctx context.Context) {
	if t.admit != nil && !t.admit(ctx, t.o.Name) {
		return
	}
	ctx = context.WithValue(ctx, nameKey{}, t.o.Name)
	t.reset(ctx.Done())
	if t.o.Begin != nil {
		t.o.Begin()
	}
	for t.sleep(ctx) && t.awaitDeletions(ctx) {
		wait, err := t.o.Pass(ctx)
		if ctx.Err() != nil {
			break
		}
		if backoff := t.finish(err); err != nil {
			retry.Wait(ctx, nil, backoff)
			wait = 0
		}
		t.wakeAt(time.Now().Add(wait))
	}
	t.workers.Wait()
	t.reset(nil)
	if t.o.End != nil {
		t.o.End()
	}
}

// DeletionsPostponed reports whether the task must leave data alone that its age would condemn,
// because the leader's clock may be wrong.
func (t *Task) DeletionsPostponed() bool { return t.postponed != nil && t.postponed() }

// awaitDeletions holds back a task that only deletes by age. It returns false if ctx ends first.
func (t *Task) awaitDeletions(ctx context.Context) bool {
	for t.o.DeletesByAge && t.DeletionsPostponed() {
		if !retry.Wait(ctx, nil, time.Second) {
			return false
		}

		t.mu.Lock()
		t.passBegan = time.Now() // a task that waits doesn't hang
		t.mu.Unlock()
	}
	return true
}

// reset forgets what belonged to the former leadership.
func (t *Task) reset(leading <-chan struct{}) {
	t.queue.reset()
	t.changed.observe(nil)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leading, t.began, t.next = leading, time.Now(), time.Time{}
	t.passBegan, t.succeeded, t.failed = time.Time{}, time.Time{}, failure{}
	clear(t.items)
}

// sleep waits until the next pass is due, and returns false if ctx ends first. It moves next far
// ahead before the pass reads anything, so a wake-up during the pass is not lost.
func (t *Task) sleep(ctx context.Context) bool {
	for {
		t.mu.Lock()
		now := time.Now()
		wait := t.next.Sub(now)
		if wait <= 0 {
			t.passBegan, t.next = now, now.AddDate(1, 0, 0)
		}
		t.mu.Unlock()
		if wait <= 0 || !retry.Wait(ctx, t.sooner, wait) {
			return ctx.Err() == nil
		}
	}
}

// finish records the end of a pass, and returns the backoff if it has failed.
func (t *Task) finish(err error) (backoff time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	began := t.passBegan
	t.passBegan = time.Time{}
	if err != nil {
		return t.fail(&t.failed, err, "leader task failed; will retry")
	}
	if t.failed.count > 0 {
		t.o.Logger.Info("background task on leader succeeded after earlier failures")
	}
	t.succeeded, t.failed = time.Now(), failure{}
	for key, f := range t.items {
		switch {
		case !f.wanted && !t.running[key] && t.queue.known[key] == nil:
			delete(t.items, key)
		case f.retry.After(began) && f.retry.Before(t.next):
			t.next = f.retry
		}
		f.wanted = false
	}
	return 0
}

// failure describes the failures in a row of a pass or an item.
type failure struct {
	count        int
	since, retry time.Time
	logged       time.Time
	wanted       bool // the current pass has asked for the item, so it still exists
}

func (f *failure) lasts() bool { return f.count > 0 && time.Since(f.since) >= lasting }

// fail counts a failure and returns the backoff. The first failure is logged as a warning, and
// one that lasts as an error, once an hour, unless it only says that something is unavailable.
func (t *Task) fail(f *failure, err error, message string, fields ...zap.Field) time.Duration {
	backoff := retry.Backoff(firstBackoff, t.o.MaxBackoff, f.count)
	if f.count++; f.count == 1 {
		f.since = time.Now()
	}
	f.retry = time.Now().Add(backoff)
	fields = append(fields, zap.Int("failures", f.count), zap.Error(err))
	if f.count == 1 {
		t.o.Logger.Warn(message, fields...)
	} else if f.lasts() && !retry.Transient(err) && time.Since(f.logged) >= time.Hour {
		t.o.Logger.Error(message, fields...)
		f.logged = time.Now()
	}
	return backoff
}

// Ready reports whether an item is neither running nor backing off. Unless an item is in the Queue,
// each pass has to ask for it (Try and Go do), or its failures are forgotten.
func (t *Task) Ready(key string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.items[key]
	if f != nil {
		f.wanted = true
	}
	return !t.running[key] && (f == nil || !f.retry.After(time.Now()))
}

// Try does the work for one item, if that is Ready, and reports whether it has succeeded. If it
// fails, the task is woken once the item's backoff has passed. key appears in the log.
func (t *Task) Try(key string, do func() error) bool {
	if !t.Ready(key) {
		return false
	}
	err := do()
	t.record(key, err)
	return err == nil
}

// Go is like Try, but works in a goroutine, and wakes the task when that has ended. Only a pass may
// call it, and do must return soon after the pass's ctx ends.
func (t *Task) Go(key string, do func() error) {
	if !t.Ready(key) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running[key] = true
	t.workers.Go(func() {
		t.record(key, do())
		t.Wake()
	})
}

// Failures returns how many attempts in a row have failed for an item.
func (t *Task) Failures(key string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return cmp.Or(t.items[key], &failure{}).count
}

// Running returns how many items that were started by Go have not ended.
func (t *Task) Running() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.running)
}

func (t *Task) record(key string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.running, key)
	select {
	case <-t.leading:
		return // the next leader does it
	default:
	}
	if err == nil {
		delete(t.items, key)
		return
	}
	f := cmp.Or(t.items[key], &failure{})
	t.items[strings.Clone(key)], f.wanted = f, true
	t.fail(f, err, "leader task item failed; will retry it separately", zap.String("item", key))
}

// A pass or an item keeps failing if it has not succeeded for lasting since its first failure. A
// pass hangs if it has run for hung.
const lasting, hung = 30 * time.Second, 10 * time.Minute

// Health describes a task. All but Name is zero while the node doesn't lead.
type Health struct {
	Name string
	// LastSuccess is when the last successful pass of this leadership ended.
	LastSuccess time.Time
	// Stalled says that the passes have failed for 30 seconds, or that one has run for 10 minutes.
	Stalled bool
	// FailingItems is the number of items that have failed for 30 seconds.
	FailingItems int
}

// Health returns the task's health.
func (t *Task) Health() Health {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := Health{Name: t.o.Name, LastSuccess: t.succeeded}
	h.Stalled = t.failed.lasts() || !t.passBegan.IsZero() && time.Since(t.passBegan) >= hung
	for _, f := range t.items {
		if f.lasts() {
			h.FailingItems++
		}
	}
	return h
}

// Monitor collects the tasks of a store. Start registers a task with the Monitor that its
// Options.Store embeds, if any, so that no task can be left out of a node's metrics and status.
type Monitor struct {
	// Admit, unless nil, decides whether a task runs during a leadership, and may block until ctx ends.
	// It must be set before a task is started.
	Admit func(ctx context.Context, task string) bool
	// PostponesDeletions, unless nil, answers Task.DeletionsPostponed. It must be set before a task is started.
	PostponesDeletions func() bool

	mu    sync.Mutex
	tasks []*Task
}

func (m *Monitor) register(t *Task) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tasks = append(m.tasks, t)
	t.admit = m.Admit
	t.postponed = m.PostponesDeletions
}

// Tasks returns the health of all tasks, in the order of their registration.
func (m *Monitor) Tasks() []Health {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make([]Health, len(m.tasks))
	for i, t := range m.tasks {
		all[i] = t.Health()
	}
	return all
}
