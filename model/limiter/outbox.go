package limiter

import (
	"context"
	"slices"
	"sync"
)

// maxUnsent bounds the notices that wait for one member. Further ones are lost.
const maxUnsent = 16

// Outbox sends notices to the other members, in order. Each member has a queue of its own: a notice
// about turns is useless if it first waits for a member that doesn't answer.
type Outbox struct {
	members func() []string
	send    func(ctx context.Context, member string, n Notice)
	notices chan Notice
}

// NewOutbox returns an Outbox that calls send for each of the current members.
func NewOutbox(members func() []string, send func(ctx context.Context, member string, n Notice)) *Outbox {
	return &Outbox{members: members, send: send, notices: make(chan Notice, maxUnsent)}
}

// Notify is for Options.Notify.
func (o *Outbox) Notify(n Notice) { offer(o.notices, n) }

// Run sends notices until ctx ends.
func (o *Outbox) Run(ctx context.Context) {
	var senders sync.WaitGroup
	defer senders.Wait()

	queues := map[string]chan Notice{}
	defer closeQueues(queues, nil)

	for {
		select {
		case <-ctx.Done():
			return
		case n := <-o.notices:
			members := o.members()
			closeQueues(queues, members)

			for _, member := range members {
				if queues[member] == nil {
					queue := make(chan Notice, maxUnsent)
					queues[member] = queue
					senders.Go(func() { o.drain(ctx, member, queue) })
				}
				offer(queues[member], n)
			}
		}
	}
}

// drain sends a member's notices until its queue is closed.
func (o *Outbox) drain(ctx context.Context, member string, queue <-chan Notice) {
	for n := range queue {
		if ctx.Err() == nil {
			o.send(ctx, member, n)
		}
	}
}

// closeQueues closes and removes all queues but those of the members in kept.
func closeQueues(queues map[string]chan Notice, kept []string) {
	for member, queue := range queues {
		if !slices.Contains(kept, member) {
			close(queue)
			delete(queues, member)
		}
	}
}

// offer adds a notice to a queue, unless that is full.
func offer(queue chan<- Notice, n Notice) {
	select {
	case queue <- n:
	default: // the member probes by itself, only later
	}
}
