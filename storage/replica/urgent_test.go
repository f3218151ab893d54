package replica_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// The renewal of a session must not wait behind a backlog of writes, in the leader's queue or in a
// follower's.
func TestCluster_UrgentCommand(t *testing.T) {
	const backlog = 20

	for name, sender := range map[string]int{"leader": 0, "follower": 1} {
		t.Run(name, func(t *testing.T) {
			reg := storage.NewRegistry()
			count := counter(reg)
			readCount := storage.Define(reg, "urgent", func(tx storage.Tx, _ struct{}) (string, error) {
				n, err := tx.Get("n")
				return string(n), err
			})

			c := newSteadyCluster(t)
			for i := range 3 {
				c.mustNode(t, i, reg, func(_ int, o *replica.Options) {
					o.Urgent = func(kind string) bool { return kind == "urgent" }
				})
			}
			leader := c.nodes[0].store
			from := c.nodes[sender].store

			var armed atomic.Bool
			blocked, unblock := make(chan struct{}), make(chan struct{})
			leader.BeforePropose(func() {
				if armed.CompareAndSwap(true, false) {
					close(blocked)
					<-unblock
				}
			})
			c.mustJoin(t, 3)

			var senders sync.WaitGroup
			write := func(key string) {
				if _, _, err := count.Do(t.Context(), from, "", key); err != nil {
					t.Error(err)
				}
			}
			awaitWaiting := func(s *replica.Store, commands int) {
				c.mustWait(t, c.nodes[sender], func(ctx context.Context) error {
					return retry.Poll(ctx, time.Millisecond, func() bool { return s.Waiting() == commands })
				})
			}

			armed.Store(true)
			senders.Go(func() { write("first") })
			<-blocked

			for i := range backlog {
				senders.Go(func() { write(fmt.Sprint(i)) })
			}
			awaitWaiting(from, backlog)

			before := leader.Waiting()
			senders.Go(func() {
				got, _, err := readCount.Do(t.Context(), from, "", struct{}{})
				if got != "1" || err != nil {
					t.Errorf("the urgent command came after %s writes (%v), want 1", got, err)
				}
			})
			awaitWaiting(leader, before+1)

			close(unblock)
			senders.Wait()
		})
	}
}
