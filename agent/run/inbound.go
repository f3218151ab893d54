package run

import (
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Origin says where another organisation's run came from.
type Origin struct {
	PeeringID    string `json:"peering_id"`
	Organization string `json:"organization"`
	TrustDomain  string `json:"trust_domain"`
	ClusterID    string `json:"cluster_id"`
	StackID      string `json:"stack_id"` // the node that sent the request
	// TenantID is the tenant's id at the origin.
	TenantID string `json:"tenant_id"`
}

// Owns reports whether a run with the origin o belongs to the caller by. Its TenantID is "" if the caller hasn't named its tenant.
func (o *Origin) Owns(by Origin) bool {
	return o.PeeringID == by.PeeringID && (by.TenantID == "" || o.TenantID == by.TenantID)
}

// Inbound is a run that another organisation has forwarded, validated and prepared by Service.PrepareInbound.
type Inbound struct {
	Origin  Origin `json:"origin"`
	Attempt uint64 `json:"attempt"`
	// Prefix is the journal so far, as envelopes of the local tenant.
	Prefix [][]byte `json:"prefix"`
	// RemainingMS is how much time the origin still gives the run.
	RemainingMS int64 `json:"remaining_ms"`
	// MaxRuns is the grant's limit on concurrent runs; nil means no limit.
	MaxRuns *int64 `json:"max_runs,omitempty"`
	// Terms are those that the origin has accepted when the run arrives, and those of the offer,
	// which are no higher, when Accept is called. They are nil then if the agent isn't offered.
	Terms *negotiation.Terms `json:"terms,omitempty"`
	// Budget and MaxRunCostUSD are the grant's limits on cost; nil means no limit.
	Budget        *quota.GrantBudget `json:"budget,omitempty"`
	MaxRunCostUSD *float64           `json:"max_run_cost_usd,omitempty"`
	// Withheld says that the origin doesn't see the host's work, whatever the grant says later.
	Withheld bool `json:"withheld,omitempty"`
	// FinalAck says that the origin will report how the run ended there (Commands.Conclude).
	FinalAck bool `json:"final_ack,omitempty"`
	// Waiting says that the run may wait for calls here: its origin knows what that means, and all members of this cluster do.
	Waiting bool `json:"run_waiting,omitempty"`
	// LiftsCalls says that the origin resolves the questions of the runs below this one, and
	// MayApprove that its grant has calls:approve.
	LiftsCalls bool `json:"lifts_calls,omitempty"`
	MayApprove bool `json:"may_approve,omitempty"`
	// Tooling is set if the request has lists of tools.
	Tooling *inboundTooling `json:"tooling,omitempty"`
	// PrivateMemory says that the run's offer doesn't share memory. It is set before Accept is called.
	PrivateMemory bool `json:"-"`
	// Receipt is set if the origin gets a receipt.
	Receipt *ReceivedOffer `json:"receipt,omitempty"`
	// Settlement says that the origin bills the run under that feature.
	Settlement bool `json:"settlement,omitempty"`
	// Hops is how many more organisations the run may cross.
	Hops   int        `json:"hops,omitempty"`
	Create CreateArgs `json:"create"`
	inboundFiles
}

// InboundResult is the answer to an inbound run.
type InboundResult struct {
	RunID    string   `json:"run_id"`
	Replayed bool     `json:"replayed"`
	Refused  *Refused `json:"refused,omitempty"`
	// Received is set if the run is neither accepted nor refused, because its files are missing. It
	// says how many bytes of each are there.
	Received []int64 `json:"received,omitempty"`
}

// Refused is a recorded refusal: the same run in the same attempt is refused again, however late it arrives.
type Refused struct {
	Attempt uint64 `json:"attempt"`
	Error   Error  `json:"error"`
}

// InboundRecord is the record of a run's origin, stored beside the run's record.
type InboundRecord struct {
	Origin
	Hash string `json:"hash"`
	// Terms are those of the offer under which the run was accepted; nil if there was none.
	Terms *negotiation.Terms `json:"terms,omitempty"`
	// Withheld and PrivateMemory are those of Inbound.
	Withheld      bool `json:"withheld,omitempty"`
	PrivateMemory bool `json:"private_memory,omitempty"`
	// InheritedTooling says that the origin didn't write the lists of tools for this run.
	InheritedTooling bool `json:"inherited_tooling,omitempty"`
	// Superseded says that the run's end here is not its end at the origin.
	Superseded bool `json:"superseded,omitempty"`
	// Hops is how many more organisations the run could cross when it arrived.
	Hops int `json:"hops,omitempty"`
	// LiftsCalls and MayApprove are those of Inbound. Lifted is a digest of the calls below the run
	// that its last run.waiting event stands for.
	LiftsCalls bool   `json:"lifts_calls,omitempty"`
	MayApprove bool   `json:"may_approve,omitempty"`
	Lifted     string `json:"lifted,omitempty"`
	// Final is the event that ended the run at its origin, once the origin has reported it.
	Final *FinalEvent `json:"final,omitempty"`
	// Receipt is Inbound.Receipt.
	Receipt *ReceivedOffer `json:"receipt,omitempty"`
}

// FinalEvent identifies the event that ended a run.
type FinalEvent struct {
	Sequence uint64 `json:"sequence"`
	ID       string `json:"event_id"`
}

// ReadInbound reads the origin of a run that came from another organisation.
func ReadInbound(r storage.Reader, k Keys) (*InboundRecord, error) {
	in, err := FindRecord[InboundRecord](r, k.OriginKey())
	if err == nil && in == nil {
		err = ErrDamaged("origin", k, nil)
	}
	return in, err
}

// Save stores the record of the run's origin.
func (in *InboundRecord) Save(tx storage.Tx, k Keys) error {
	return jsonkv.Set(tx, k.OriginKey(), in)
}

// Arrival is a run received from another organisation, whose identity has been verified.
type Arrival struct {
	Inbound
	RunID   string // the origin's
	AgentID string
	// By represents the origin's principal here: the local tenant, principal@trust-domain, and the rights that both grant and
	// token give.
	By      tenancy.Actor
	Request Request
	// Described are the files of the input, with the sender's ids.
	Described []file.Description
	// Salt is the origin's for the hashes of the receipt; empty if it wants none.
	Salt []byte
	// Journal is the journal so far, as received.
	Journal []json.RawMessage
	Meta    Meta
}

// PrepareInbound validates an arrival, and completes and returns its Inbound for Commands.Accept.
func (s *InboundService) PrepareInbound(ctx context.Context, a *Arrival) (*Inbound, error) {
	if !id.Valid(a.RunID) {
		return nil, fault.Invalid("run_id", "A run id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	}
	if len(a.Journal) == 0 || len(a.Journal) > MaxPrefix {
		return nil, fault.Invalid("journal", "A forwarded run comes with its journal so far, of 1 to %d events.", MaxPrefix)
	}
	if err := a.restrictCheck(); err != nil {
		return nil, err
	}
	if err := s.prepareReceipt(ctx, a); err != nil {
		return nil, err
	}
	a.Request.Conversation = nil // it belongs to the origin
	a.Meta.Origin = a.Origin.Name()
	if err := s.localizeFiles(ctx, a); err != nil {
		return nil, err
	}
	if err := s.takeMaxHops(ctx, a); err != nil {
		return nil, err
	}
	args, err := s.runs.Prepare(a.By, a.AgentID, &a.Request, a.Meta)
	if err != nil {
		return nil, err
	}
	if err := s.runs.CheckConversations(ctx, args); err != nil {
		return nil, err
	}
	if a.Waiting {
		if a.Waiting, err = RemoteWaitsEnabled(ctx, s.store); err != nil {
			return nil, err
		}
	}
	if args.Hash, err = a.Request.Hash(); err != nil {
		return nil, err
	}
	args.Hash = Hash(args.Hash, args.Principal, a.AgentID, a.Request.IdempotencyKey) // tells a retry from another run with this id
	args.RunID, args.Peer = a.RunID, a.Origin.TrustDomain
	if s.session != nil {
		args.Session = s.session.ID()
	}
	if err := s.runs.Place(ctx, args, a.By.Auth, &a.Request, &a.Meta, false); err != nil {
		if fault.Is(err, fault.UnsupportedCapability) { // others must not learn where else our runs could go, and why not
			err = fault.New(fault.UnsupportedCapability, "None of the permitted targets can execute this run.").Because(err)
		}
		return nil, err
	}
	a.Create, a.Prefix, a.LiftsCalls = *args, nil, a.Meta.HopChain().LiftsCalls()
	if a.Tooling = a.inboundTooling(); a.Meta.Hops != nil {
		a.Hops = *a.Meta.Hops
	}
	head := event.Head{TenantID: a.Origin.TenantID, AgentID: a.AgentID, RunID: a.RunID}
	for i, raw := range a.Journal {
		kept, err := event.CheckPrefix(raw, &head, uint64(i)+1, args.TenantID)
		if err != nil {
			return nil, fault.Invalid("journal", "Event %d of the journal is not acceptable: %v", i+1, err)
		}
		a.Prefix = append(a.Prefix, kept)
	}
	return &a.Inbound, s.inspectFiles(ctx, a)
}

// OriginOf returns the origin of a run that came from another organisation; ok is false for one of our own. The error is
// fault.NotFound if there is no such run.
func OriginOf(r storage.Reader, tenantID, runID string) (o Origin, ok bool, err error) {
	if !id.Valid(runID) {
		return o, false, ErrNoRun()
	}
	st, err := ReadState(r, KeysOf(tenantID, runID))
	if err != nil || !st.Remote.FromPeer() {
		return o, false, err
	}
	in, err := ReadInbound(r, st.Keys)
	if err != nil {
		return o, false, err
	}
	return in.Origin, true, nil
}
