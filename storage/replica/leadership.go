package replica

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
)

// monitorLeadership waits for this node to become the leader, and runs the writer while it is.
func (s *Store) monitorLeadership() {
	defer close(s.leadershipDone)
	duties := newDuties(s.duties)
	defer duties.wg.Wait()
	leads := s.raft.LeaderCh()
	for {
		select {
		case lead := <-leads:
			if !lead {
				continue
			}
		case <-s.stop:
			return
		}
		for s.raft.State() == raft.Leader && !s.stopped() {
			s.leaderLoop(leads, duties)
		}
	}
}

// leaderLoop runs the writer once. After a barrier during which the term has not changed, everything proposed by any earlier
// leadership, of this node or another, has either been applied here or never will be.
func (s *Store) leaderLoop(leads <-chan bool, duties *duties) {
	term := s.raft.CurrentTerm()
	if err := s.raft.Barrier(0).Error(); err != nil {
		s.watchTransfer(err)
		s.pause(leads)
		return
	}
	s.transferring = time.Time{}
	if s.raft.State() != raft.Leader || s.raft.CurrentTerm() != term {
		return
	}
	steps, err := s.o.CheckClock(term)
	if err == nil {
		err = s.mayLead()
	}
	if err != nil {
		s.log.Debug("member is not ready to process commands as Raft leader", zap.Error(err))
		s.pause(leads)
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &leadership{s: s, id: randomWord(), last: s.position.Load().version, commits: newCommitNotifier(ctx, s, term)}
	l.term = term
	l.clockSteps = steps
	s.barrierIndex.Store(s.raft.CommitIndex())
	s.updateAddress()
	s.leading.Store(term)
	s.queue.setOpen(true)
	s.leaderChanged.broadcast()
	s.log.Info("Raft leadership acquired", zap.Uint64("term", term))
	duties.begin(ctx)
	err = l.run(leads)
	cancel()
	s.leading.Store(0)
	l.close()
	s.leaderChanged.broadcast()
	s.log.Info("Raft leadership ended", zap.Uint64("term", term), zap.Error(err))
	s.watchTransfer(err)
	if err != errLeadershipChanged && err != errSkipped && err != storage.ErrClosed {
		s.pause(leads)
	}
}

func (s *Store) mayLead() error {
	if s.o.MayLead == nil {
		return nil
	}
	return s.View(context.Background(), storage.Read{Consistency: storage.Stale}, func(snap storage.Snapshot) error { return s.o.MayLead(snap) })
}

// pause waits briefly before leadership is checked again, so that a leader that can't write doesn't busy-loop.
func (s *Store) pause(leads <-chan bool) {
	t := time.NewTimer(20 * time.Millisecond)
	defer t.Stop()
	select {
	case <-t.C:
	case <-leads:
	case <-s.stop:
	}
}

// watchTransfer terminates the process if a leadership transfer hangs: such a leader rejects all work but remains leader
// (hashicorp/raft issue 696).
func (s *Store) watchTransfer(err error) {
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		s.transferring = time.Time{}
		return
	}
	if s.transferring.IsZero() {
		s.transferring = time.Now()
	}
	if hung := time.Since(s.transferring); hung > 5*s.o.timeouts().election {
		s.fail(errors.New("storage: Raft leadership transfer is stuck; the process must be restarted"))
	}
}

// duties runs the registered leader duties. A duty never runs twice at the same time.
type duties struct {
	all  []func(context.Context)
	last []chan struct{} // closed when the duty's latest run has returned
	wg   sync.WaitGroup
}

func newDuties(all []func(context.Context)) *duties {
	d := &duties{all: all, last: make([]chan struct{}, len(all))}
	for i := range d.last {
		d.last[i] = make(chan struct{})
		close(d.last[i])
	}
	return d
}

func (d *duties) begin(ctx context.Context) {
	for i, duty := range d.all {
		before, done := d.last[i], make(chan struct{})
		d.last[i] = done
		d.wg.Go(func() {
			defer close(done)
			<-before
			if ctx.Err() == nil {
				duty(ctx)
			}
		})
	}
}
