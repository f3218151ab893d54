package cluster

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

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
func (m *Membership) HandOver(ctx context.Context, serverIDs []string) {
	for _, serverID := range serverIDs {
		err := m.o.Log.Transfer(ctx, serverID)
		if err == nil {
			m.log.Info("transferred Raft leadership, because this node's clock is wrong", zap.String("to", StackOf(serverID)))
			return
		}
	}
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

// checkClock returns an error if the date of a member's response differs from this machine's time.
func checkClock(addr string, header http.Header) error {
	theirs, err := http.ParseTime(header.Get("Date"))
	if err != nil {
		return nil
	}

	ahead := time.Since(theirs.Add(time.Second / 2)) // the header has whole seconds
	if clock.Agree(ahead) {
		return nil
	}
	return fault.New(fault.Unavailable,
		"This machine's clock is %s the clock of the member at %s. Set the clock that is wrong, and try again; the token is still valid.",
		clock.Describe(ahead), addr).With("service", "clock")
}
