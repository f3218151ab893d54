package queue_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
)

// watchedQueue is a queue in which the party "buyer" has an account of its own.
type watchedQueue struct {
	*queue.Backlogs
	t      *testing.T
	store  *mem.Store
	change storage.Call[int, struct{}]
	next   func(storage.Tx) error // what change does
	pushed int
}

func newWatchedQueue(t *testing.T) *watchedQueue {
	q := &watchedQueue{t: t}
	reg := storage.NewRegistry()
	q.change = storage.Define(reg, "test.change", func(tx storage.Tx, _ int) (struct{}, error) { return struct{}{}, q.next(tx) })
	q.store = mem.New(mem.Options{Registry: reg})
	q.Backlogs = queue.WatchBacklogs(q.store, func(party string) string { return map[string]string{"buyer": "buyer"}[party] })
	t.Cleanup(func() {
		q.Close()
		q.store.Close()
	})
	return q
}

func (q *watchedQueue) repeat(count int, change func(storage.Tx) error) {
	q.next = change
	for range count {
		if _, _, err := q.change.Do(q.t.Context(), q.store, "", 0); err != nil {
			q.t.Fatal(err)
		}
	}
}

// push queues runs that were created long ago, like those that are woken after a wait.
func (q *watchedQueue) push(count int, it queue.Item) {
	q.repeat(count, func(tx storage.Tx) error {
		q.pushed++
		it.RunID = fmt.Sprint("run_", q.pushed)
		it.CreatedMS = 1
		_, err := queue.Push(tx, it, 1)
		return err
	})
}

func (q *watchedQueue) pop(count int) {
	q.repeat(count, func(tx storage.Tx) error {
		_, _, err := queue.Pop(tx, &queue.Session{})
		return err
	})
}

// A wrong outlook refuses runs that would have been served, or admits runs that will time out.
func TestBacklogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newWatchedQueue(t)
		ann := queue.Item{TenantID: "tnt_a", Priority: queue.Normal, Party: "ann"}
		check := func(name string, it queue.Item, waited, expected time.Duration) {
			t.Helper()
			if got, want := q.Outlook(it), (queue.Outlook{Waited: waited, Expected: expected}); got != want {
				t.Errorf("%s: got %+v, want %+v", name, got, want)
			}
		}

		q.push(110, ann)
		check("runs that have just been woken", ann, 0, 0)

		retry.Wait(t.Context(), nil, 10*time.Second)
		check("a queue that has not moved", ann, 10*time.Second, 10*time.Second/110*110)

		q.pop(10)
		check("one run a second", ann, 10*time.Second, 100*time.Second)
		check("a lower priority", queue.Item{TenantID: "tnt_a", Priority: queue.Low, Party: "bob"}, 10*time.Second, 100*time.Second)
		check("a colleague", queue.Item{TenantID: "tnt_a", Priority: queue.Normal, Party: "bob"}, 10*time.Second, time.Second)
		check("a higher priority", queue.Item{TenantID: "tnt_a", Priority: queue.High, Party: "ann"}, 0, 0)
		check("a buyer", queue.Item{TenantID: "tnt_a", Priority: queue.Normal, Party: "buyer"}, 0, 0)
		check("another region", queue.Item{TenantID: "tnt_a", Priority: queue.Normal, Party: "ann", Region: "eu"}, 0, 0)
		check("another tenant", queue.Item{TenantID: "tnt_b", Priority: queue.Normal, Party: "ann"}, 0, 0)

		q.push(3, queue.Item{TenantID: "tnt_a", Priority: queue.Normal, Party: "bob"}) // they overtake
		q.pop(103)
		if q.Outlook(queue.Item{TenantID: "tnt_a", Priority: queue.Low}) != (queue.Outlook{}) {
			t.Error("got a backlog after all runs have left, want none")
		}

		q.push(3, ann)
		q.repeat(1, func(tx storage.Tx) error {
			tx.DeleteRange(storage.Prefix("queue/"))
			return nil
		})
		if q.Outlook(queue.Item{TenantID: "tnt_a", Priority: queue.Low}) != (queue.Outlook{}) {
			t.Error("got a backlog after its keys were deleted, want none")
		}
	})
}
