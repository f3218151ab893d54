package replica

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/nexixai/agentos/storage"
)

// leaderClient sends proposals to the leader on another node. Only one request is in flight at a time; proposals that arrive in the
// meantime go into the next batch. Thus no proposal is ever delayed to fill a batch.
type leaderClient struct {
	pause time.Duration // after each request

	mu      sync.Mutex
	waiting []*proposal
	running bool
	closed  bool
}

// Limits of one batch: the number of proposals, and approximately the bytes of arguments.
const (
	batchProposals = 1024
	batchBytes     = 1 << 20
)

func (c *leaderClient) close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
}

// submit adds p to the next batch.
func (c *leaderClient) submit(s *Store, p *proposal) (err error) {
	if !p.readBarrier {
		if p.args, err = storage.Encode(p.cmd.Args); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return storage.Closed()
	}
	c.waiting = append(c.waiting, p)
	if !c.running {
		c.running = true
		s.background.Go(func() {
			for batch := c.next(); batch != nil; batch = c.next() {
				c.send(s, batch)
				if c.pause > 0 {
					<-time.After(c.pause)
				}
			}
		})
	}
	return nil
}

// next returns the next batch, or nil if there is none, which ends the sender.
func (c *leaderClient) next() []*proposal {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, size := 0, 0
	for n < len(c.waiting) && n < batchProposals && size < batchBytes {
		size += len(c.waiting[n].args)
		n++
	}
	if n == 0 {
		c.running, c.waiting = false, nil
		return nil
	}
	batch := c.waiting[:n:n]
	c.waiting = c.waiting[n:]
	return batch
}

// send sends one batch. Unless valid responses come back, the outcomes are unknown and the callers retry.
func (c *leaderClient) send(s *Store, batch []*proposal) {
	live := batch[:0]
	for _, p := range batch {
		if p.ctx.Err() == nil {
			live = append(live, p)
		}
	}

	if len(live) > 0 && live[0].isIndexQuery() {
		c.sendQuery(s, live)
		return
	}

	applied := s.position.Load().index
	outcomes, err := c.request(s, live)
	for i, p := range live {
		if err == nil {
			s.checkOutcome(outcomes[i], applied)
		}
		if err != nil {
			p.complete(outcome{retry: true})
		} else {
			p.complete(outcomes[i])
		}
	}
}

// sendQuery sends one index query for a batch of them. Its answer has not passed through the log,
// so it is no evidence for checkOutcome.
func (c *leaderClient) sendQuery(s *Store, batch []*proposal) {
	answer := outcome{retry: true}
	if outcomes, err := c.request(s, batch[:1]); err == nil {
		answer = outcomes[0]
	}

	for _, p := range batch {
		p.complete(answer)
	}
}

func (c *leaderClient) request(s *Store, batch []*proposal) ([]outcome, error) {
	leader, known := s.leaderFor(c)
	if len(batch) == 0 || !known {
		return nil, raft.ErrNotLeader
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.o.RequestTimeout)
	defer cancel()
	defer s.whileLeads(raft.ServerID(leader.ID), cancel)()
	response, err := s.o.Forward.Forward(ctx, leader, encodeBatch(batch))
	if err != nil {
		return nil, err
	}
	return decodeResponses(s.o.Registry, batch, response)
}

// whileLeads calls cancel if the store is closed, or if a server other than id becomes leader, before stop is called. A leader that has
// been replaced, or that can no longer reach us, responds late or never, while its successor could already handle the batch.
func (s *Store) whileLeads(id raft.ServerID, cancel func()) (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			changed := s.leaderChanged.listen()
			if _, leader := s.raft.LeaderWithID(); leader != "" && leader != id {
				cancel()
				return
			}
			select {
			case <-changed:
			case <-s.stop:
				cancel()
				return
			case <-done:
				return
			}
		}
	})
	return func() { close(done); wg.Wait() }
}

// HandleForward executes a batch that another member's Forwarder has sent, and returns the encoded responses. Only the leader
// executes commands; any other node tells the sender to retry. An error means that the batch could not be decoded or the
// responses could not be encoded.
func (s *Store) HandleForward(ctx context.Context, batch []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
	defer cancel()
	proposals, err := decodeBatch(ctx, s.o.Registry, batch)
	if err != nil {
		return nil, err
	}
	submitted := make([]bool, len(proposals))
	for i, p := range proposals {
		if p.outcome.err != nil {
			continue
		}
		var err error
		if submitted[i], err = s.submit(p); !submitted[i] {
			p.outcome = outcome{err: err, retry: err == nil}
		}
	}
	outcomes := make([]outcome, len(proposals))
	for i, p := range proposals {
		if !submitted[i] {
			outcomes[i] = p.outcome
			continue
		}
		select {
		case <-p.done:
			outcomes[i] = p.outcome
		case <-ctx.Done():
			outcomes[i] = outcome{retry: true}
		case <-s.stop:
			outcomes[i] = outcome{retry: true}
		}
	}
	return encodeResponses(outcomes)
}
