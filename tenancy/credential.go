package tenancy

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// SecretPrefix is the prefix of every API key.
const SecretPrefix = "aos_"

const (
	secretBytes = 32
	// maxOverlap is the longest time a secret may stay valid after it has been replaced.
	maxOverlap = 30 * 24 * time.Hour
	// dueSecret is the kind of due entry that marks the end of a replaced secret.
	dueSecret = "secret"
)

// Key is an API key: a credential of one principal of one tenant. Its secret is shown once; only a hash of it is stored.
type Key struct {
	ID            string        `json:"key_id"`
	TenantID      string        `json:"tenant_id"`
	PrincipalID   string        `json:"principal_id"`
	PrincipalType PrincipalType `json:"principal_type"`
	DisplayName   string        `json:"display_name,omitempty"`
	Roles         []Role        `json:"roles"`
	Scopes        []Scope       `json:"scopes"`
	// Narrowed is set if the key was issued with scopes of its own: then it doesn't get those that its roles gain later.
	Narrowed      bool          `json:"narrowed,omitempty"`
	PolicyContext PolicyContext `json:"policy_context"`
	CreatedAt     time.Time     `json:"created_at"`
	ExpiresAt     *time.Time    `json:"expires_at"`
	// AgentIDs are the agents that the role tenant_member may run.
	AgentIDs []string `json:"agent_ids,omitempty"`
	// IssuedBy is the principal that issued the key, or "" if the record doesn't name one.
	IssuedBy string `json:"issued_by,omitempty"`
	// RotatedBy are the principals that got one of the key's current secrets by rotating it.
	RotatedBy []string `json:"rotated_by,omitempty"`
}

// involves reports whether a principal owns the key, or was given one of its secrets.
func (k *Key) involves(principalID string) bool {
	return k.PrincipalID == principalID || k.IssuedBy == principalID || slices.Contains(k.RotatedBy, principalID)
}

// IssuedKey is a key with its secret, returned only when the secret is created. Secret is "" in a replay.
type IssuedKey struct {
	Key
	Secret string `json:"secret,omitempty"`
}

// KeyCreate is a request to create a key.
type KeyCreate struct {
	PrincipalID   string        `json:"principal_id"`
	PrincipalType PrincipalType `json:"principal_type,omitempty"` // default service
	DisplayName   string        `json:"display_name,omitempty"`
	Roles         []Role        `json:"roles,omitempty"`  // default tenant_service
	Scopes        []Scope       `json:"scopes,omitempty"` // nil: all scopes of the roles
	PolicyContext PolicyContext `json:"policy_context"`
	ExpiresAt     *time.Time    `json:"expires_at,omitempty"`
	// AgentIDs are the agents that the role tenant_member may run.
	AgentIDs []string `json:"agent_ids,omitempty"`
}

// NewSecret generates a secret of 256 random bits and returns it with its hash.
func NewSecret() (secret, hash string) {
	var raw [secretBytes]byte
	_, _ = rand.Read(raw[:]) // never fails: it crashes the process instead
	secret = SecretPrefix + base64.RawURLEncoding.EncodeToString(raw[:])
	return secret, HashSecret(secret)
}

// HashSecret returns the stored form of a secret: its SHA-256 in hex. Because a secret has 256 random bits, a slow hash would add
// nothing.
func HashSecret(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// secretRecord is one secret of a key. A replaced secret is valid until Until.
type secretRecord struct {
	Hash  string     `json:"hash"`
	Until *time.Time `json:"until,omitempty"`
	// RotatedBy is the principal that got this secret by rotating the key.
	RotatedBy string `json:"rotated_by,omitempty"`
}

// keyRecord is a key as stored under its tenant, at tenant/{t}/keys/{key_id}.
type keyRecord struct {
	Key
	Secrets []secretRecord `json:"secrets"` // newest last
}

// credential is the record that a secret resolves to, at key/{hash}. It repeats the key, so that one read or one watched change
// is enough.
type credential struct {
	Key
	Until *time.Time `json:"until,omitempty"`
}

// key builds the key that c requests. The creation time is left for the leader to set.
func (c *KeyCreate) key(tenantID, keyID string) (Key, error) {
	k := Key{
		ID: keyID, TenantID: tenantID, PrincipalID: c.PrincipalID, PrincipalType: c.PrincipalType, DisplayName: c.DisplayName,
		Roles: slices.Clone(c.Roles), AgentIDs: slices.Clone(c.AgentIDs),
	}
	if c.ExpiresAt != nil {
		k.ExpiresAt = new(c.ExpiresAt.UTC())
	}
	k.PrincipalType = cmp.Or(k.PrincipalType, Service)
	if k.Roles == nil {
		k.Roles = []Role{RoleTenantService}
	}
	if !id.Valid(k.PrincipalID) {
		return k, fault.Invalid("principal_id", "principal_id must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	if k.PrincipalType != User && k.PrincipalType != Service {
		return k, fault.Invalid("principal_type", "principal_type must be user or service.")
	}
	if err := text("display_name", k.DisplayName, 0); err != nil {
		return k, err
	}
	if len(k.Roles) == 0 || len(k.Roles) > 5 || slices.ContainsFunc(k.Roles, func(r Role) bool { return !r.known() }) {
		return k, fault.Invalid("roles",
			"roles must be one or more of platform_admin, platform_viewer, tenant_admin, tenant_user, tenant_member, "+
				"tenant_service, tenant_worker and tenant_customer.")
	}
	if len(k.Roles) > 1 && slices.Contains(k.Roles, RoleTenantCustomer) {
		return k, fault.Invalid("roles", "roles must not combine tenant_customer with another role.")
	}
	if err := validMember(k.Roles, k.AgentIDs); err != nil {
		return k, err
	}
	k.Scopes = ScopesOf(k.Roles)
	if c.Scopes != nil {
		given := AssignableScopes(k.Roles)
		if i := slices.IndexFunc(c.Scopes, func(s Scope) bool { return !slices.Contains(given, s) }); i >= 0 {
			return k, fault.Invalid(fmt.Sprintf("scopes[%d]", i), "Each scope must be allowed by at least one of the key's roles.")
		}
		k.Narrowed = true
		k.Scopes = slices.DeleteFunc(given, func(s Scope) bool { return !slices.Contains(c.Scopes, s) })
	}
	var err error
	k.PolicyContext, err = PolicyContext{}.Tighten(c.PolicyContext, "policy_context")
	if err != nil {
		return k, err
	}
	return k, validContext(&k.PolicyContext)
}

func validContext(p *PolicyContext) error {
	if len(p.ConsentTags) > maxTags {
		return fault.Invalid("policy_context.consent_tags", "consent_tags must contain at most %d tags.", maxTags)
	}
	if err := text("policy_context.region", p.Region, 0); err != nil {
		return err
	}
	if err := text("policy_context.purpose", p.Purpose, 0); err != nil {
		return err
	}
	for i, tag := range p.ConsentTags {
		if err := text(fmt.Sprintf("policy_context.consent_tags[%d]", i), tag, 1); err != nil {
			return err
		}
	}
	return nil
}

// withinRightsOf checks that a key grants nothing its issuer lacks: no further scope and no wider policy context.
func (k *Key) withinRightsOf(issuer *Auth) error {
	for _, s := range k.Scopes {
		if !issuer.Has(s) {
			return fault.New(fault.Forbidden, "You can't assign the scope %s, because your credential does not have it.",
				s).With("scope", string(s))
		}
	}
	for _, r := range k.Roles {
		if r == RolePlatformAdmin && !issuer.HasRole(RolePlatformAdmin) {
			return fault.New(fault.Forbidden, "Only a platform administrator can assign the role platform_admin.")
		}
	}
	if slices.Contains(k.Roles, RolePlatformViewer) && !issuer.Has(PlatformRead) {
		return fault.New(fault.Forbidden, "You can't assign the role %s, because your credential lacks the scope %s.",
			RolePlatformViewer, PlatformRead).With("scope", string(PlatformRead))
	}
	var err error
	k.PolicyContext, err = issuer.PolicyContext.Tighten(k.PolicyContext, "policy_context")
	return err
}

func readKey(r storage.Reader, tenantID, keyID string) (*keyRecord, error) {
	k, err := jsonkv.Find[keyRecord](r, keyPlace(tenantID, keyID))
	if err != nil {
		return nil, err
	}
	if k == nil {
		return nil, fault.New(fault.NotFound, "There is no such key.")
	}
	k.complete()
	return k, nil
}

// complete gives a key of the first release the scopes that its roles have gained since, unless it had fewer than they gave.
func (k *Key) complete() {
	now := ScopesOf(k.Roles)
	then := slices.DeleteFunc(slices.Clone(now), func(s Scope) bool { return s == ToolsServe || s == CallsApprove })
	if !k.Narrowed && slices.Equal(k.Scopes, then) {
		k.Scopes = now
	}
}

// write stores k and the credential records of its secrets.
func (k *keyRecord) write(tx storage.Tx) error {
	k.RotatedBy = nil
	for _, s := range k.Secrets {
		if s.RotatedBy != "" && !slices.Contains(k.RotatedBy, s.RotatedBy) {
			k.RotatedBy = append(k.RotatedBy, s.RotatedBy)
		}
	}

	if err := jsonkv.Set(tx, keyPlace(k.TenantID, k.ID), k); err != nil {
		return err
	}
	for _, s := range k.Secrets {
		raw, err := json.Marshal(credential{Key: k.Key, Until: s.Until})
		if err != nil {
			return fmt.Errorf("tenancy: failed to encode the API key: %w", err)
		}
		tx.Set(hashKeys+s.Hash, raw)
	}
	return nil
}

// drop removes the secrets of k for which gone returns true.
func (k *keyRecord) drop(tx storage.Tx, gone func(secretRecord) bool) {
	k.Secrets = slices.DeleteFunc(k.Secrets, func(s secretRecord) bool {
		if !gone(s) {
			return false
		}
		tx.Delete(hashKeys + s.Hash)
		if s.Until != nil {
			tx.Delete(DueKey(dueSecret, *s.Until, k.TenantID, k.ID))
		}
		return true
	})
}

func (s secretRecord) ended(now time.Time) bool { return s.Until != nil && !now.Before(*s.Until) }

// sweepSecrets removes replaced secrets that have expired, for at most limit keys, and returns the number of keys.
func sweepSecrets(tx storage.Tx, limit int) (int, error) {
	return ExpireDue(tx, dueSecret, limit, func(d DueItem) error {
		k, err := readKey(tx, d.TenantID, d.What)
		if fault.Is(err, fault.NotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		k.drop(tx, func(s secretRecord) bool { return s.ended(tx.Now()) })
		return k.write(tx)
	})
}
