package registry

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Keys of the peerings, which belong to no tenant.
const (
	peeringTables  = "peerings/"
	PeeringKeys    = "peerings/records/" // others may watch it
	invitationKeys = "peerings/invitations/"
)

// PeeringCommands are the store commands that change peerings.
type PeeringCommands struct {
	Invite       storage.Call[NewInvitation, PeeringResult]
	Join         storage.Call[PeeringJoin, PeeringResult]
	Accept       storage.Call[PeeringAccept, PeeringResult]
	SetState     storage.Call[PeeringStateChange, PeeringResult]
	SetExports   storage.Call[PeeringChange, Peering]
	SetAddresses storage.Call[PeeringChange, Peering]
	SetCA        storage.Call[PeeringCA, Peering]

	SetConsent      storage.Call[ConsentChange, Peering]
	PutRequest      storage.Call[StoredRequest, struct{}]
	DeclineRequests storage.Call[RequestDecline, struct{}]

	Reattach storage.Call[Reattachment, PeeringResult]

	reattached func(storage.Tx, *Peering) (changed bool, err error)
	revoked    func(storage.Tx, *Peering)
}

// DefinePeerings adds the commands to reg.
func DefinePeerings(reg *storage.Registry) *PeeringCommands {
	tenancy.Platform.Declare(reg, PeeringKeys+"{peering}", invitationKeys+"{peering}")
	tenancy.Platform.Declare(reg, requestKeys+"{peering}/{organization}")
	declareOffers(reg)
	c := &PeeringCommands{
		Invite:       storage.Define(reg, "peering.invite", invite),
		Join:         storage.Define(reg, "peering.join", joinPeering),
		Accept:       storage.Define(reg, "peering.accept", accept),
		SetAddresses: storage.Define(reg, "peering.addresses", setAddresses),
		SetCA:        storage.Define(reg, "peering.ca", setPeeringCA),

		SetConsent:      storage.Define(reg, "peering.introduce", setConsent),
		PutRequest:      storage.Define(reg, "peering.request", putRequest),
		DeclineRequests: storage.Define(reg, "peering.decline", declineRequests),
	}
	c.SetExports = storage.Define(reg, "peering.exports", func(tx storage.Tx, change PeeringChange) (Peering, error) {
		return setExports(tx, change, storage.Declared[CheckGrant](reg))
	})
	c.SetState = storage.Define(reg, "peering.state", c.setState)
	c.Reattach = storage.Define(reg, "peering.reattach", c.reattach)
	return c
}

// PeeringResult is the answer to a change that is applied at most once per request: the current peering, and the id of the change
// that was applied. That id differs from the requested one if the same request had already been applied.
type PeeringResult struct {
	ID      string  `json:"id"`
	Peering Peering `json:"peering"`
}

// putPeering stores a changed peering and appends the change to the platform's audit chain.
func putPeering(tx storage.Tx, p *Peering, by tenancy.By, action string, details map[string]any) error {
	p.UpdatedAt = tx.Now()
	if p.IsLocal() {
		if err := p.mirrorGrant(); err != nil {
			return err
		}
	}
	if err := limitGrants(tx, p); err != nil {
		return err
	}
	if err := jsonkv.Set(tx, PeeringKeys+p.ID, p); err != nil {
		return err
	}
	r := by.Record(action, "peering/"+p.ID, details)
	r.Peer = p.TrustDomain
	_, err := tenancy.AppendAudit(tx, r)
	return err
}

// limitGrants applies p, which is about to be stored, to the runs and sales under its grants. No run
// continues after a wait while its grant is withdrawn or the peering isn't active.
func limitGrants(tx storage.Tx, p *Peering) error {
	former, err := GetPeering(tx, p.ID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	for _, g := range slices.Concat(former.Exports, p.Exports) {
		limit := p.RunLimit(g.TenantID, g.LocalTenantID)
		if err := quota.LimitGrant(tx, g.LocalTenantID, p.ID, g.TenantID, limit); err != nil {
			return err
		}
	}
	return p.startBudgets(tx, &former)
}

// changeOnce applies a change of a peering at most once per idempotency key, and returns what the peering is now.
func changeOnce(tx storage.Tx, r Request, changeID, peeringID string, apply func(storage.Tx) error) (done PeeringResult, err error) {
	done.ID, err = r.once(tx, changeID, func() error { return apply(tx) })
	if err == nil {
		done.Peering, err = GetPeering(tx, peeringID)
	}
	return done, err
}

// PeeringStateChange suspends, resumes or revokes a peering.
type PeeringStateChange struct {
	ID        string       `json:"id"`
	PeeringID string       `json:"peering_id"`
	State     PeeringState `json:"state"`
	By        tenancy.By   `json:"by"`
	Request   Request      `json:"asked"`
}

// OnRevoke sets a function that runs in the command that revokes a peering, and can't prevent that.
// It must be called before the store starts.
func (c *PeeringCommands) OnRevoke(f func(storage.Tx, *Peering)) { c.revoked = f }

func (c *PeeringCommands) setState(tx storage.Tx, a PeeringStateChange) (PeeringResult, error) {
	return changeOnce(tx, a.Request, a.ID, a.PeeringID, func(tx storage.Tx) error { return a.apply(tx, c.revoked) })
}

func (c *PeeringStateChange) apply(tx storage.Tx, revoked func(storage.Tx, *Peering)) error {
	p, err := GetPeering(tx, c.PeeringID)
	if err != nil {
		return err
	}
	if err := c.By.Unchanged("peering", true, p.UpdatedAt); err != nil {
		return err
	}
	action := ""
	switch c.State {
	case PeeringActive:
		action = "peering.resume"
	case PeeringSuspended:
		action = "peering.suspend"
	case PeeringRevoked:
		action = "peering.revoke"
	default:
		return fault.Invalid("state", "state must be active, suspended or revoked.")
	}
	switch {
	case p.State == c.State:
		return nil
	case p.State == PeeringRevoked:
		return fault.New(fault.Conflict, "The peering %s was permanently revoked; pair again with a new invitation.", p.ID)
	case p.State == PeeringInvited && c.State != PeeringRevoked:
		return fault.New(fault.Conflict,
			"Cannot suspend or resume peering %s: its invitation has not been accepted yet.", p.ID)
	}
	p.State, p.InvitationExpiresAt = c.State, nil
	if c.State == PeeringRevoked {
		tx.Delete(invitationKeys + p.ID)
		if err := deleteOldReports(tx); err != nil {
			return err
		}
		if err := deleteRequests(tx, p.ID); err != nil {
			return err
		}
		if err := deleteOffers(tx, c.By, p.ID); err != nil {
			return err
		}
		if err := p.leaveSets(tx, nil); err != nil {
			return err
		}
		if revoked != nil {
			revoked(tx, &p)
		}
	}
	return putPeering(tx, &p, c.By, action, nil)
}

// PeeringChange sets one part of a peering; the command determines which.
type PeeringChange struct {
	PeeringID string     `json:"peering_id"`
	Grants    []Grant    `json:"grants,omitempty"`
	Addresses []string   `json:"addresses,omitempty"`
	By        tenancy.By `json:"by"`
}

// setImports records what we may do at the other organisation, according to that organisation.
func setImports(tx storage.Tx, c PeeringChange) (Peering, error) {
	if err := validGrants("imports", c.Grants); err != nil {
		return Peering{}, err
	}
	return set(tx, &c, "peering.imports", func(p *Peering) *[]Grant { return &p.Imports }, c.grants())
}

func setAddresses(tx storage.Tx, c PeeringChange) (Peering, error) {
	if err := trust.ValidEndpoints(c.Addresses); err != nil {
		return Peering{}, err
	}
	if p, err := GetPeering(tx, c.PeeringID); err == nil && p.State == PeeringInvited {
		return Peering{}, fault.New(fault.Conflict, "The addresses of peering %s can't be set until its invitation is accepted.",
			p.ID)
	}
	return set(tx, &c, "peering.addresses", func(p *Peering) *[]string { return &p.Addresses }, c.Addresses)
}

func (c *PeeringChange) grants() []Grant {
	if c.Grants == nil {
		return []Grant{}
	}
	return c.Grants
}

// maxAudited is the longest value, in bytes of JSON, that is copied into the audit log. Of longer ones, only the hash is recorded.
const maxAudited = 8 << 10

// set assigns a new value to one field of the peering that c names, unless the value is the same.
func set[T any](tx storage.Tx, c *PeeringChange, action string, field func(*Peering) *T, value T) (Peering, error) {
	p, err := GetPeering(tx, c.PeeringID)
	if err != nil {
		return Peering{}, err
	}
	if p.State == PeeringRevoked {
		return Peering{}, fault.New(fault.Conflict, "The peering %s was permanently revoked; pair again with a new invitation.", p.ID)
	}
	if err := c.By.Unchanged("peering", true, p.UpdatedAt); err != nil {
		return Peering{}, err
	}
	at := field(&p)
	if reflect.DeepEqual(*at, value) {
		return p, nil
	}
	*at = value
	raw, err := json.Marshal(value)
	if err != nil {
		return Peering{}, fmt.Errorf("registry: %s: %w", action, err)
	}
	sum := sha256.Sum256(raw)
	details := map[string]any{"sha256": hex.EncodeToString(sum[:])}
	if len(raw) <= maxAudited {
		details["value"] = value
	}
	err = putPeering(tx, &p, c.By, action, details)
	return p, err
}
