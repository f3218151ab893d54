package replica

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// groupProposals is the largest number of proposals in one group.
const groupProposals = 1024

// proposal is a command on its way to the leader's writer and back, or a read barrier.
type proposal struct {
	ctx  context.Context
	cmd  storage.Command
	args []byte // cmd.Args as sent to another node
	// readBarrier means that there is nothing to evaluate: the outcome is the index of a group that was proposed after the read
	// arrived.
	readBarrier bool

	outcome outcome
	done    chan struct{} // capacity 1; outcome may be read after receiving from it
}

// outcome is the result of a proposal. If retry is set, the command was not executed, or its fate is unknown.
type outcome struct {
	result any
	index  uint64
	err    error
	retry  bool
}

func newProposal(ctx context.Context, cmd storage.Command, readBarrier bool) *proposal {
	return &proposal{ctx: ctx, cmd: cmd, readBarrier: readBarrier, done: make(chan struct{}, 1)}
}

func (p *proposal) complete(o outcome) {
	p.outcome = o
	p.done <- struct{}{}
}

// queue holds the proposals that wait for the writer. It is open while this node is the leader.
type queue struct {
	mu        sync.Mutex
	open      bool
	proposals []*proposal
	urgent    []*proposal   // overtake the others, also those that the writer has taken already
	wake      chan struct{} // capacity 1
}

// submit passes p to the writer. It returns false if this node has no active writer.
func (q *queue) submit(p *proposal, urgent bool) bool {
	q.mu.Lock()
	if !q.open {
		q.mu.Unlock()
		return false
	}
	if urgent {
		q.urgent = append(q.urgent, p)
	} else {
		q.proposals = append(q.proposals, p)
	}
	first := len(q.proposals)+len(q.urgent) == 1
	q.mu.Unlock()
	if first {
		retry.Signal(q.wake)
	}
	return true
}

// next moves up to groupProposals waiting proposals to into.
func (q *queue) next(into []*proposal) []*proposal {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := min(len(q.proposals), groupProposals)
	into = append(into, q.proposals[:n]...)
	rest := copy(q.proposals, q.proposals[n:])
	clear(q.proposals[rest:])
	q.proposals = q.proposals[:rest]
	return into
}

// urgentFirst returns the urgent proposals, followed by those that the writer has taken.
func (q *queue) urgentFirst(taken []*proposal) []*proposal {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.urgent) == 0 {
		return taken
	}

	all := append(q.urgent, taken...)
	clear(taken) // the writer's buffer must not keep their arguments alive
	q.urgent = nil
	return all
}

func (q *queue) isOpen() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.open
}

func (q *queue) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.proposals)+len(q.urgent) == 0
}

func (q *queue) setOpen(open bool) {
	q.mu.Lock()
	q.open = open
	q.mu.Unlock()
}

// group is a batch of proposals that were evaluated together and wait for their log entry to be applied here.
type group struct {
	own, base version
	proposals []*proposal
	completed atomic.Bool
}

// complete completes every proposal of g, once: with its own outcome if the entry was applied, at index, else with a retry.
func (g *group) complete(index uint64, applied bool) {
	if g.completed.Swap(true) {
		return
	}
	for _, p := range g.proposals {
		o := outcome{retry: true}
		if applied {
			o = p.outcome
			o.index = index
		}
		p.complete(o)
	}
}
