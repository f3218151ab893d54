// Package sweep is the leader's background task that removes what has expired: stored results of commands, idempotency
// records, replaced secrets, and reservations that nobody settled. It sleeps until the first of them expires, or until
// a record with an earlier expiry is written. It does not poll.
package sweep

import (
	"cmp"
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

const (
	// piece is how many items of each kind one command removes: few enough not to hold up the writer.
	piece = 200
	// rest is the minimum time between two sweeps, so that items are removed in batches.
	rest = time.Second
)

// Commands are the commands with which this package changes the store.
type Commands struct {
	sweep storage.Call[sweepArgs, outcome]
}

type sweepArgs struct {
	// OnlyReservations keeps all data, because deletions by age are postponed.
	OnlyReservations bool `json:"only_reservations,omitempty"`
}

// outcome reports what one sweep did and when the next one is due.
type outcome struct {
	Ended int       `json:"ended"`
	More  bool      `json:"more"`
	Next  time.Time `json:"next"` // zero: nothing is due
	// Failed says what could not be removed. It is due again later.
	Failed []string `json:"failed,omitempty"`
}

// Expire removes at most limit expired records of one kind, and returns how many it has looked at.
type Expire func(tx storage.Tx, limit int) (int, error)

// Define registers this package's command with reg. more removes what belongs to other packages.
func Define(reg *storage.Registry, more ...Expire) *Commands {
	all := append([]Expire{storage.SweepAnswers, tenancy.Sweep, quota.Expire, budget.Expire}, more...)

	eval := func(tx storage.Tx, a sweepArgs) (outcome, error) {
		if a.OnlyReservations {
			return evalSweep(tx, []Expire{quota.Expire})
		}
		return evalSweep(tx, all)
	}
	return &Commands{sweep: storage.Define(reg, "tenancy.sweep", eval)}
}

func evalSweep(tx storage.Tx, kinds []Expire) (out outcome, err error) {
	for _, end := range kinds {
		n, err := end(tx, piece)
		if err != nil {
			out.Failed = append(out.Failed, err.Error())
		}
		out.Ended += n
		out.More = out.More || n >= piece
	}
	for _, next := range []func(storage.Reader) (time.Time, bool, error){storage.NextAnswer, tenancy.NextDue} {
		t, ok, err := next(tx)
		if err != nil {
			return out, err
		}
		if ok && (out.Next.IsZero() || t.Before(out.Next)) {
			out.Next = t
		}
	}
	return out, nil
}

// Options configures a Sweeper. Store and Commands are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	Logger   *zap.Logger
}

// Sweeper removes expired data while its node is the leader.
type Sweeper struct {
	store storage.Store
	cmds  *Commands
	log   *zap.Logger
	task  *leader.Task
}

// New returns a Sweeper and registers it to run while this node leads. The store must not have been started.
func New(o Options) *Sweeper {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	s := &Sweeper{store: o.Store, cmds: o.Commands, log: o.Logger}
	s.task = leader.Start(leader.Options{
		Store: o.Store, Name: "sweep", Pass: s.pass, Gather: rest, MaxBackoff: rest, Logger: o.Logger,
		Indexes: append(tenancy.DueIndexes(), leader.Index{Prefix: storage.AnswerKeys, Seconds: true}),
	})
	return s
}

// Close stops watching the store. The sweeping itself ends with the node's leadership, or with the store.
func (s *Sweeper) Close() { s.task.Close() }

// pass removes a piece of what is due.
func (s *Sweeper) pass(ctx context.Context) (time.Duration, error) {
	out, _, err := s.cmds.sweep.Do(ctx, s.store, "", sweepArgs{OnlyReservations: s.task.DeletionsPostponed()})
	for _, what := range out.Failed {
		s.log.Error("failed to remove expired records; will retry in an hour", zap.String("error", what))
	}
	switch {
	case err != nil || out.More:
		return 0, err
	case out.Next.IsZero():
		return leader.Idle, nil
	}
	return min(max(time.Until(out.Next), rest), leader.Idle), nil
}
