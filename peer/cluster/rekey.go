package cluster

import (
	"context"
	"crypto/ecdsa"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// RekeyPath is the path at which the node's socket takes a new seal key. No listener serves the path:
// an administrator could otherwise announce a key, take a backup, and decrypt the former keys.
const RekeyPath = "/v1/admin:rekey"

// RekeyRequest announces a seal key. Repeating the request is harmless.
type RekeyRequest struct {
	SealKey []byte `json:"seal_key"`
	// Force abandons another announced key, and accepts that peers or a company's CA are lost.
	Force bool `json:"force"`
	// IssueJoinSecret asks for a join secret of this node, unless JoinSecretID is one of the new key.
	IssueJoinSecret bool   `json:"issue_join_secret"`
	JoinSecretID    string `json:"join_secret_id"`
}

// RekeyResponse is the response to a RekeyRequest.
type RekeyResponse struct {
	Fingerprint string `json:"fingerprint"`
	// Loaded says that the node's configured source yields the key.
	Loaded     bool   `json:"loaded"`
	JoinSecret string `json:"join_secret,omitempty"`
}

// Rekey announces the key that is to replace the seal key. The node itself uses that key only once its
// own settings yield the key, so that it can always start again. Only the owner of the node's socket may
// call Rekey. apiIssuer identifies the CA of the node's API certificate. The caller sets Loaded.
func (m *Membership) Rekey(ctx context.Context, correlationID, apiIssuer string, r RekeyRequest) (*RekeyResponse, error) {
	key, err := trust.ParseSealKey(r.SealKey)
	if err != nil {
		return nil, err
	}

	by := tenancy.By{Principal: "operator/" + m.o.Self().StackID, CorrelationID: correlationID}
	keys, err := m.announceKey(ctx, by, key, apiIssuer, r.Force)
	if err != nil {
		return nil, err
	}

	response := &RekeyResponse{Fingerprint: key.Fingerprint()}
	if r.IssueJoinSecret {
		ring := trust.FixedKeyring(key, keys.Switched(time.Now()))
		response.JoinSecret, err = m.renewJoinSecret(ctx, by, ring, keys.Latest(), r.JoinSecretID)
	}
	return response, err
}

// announceKey returns the cluster's list, whose latest key is then the given key.
func (m *Membership) announceKey(
	ctx context.Context, by tenancy.By, key trust.SealKey, apiIssuer string, force bool,
) (trust.KeyList, error) {
	if err := m.o.Members.Refresh(ctx, storage.Read{Consistency: storage.Linearizable}); err != nil {
		return nil, err
	}
	if m.o.Seal == nil {
		return nil, errLacksSealKey()
	}

	keys := m.o.Members.Cluster().SealKeys
	if entry, isListed := keys.Find(key.Fingerprint()); isListed {
		return keys, checkLatest(keys, entry)
	}

	if err := m.checkReplaceable(ctx, key, force); err != nil {
		return nil, err
	}
	entry, err := m.o.Seal.Successor(keys, key)
	if err != nil {
		return nil, err
	}

	entry.ExposedAPIIssuer = apiIssuer
	active, _ := m.o.Seal.Active()
	args := registry.SealKeyAnnouncement{Entry: entry, Active: active.Fingerprint(), Latest: keys.Latest(), By: by}
	record, index, err := m.o.Commands.AnnounceSealKey.Do(ctx, m.o.Store, "", args)
	if err != nil {
		return nil, err
	}

	m.awaitCache(ctx, index)
	stored, _ := record.SealKeys.Find(key.Fingerprint())
	return record.SealKeys, checkLatest(record.SealKeys, stored)
}

// checkLatest refuses a listed key that is neither pending nor, without a pending key, active.
func checkLatest(keys trust.KeyList, entry trust.KeyEntry) error {
	latest := keys[len(keys)-1]
	if entry.Generation == latest.Generation {
		return nil
	}
	return fault.New(fault.Conflict, "The seal key %s was replaced by the key %s. Use that key, or generate a new one.",
		entry.Fingerprint, latest.Fingerprint)
}

func errLacksSealKey() error {
	return fault.New(fault.Conflict,
		"This node lacks the cluster's seal key, so it can't replace that key. Restart it with the key, or use another member.")
}

// checkReplaceable returns an error if a key that the cluster doesn't know must not be announced.
func (m *Membership) checkReplaceable(ctx context.Context, key trust.SealKey, force bool) error {
	record := m.o.Members.Cluster()
	active, isHeld := m.o.Seal.Active()
	if _, err := m.o.Seal.Open(SealedCA, record.CAKey); err != nil || !isHeld {
		return errLacksSealKey()
	}
	if active == key {
		return fault.New(fault.Conflict, "The seal key %s is the one that the cluster was created with. Generate a new one.",
			key.Fingerprint())
	}
	if force {
		return nil
	}

	if pending, isPending := record.SealKeys.Pending(); isPending {
		return fault.New(fault.Conflict, "The seal key %s differs from the announced key %s. Use the same key on all "+
			"members; if the announced key is lost or has leaked, add --force.", key.Fingerprint(), pending.Fingerprint)
	}

	ca, err := trust.ParseCertificate(record.CA)
	if err != nil {
		return err
	}
	if ca.CheckSignatureFrom(ca) != nil {
		return fault.New(fault.Conflict, "The cluster's CA was issued by %.200q, and would be replaced by a self-signed CA. "+
			"To accept that, add --force, and then revoke the former CA at its issuer.", ca.Issuer.String())
	}
	return m.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error { return canRotate(r, false) })
}

// renewJoinSecret returns a new join secret of this node. If the node's present secret is valid under
// the new key already, it returns "", and revokes the secrets that interrupted commands have left.
func (m *Membership) renewJoinSecret(
	ctx context.Context, by tenancy.By, ring *trust.Keyring, generation int, presentID string,
) (string, error) {
	self := m.o.Self().StackID
	var present registry.JoinSecret

	err := m.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		present, err = registry.GetJoinSecret(r, presentID)
		return err
	})
	if err != nil && !fault.Is(err, fault.NotFound) {
		return "", err
	}

	if present.Admits(self) == nil && trust.GenerationOf(present.Key) == generation {
		_, err := RevokeNodeSecrets(ctx, m.o.Store, m.o.Commands, by, self, present.ID)
		return "", err
	}

	secret, err := trust.NewNodeSecret(self, "")
	if err != nil {
		return "", err
	}
	record, err := SealSecret(ring, secret, by)
	if err != nil {
		return "", err
	}

	_, _, err = m.o.Commands.PutSecret.Do(ctx, m.o.Store, id.New(id.Command), registry.NewSecret{JoinSecret: record})
	return secret.Encode(), err
}

// refuseExposedKey keeps the CA from signing a member's key from before the switch. Whoever has a copy of
// that key could otherwise act as the cluster towards peers. The member list admits the member meanwhile.
func (m *Membership) refuseExposedKey(stackID string, pub *ecdsa.PublicKey) error {
	hash, err := KeyHash(pub)
	if err != nil {
		return err
	}

	row, _ := m.o.Members.Member(stackID)
	if row.PublicKey != hash || !row.HasExposedKey(m.o.Members.Cluster().SealKeys) {
		return nil
	}
	return fault.New(fault.Forbidden, "Cannot sign the certificate of node %s: the node must first replace its private key.", stackID)
}

// checkNoRekey refuses a set-up token while the seal key is being replaced, because the switch would
// revoke the new node's join secret.
func (m *Membership) checkNoRekey() error {
	if _, isPending := m.o.Members.Cluster().SealKeys.Pending(); !isPending {
		return nil
	}
	return fault.New(fault.Conflict, "Cannot add a node while the seal key is being replaced. Run 'agentos cluster rekey' "+
		"on the members that 'agentos cluster status' names, or remove those members.")
}

// SealKeyDescription describes the cluster's seal key, and how far its replacement is.
type SealKeyDescription struct {
	Fingerprint string `json:"fingerprint"`
	// Former are the replaced keys, the latest first.
	Former []FormerSealKey `json:"former"`
	// Next is nil unless a key is announced.
	Next *NextSealKey `json:"next,omitempty"`
	// Exposed names what a former key still decrypts and the cluster replaces by itself: "ca" and "gossip_key".
	Exposed []string `json:"exposed"`
	// OldNodeKeys are the members whose private key from before the switch still admits them.
	OldNodeKeys []string `json:"old_node_keys"`
}

// FormerSealKey describes a key that only backups from before ReplacedAt need.
type FormerSealKey struct {
	Fingerprint string    `json:"fingerprint"`
	ReplacedAt  time.Time `json:"replaced_at"`
}

// NextSealKey describes an announced key.
type NextSealKey struct {
	Fingerprint string `json:"fingerprint"`
	// WaitsFor are the members that lack the key, or don't respond.
	WaitsFor []string `json:"waits_for"`
}

// describeSealKey returns nil if neither the cluster's record nor this node knows the key.
func (m *Membership) describeSealKey(c *registry.Cluster, canSign bool, responses states) *SealKeyDescription {
	d := &SealKeyDescription{
		Fingerprint: c.SealKeys.Active().Fingerprint,
		Former:      []FormerSealKey{},
		Exposed:     []string{},
		OldNodeKeys: []string{},
	}

	if len(c.SealKeys) == 0 {
		if !canSign || c.ID == "" {
			return nil
		}
		key, _ := m.o.Seal.Active()
		d.Fingerprint = key.Fingerprint()
		return d
	}

	used := c.SealKeys.WithoutAnnounced()
	for i := len(used) - 1; i > 0; i-- {
		d.Former = append(d.Former, FormerSealKey{Fingerprint: used[i-1].Fingerprint, ReplacedAt: used[i].ActivatedAt.UTC()})
	}

	if c.HasExposedCA() {
		d.Exposed = append(d.Exposed, "ca")
	}
	if slices.ContainsFunc(c.GossipKeys, c.SealKeys.IsFormer) {
		d.Exposed = append(d.Exposed, "gossip_key")
	}

	for _, row := range m.o.Members.Members() {
		if row.HasExposedKey(c.SealKeys) {
			d.OldNodeKeys = append(d.OldNodeKeys, row.StackID)
		}
	}

	if pending, isPending := c.SealKeys.Pending(); isPending {
		d.Next = &NextSealKey{Fingerprint: pending.Fingerprint, WaitsFor: m.lackingKey(pending.Generation, responses)}
	}
	return d
}

// lackingKey returns the members that are not known to have prepared for a generation.
func (m *Membership) lackingKey(generation int, responses states) []string {
	lacking := []string{}
	for _, row := range m.o.Members.Members() {
		st := responses.of(row.ServerID)
		isPrepared := st != nil && st.Rekey.Generation == generation && row.NextGeneration == generation
		if row.State != registry.Removed && !isPrepared {
			lacking = append(lacking, row.StackID)
		}
	}
	return lacking
}

// warnings says what keeps a replacement from being complete. d may be nil.
func (d *SealKeyDescription) warnings() (warnings []string) {
	if d == nil {
		return nil
	}

	if d.Next != nil && len(d.Next.WaitsFor) > 0 {
		warnings = append(warnings, fmt.Sprintf("The old seal key stays in use until these members run with the new key: %s. "+
			"Run 'agentos cluster rekey' on the machines of those that are alive, and then start or remove the others.",
			fault.Enumerate(d.Next.WaitsFor)))
	}
	if len(d.Exposed) > 0 {
		warnings = append(warnings, "The leader is still replacing the CA and the gossip key, which a former seal key decrypts.")
	}
	for _, stackID := range d.OldNodeKeys {
		warnings = append(warnings, fmt.Sprintf("The old private key of %s still admits that member. Start it, or remove it.", stackID))
	}
	return warnings
}
