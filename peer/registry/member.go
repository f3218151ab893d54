package registry

import (
	"cmp"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// MemberState is the state of a node's membership in its cluster.
type MemberState string

const (
	// Active members take part fully.
	Active MemberState = "active"
	// Draining members accept no new runs and are about to leave.
	Draining MemberState = "draining"
	// Removed members are out permanently: no listener accepts their certificates.
	Removed MemberState = "removed"
)

// Member is one node of the cluster.
type Member struct {
	StackID string `json:"stack_id"`
	// ServerID is the node's name in the log's configuration: the stack id plus the incarnation of its data directory. A node
	// that lost its directory therefore comes back as a different server, never as a voter that has forgotten its vote.
	ServerID string `json:"server_id"`
	// PublicKey is the SHA-256 of the node's own public key, in hex. Only a certificate for this key identifies the member, so a
	// machine that the member has replaced is locked out.
	PublicKey string      `json:"public_key"`
	State     MemberState `json:"state"`
	Region    string      `json:"region"`
	Version   string      `json:"version"`
	// GitSHA and BuiltAt describe the node's binary, and are "" if it doesn't contain them.
	GitSHA  string `json:"git_sha,omitempty"`
	BuiltAt string `json:"built_at,omitempty"`
	// StoreVersion is the highest store version that the node's binary supports; see the constant StoreVersion. A binary that
	// predates store versions omits it and is assumed to support the first one.
	StoreVersion  int       `json:"store_version,omitempty"`
	ClusterAddr   string    `json:"cluster_addr"`
	GossipAddr    string    `json:"gossip_addr"`
	APIURL        string    `json:"api_url"`
	FederationURL string    `json:"federation_url"`
	JoinedAt      time.Time `json:"joined_at"`
	UpdatedAt     time.Time `json:"updated_at"`
	// UpgradedAt is when StoreVersion last changed. A member that joined with it has the time of those that had it before.
	UpgradedAt time.Time `json:"upgraded_at,omitzero"`
	// NextPublicKey is the hash of the key that the member uses once the seal key of NextGeneration is
	// active. Both keys identify the member until it has switched.
	NextPublicKey  string `json:"next_public_key,omitempty"`
	NextGeneration int    `json:"next_generation,omitempty"`
}

// addFirstMember adds the first member of a new cluster, which needs no token. When repeated, it returns the existing member. The cluster
// begins at the highest store version that this member supports: there is no earlier release to return to.
func addFirstMember(tx storage.Tx, m Member) (Member, error) {
	if old, err := GetMember(tx, m.StackID); err == nil || !fault.Is(err, fault.NotFound) {
		return old, err
	}
	if err := m.check(tx); err != nil {
		return Member{}, err
	}
	m.State, m.JoinedAt, m.UpdatedAt, m.UpgradedAt = Active, tx.Now(), tx.Now(), tx.Now()
	if err := jsonkv.Set(tx, versionKey, m.storeVersion()); err != nil {
		return Member{}, err
	}
	return m, jsonkv.Set(tx, memberKeys+m.StackID, m)
}

// updateMember stores what a member reports about itself: addresses, region, versions. Its state and its server id don't change: a new
// server id needs a token.
func updateMember(tx storage.Tx, m Member) (Member, error) {
	old, err := GetMember(tx, m.StackID)
	if err != nil {
		return Member{}, err
	}
	if old.ServerID != m.ServerID || old.State == Removed {
		return Member{}, fault.New(fault.Forbidden,
			"Node %s was removed from the cluster or replaced; join again with a join token.", m.StackID)
	}
	if err := m.check(tx); err != nil {
		return Member{}, err
	}
	m.State, m.JoinedAt, m.PublicKey = old.State, old.JoinedAt, old.PublicKey
	m.keepNextKey(old)
	if m.UpdatedAt, m.UpgradedAt = old.UpdatedAt, old.UpgradedAt; m == old {
		return old, nil
	}
	m.UpdatedAt, m.UpgradedAt = tx.Now(), m.upgraded(old, tx.Now())
	return m, jsonkv.Set(tx, memberKeys+m.StackID, m)
}

// StateChange drains, reactivates or removes a member.
type StateChange struct {
	ID      string      `json:"id"`
	StackID string      `json:"stack_id"`
	State   MemberState `json:"state"`
	By      tenancy.By  `json:"by"`
	Request Request     `json:"asked"`
}

// MemberResult is the answer to a StateChange: the member's current record, and the id of the change that was applied. That id differs
// from the requested one if the same request had already been applied.
type MemberResult struct {
	ID     string `json:"id"`
	Member Member `json:"member"`
}

func setMemberState(tx storage.Tx, c StateChange) (done MemberResult, err error) {
	done.ID, err = c.Request.once(tx, c.ID, func() error { return c.apply(tx) })
	if err == nil {
		done.Member, err = GetMember(tx, c.StackID)
	}
	return done, err
}

func (c *StateChange) apply(tx storage.Tx) error {
	m, err := GetMember(tx, c.StackID)
	if err != nil {
		return err
	}
	switch c.State {
	case Active, Draining:
		if m.State == Removed {
			return fault.New(fault.Conflict,
				"Cannot change the state of node %s: it was removed from the cluster. Rejoin the node with a join token first.",
				c.StackID)
		}
	case Removed:
	default:
		return fault.Invalid("state", "A member's state must be active, draining or removed.")
	}
	if m.State == c.State {
		return nil
	}
	m.State, m.UpdatedAt = c.State, tx.Now()
	return putAudited(tx, memberKeys+m.StackID, m, c.By, "cluster.member."+string(c.State), "member/"+m.StackID, nil)
}

// check refuses an invalid member, and one whose binary can't read everything that the store may contain.
func (m *Member) check(r storage.Reader) error {
	switch {
	case !id.Valid(m.StackID):
		return fault.Invalid("stack_id", "The node name (stack_id) must be 1 to 128 characters of [A-Za-z0-9._-].")
	case !id.Valid(m.ServerID):
		return fault.Invalid("server_id", "A server id must be 1 to 128 characters of [A-Za-z0-9._-].")
	case m.ClusterAddr == "" || len(m.ClusterAddr) > 512:
		return fault.Invalid("cluster_addr",
			"cluster_addr must be a HOST:PORT address of at most 512 bytes.")
	}
	inUse, err := feature.StoreVersion(r)
	if err != nil {
		return err
	}
	return CheckStoreVersion(m.StackID, inUse, m.storeVersion())
}

// GetMember reads one member.
func GetMember(r storage.Reader, stackID string) (Member, error) {
	return find[Member](r, memberKeys+stackID, "The cluster has no member %q.", stackID)
}

// Members lists all members, removed ones too, ordered by stack id.
//
// If one can't be read, the error names it, and there is no list: a member that seems to be missing would lose its vote.
func Members(r storage.Reader) ([]Member, error) {
	var bad error
	members, err := list[Member](r, memberKeys, func(err error) { bad = cmp.Or(bad, err) })
	if err = cmp.Or(err, bad); err != nil {
		return nil, err
	}
	return members, nil
}

// TransferRequest asks the leader to transfer leadership. The leader deletes the request before it acts.
type TransferRequest struct {
	ID string `json:"id"`
	// To is the stack id of the requested leader; "" leaves the choice to the log.
	To      string     `json:"to"`
	By      tenancy.By `json:"by"`
	Request Request    `json:"asked"`
}

// requestTransfer stores a request for the leader. An empty one deletes the stored one.
func requestTransfer(tx storage.Tx, r TransferRequest) (_ TransferRequest, err error) {
	if r == (TransferRequest{}) {
		tx.Delete(transferKey)
		return r, nil
	}
	done := r
	done.ID, err = r.Request.once(tx, r.ID, func() error { return r.apply(tx) })
	return done, err
}

func (r TransferRequest) apply(tx storage.Tx) error {
	if r.To != "" {
		if m, err := GetMember(tx, r.To); err != nil {
			return err
		} else if m.State != Active {
			return fault.New(fault.Conflict, "Node %s is %s and can't become the leader.", r.To, m.State)
		}
	}
	r.Request = Request{}
	return putAudited(tx, transferKey, r, r.By, "cluster.transfer", "cluster", map[string]any{"to": r.To})
}
