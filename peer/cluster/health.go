package cluster

import (
	"context"
	"time"

	"github.com/nexixai/agentos/peer/eligibility"
	"github.com/nexixai/agentos/peer/registry"
)

// Health is how the leader sees a member, for metrics.
type Health struct {
	StackID string
	Voter   bool
	// Alive is false if the member hasn't answered for a while; the fields below then say nothing.
	Alive bool
	// Lag is how many log entries the member was behind.
	Lag uint64
	// ClockOffset is how far the member's clock is ahead of this node's. The time of the request is its uncertainty.
	ClockOffset time.Duration

	at         time.Time
	diskFull   bool
	wrongClock bool
	problem    string
}

// heardFor is how long an answer says that a member is alive. The leader asks each one at least every idleInterval.
const heardFor = 3 * idleInterval

// recordHealth notes what the answer to a request says that was sent at began. A member below the floor may not say its time.
func (m *Membership) recordHealth(stackID string, st *Status, began time.Time) {
	now := time.Now()
	h := Health{StackID: stackID, at: now, diskFull: st.DiskFull, wrongClock: st.WrongClock, problem: st.problem(StackOf(st.Leader))}
	if st.Diverged {
		h.at = time.Time{} // it answers, but doesn't vote
	}
	if own := m.o.Status().Applied; own > st.Applied {
		h.Lag = own - st.Applied
	}
	if !st.Clock.IsZero() {
		h.ClockOffset = st.Clock.Sub(began.Add(now.Sub(began) / 2).Round(0))
	}
	if st.DiskFull {
		m.sawFullDisk.Store(&now)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.probed[stackID] = h
}

// OthersFull reports whether any other member has lately said that its disk is below the floor.
func (m *Membership) OthersFull() bool {
	at := m.sawFullDisk.Load()
	return at != nil && time.Since(*at) < heardFor
}

// HasRoom reports whether a server has lately told the leader that its disk is above the floor.
func (m *Membership) HasRoom(serverID string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := m.probed[StackOf(serverID)]
	return time.Since(h.at) < heardFor && !h.diskFull
}

// Health returns how this node sees the members, itself included, by what the leader has asked them lately. It sends nothing. On another
// node than the leader, all others may seem silent.
func (m *Membership) Health() []Health {
	own, voters := m.o.Status(), make(map[string]bool)
	for _, s := range m.o.Log.Configuration() {
		voters[s.ID] = s.Voter
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []Health
	for _, row := range m.o.Members.Members() {
		if row.State == registry.Removed {
			continue
		}
		h := m.probed[row.StackID]
		h.StackID, h.Voter = row.StackID, voters[row.ServerID]
		h.Alive = row.ServerID == own.ServerID || !h.at.IsZero() && time.Since(h.at) < heardFor
		all = append(all, h)
	}
	return all
}

// followers returns Status.Followers.
func (m *Membership) followers() map[string]string {
	replicating := m.o.Log.Followers()

	m.mu.Lock()
	defer m.mu.Unlock()

	problems := make(map[string]string)
	for serverID, f := range replicating {
		if f.KeptUp > 0 {
			name := StackOf(serverID)
			problems[name] = m.probed[name].problem
		}
	}
	return problems
}

// Setups asks all members, this node included, for their configuration.
func (m *Membership) Setups(ctx context.Context) []eligibility.Member {
	return m.setups(m.probeAll(ctx, describeTimeout))
}

func (m *Membership) setups(answers states) (members []eligibility.Member) {
	for _, row := range m.o.Members.Members() {
		if row.State == registry.Removed {
			continue
		}

		member := eligibility.Member{StackID: row.StackID}
		if st := answers.of(row.ServerID); st != nil {
			member.Setup = st.Setup
			member.Serving = st.Ready && row.State == registry.Active && !st.Setup.Excluded()
		}
		members = append(members, member)
	}
	return members
}
