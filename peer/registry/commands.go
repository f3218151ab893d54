package registry

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/drill"
)

// Commands are the package's store commands.
type Commands struct {
	Init                storage.Call[Cluster, Cluster]
	AddFirstMember      storage.Call[Member, Member]
	Reset               storage.Call[Reset, Cluster]
	AuditAction         storage.Call[AuditedAction, bool]
	SetGossipKeys       storage.Call[GossipKeys, Cluster]
	BeginGossipRotation storage.Call[Request, GossipRotation]
	Join                storage.Call[Join, Cluster]
	Update              storage.Call[Member, Member]
	SetState            storage.Call[StateChange, MemberResult]
	PutToken            storage.Call[NewToken, JoinToken]
	RequestTransfer     storage.Call[TransferRequest, TransferRequest]
	RaiseVersion        storage.Call[tenancy.By, int]
	RaiseToFloor        storage.Call[tenancy.By, int]
	PutSecret           storage.Call[NewSecret, JoinSecret]
	RevokeSecret        storage.Call[SecretRevocation, JoinSecret]
	SecretJoin          storage.Call[SecretJoin, Cluster]
	Finalize            storage.Call[Finalization, Finalized]
	ReplaceCA           storage.Call[NewCA, ReplacedCA]
	RetireCA            storage.Call[CARetirement, ReplacedCA]
	AnnounceSealKey     storage.Call[SealKeyAnnouncement, Cluster]
	SwitchSealKey       storage.Call[SealKeySwitch, Cluster]
	PrepareNodeKey      storage.Call[NodeKeyChange, Member]
	AdoptNodeKey        storage.Call[NodeKeyChange, Member]
}

// Define adds the package's commands to reg.
func Define(reg *storage.Registry) *Commands {
	tenancy.Platform.Declare(reg, clusterKey, versionKey, transferKey)
	tenancy.Platform.Declare(reg, memberKeys+"{stack}", tokenKeys+"{id}", secretKeys+"{id}", drill.Key)
	return &Commands{
		Init:                storage.Define(reg, "cluster.init", initCluster),
		AddFirstMember:      storage.Define(reg, "cluster.found", addFirstMember),
		Reset:               storage.Define(reg, "cluster.reset", migrations{reg}.resetCluster),
		AuditAction:         storage.Define(reg, "cluster.note", auditAction),
		SetGossipKeys:       storage.Define(reg, "cluster.gossip", setGossipKeys),
		BeginGossipRotation: storage.Define(reg, "cluster.gossip.ask", beginGossipRotation),
		Join:                storage.Define(reg, "cluster.join", joinByToken),
		Update:              storage.Define(reg, "cluster.member.update", updateMember),
		SetState:            storage.Define(reg, "cluster.member.state", setMemberState),
		PutToken:            storage.Define(reg, "cluster.token.put", putToken),
		RequestTransfer:     storage.Define(reg, "cluster.wish", requestTransfer),
		RaiseVersion:        storage.Define(reg, "cluster.version.raise", migrations{reg}.raiseVersion),
		RaiseToFloor:        storage.Define(reg, "cluster.version.floor", migrations{reg}.raiseToFloor),

		PutSecret:    storage.Define(reg, "cluster.secret.put", putSecret),
		RevokeSecret: storage.Define(reg, "cluster.secret.revoke", revokeSecret),
		SecretJoin:   storage.Define(reg, "cluster.secret.join", joinBySecret),
		Finalize:     storage.Define(reg, "cluster.version.finalize", migrations{reg}.finalize),
		ReplaceCA:    storage.Define(reg, "cluster.ca.replace", replaceCA),
		RetireCA:     storage.Define(reg, "cluster.ca.retire", retireCA),

		AnnounceSealKey: storage.Define(reg, "cluster.seal_key.announce", announceSealKey),
		SwitchSealKey:   storage.Define(reg, "cluster.seal_key.switch", switchSealKey),
		PrepareNodeKey:  storage.Define(reg, "cluster.member.key.prepare", prepareNodeKey),
		AdoptNodeKey:    storage.Define(reg, "cluster.member.key.adopt", adoptNodeKey),
	}
}

// Request identifies the request behind a change, so that a repeated request is applied only once.
type Request struct {
	TenantID string               `json:"tenant_id,omitempty"` // the caller's tenant, to which the key belongs
	Idem     *tenancy.Idempotency `json:"idem,omitempty"`      // nil: the request had no key
}

// NewRequest returns the Request of a change that by requests; it is empty if by has no idempotency key. content is the complete
// content of the request.
func NewRequest(by tenancy.Actor, content ...any) Request {
	if by.Idem == nil {
		return Request{}
	}
	sum := sha256.Sum256(fmt.Append(nil, content...))
	return Request{TenantID: by.Auth.TenantID, Idem: &tenancy.Idempotency{
		Principal: by.Auth.Principal.ID, Operation: by.Idem.Operation, Key: by.Idem.Key, RequestHash: hex.EncodeToString(sum[:]),
	}}
}

// once applies a change at most once per idempotency key, and returns the id of the change that was applied.
func (r Request) once(tx storage.Tx, changeID string, apply func() error) (appliedID string, err error) {
	appliedID, _, err = tenancy.Once(tx, r.TenantID, r.Idem, func() (string, error) { return changeID, apply() })
	return appliedID, err
}

// Keys of the cluster's own tables, which belong to no tenant.
const (
	allKeys     = "cluster/"
	clusterKey  = "cluster/record"
	memberKeys  = feature.MemberKeys
	tokenKeys   = "cluster/join-tokens/"
	secretKeys  = "cluster/join-secrets/"
	transferKey = "cluster/office" // the requested transfer of leadership
	versionKey  = feature.VersionKey
)

// find reads one record. If there is none, the error is fault.NotFound with the given message.
func find[T any](r storage.Reader, key, missing string, args ...any) (v T, err error) {
	raw, err := r.Get(key)
	if err != nil {
		return v, err
	}
	if raw == nil {
		return v, fault.New(fault.NotFound, missing, args...)
	}
	found, err := jsonkv.DecodeRecent[T](key, raw)
	return *found, err
}

// list reads all records under prefix. It leaves out those that can't be read, and calls damaged with an error that names them.
func list[T any](r storage.Reader, prefix string, damaged func(error)) ([]T, error) {
	var out []T
	err := r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
		var v T
		if err := jsonkv.Decode(key, value, &v); err != nil {
			damaged(err)
			return true
		}
		out = append(out, v)
		return true
	})
	return out, err
}

// skip is for lists in which a damaged record must not hide the others, and is named elsewhere or soon replaced.
func skip(error) {}

// putAudited is jsonkv.Set for a change that somebody has made.
func putAudited(tx storage.Tx, key string, v any, by tenancy.By, action, resource string, details map[string]any) error {
	if err := jsonkv.Set(tx, key, v); err != nil {
		return err
	}
	return by.Audit(tx, action, resource, details)
}

// deleteAll deletes the records below prefix that over selects; nil selects all.
func deleteAll(tx storage.Tx, prefix string, over func(key string, raw []byte) bool) error {
	var old []string
	err := tx.Scan(storage.Prefix(prefix), func(key string, raw []byte) bool {
		if over == nil || over(key, raw) {
			old = append(old, key)
		}
		return true
	})
	for _, key := range old {
		tx.Delete(key)
	}
	return err
}
