package cluster

import (
	"context"
	"crypto/ecdsa"
	"net"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/gossip"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// SealedJoin is the purpose for which the keys of join secrets are encrypted; see trust.Keyring.
const SealedJoin = "a join secret"

// SecretProof proves that a caller of the join protocol knows a join secret, without containing it.
type SecretProof struct {
	ID    string `json:"secret_id"`
	Proof string `json:"proof"`
}

// bindingKey is the context key of a connection's trust.JoinBinding.
type bindingKey struct{}

// withBinding is the http.Server.ConnContext of the join protocol.
func withBinding(ctx context.Context, conn net.Conn) context.Context {
	binding, err := trust.JoinBinding(conn.(joinConn).ConnectionState())
	if err != nil {
		return ctx // nothing can be proved on this connection
	}
	return context.WithValue(ctx, bindingKey{}, binding)
}

func bindingOf(ctx context.Context) []byte {
	binding, _ := ctx.Value(bindingKey{}).([]byte)
	return binding
}

// joinerFacts are the facts that a joining node's proof covers.
func joinerFacts(key string, who registry.Member) []string {
	return []string{key, who.StackID, who.ServerID}
}

// notProven is the only error that a caller gets who can't prove a secret, whatever the reason.
func notProven() error {
	return fault.New(fault.Unauthorized,
		"Unknown join secret. Create a secret for this cluster with 'agentos cluster secret create', and use it on the joining node.")
}

// secretKey returns the record and the key of a join secret, whether it is revoked or not.
func (m *Membership) secretKey(ctx context.Context, secretID string) (s registry.JoinSecret, key trust.JoinKey, err error) {
	if m.o.Seal == nil {
		_, err := m.authority() // which says what is missing
		return s, nil, err
	}
	err = storage.Find(ctx, m.o.Store, storage.Read{}, func(r storage.Snapshot) error {
		s, err = registry.GetJoinSecret(r, secretID)
		return err
	})
	if err != nil || s.RevokedAt != nil {
		return s, nil, err
	}

	pending, isPending := m.o.Members.Cluster().SealKeys.Pending()
	if isPending && trust.GenerationOf(s.Key) == pending.Generation && !m.o.Seal.Holds(pending.Generation) {
		return s, nil, fault.New(fault.Forbidden, "Member %s lacks the new seal key, to which this node's join secret belongs. "+
			"Run 'agentos cluster rekey' on the other members; this node then joins.", m.o.Self().StackID)
	}

	key, err = m.o.Seal.Open(SealedJoin, s.Key)
	return s, key, err
}

// admitBySecret decides about a node that proves a join secret.
func (m *Membership) admitBySecret(ctx context.Context, correlationID string, pub *ecdsa.PublicKey, r *JoinRequest) (*JoinResponse, error) {
	s, key, err := m.secretKey(ctx, r.Secret.ID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return nil, err
	}
	hash, hashErr := KeyHash(pub)
	if hashErr != nil {
		return nil, hashErr
	}
	if s.RevokedAt == nil && !key.Proven(r.Secret.Proof, trust.Joiner, bindingOf(ctx), joinerFacts(hash, r.Member)...) {
		return nil, notProven()
	}
	if err := s.Admits(r.Member.StackID); err != nil {
		return nil, err
	}
	if err := m.checkNameFree(r.Member, hash); err != nil {
		return nil, err
	}
	by := tenancy.By{Principal: "join-secret/" + s.ID, CorrelationID: correlationID}
	a, err := m.admit(ctx, pub, r, by, func(j registry.Join) (registry.Cluster, uint64, error) {
		return m.o.Commands.SecretJoin.Do(ctx, m.o.Store, "", registry.SecretJoin{SecretID: s.ID, Join: j})
	})
	if err != nil {
		return nil, err
	}

	if _, err := RevokeNodeSecrets(ctx, m.o.Store, m.o.Commands, by, r.Member.StackID, s.ID); err != nil {
		return nil, err // the node asks again
	}

	ca, err := trust.BundleFingerprint([]byte(a.CABundle))
	if err != nil {
		return nil, err
	}
	a.Proof = key.Prove(trust.Admitter, bindingOf(ctx), ca, a.ClusterID)
	return a, nil
}

// checkNameFree returns fault.Conflict if the member whose name a node wants may still be there. A secret is valid for long, so two machines
// may be given the same name by mistake: the second one must not take it while the first is restarted, or because this member alone
// can't reach it. A node that comes back to the address of the member is taken for the same machine.
func (m *Membership) checkNameFree(joiner registry.Member, key string) error {
	old, ok := m.o.Members.Member(joiner.StackID)
	if !ok || old.State == registry.Removed || old.PublicKey == key {
		return nil
	}
	since := m.since
	for _, g := range m.o.Gossip().Members() {
		if g.Name != old.StackID {
			continue
		}
		if g.State == gossip.Alive {
			return fault.New(fault.Conflict,
				"Cannot join the cluster: a member named %s is already running. Stop that member, or use a different --stack-id.",
				old.StackID)
		}
		since = g.Since
	}
	if left := m.o.ReleaseNameAfter - time.Since(since); left > 0 && joiner.ClusterAddr != old.ClusterAddr {
		return fault.New(fault.Conflict,
			"Cannot join the cluster: a member named %s already exists at %s and may be restarting. To replace that member, "+
				"retry after it has been down for %v.",
			old.StackID, old.ClusterAddr, m.o.ReleaseNameAfter).After(left)
	}
	return nil
}

// Secret is a join secret. Its text is shown only once.
type Secret struct {
	ID        string     `json:"secret_id"`
	Secret    string     `json:"secret,omitempty"` // absent in lists and in a replay
	Nodes     []string   `json:"nodes"`
	CreatedAt time.Time  `json:"created_at"`
	RevokedAt *time.Time `json:"revoked_at,omitempty"`
}

func shownSecret(s registry.JoinSecret) Secret {
	return Secret{ID: s.ID, Nodes: s.Nodes, CreatedAt: s.CreatedAt, RevokedAt: s.RevokedAt}
}

// CreateSecret creates a join secret for the named nodes. A replay of a request with an idempotency key returns the existing
// secret's details without its text.
func (m *Membership) CreateSecret(ctx context.Context, by tenancy.Actor, nodes []string) (s *Secret, replayed bool, index uint64, err error) {
	made, err := trust.NewJoinSecret(nodes)
	if err != nil {
		return nil, false, 0, err
	}
	if err := m.o.Status().Setup.CheckSeal(); err != nil {
		return nil, false, 0, err
	}
	record, err := SealSecret(m.o.Seal, made, by.ForPlatform())
	if err != nil {
		return nil, false, 0, err
	}
	args := registry.NewSecret{JoinSecret: record, Request: registry.NewRequest(by, made.Nodes)}
	done, index, err := m.o.Commands.PutSecret.Do(ctx, m.o.Store, id.New(id.Command), args)
	if err != nil {
		return nil, false, 0, err
	}
	out := shownSecret(done)
	if replayed = done.ID != made.ID; !replayed {
		out.Secret = made.Encode()
	}
	return &out, replayed, index, nil
}

// SealSecret returns the record of a join secret. seal encrypts its key; nil is an error.
func SealSecret(seal *trust.Keyring, s trust.JoinSecret, by tenancy.By) (registry.JoinSecret, error) {
	if seal == nil {
		return registry.JoinSecret{}, fault.New(fault.Unavailable,
			"Cannot encrypt the join secret: this node has no seal key. Use another node, or restart this node with --seal-key-file.").With("service", "ca")
	}
	key, err := seal.Seal(SealedJoin, s.Key())
	return registry.JoinSecret{ID: s.ID, Nodes: s.Nodes, Key: key, By: by}, err
}

// Secrets lists the join secrets, revoked ones too, ordered by id.
func (m *Membership) Secrets(ctx context.Context, r storage.Read) (all []Secret, index uint64, err error) {
	err = m.o.Store.View(ctx, r, func(s storage.Snapshot) error {
		index = s.Index()
		records, err := registry.JoinSecrets(s)
		all = make([]Secret, 0, len(records))
		for _, record := range records {
			all = append(all, shownSecret(record))
		}
		return err
	})
	return all, index, err
}

// RevokeSecret revokes a join secret. Members that joined with it stay.
func (m *Membership) RevokeSecret(ctx context.Context, by tenancy.Actor, secretID string) (index uint64, err error) {
	args := registry.SecretRevocation{ID: secretID, By: by.ForPlatform()}
	_, index, err = m.o.Commands.RevokeSecret.Do(ctx, m.o.Store, id.New(id.Command), args)
	return index, err
}

// RevokeNodeSecrets revokes the secrets that belong to one node, except the one with the id keep, and
// returns their number. Other secrets stay valid, because several nodes may share them.
func RevokeNodeSecrets(
	ctx context.Context, store storage.Store, commands *registry.Commands, by tenancy.By, stackID, keep string,
) (revoked int, err error) {
	var all []registry.JoinSecret
	err = store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(s storage.Snapshot) error {
		all, err = registry.JoinSecrets(s)
		return err
	})
	if err != nil {
		return 0, err
	}

	for _, s := range all {
		belongsToNode := trust.IsNodeSecret(s.ID) && slices.Contains(s.Nodes, stackID)
		if !belongsToNode || s.RevokedAt != nil || s.ID == keep {
			continue
		}

		args := registry.SecretRevocation{ID: s.ID, By: by}
		if _, _, err := commands.RevokeSecret.Do(ctx, store, id.New(id.Command), args); err != nil {
			return revoked, err
		}
		revoked++
	}
	return revoked, nil
}

func (m *Membership) revokeSecret(ctx context.Context, by tenancy.By, secretID string) error {
	args := registry.SecretRevocation{ID: secretID, By: by}
	_, _, err := m.o.Commands.RevokeSecret.Do(ctx, m.o.Store, id.New(id.Command), args)
	return err
}

// Init answers a repeated request to create the cluster, whose first answer may have been lost. body has at most MaxJoinBody bytes
// and comes from an unauthenticated caller, whose address is source.
func (m *Membership) Init(ctx context.Context, source, correlationID string, body []byte) (*InitResponse, error) {
	r, err := ReadInit(body)
	if err != nil {
		return nil, err
	}
	taken := fault.New(fault.Conflict, "This node already belongs to a cluster and can't be initialised again.")
	_, key, err := m.secretKey(ctx, r.Secret.ID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return nil, err
	}
	if err != nil {
		return nil, taken.With(unknownSecret, true)
	}
	if m.o.Initialized == nil || r.Authorize(ctx, r.Secret.ID, key) != nil {
		return nil, taken
	}
	a, err := m.o.Initialized(r.Received)
	if err != nil {
		return nil, err
	}
	a.Sign(ctx, key)
	m.log.Info("received follow-up request from 'agentos cluster init'; the cluster is already initialised",
		zap.String("source", source), zap.String("correlation_id", correlationID), zap.Bool("received", r.Received))
	return a, nil
}
