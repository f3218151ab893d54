package registry

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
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
	// The commands for join secrets are unknown to leaders of releases without them (OutdatedLeader).
	PutSecret    storage.Call[NewSecret, JoinSecret]
	RevokeSecret storage.Call[SecretRevocation, JoinSecret]
	SecretJoin   storage.Call[SecretJoin, Cluster]
	// Finalize is unknown to leaders whose release supports store version 1 only (OutdatedLeader).
	Finalize storage.Call[Finalization, Finalized]
	// ReplaceCA and RetireCA need feature.CAReplacement.
	ReplaceCA storage.Call[NewCA, ReplacedCA]
	RetireCA  storage.Call[CARetirement, ReplacedCA]
}

// Define adds the package's commands to reg.
func Define(reg *storage.Registry) *Commands {
	tenancy.Platform.Declare(reg, clusterKey, versionKey, transferKey)
	tenancy.Platform.Declare(reg, memberKeys+"{stack}", tokenKeys+"{id}", secretKeys+"{id}")
	return &Commands{
		Init:                storage.Define(reg, "cluster.init", initCluster),
		AddFirstMember:      storage.Define(reg, "cluster.found", addFirstMember),
		Reset:               storage.Define(reg, "cluster.reset", resetCluster),
		AuditAction:         storage.Define(reg, "cluster.note", auditAction),
		SetGossipKeys:       storage.Define(reg, "cluster.gossip", setGossipKeys),
		BeginGossipRotation: storage.Define(reg, "cluster.gossip.ask", beginGossipRotation),
		Join:                storage.Define(reg, "cluster.join", joinByToken),
		Update:              storage.Define(reg, "cluster.member.update", updateMember),
		SetState:            storage.Define(reg, "cluster.member.state", setMemberState),
		PutToken:            storage.Define(reg, "cluster.token.put", putToken),
		RequestTransfer:     storage.Define(reg, "cluster.wish", requestTransfer),
		RaiseVersion:        storage.Define(reg, "cluster.version.raise", raiseVersion),

		PutSecret:    storage.Define(reg, "cluster.secret.put", putSecret),
		RevokeSecret: storage.Define(reg, "cluster.secret.revoke", revokeSecret),
		SecretJoin:   storage.Define(reg, "cluster.secret.join", joinBySecret),
		Finalize:     storage.Define(reg, "cluster.version.finalize", finalize),
		ReplaceCA:    storage.Define(reg, "cluster.ca.replace", replaceCA),
		RetireCA:     storage.Define(reg, "cluster.ca.retire", retireCA),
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
