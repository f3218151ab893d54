package state

import (
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// variant is the part of a state that only runs with their own definition, and their sources, have.
type variant struct {
	// Pinned says that the run carries a revision of its agent until it ends, and Candidate that it
	// carries a definition which never was one.
	Pinned, Candidate bool
	// ReplayOf is the run that this one replays. HasReplays says that this one has been replayed.
	ReplayOf   string
	HasReplays bool
}

func (k Keys) definitionKey() string { return k.join("/runs/", "/definition") }

func (k Keys) revisionsKey() string { return k.join("/runs/", "/revisions") }

// Carry stores the definition by which a new run works. A pinned run gets a copy, because it may wait
// for longer than its agent keeps the revision.
func (st *State) Carry(tx storage.Tx, a *agent.Agent, candidate bool) error {
	st.Pinned, st.Candidate = !candidate, candidate
	return jsonkv.Set(tx, st.definitionKey(), a)
}

// ReadDefinition returns the definition that the run carries, or nil.
func (st *State) ReadDefinition(r storage.Reader) (*agent.Agent, error) {
	if !st.Pinned && !st.Candidate {
		return nil, nil
	}
	a, err := FindRecord[agent.Agent](r, st.definitionKey())
	if err == nil && a == nil {
		err = ErrDamaged("definition", st.Keys, nil)
	}
	return a, err
}

// ReadAgent returns the run's candidate, or else its agent as it is now.
func (st *State) ReadAgent(r storage.Reader, agents *agent.Commands) (*agent.Agent, error) {
	if st.Candidate {
		return st.ReadDefinition(r)
	}
	return agents.Agent(r, st.TenantID, st.AgentID)
}

func (st *State) unpin(tx storage.Tx) {
	if st.Pinned {
		tx.Delete(st.definitionKey())
		st.Pinned = false
	}
}

// useRevision records the revision of a new attempt. Only a change of revision is a write.
func (st *State) useRevision(tx storage.Tx, revision int64) error {
	if st.AgentRevision != 0 && st.AgentRevision != revision {
		used, err := st.ReadRevisions(tx)
		if err == nil {
			err = jsonkv.Set(tx, st.revisionsKey(), used)
		}
		if err != nil {
			return err
		}
	}
	st.AgentRevision = revision
	return nil
}

// ReadRevisions returns the revisions by which the run has worked, in order.
func (st *State) ReadRevisions(r storage.Reader) (used []int64, err error) {
	if st.AgentRevision == 0 {
		return nil, nil
	}
	if st.Epoch > 1 {
		_, err = jsonkv.Get(r, st.revisionsKey(), &used)
	}
	return append(used, st.AgentRevision), err
}

// replaysPrefix is that of the index of a run's replays.
func (k Keys) replaysPrefix() string { return k.join("/runs/", "/replays/") }

// ReadSource returns the state of the run that st replays.
func (st *State) ReadSource(r storage.Reader) (*State, error) {
	return ReadState(r, KeysOf(st.TenantID, st.ReplayOf))
}

// LinkToSource makes a new run a replay of another one, which then isn't deleted before it.
func (st *State) LinkToSource(tx storage.Tx, sourceID string) error {
	st.ReplayOf = sourceID
	return Update(tx, KeysOf(st.TenantID, sourceID), func(source *State) error {
		source.HasReplays = true
		tx.Set(source.replaysPrefix()+st.ListEntry(), nil)
		return nil
	})
}

// UnlinkFromSource undoes LinkToSource for a run that is being deleted.
func (st *State) UnlinkFromSource(tx storage.Tx) {
	if st.ReplayOf != "" {
		tx.Delete(KeysOf(st.TenantID, st.ReplayOf).replaysPrefix() + st.ListEntry())
	}
}

// Replays returns the list entries of the run's oldest replays, up to limit.
func (st *State) Replays(r storage.Reader, limit int) (entries []string, err error) {
	if !st.HasReplays {
		return nil, nil
	}
	prefix := st.replaysPrefix()
	err = r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		entries = append(entries, strings.Clone(key[len(prefix):]))
		return len(entries) < limit
	})
	return entries, err
}
