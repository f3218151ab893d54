package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/nexixai/agentos/storage/replica"
)

// Copies converts the result of replica.Store.Followers to Status.Copies.
func Copies(followers map[string]replica.Follower) map[string]*replica.CopyProgress {
	all := make(map[string]*replica.CopyProgress)
	for id, f := range followers {
		if f.Copy != nil {
			all[id] = f.Copy
		}
	}
	return all
}

// copyFor returns the progress of the copy that the leader sends to a server, or nil.
func (s states) copyFor(serverID string) *replica.CopyProgress {
	for _, st := range s {
		if p := st.Copies[serverID]; p != nil {
			return p
		}
	}
	return nil
}

// transferWarnings says what keeps the member's copy of the store from proceeding. For a member that
// doesn't respond, its status says so.
func (m *MemberDescription) transferWarnings() []string {
	if m.Status != "alive" || m.Transfer == nil || m.Transfer.Problem == "" {
		return nil
	}
	return []string{fmt.Sprintf("The copy of the store for %s doesn't proceed: %s.",
		m.StackID, strings.TrimSuffix(m.Transfer.Problem, "."))}
}

// Room asks a member how many bytes it can store; see replica.Options.Room.
func (m *Membership) Room(serverID string) (bytes int64, known bool) {
	member, ok := m.o.Members.Member(StackOf(serverID))
	if !ok {
		return 0, false
	}
	st, _ := m.Probe(context.Background(), member) // limited by requestTimeout
	return st.room()
}

// room returns the member's disk space above its floor. st may be nil.
func (st *Status) room() (bytes int64, known bool) {
	if st == nil {
		return 0, false
	}
	return int64(st.DiskFreeBytes) - st.DiskFloorBytes, st.DiskFreeBytes > 0 // earlier releases report no floor
}
