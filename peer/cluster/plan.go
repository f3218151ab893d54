package cluster

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage/replica"
)

// kind is the kind of a change to the log's servers.
type kind string

const (
	changeNone     kind = ""
	changeAdd      kind = "add or update non-voter"
	changeVote     kind = "add or update voter"
	changeDemote   kind = "demote voter"
	changeRemove   kind = "remove"
	changeStepDown kind = "transfer leadership"
)

type change struct {
	kind            kind
	server, address string
}

// health is the state of a server as observed by the leader.
type health struct {
	healthy bool // it answers, and acknowledges new entries in time
	stable  bool // it has been healthy for as long as ReconcilerOptions.Stable demands, and has disk space
	full    bool // its disk is below the floor
	dead    bool // it has not been healthy for at least ReconcilerOptions.Dead
	mayLead bool // it is ready, and its configuration doesn't exclude it from work
}

// view is everything on which the next change depends.
type view struct {
	self    string
	members []registry.Member
	servers []replica.Server
	health  map[string]health
	// lowOnRoom says that the disk of a member is near its floor, which the leader has to learn in time.
	lowOnRoom bool
	// excluded says that the leader's own configuration excludes it from work.
	excluded bool
}

// WantedVoters returns how many of n members should vote: both of two, otherwise the largest odd number up to MaxVoters.
func WantedVoters(n int) int {
	switch {
	case n <= 2:
		return n
	case n >= MaxVoters:
		return MaxVoters
	}
	return n - (n+1)%2
}

// member returns the member that a server belongs to. It is false for the server of a removed member, for one that a later incarnation
// has replaced, and for one that the member list doesn't know.
func (v *view) member(serverID string) (registry.Member, bool) {
	i := slices.IndexFunc(v.members, func(m registry.Member) bool { return m.ServerID == serverID && m.State != registry.Removed })
	if i < 0 {
		return registry.Member{}, false
	}
	return v.members[i], true
}

// plan decides on the next change. It is a pure function of v.
func (v *view) plan() change {
	if c := v.removal(); c.kind != changeNone {
		return c
	}
	for _, s := range v.servers { // members whose address has changed
		if m, ok := v.member(s.ID); ok && replica.PlainAddress(m.ClusterAddr) != s.Address {
			if s.Voter {
				return change{changeVote, s.ID, m.ClusterAddr}
			}
			return change{changeAdd, s.ID, m.ClusterAddr}
		}
	}
	for _, m := range v.members { // members that have joined
		if m.State == registry.Active && !slices.ContainsFunc(v.servers, func(s replica.Server) bool { return s.ID == m.ServerID }) {
			return change{changeAdd, m.ServerID, m.ClusterAddr}
		}
	}
	if c := v.handover(); c.kind != changeNone {
		return c
	}
	return v.votes()
}

// handover finds a successor for an excluded leader, which can't sign webhooks or write backups.
// If only a non-voter qualifies, that one gets a vote first.
func (v *view) handover() (c change) {
	if !v.excluded {
		return c
	}

	for _, s := range v.servers {
		m, _ := v.member(s.ID)
		h := v.health[s.ID]

		switch {
		case m.State != registry.Active || !h.stable || !h.mayLead:
		case s.Voter:
			return change{kind: changeStepDown, server: s.ID}
		case v.canPromote(votersOf(v.servers)):
			c = change{changeVote, s.ID, s.Address}
		}
	}
	return c
}

// removal finds a server that no longer belongs to a member, because the member was removed or replaced by a later incarnation.
func (v *view) removal() change {
	for _, s := range v.servers {
		listed := slices.ContainsFunc(v.members, func(m registry.Member) bool { return m.StackID == StackOf(s.ID) })
		if _, current := v.member(s.ID); current || !listed {
			continue
		}
		if s.ID == v.self {
			return change{kind: changeStepDown}
		}
		if !s.Voter || v.canSpare(s.ID) {
			return change{kind: changeRemove, server: s.ID}
		}
	}
	return change{}
}

// canSpare reports whether the cluster can do without the vote of id. Every change that takes a vote
// away asks it. One voter may remain only if an operator has drained or removed all other members.
func (v *view) canSpare(id string) bool {
	return (len(votersOf(v.servers)) > 2 || v.wantedVoters() < 2) &&
		canWriteWithout(v.servers, id, func(other string) health { return v.health[other] })
}

// canWriteWithout reports whether the other healthy voters are a quorum without id. If those with
// disk space are a quorum now, they must remain one.
func canWriteWithout(servers []replica.Server, id string, of func(serverID string) health) bool {
	hasRoom := func(id string) bool { return of(id).healthy && !of(id).full }
	return HasQuorumWithout(servers, id, func(id string) bool { return of(id).healthy }) &&
		(HasQuorumWithout(servers, id, hasRoom) || !HasQuorumWithout(servers, "", hasRoom))
}

// wantedVoters returns how many members should vote now.
func (v *view) wantedVoters() int {
	active := 0
	for _, m := range v.members {
		if m.State == registry.Active {
			active++
		}
	}
	return WantedVoters(active)
}

// votersOf returns the servers that vote.
func votersOf(servers []replica.Server) []replica.Server {
	return slices.DeleteFunc(slices.Clone(servers), func(s replica.Server) bool { return !s.Voter })
}

// votes gives a vote to one server, or takes one away.
func (v *view) votes() change {
	voters := votersOf(v.servers)
	staying := 0
	for _, s := range voters {
		switch m, _ := v.member(s.ID); {
		case m.State != registry.Draining:
			staying++
		case !v.canSpare(s.ID): // it keeps its vote until another member has got one
		case s.ID == v.self:
			return change{kind: changeStepDown}
		default:
			return change{kind: changeDemote, server: s.ID}
		}
	}
	candidate, found := v.candidate()
	if found && staying < v.wantedVoters() && v.canPromote(voters) {
		return change{changeVote, candidate.ID, candidate.Address}
	}
	// A dead voter loses its vote before its successor gets one, so that the quorum never depends on
	// the successor.
	surplus := len(voters) > v.wantedVoters() && staying > 2
	for _, demote := range []func(health) bool{
		func(h health) bool { return h.dead && (found || surplus) },
		func(h health) bool { return !h.healthy && surplus },
		func(health) bool { return surplus },
	} {
		for _, s := range slices.Backward(voters) {
			if s.ID != v.self && demote(v.health[s.ID]) && v.canSpare(s.ID) {
				return change{kind: changeDemote, server: s.ID}
			}
		}
	}
	return change{}
}

// candidate returns a non-voter that is fit for a vote.
func (v *view) candidate() (replica.Server, bool) {
	for _, s := range v.servers {
		if m, ok := v.member(s.ID); ok && !s.Voter && m.State == registry.Active && v.health[s.ID].stable {
			return s, true
		}
	}
	return replica.Server{}, false
}

// canPromote reports whether the healthy voters remain a quorum with one more voter, even if that one
// fails at once. Every cluster has to pass through two voters, and a third doesn't enlarge their quorum.
func (v *view) canPromote(voters []replica.Server) bool {
	healthy := 0
	for _, s := range voters {
		if v.health[s.ID].healthy {
			healthy++
		}
	}
	return len(voters) <= 2 || healthy > (len(voters)+1)/2
}

// waiting reports whether a change may become due without a new event, because a server is being observed.
func (v *view) waiting() bool {
	if slices.ContainsFunc(v.servers, func(s replica.Server) bool { return !v.health[s.ID].healthy }) {
		return true
	}
	return len(votersOf(v.servers)) != v.wantedVoters() || slices.ContainsFunc(v.members, func(m registry.Member) bool {
		return m.State == registry.Active && !slices.ContainsFunc(v.servers, func(s replica.Server) bool { return s.ID == m.ServerID })
	})
}

// StackOf returns the stack id in a server id, without the incarnation of the data directory.
func StackOf(serverID string) string {
	if i := strings.LastIndexByte(serverID, '.'); i >= 0 {
		return serverID[:i]
	}
	return serverID
}
