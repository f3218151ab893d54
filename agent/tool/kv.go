package tool

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// kvNamespace is the memory namespace that the key-value tools use for the tenant's memory. Those of other owners begin with it.
const kvNamespace = "kv"

// RunNamespace returns the namespace with the memory of a run, which ends with the run.
func RunNamespace(runID string) string { return kvNamespace + ".run." + runID }

// The prefixes of the namespaces whose names are hashes of their owners.
const (
	partnerNamespaces = kvNamespace + ".partner-"
	userNamespaces    = kvNamespace + ".user-"
)

// namedUserNamespaces is the prefix of the namespaces whose names have their user's id.
const namedUserNamespaces = kvNamespace + ".user."

// PartnerNamespace returns the namespace with the memory of the user's origin.
func (u User) PartnerNamespace() string {
	owner := u.Origin
	if u.FirstOrigin != "" { // the partner chooses it, and so it only divides the partner's own part
		owner += "\x00" + u.FirstOrigin
	}
	return fmt.Sprintf("%s%x", partnerNamespaces, sha256.Sum256([]byte(owner)))
}

// Namespace returns the namespace with the user's memory.
func (u User) Namespace() string {
	if u.Origin == "" && id.Valid(u.ID) {
		return namedUserNamespaces + u.ID
	}
	return userNamespaces + tenancy.UserDigest(u.Origin, u.ID)
}

// UserNamespacePrefix begins the names of all users' namespaces.
const UserNamespacePrefix = kvNamespace + ".user"

// UserDigestOf returns the tenancy.UserDigest of the user whose namespace it is.
func UserDigestOf(namespace string) string {
	if userID, named := strings.CutPrefix(namespace, namedUserNamespaces); named {
		return tenancy.UserDigest("", userID)
	}
	return strings.TrimPrefix(namespace, userNamespaces)
}

// IsBuyerNamespace reports whether a namespace to which a buyer's run has written is that buyer's
// alone, and outlasts the run.
func IsBuyerNamespace(namespace string) bool {
	return strings.HasPrefix(namespace, partnerNamespaces) || strings.HasPrefix(namespace, userNamespaces)
}

// IsPrivateNamespace reports whether a namespace has the memory of one user or one partner.
func IsPrivateNamespace(namespace string) bool {
	return IsBuyerNamespace(namespace) || strings.HasPrefix(namespace, namedUserNamespaces)
}

// IsRunMemory reports whether runs write to a namespace.
func IsRunMemory(namespace string) bool {
	return namespace == kvNamespace || strings.HasPrefix(namespace, kvNamespace+".")
}

func ownerShares(a *agent.Agent) bool {
	return a.MemoryOwner == "" || a.MemoryOwner == agent.TenantMemory || a.MemoryOwner == agent.AgentMemory
}

// SharedScope returns the scope with which t, for which Shares holds, uses the memory of the tenant or
// of an agent. It is "" for a search of a named namespace, to which no run can write.
func SharedScope(t *agent.Tool) tenancy.Scope {
	switch {
	case t.ID == KVPut:
		return tenancy.MemoryWrite
	case t.Kind == agent.KindSearch && searchConfigOf(t).Namespace != "":
		return ""
	}
	return tenancy.MemoryRead
}

// checkGrant returns fault.Forbidden for a run from another organisation that lacks scope.
func (in *Invocation) checkGrant(scope tenancy.Scope) error {
	if in.User.Origin != "" && !in.Auth.Has(scope) {
		return fault.New(fault.Forbidden, "Cannot access memory: the grant for this forwarded run lacks the scope %s.",
			scope).With("scope", string(scope))
	}
	return nil
}

// namespace returns the memory namespace to which the run writes. Nothing in it comes from the model.
// A run from another organisation needs scope for it.
func (in *Invocation) namespace(scope tenancy.Scope) (string, error) {
	if err := in.checkGrant(scope); err != nil {
		return "", err
	}
	switch in.MemoryOwner {
	case "":
		if userID := cmp.Or(in.User.ID, in.User.Person); userID != "" {
			return User{ID: userID, Origin: in.User.Origin}.Namespace(), nil
		}
		return kvNamespace, nil
	case agent.TenantMemory:
		return kvNamespace, nil
	case agent.RunMemory:
		return RunNamespace(in.RunID), nil
	case agent.AgentMemory:
		return kvNamespace + ".agent." + in.AgentID, nil
	case agent.PartnerMemory:
		if in.User.Origin == "" {
			return kvNamespace, nil
		}
		return in.User.PartnerNamespace(), nil
	case agent.UserMemory:
		if in.User.ID == "" {
			return "", fault.New(fault.Forbidden, "context.user_id is required, because the agent's memory is stored per user.")
		}
		return in.User.Namespace(), nil
	}
	return "", fault.New(fault.UnsupportedCapability, "This node does not support memory_owner %s.",
		in.MemoryOwner).With("missing", []string{"memory:" + in.MemoryOwner})
}

// readNamespaces returns the namespaces that the run reads. A key in an earlier one hides the same key
// in a later one.
func (in *Invocation) readNamespaces() ([]string, error) {
	own, err := in.namespace(tenancy.MemoryRead)
	if in.MemoryOwner == "" && own != kvNamespace {
		return []string{own, kvNamespace}, err
	}
	return []string{own}, err
}

// searchNamespaces returns the namespaces of a search, if the run may read them.
func (in *Invocation) searchNamespaces() ([]string, error) {
	if err := (Search{}).Check(in.Tool); err != nil { // a release may have stored the config unchecked
		return nil, err
	}
	if named := searchConfigOf(in.Tool).Namespace; named != "" {
		return []string{named}, in.checkGrant(tenancy.MemoryRead)
	}
	return in.readNamespaces()
}

// MemoryKV returns a KV that stores values in the tenants' memory, where they count against the memory quota.
func MemoryKV(s *memory.Store) KV { return memoryKV{s} }

type memoryKV struct{ store *memory.Store }

// PutKV implements KV.
func (m memoryKV) PutKV(ctx context.Context, in *Invocation, key string, value json.RawMessage) error {
	namespace, err := in.namespace(tenancy.MemoryWrite)
	if err != nil {
		return err
	}

	write := memory.Write{Namespace: namespace, Key: key, Value: value, EffectID: in.EffectID, Screen: in.Screen}
	buyer := tenancy.LocalBuyerOf(in.User.Origin, in.User.FirstOrigin)
	if IsBuyerNamespace(namespace) {
		write.Buyer = buyer
	}
	private := IsBuyerNamespace(namespace) || in.MemoryOwner == agent.RunMemory
	write.HideKey = private && !buyer.IsZero()

	by := tenancy.Actor{Auth: in.Auth, CorrelationID: in.CorrelationID}
	_, _, _, err = m.store.Put(ctx, by, write)
	return err
}

// GetKV implements KV.
func (m memoryKV) GetKV(ctx context.Context, in *Invocation, key string) (json.RawMessage, error) {
	namespaces, err := in.readNamespaces()
	if err != nil {
		return nil, err
	}

	for _, namespace := range namespaces {
		item, _, err := m.store.Get(ctx, storage.Read{}, in.Auth.TenantID, namespace, key)
		if err == nil {
			return item.Value, nil
		}
		if !fault.Is(err, fault.NotFound) {
			return nil, err
		}
	}
	return nil, nil
}
