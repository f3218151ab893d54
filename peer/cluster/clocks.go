package cluster

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/clock"
	"github.com/nexixai/agentos/storage"
)

var _ clock.Cluster = (*Membership)(nil)

// Voters implements clock.Cluster.
func (m *Membership) Voters() (serverIDs []string, term uint64) {
	for _, s := range votersOf(m.o.Log.Configuration()) {
		serverIDs = append(serverIDs, s.ID)
	}
	return serverIDs, m.o.Store.Status().Term
}

// ReadClocks implements clock.Cluster.
func (m *Membership) ReadClocks(ctx context.Context) {
	_ = m.o.Members.Refresh(ctx, storage.Read{Consistency: storage.Stale}) // at a start, the cache may still be empty
	m.probeAll(ctx, requestTimeout)
}

// HandOver implements clock.Cluster.
func (m *Membership) HandOver(ctx context.Context) {
	if m.o.Store.Status().Role == storage.Leader && m.o.Log.Transfer(ctx, "") == nil {
		m.log.Info("transferred Raft leadership, because most voters have another time")
	}
}

// HasWrongClock reports whether a server has lately said that its clock is wrong.
func (m *Membership) HasWrongClock(serverID string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()

	h := m.probed[StackOf(serverID)]
	return h.wrongClock && time.Since(h.at) < heardFor
}

// clockWarnings names the members whose clocks differ from this node's, unless the member or this
// node has found out that its own clock is wrong: Status.problem reports that.
func (m *Membership) clockWarnings(answers states) (warnings []string) {
	verdict := m.o.Clock.Verdict()
	if verdict.State == clock.Wrong {
		return nil
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	for _, stackID := range slices.Sorted(maps.Keys(answers)) {
		ahead := m.probed[stackID].ClockOffset
		if clock.Agree(ahead) || answers[stackID].WrongClock {
			continue
		}

		text := fmt.Sprintf("The clock of %s is %s this node's: see /runbooks/AgentOSClockOffset.", stackID, clock.Describe(ahead))
		if verdict.State != clock.Agreed {
			text += " Deletions by age wait until the clocks of most voters agree."
		}
		warnings = append(warnings, text)
	}
	return warnings
}

// joinerClockKey is the context key of how far a joining machine's clock is ahead.
type joinerClockKey struct{}

// withJoinerClock passes the Date of each request to checkJoinerClock.
func withJoinerClock(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if theirs, err := http.ParseTime(r.Header.Get("Date")); err == nil {
			ahead := time.Until(theirs.Add(time.Second / 2)) // the header has whole seconds
			r = r.WithContext(context.WithValue(r.Context(), joinerClockKey{}, ahead))
		}
		next.ServeHTTP(w, r)
	})
}

// checkJoinerClock refuses a joining machine whose clock differs from this member's, before its token is used.
func (m *Membership) checkJoinerClock(ctx context.Context) error {
	if err := m.o.Clock.Await(ctx).Err(); err != nil {
		return err
	}

	ahead, _ := ctx.Value(joinerClockKey{}).(time.Duration)
	if clock.Agree(ahead) {
		return nil
	}
	return fault.New(fault.Unavailable,
		"The new machine's clock is %s the cluster's. Set the clock that is wrong, and try again; the token is still valid.",
		clock.Describe(ahead)).With("service", "join")
}
