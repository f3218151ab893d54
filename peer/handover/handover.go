// Package handover finds a member that reaches a peer which this node can't reach.
//
// Any member may relay a forwarded run. If a firewall or a route cuts only some members off from the
// peer, their runs must not fail: they are handed over to a member that has a path.
package handover

import (
	"context"
	"sync"
	"time"
)

// validFor is how long the result of a search is used. All runs that wait for a peer share it.
const validFor = 3 * time.Second

// Options configure a Finder. All fields are required.
type Options struct {
	// Others lists the other members of this cluster.
	Others func() []string
	// Reaches reports whether the peer responds to this node now.
	Reaches func(ctx context.Context, peeringID string) bool
	// Ask returns the session of a member that takes runs and reaches the peer, and otherwise "".
	Ask func(ctx context.Context, member, peeringID string) (sessionID string)
}

// Finder searches for members with a path to a peer. It is safe for concurrent use.
type Finder struct {
	o        Options
	searches sync.Map // of *search, by peering
}

// search is the latest search for one peering.
type search struct {
	lock      chan struct{} // capacity 1; a channel, so that waiting for it can be canceled
	endedAt   time.Time
	sessionID string
}

// New returns a Finder.
func New(o Options) *Finder { return &Finder{o: o} }

// Find returns the session of a member that reaches the peer. It returns "" if there is none, or if
// this node reaches the peer too: two members must not pass a run back and forth. It blocks for as
// long as Reaches and Ask do.
func (f *Finder) Find(ctx context.Context, peeringID string) (sessionID string) {
	entry, _ := f.searches.LoadOrStore(peeringID, &search{lock: make(chan struct{}, 1)})
	s := entry.(*search)

	select {
	case s.lock <- struct{}{}:
		defer func() { <-s.lock }()
	case <-ctx.Done():
		return ""
	}

	if time.Since(s.endedAt) < validFor {
		return s.sessionID
	}

	sessionID = f.askOthers(ctx, peeringID)
	if sessionID != "" && f.o.Reaches(ctx, peeringID) {
		sessionID = ""
	}
	if ctx.Err() != nil {
		return ""
	}

	s.sessionID = sessionID
	s.endedAt = time.Now()
	return sessionID
}

// askOthers returns the session of the first member that says that it reaches the peer.
func (f *Finder) askOthers(ctx context.Context, peeringID string) string {
	var asking sync.WaitGroup
	defer asking.Wait()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	others := f.o.Others()
	sessions := make(chan string, len(others))
	for _, member := range others {
		asking.Go(func() { sessions <- f.o.Ask(ctx, member, peeringID) })
	}

	for range others {
		if sessionID := <-sessions; sessionID != "" {
			return sessionID
		}
	}
	return ""
}
