package cluster

import (
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage/replica"
)

// Plan returns the next change for a view that is given in simple types: its kind, server and address. The kind "" means none.
func Plan(self string, members []registry.Member, servers []replica.Server, stable, dead map[string]bool) (kind, server, address string) {
	v := &view{self: self, members: members, servers: servers, health: make(map[string]health)}
	for _, s := range servers {
		h := health{healthy: stable[s.ID] || s.ID == self, stable: stable[s.ID] || s.ID == self, dead: dead[s.ID]}
		v.health[s.ID] = h
	}
	c := v.plan()
	return string(c.kind), c.server, c.address
}

// Kinds of changes, for tests.
const (
	ChangeAdd      = string(changeAdd)
	ChangeVote     = string(changeVote)
	ChangeDemote   = string(changeDemote)
	ChangeRemove   = string(changeRemove)
	ChangeStepDown = string(changeStepDown)
)

// Warn adds the warnings for a cluster with this number of voters.
func (d *Description) Warn(voters int) { d.addWarnings(voters, false, nil) }

// Diagnose describes the voters a, b and c by these answers, of which the first is the asked node's.
func Diagnose(answers ...Status) *Description {
	found := diagnosis{self: answers[0].StackID, states: states{}}
	for _, st := range answers {
		found.states[st.StackID] = &st
	}

	d := new(Description)
	if answers[0].Leader != "" {
		d.Leader = &answers[0].Leader
	}
	for _, name := range []string{"a", "b", "c"} {
		m := MemberDescription{StackID: name, Role: "voter", Status: "suspect", ClusterAddr: name + ":1"}
		if found.states[name] != nil {
			m.Status = "alive"
		}
		d.Members = append(d.Members, m)
	}

	found.apply(d)
	d.addWarnings(len(d.Members), false, found.states)
	return d
}

// CanSpare reports whether the last of these voters may be removed, after an entry with this index.
func CanSpare(index uint64, voters ...Status) bool {
	seen := survey{states: states{}, index: index}
	for _, v := range voters {
		seen.servers = append(seen.servers, replica.Server{ID: v.ServerID, Voter: true})
		seen.states[StackOf(v.ServerID)] = &v
	}
	return seen.canSpare(voters[len(voters)-1].ServerID)
}
