package clock

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
)

const (
	// interval is how often an idle member looks for a step, and how often a member without a
	// majority's agreement asks again. A member with that agreement asks only after a surprise.
	interval = time.Second
	// rest is the least time between two turns of Watch.
	rest = 20 * time.Millisecond
)

// Cluster is what Watch needs of a member's cluster.
type Cluster interface {
	// Voters returns the server ids of the voters, and the current raft term.
	Voters() (serverIDs []string, term uint64)
	// ReadClocks asks the other members for their time, and passes each answer to Guard.Record.
	ReadClocks(ctx context.Context)
	// HandOver transfers the leadership to a voter whose clock is right, if this member leads.
	HandOver(ctx context.Context)
}

// Watch keeps the verdict current until ctx ends. It calls changed when Verdict.Contradicted has changed.
func (g *Guard) Watch(ctx context.Context, c Cluster, changed func()) {
	var rounds sync.WaitGroup
	defer rounds.Wait()

	var latest *round
	var before Verdict
	for {
		verdict, next := g.turn(c, latest)
		if next != nil {
			latest = next
			rounds.Go(func() {
				c.ReadClocks(ctx)
				g.finish(next)
			})
		}

		if verdict.State != Unchecked && verdict.State != before.State {
			g.log(before, verdict)
			if verdict.Contradicted() != before.Contradicted() {
				changed()
			}
			before = verdict
		}
		if verdict.Contradicted() {
			c.HandOver(ctx)
		}

		if !retry.Wait(ctx, nil, rest) || !retry.Wait(ctx, g.wake, interval) {
			return
		}
	}
}

// round is one request to each other member. Guard.mu protects ended.
type round struct {
	steps, term uint64
	began       time.Duration // monotonic
	ended       bool
}

// turn reviews the verdict with the current voters, and returns a new round if one is due.
func (g *Guard) turn(c Cluster, latest *round) (Verdict, *round) {
	voters, term := c.Voters()

	g.mu.Lock()
	defer g.mu.Unlock()

	now := g.observe()
	g.forgetLeap()
	g.voters = voters
	g.review()

	// A round that waits for a silent member must not delay one for a new step or a new term.
	outdated := latest == nil || latest.steps != g.steps
	switch {
	case outdated:
	case g.wantRound && (latest.ended || latest.term != term):
	case g.verdict.State != Agreed && latest.ended && now.Monotonic-latest.began >= interval:
	default:
		return g.verdict, nil
	}

	g.wantRound = false
	return g.verdict, &round{steps: g.steps, term: term, began: now.Monotonic}
}

// finish records that all members have answered a round, or have had their time.
func (g *Guard) finish(r *round) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.observe()
	r.ended = true
	if r.steps == g.steps {
		g.asked = true
		g.askedTerm = max(g.askedTerm, r.term)
	}

	g.review()
	if g.wantRound {
		retry.Signal(g.wake)
	}
}

func (g *Guard) log(before, now Verdict) {
	switch {
	case now.State == Wrong:
		g.o.Logger.Error("this node's clock differs from the cluster's; the node serves no clients and takes no runs",
			zap.Duration("ahead", now.Ahead))
	case before.State == Wrong:
		g.o.Logger.Info("this node's clock is no longer known to be wrong")
	}
}
