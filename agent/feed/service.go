package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/metric"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

const (
	// maxBatch is how many entries a receiver is given at a time.
	maxBatch = 500
	// gather is how long the leader waits for more, so that many runs are delivered by one request and deleted by one command.
	gather = 500 * time.Millisecond
	// maxBackoff limits the pause after failures. A bad run is recognised only at the next attempt.
	maxBackoff = 15 * time.Second
	// maxWait limits how long a timer is trusted: times refer to the wall clock, which may be changed.
	maxWait = time.Minute
	// closeAfter is how long a receiver is remembered that the leader doesn't have. So one that other nodes still have outlives a rolling restart.
	closeAfter = 10 * time.Minute
)

// Receiver takes over what entries name. It must return soon after ctx ends, and limit each of its requests by itself.
type Receiver interface {
	// Deliver takes over entries from the first one on. It returns how many of them are done, also beside an error; refused of these were given up,
	// because they can never be delivered. The others are shown again after a pause. The error's text goes to the log, so it names no secret.
	Deliver(ctx context.Context, entries []Entry) (done, refused int, err error)
}

// Busy is the error of a receiver that has asked for a pause.
type Busy struct {
	Cause error
	Wait  time.Duration
}

// Error implements error.
func (b *Busy) Error() string {
	return fmt.Sprintf("%v; retry after %v", b.Cause, b.Wait.Round(time.Second))
}

// Target is a receiver and how it is treated.
type Target struct {
	Receiver Receiver
	// Max is how many entries may wait for the receiver. The oldest of more are dropped. 0 means any number.
	Max int64
	// Holds says that runs aren't deleted before the receiver has them, for a limited time.
	Holds bool
	// Archive is the receiver as an archive, which Settings.Backfill requires. At most one target has it.
	Archive Archive
	Settings
}

// Options configure a Service. Store and Commands are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	// Targets are this node's receivers by name. All nodes of a cluster need the same, because any may become the leader.
	Targets map[string]Target
	// Scan returns entries for the stored runs after a cursor, and the next cursor. An Archive requires it.
	Scan func(r storage.Reader, at Cursor, limit int) ([]Entry, Cursor, error)
	// BackfillWanted, if set, reports whether another member may have Settings.Backfill.
	BackfillWanted func(context.Context) bool
	// ContentWanted does the same for Settings.Content.
	ContentWanted func(context.Context) bool
	Logger        *zap.Logger
}

// Service delivers the feed while this node leads.
type Service struct {
	o          Options
	deliveries map[string]*delivery
	cleanup    *leader.Task
}

// New returns a Service, which must be closed. It must be called before the store starts.
func New(o Options) *Service {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	s := &Service{o: o, deliveries: make(map[string]*delivery)}
	for name, t := range o.Targets {
		d := &delivery{o: &s.o, name: name, target: t, log: o.Logger.With(zap.String("receiver", name))}
		s.deliveries[name] = d
		d.task = leader.Start(leader.Options{
			Store: o.Store, Name: "feed_" + name, Pass: d.pass, Indexes: []leader.Index{index(name)}, Gather: gather,
			End: d.reset, MaxBackoff: maxBackoff, Logger: d.log,
		})
	}
	s.cleanup = leader.Start(leader.Options{Store: o.Store, Name: "feed_cleanup", DeletesByAge: true, Pass: s.forget, Logger: o.Logger})
	return s
}

// Close stops watching the store. The leader's tasks end with the store.
func (s *Service) Close() {
	for _, d := range s.deliveries {
		d.task.Close()
	}
}

// Stats returns how a receiver of this node is doing. What was delivered, failed and dropped was so by this node.
func (s *Service) Stats(receiver string) metric.Delivery {
	d := s.deliveries[receiver]
	n := metric.Delivery{Delivered: d.delivered.Load(), Failed: d.failures.Load(), Dropped: d.dropped.Load()}
	err := s.o.Store.View(context.Background(), storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		n.Backlog, n.Oldest, err = readBacklog(r, receiver)
		return err
	})
	if err != nil {
		d.log.Warn("failed to count run events waiting to be exported", zap.Error(err))
	}
	return n
}

// forget removes receivers that this node doesn't have, and ends a backfill or its content if no
// member wants it, once it has led for a while.
func (s *Service) forget(ctx context.Context) (time.Duration, error) {
	if wait := closeAfter - time.Since(s.cleanup.Began()); wait > 0 {
		return wait, nil
	}
	var list []registered
	err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		list, err = readReceivers(r)
		return err
	})
	wait := leader.Idle
	for i := 0; i < len(list) && err == nil; i++ {
		target, has := s.o.Targets[list[i].Name]
		if list[i].Backfill {
			kept, err := s.endUnwanted(ctx, list[i], target.Settings)
			if err != nil {
				return 0, err
			}
			if kept != target.Settings {
				wait = closeAfter
				continue
			}
		}
		if !has {
			_, _, err = s.o.Commands.close.Do(ctx, s.o.Store, "", closeArgs{list[i].Name})
			s.o.Logger.Info("stopping run export: the destination is missing from the Raft leader's configuration",
				zap.String("receiver", list[i].Name), zap.Error(err))
		}
	}
	return wait, err
}

// endUnwanted turns off the settings of a backfill that no member has, and returns the remaining settings.
func (s *Service) endUnwanted(ctx context.Context, stored registered, own Settings) (Settings, error) {
	kept := own
	if !own.Backfill && s.o.BackfillWanted != nil {
		kept.Backfill = s.o.BackfillWanted(ctx)
	}
	inheritsContent := kept.Backfill && stored.Content && !own.Content
	if inheritsContent && s.o.ContentWanted != nil {
		kept.Content = s.o.ContentWanted(ctx)
	}
	if kept == stored.Settings {
		return kept, nil
	}

	if _, _, err := s.o.Commands.configure.Do(ctx, s.o.Store, "", configureArgs{stored.Name, kept}); err != nil {
		return kept, err
	}
	s.o.Logger.Info("ending the backfill or its content: no member has the setting",
		zap.String("receiver", stored.Name), zap.Bool("backfill", kept.Backfill), zap.Bool("content", kept.Content))
	return kept, nil
}

// delivery delivers the entries of one receiver.
type delivery struct {
	o      *Options
	name   string
	target Target
	log    *zap.Logger
	task   *leader.Task
	opened bool // whether the receiver was registered in this leadership

	configured  bool // whether the store has this node's settings
	backfills   bool
	lastEntry   time.Time // when entries were last due
	nextScan    time.Time
	nextRecheck time.Time   // of the missing runs
	verified    atomic.Bool // see Service.Unverified

	lastFailure atomic.Pointer[Failure]

	delivered, failures, dropped atomic.Int64
}

// reset forgets what belonged to a leadership.
func (d *delivery) reset() {
	d.opened = false
	d.configured = false
	d.backfills = false
	d.verified.Store(false)
	d.lastFailure.Store(nil)
}

// pass registers the receiver with the cluster, and delivers one batch.
func (d *delivery) pass(ctx context.Context) (time.Duration, error) {
	if !d.opened {
		_, _, err := d.o.Commands.open.Do(ctx, d.o.Store, "", openArgs{d.name, d.target.Holds})
		d.opened = err == nil
		return 0, err
	}
	if !d.configured {
		if err := d.configure(ctx); err != nil {
			return 0, err
		}
	}

	deliver := d.deliver
	if d.backfills {
		deliver = d.archive
	}
	wait, err := deliver(ctx)
	d.recordOutcome(err)
	if fault.Is(err, fault.Conflict) { // a former leader has changed the settings
		d.configured = false
	}

	if err != nil && ctx.Err() == nil {
		d.failures.Add(1)
		err = errors.Join(err, d.trim(ctx))
	}
	if busy, ok := errors.AsType[*Busy](err); ok {
		d.log.Warn("run export destination is busy; will retry", zap.Error(err))
		retry.Wait(ctx, nil, busy.Wait)
	}
	return wait, err
}

// deliver delivers the oldest entries. It returns how long there will be nothing to do; 0 means that there may be more.
func (d *delivery) deliver(ctx context.Context) (wait time.Duration, err error) {
	entries, wait, err := d.due(ctx, maxBatch)
	if err != nil || len(entries) == 0 {
		return wait, err
	}
	done, refused, err := d.target.Receiver.Deliver(ctx, entries)
	if done > 0 {
		if failed := d.remove(ctx, entries[:done]); failed != nil {
			return 0, errors.Join(err, failed)
		}
		d.delivered.Add(int64(done - refused))
		d.dropped.Add(int64(refused))
	}
	if err == nil && done == 0 {
		err = errors.New("export failed: the destination accepted no entries")
	}
	return 0, err
}

// due returns the oldest entries that may be delivered, at most limit, and how long to wait if there are none.
func (d *delivery) due(ctx context.Context, limit int) (entries []Entry, wait time.Duration, err error) {
	now := time.Now()
	wait = maxWait
	err = d.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		var broken error
		err := r.Scan(storage.Prefix(entryPrefix(d.name)), func(key string, _ []byte) bool {
			e, err := parseEntry(d.name, strings.Clone(key))
			if err != nil {
				broken = err
				return false
			}
			if e.Due.After(now) {
				wait = min(wait, e.Due.Sub(now)+gather)
				return false
			}
			entries = append(entries, e)
			return len(entries) < limit
		})
		return errors.Join(err, broken)
	})
	return entries, wait, err
}

func keysOf(entries []Entry) []string {
	keys := make([]string, len(entries))
	for i := range entries {
		keys[i] = entries[i].key
	}
	return keys
}

// remove deletes entries.
func (d *delivery) remove(ctx context.Context, entries []Entry) error {
	args := doneArgs{Name: d.name, Keys: keysOf(entries)}
	_, _, err := d.o.Commands.done.Do(ctx, d.o.Store, "", args)
	return err
}

// trim drops the oldest entries while there are too many.
func (d *delivery) trim(ctx context.Context) error {
	for d.target.Max > 0 {
		var n int64
		err := d.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
			n, err = Count(r, d.name)
			return err
		})
		if err != nil || n <= d.target.Max {
			return err
		}
		oldest, _, err := d.due(ctx, int(min(n-d.target.Max, maxBatch)))
		if err != nil || len(oldest) == 0 {
			return err
		}
		if err := d.remove(ctx, oldest); err != nil {
			return err
		}
		d.dropped.Add(int64(len(oldest)))
	}
	return nil
}
