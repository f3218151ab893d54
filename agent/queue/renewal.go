package queue

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/storage"
)

// run opens one session after another and renews each.
func (s *Sessions) run(ctx context.Context) {
	defer s.unwatchLeases()
	for s.begin(ctx) {
		err := s.renewing(ctx)
		if ctx.Err() != nil {
			return // Close ends the session that is still open
		}
		s.backOff()
		s.releaseAll()
		var f *fault.Error
		if errors.As(err, &f) && f.Details["reason"] == "superseded" {
			s.log.Error("run execution paused: another process is using this node's id; stop the duplicate process")
			if !s.awaitDuplicate(ctx) {
				return
			}
		}
		s.log.Warn("node lost its worker registration; registering with the cluster again", zap.Error(err))
	}
}

// awaitDuplicate blocks while another process works under this stack id. That process would soon replace a session that it had merely
// lost, so it has gone once there has been no open session for a TTL. outlast returns false if ctx has ended first.
func (s *Sessions) awaitDuplicate(ctx context.Context) bool {
	s.setDuplicated(true)
	defer s.setDuplicated(false)
	for quiet := 0; quiet <= 3; quiet++ {
		if !retry.Wait(ctx, nil, s.ttl/3) {
			return false
		}
		if open, err := s.stackOpen(ctx); open || err != nil {
			quiet = 0
		}
	}
	return true
}

// stackOpen reports whether any process has an open session under this stack id.
func (s *Sessions) stackOpen(ctx context.Context) (open bool, err error) {
	err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		newest, err := CurrentSession(r, s.stackID)
		if err != nil {
			return err
		}
		session, err := GetSession(r, newest)
		open = session != nil && !session.Ended
		return err
	})
	return open, err
}

func (s *Sessions) setDuplicated(there bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.duplicated = there
}

// begin opens a new session. It returns false if ctx has ended.
func (s *Sessions) begin(ctx context.Context) bool {
	session := s.replace()
	firstSent := s.moment() // a repeated command doesn't renew the session that an earlier one has opened
	failures := zaplog.NewLimiter(time.Minute)
	for ctx.Err() == nil {
		ask, cancel := context.WithTimeout(ctx, s.validity())
		err := s.commands.Open(ask, s.store, Session{ID: session, StackID: s.stackID, Region: s.region, Workers: s.capacity(), TTL: s.ttl})
		cancel()
		switch {
		case err == nil:
			s.mu.Lock()
			s.open = true
			s.recordRenewal(firstSent)
			s.checkBacklog()
			s.mu.Unlock()
			retry.Signal(s.out.wake)
			retry.Signal(s.relays.wake)
			s.log.Info("node registered with the cluster as a worker", zap.String("session_id", session), zap.Duration("ttl", s.ttl))
			return true
		case fault.Is(err, fault.Conflict): // the session has ended before a response arrived
			session = s.replace()
			firstSent = s.moment()
			continue
		}
		if _, ok := failures.Allow(""); ok && ctx.Err() == nil {
			s.log.Warn("failed to register this node as a worker; retrying", zap.Error(err))
		}
		if !retry.Wait(ctx, nil, s.ttl/10) {
			break
		}
	}
	return false
}

// replace gives up the last session, generates the id of a new one and starts watching its leases.
func (s *Sessions) replace() string {
	session := id.New(id.Session)
	s.unwatchLeases()
	s.releaseAll() // until now the store may have leased runs to the previous session
	s.mu.Lock()
	s.id, s.endedLeases = session, nil
	s.mu.Unlock()
	s.unwatch = s.store.Watch(leaseKeys+session+"/", &leaseWatch{s: s, session: session})
	return session
}

// unwatchLeases stops watching the leases of the last session.
func (s *Sessions) unwatchLeases() {
	if s.unwatch != nil {
		s.unwatch()
		s.unwatch = nil
	}
}

func (s *Sessions) capacity() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.published = s.offered()
	return s.published
}

// renewing renews the session every third of its TTL. It blocks until the store has ended the session
// or ctx ends, and returns the reason. A late renewal ends nothing: only the store knows whether
// another node has taken the runs.
func (s *Sessions) renewing(ctx context.Context) error {
	next := time.NewTimer(s.ttl / 3)
	defer next.Stop()

	failures := zaplog.NewLimiter(time.Minute)
	timeouts := 0 // in a row, with a leader at another node
	for {
		var due time.Time // of a periodic renewal
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.resync:
			s.reload(ctx)
			continue
		case <-s.change:
		case <-s.leaderLost:
		case due = <-next.C:
		}
		switch err := s.renew(ctx); {
		case err == nil:
			timeouts = 0
			if !due.IsZero() {
				s.relax(time.Since(due))
			}
			next.Reset(s.ttl / 3)
		case ctx.Err() != nil, fault.Is(err, fault.Conflict):
			return err
		default:
			if _, ok := failures.Allow(""); ok {
				s.log.Warn("failed to send node heartbeat to the cluster; retrying", zap.Error(err))
			}
			if errors.Is(err, context.DeadlineExceeded) && s.followsLeader() {
				timeouts++
			}
			if timeouts > 1 {
				// The leader may be applying renewals whose responses come too late. The workers would wait
				// forever, so the session has to expire.
				timeouts = 0
				retry.Wait(ctx, nil, s.ttl/2)
			}
			next.Reset(s.ttl / 20)
		}
	}
}

func (s *Sessions) followsLeader() bool {
	status := s.store.Status()
	return status.Role != storage.Leader && status.Leader != ""
}

// renew attempts one renewal. It gives up when a response would be too old to confirm the session.
func (s *Sessions) renew(ctx context.Context) error {
	sent := s.moment()
	s.mu.Lock()
	s.published = s.offered()
	args := renewArgs{ID: s.id, StackID: s.stackID, Workers: s.published}
	s.mu.Unlock()

	ask, cancel := context.WithTimeout(ctx, s.validity())
	defer cancel()
	_, _, err := s.commands.renew.Do(ask, s.store, "", args)

	s.mu.Lock()
	defer s.mu.Unlock()

	if err != nil {
		s.diskFull = fault.Of(err).Details["service"] == "disk"
		return err
	}
	s.recordRenewal(sent)
	return nil
}

// recordRenewal records an acknowledged command that was sent at the given moment, and wakes the
// workers that wait for a renewal. The caller holds s.mu.
func (s *Sessions) recordRenewal(sent moment) {
	s.renewed = sent
	s.diskFull = false

	close(s.nextRenewal)
	s.nextRenewal = make(chan struct{})

	if !s.confirmed() { // the response was late
		retry.Signal(s.change)
	}
}

// moment is a reading of both clocks by which a node judges the age of its own lease. The boot clock includes suspended time and
// never jumps; the wall clock covers pauses of a virtual machine, which a boot clock may miss.
type moment struct {
	boot time.Duration
	wall time.Time
}

func (s *Sessions) moment() moment { return moment{boot: s.boot(), wall: s.now().Round(0)} }

// since returns the time elapsed since earlier, by whichever clock shows more.
func (m moment) since(earlier moment) time.Duration {
	return max(m.boot-earlier.boot, m.wall.Sub(earlier.wall))
}
