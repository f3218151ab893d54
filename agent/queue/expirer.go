package queue

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// minGrace is the minimum time that a new leader gives every session to renew.
const minGrace = 2 * time.Second

// SessionExpirer ends the sessions of silent nodes while this node leads. A session ends one TTL after this node applied its last
// renewal, but not before this node has led for two seconds and for two renewal intervals: sessions that could not renew because
// there was no leader must not be ended for it. For the same reason, time during which this process
// was paused doesn't count. The leader's own session never ends by silence, because its node is alive.
// The session of a node that has crashed ends sooner: see Refusing.
type SessionExpirer struct {
	store    storage.Store
	commands *Commands
	changed  func()
	own      func(sessionID string) bool
	now      func() time.Time
	log      *zap.Logger
	stop     func()
	task     *leader.Task
	began    time.Time // of the leadership; only the task uses it

	mu       sync.Mutex
	sessions map[string]lastSeen
}

// lastSeen is what this node last saw of a session.
type lastSeen struct {
	renewals uint64
	at       time.Time // by ExpirerOptions.Now
	realAt   time.Time // the same moment, by the clock that measures refusals
	ttl      time.Duration
	workers  int
	stackID  string
	crashed  bool // set by Refusing
}

// ExpirerOptions configures a SessionExpirer. Store and Commands are required.
type ExpirerOptions struct {
	Store    storage.Store
	Commands *Commands
	// Changed, if set, is called at every node when a session has ended, is drained or can accept more runs than before, and when
	// the store was replaced. The store's applier may be the caller, so it must return immediately.
	Changed func()
	// Own, if set, is Sessions.Renews of this process.
	Own func(sessionID string) bool
	// Now returns a time that stands still while this process is paused; nil means time.Now.
	Now    func() time.Time
	Logger *zap.Logger
}

// NewSessionExpirer returns a SessionExpirer that starts watching immediately and ends sessions while this node leads. It must be created before
// the store starts.
func NewSessionExpirer(o ExpirerOptions) *SessionExpirer {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Changed == nil {
		o.Changed = func() {}
	}
	if o.Own == nil {
		o.Own = func(string) bool { return false }
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	w := &SessionExpirer{
		store: o.Store, commands: o.Commands, changed: o.Changed, own: o.Own, now: o.Now, log: o.Logger,
		sessions: make(map[string]lastSeen),
	}
	w.task = leader.Start(leader.Options{
		Store: o.Store, Name: "session_expiry", Pass: w.pass, MaxBackoff: minTTL / 4, Logger: o.Logger,
		Begin: func() { w.began = w.now() },
	})
	w.stop = o.Store.Watch(sessionKeys, w)
	return w
}

// Close stops watching the store.
func (w *SessionExpirer) Close() { w.stop() }

// Refusing says that a node's port refuses connections, and for how long the node has been unreachable. The
// node's session then ends at once, unless it has renewed in that time: a firewall may be refusing instead.
func (w *SessionExpirer) Refusing(stackID string, unreachable time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for id, seen := range w.sessions {
		if seen.stackID == stackID && !seen.crashed && time.Since(seen.realAt) > unreachable {
			seen.crashed = true
			w.sessions[id] = seen
			w.task.Wake()
		}
	}
}

var _ storage.Watcher = (*SessionExpirer)(nil)

// Applied implements storage.Watcher.
func (w *SessionExpirer) Applied(_ uint64, changes []storage.Change) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range changes {
		id := c.Key[len(sessionKeys):]
		if c.Value == nil {
			delete(w.sessions, id)
			continue
		}
		s, err := decodeSession(id, c.Value)
		if err != nil {
			w.log.Error("failed to decode a node's heartbeat record", zap.String("key", c.Key), zap.Error(err))
			continue
		}
		if s.Ended {
			w.changed()
		}
		if w.observe(s) {
			w.task.Wake()
		}
	}
}

// observe processes a session's record and reports whether the session was unknown. Because records also change for other reasons,
// only a higher renewal count is a sign of life. A lower one is from a record that was read before a change was reported. The
// caller holds w.mu.
//
// Either the watch or load may be the first to see that a session has more workers, so observe reports it.
func (w *SessionExpirer) observe(s *Session) (unknown bool) {
	known, ok := w.sessions[s.ID]
	switch {
	case s.Ended:
		delete(w.sessions, s.ID)
		return false
	case !ok || s.Renewals > known.renewals:
		drained := s.Workers == 0 && known.workers > 0 // runs that waited for it may now go to nodes that they avoid
		if s.Workers > known.workers || drained {
			w.changed()
		}
		w.sessions[s.ID] = lastSeen{
			renewals: s.Renewals, at: w.now(), realAt: time.Now(), ttl: s.TTL, workers: s.Workers, stackID: s.StackID,
		}
	}
	return !ok
}

// Jumped implements storage.Watcher.
func (w *SessionExpirer) Jumped(uint64) {
	// Any session may have been drained in the installed state.
	w.mu.Lock()
	for id, seen := range w.sessions {
		seen.workers = 0
		w.sessions[id] = seen
	}
	w.mu.Unlock()

	w.task.Wake()
	w.changed()
}

// pass ends the silent sessions.
func (w *SessionExpirer) pass(ctx context.Context) (next time.Duration, err error) {
	next, err = leader.Idle, w.load(ctx)
	for id, h := range w.snapshot() {
		left := h.expiry(w.began).Sub(w.now())
		if left <= 0 || h.crashed {
			if !w.own(id) {
				err = errors.Join(err, w.end(ctx, id, h))
			}
			left = h.ttl / 10 // if it has just renewed, the watch is about to report that
		}
		next = min(next, left)
	}
	return next, err
}

// expiry returns when the session ends unless it renews.
func (h lastSeen) expiry(began time.Time) time.Time {
	end, grace := h.at.Add(h.ttl), began.Add(max(minGrace, 2*h.ttl/3))
	if end.Before(grace) {
		return grace
	}
	return end
}

// load reads what the watch did not report: sessions that began before it, and renewals that were part of an installed state.
// They count as having happened now. A session that can't be read can't renew, and ends like a silent one.
func (w *SessionExpirer) load(ctx context.Context) error {
	note := func(s *Session) bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.observe(s)
		return true
	}
	return w.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		return eachSession(r, note, func(id string, err error) {
			w.log.Error("failed to read a node's heartbeat record; the node's runs will be reassigned",
				zap.String("session_id", id), zap.Error(err))
			note(&Session{ID: id, TTL: minTTL})
		})
	})
}

// snapshot returns a copy of w.sessions.
func (w *SessionExpirer) snapshot() map[string]lastSeen {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.sessions)
}

// end ends a silent session, unless it has renewed meanwhile.
func (w *SessionExpirer) end(ctx context.Context, id string, h lastSeen) error {
	ended, _, err := w.commands.end.Do(ctx, w.store, "", endArgs{ID: id, Renewals: h.renewals, Silent: true})
	if ended {
		w.log.Warn("node heartbeat timed out; the node's runs will be reassigned", zap.String("session_id", id),
			zap.Bool("connections_refused", h.crashed))
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.sessions, id)
	}
	return err
}
