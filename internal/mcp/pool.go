package mcp

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
)

// maxEntries limits the entries of a Pool, including those that only remember a lost session.
const maxEntries = 1 << 14

// Key identifies the session of one run with one server.
type Key struct{ TenantID, RunID, Server string }

// Source opens the sessions for a Key.
type Source struct {
	// Connect opens a new session.
	Connect func(context.Context) (*Session, error)
	// Load and Save keep the state of the run's session where other processes find it, and Resume
	// continues a session that Load returns. Load returns the zero State if there is none. The
	// three are nil if sessions are known to this Pool only.
	Load   func(context.Context) (State, error)
	Save   func(context.Context, State) error
	Resume func(State) *Session
}

// Pool keeps one session for each Key, until its run ends. At its limit it gives up the idle session
// that was used least recently. It is safe for concurrent use.
type Pool struct {
	limit   int
	closing sync.WaitGroup

	mu      sync.Mutex
	entries map[Key]*entry
	clock   uint64
}

// entry is the state of one Key. Its user with the turn may change the fields below turn; Pool.mu
// guards the others, and all of them while there is no user.
type entry struct {
	users    int
	lastUsed uint64
	removed  bool
	// runEnded is set if the entry was removed because nobody will continue its session.
	runEnded bool
	// untold is set from the replacement of a lost session until a call has reported that.
	untold bool

	turn    chan struct{} // capacity 1
	session *Session
	// saved is set if other processes know the session.
	saved bool
	// lost is the last session that ended before its run, until it is replaced.
	lost State
	// retired are former sessions, in which calls may still be in progress.
	retired []*Session
}

// NewPool returns a Pool that keeps up to limit sessions, and more only while all are in use.
func NewPool(limit int) *Pool { return &Pool{limit: limit, entries: make(map[Key]*entry)} }

// Call runs call in the session for key. If the server refuses it because it has ended the session,
// it runs once more in a new one. lost reports, once and with or without an error, that the run had
// another session before, whose state is gone.
func (p *Pool) Call(ctx context.Context, key Key, source Source, call func(*Session) (Result, error)) (result Result, lost bool, err error) {
	e := p.acquire(key)
	defer p.release(e)
	for range 2 {
		var s *Session
		if s, err = p.open(ctx, e, &source); err != nil {
			return Result{}, false, unsent(err)
		}
		if result, err = call(s); !errors.Is(err, ErrEnded) {
			break
		}
	}
	if _, asks := errors.AsType[*Question](err); !asks && ctx.Err() == nil { // otherwise the report might reach nobody
		p.mu.Lock()
		lost, e.untold = e.untold, false
		p.mu.Unlock()
	}
	return result, lost, err
}

// open returns the entry's session, which it resumes or replaces if necessary. Parallel calls take
// turns, so that they get the same one.
func (p *Pool) open(ctx context.Context, e *entry, source *Source) (s *Session, err error) {
	select {
	case e.turn <- struct{}{}:
		defer func() { <-e.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var none, stored State
	if source.Load != nil {
		if stored, err = source.Load(ctx); err != nil {
			return nil, err
		}
	}
	if s = e.session; s != nil {
		if !s.Ended() && (stored == none || stored == s.State()) {
			return s, nil
		}
		e.session, e.lost, e.retired = nil, s.State(), append(e.retired, s)
	}
	if stored.ID != "" && stored != e.lost {
		e.session, e.saved, e.lost = source.Resume(stored), true, none
		return e.session, nil
	}
	if s, err = source.Connect(ctx); err != nil {
		return nil, err
	}
	if source.Save != nil && s.State() != stored {
		if err := source.Save(ctx, s.State()); err != nil {
			e.retired = append(e.retired, s)
			return nil, err
		}
	}
	p.mu.Lock()
	e.untold = e.untold || stored != none || e.lost != none
	p.mu.Unlock()
	e.session, e.saved, e.lost = s, source.Save != nil, none
	return s, nil
}

func (p *Pool) acquire(key Key) *entry {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.entries[key]
	if e == nil {
		e = &entry{turn: make(chan struct{}, 1)}
		p.entries[key] = e
	}
	needsRoom := !e.occupied()
	e.users++
	for needsRoom && len(p.entries) > p.limit {
		needsRoom = p.evict()
	}
	return e
}

func (e *entry) occupied() bool { return e.users > 0 || e.session != nil }

// evict gives up an idle session if there are too many, and reports whether it did. It takes one
// whose run loses nothing, or else one of the tenant that has the most. p.mu is held.
func (p *Pool) evict() bool {
	occupied, byTenant := 0, make(map[string]int)
	for key, e := range p.entries {
		if e.occupied() {
			occupied++
			byTenant[key.TenantID]++
		} else if len(p.entries) > maxEntries {
			delete(p.entries, key)
		}
	}
	var victim *entry
	var victimKey Key
	best := 0
	for key, e := range p.entries {
		if occupied <= p.limit || e.users > 0 || e.session == nil {
			continue
		}
		rank := byTenant[key.TenantID]
		if e.dispensable() {
			rank = occupied + 1
		}
		if victim == nil || rank > best || rank == best && e.lastUsed < victim.lastUsed {
			victim, victimKey, best = e, key, rank
		}
	}
	if victim == nil {
		return false
	}
	if victim.lost = victim.session.State(); victim.saved || victim.lost == (State{}) {
		delete(p.entries, victimKey)
	}
	p.hangUp(victim)
	return true
}

// dispensable reports whether the run of an idle entry can go on unaffected without its session.
func (e *entry) dispensable() bool {
	state := e.session.State()
	return e.session.Ended() || !e.session.calls.holds() && (state == State{} || e.saved && state.ID != "")
}

func (p *Pool) release(e *entry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clock++
	e.lastUsed = p.clock
	if e.users--; e.users > 0 {
		return
	}
	for _, s := range e.retired {
		p.closing.Go(func() { _ = s.Close() })
	}
	if e.retired = nil; e.removed {
		p.hangUp(e)
	}
}

// hangUp closes the session of an idle entry in the background. A session that another process may
// continue stays open at its server. p.mu is held.
func (p *Pool) hangUp(e *entry) {
	if e.session == nil {
		return
	}
	end := e.session.Close
	if e.saved && !e.runEnded {
		end = e.session.Detach
	}
	e.session = nil
	p.closing.Go(func() { _ = end() })
}

// Keys returns the keys whose runs End has to be called for, in no particular order.
func (p *Pool) Keys() []Key {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.entries))
}

// End ends the session for key, because its run has ended. It doesn't wait for that.
func (p *Pool) End(key Key) { p.remove(key, true) }

func (p *Pool) remove(key Key, runEnded bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.entries[key]
	if e == nil {
		return
	}
	delete(p.entries, key)
	if e.removed, e.runEnded = true, runEnded; e.users == 0 {
		p.hangUp(e)
	}
}

// Close gives up all sessions and waits for that. No call may be in progress.
func (p *Pool) Close() {
	for _, key := range p.Keys() {
		p.remove(key, false)
	}
	p.closing.Wait()
}
