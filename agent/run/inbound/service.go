package inbound

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/partner"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Commands change the runs of other organisations. Their methods are meant for a command that
// has authenticated and authorised the sender.
type Commands struct {
	tenants *tenancy.Commands
	agents  *agent.Commands
	runs    *service.Commands

	dropNotifications storage.Call[dropNotificationsArgs, struct{}]
}

// Define adds the commands to reg. The other arguments must belong to the same registry.
func Define(reg *storage.Registry, tenants *tenancy.Commands, agents *agent.Commands, runs *service.Commands) *Commands {
	c := &Commands{tenants: tenants, agents: agents, runs: runs}
	c.dropNotifications = storage.Define(reg, "run.origin_told", evalDropNotifications)
	return c
}

// Options configure the Service.
type Options struct {
	Store    storage.Store
	Commands *Commands
	Runs     *service.Service
	// ClusterID, Organization and Session are this node's. Session may be nil.
	ClusterID, Organization string
	Session                 run.Session
	// Files, if set, receives the files of other organisations. FilePolicy, if set, is applied to them
	// before their runs are accepted.
	Files      run.Files
	FilePolicy FilePolicy
}

// Service prepares the runs of other organisations. It is safe for concurrent use.
type Service struct {
	store          storage.Store
	commands       *Commands
	runs           *service.Service
	clusterID, org string
	session        run.Session
	files          run.Files
	filePolicy     FilePolicy
}

// New returns the Service.
func New(o Options) *Service {
	return &Service{
		store: o.Store, commands: o.Commands, runs: o.Runs, clusterID: o.ClusterID, org: o.Organization,
		session: o.Session, files: o.Files, filePolicy: o.FilePolicy,
	}
}

// Inbound is a run that another organisation has forwarded, validated and prepared by Service.PrepareInbound.
type Inbound struct {
	Origin  run.Origin `json:"origin"`
	Attempt uint64     `json:"attempt"`
	// Prefix is the journal so far, as envelopes of the local tenant.
	Prefix [][]byte `json:"prefix"`
	// RemainingMS is how much time the origin still gives the run.
	RemainingMS int64 `json:"remaining_ms"`
	run.TimeLimit
	// CapacityWaitMS is how long the run has waited for capacity before it was sent.
	CapacityWaitMS int64 `json:"capacity_wait_ms,omitempty"`
	// MaxRuns is the grant's limit on concurrent runs; nil means no limit.
	MaxRuns *int64 `json:"max_runs,omitempty"`
	// Terms are those that the origin has accepted when the run arrives, and those of the offer,
	// which are no higher, when Accept is called. They are nil then if the agent isn't offered.
	Terms *negotiation.Terms `json:"terms,omitempty"`
	// AcceptedSchema is set if the origin has made the agent's output schema a term.
	AcceptedSchema *agent.AcceptedSchema `json:"accepted_schema,omitempty"`
	// Budget and MaxRunCostUSD are the grant's limits on cost; nil means no limit.
	Budget        *quota.GrantBudget `json:"budget,omitempty"`
	MaxRunCostUSD *float64           `json:"max_run_cost_usd,omitempty"`
	// Withheld says that the origin doesn't see the host's work, whatever the grant says later.
	Withheld bool `json:"withheld,omitempty"`
	// FinalAck says that the origin will report how the run ended there (Commands.Conclude).
	FinalAck bool `json:"final_ack,omitempty"`
	// Waiting says that the run may wait for calls here, because its origin knows what that means.
	Waiting bool `json:"run_waiting,omitempty"`
	// LiftsCalls says that the origin resolves the questions of the runs below this one, and
	// MayApprove that its grant has calls:approve.
	LiftsCalls bool `json:"lifts_calls,omitempty"`
	MayApprove bool `json:"may_approve,omitempty"`
	// Tooling is set if the request has lists of tools.
	Tooling *inboundTooling `json:"tooling,omitempty"`
	// PrivateMemory says that the run shares only the namespaces that its offer names, or none without one.
	// It is set before Accept is called.
	PrivateMemory bool `json:"-"`
	// PseudonymKey is set before Accept is called, if suppliers must not learn who the origin is.
	PseudonymKey string `json:"-"`
	// Offer is the run's offer, or nil. It is set before Accept is called.
	Offer *partner.Offer `json:"-"`
	// Receipt is set if the origin gets a receipt.
	Receipt *state.ReceivedOffer `json:"receipt,omitempty"`
	// Settlement says that the origin bills the run under that feature.
	Settlement bool `json:"settlement,omitempty"`
	// BuyerFaults and RefinedFees say that the rules of those features apply. PrepareInbound sets both
	// for every run with Settlement.
	BuyerFaults bool `json:"buyer_faults,omitempty"`
	RefinedFees bool `json:"refined_fees,omitempty"`
	// Hops is how many more organisations the run may cross.
	Hops int `json:"hops,omitempty"`
	// Turn is set if the run is a turn of a conversation at its origin.
	Turn *run.TurnOf `json:"turn,omitempty"`
	// Via has the trust domains that the run has passed before its sender.
	Via    []string           `json:"via,omitempty"`
	Create service.CreateArgs `json:"create"`
	run.Brokering
	inboundFiles

	// schemas are set by checkSchema.
	schemas *agent.Schemas

	// These are set by boundOptions.
	sources run.LimitSources
	onward  run.TimeLimit
}

// Result is the answer to an inbound run.
type Result struct {
	RunID    string         `json:"run_id"`
	Replayed bool           `json:"replayed"`
	Refused  *state.Refused `json:"refused,omitempty"`
	// Received is set if the run is neither accepted nor refused, because its files are missing. It
	// says how many bytes of each are there.
	Received []int64 `json:"received,omitempty"`
}

// Arrival is a run received from another organisation, whose identity has been verified.
type Arrival struct {
	Inbound
	RunID   string // the origin's
	AgentID string
	// By represents the origin's principal here: the local tenant, principal@trust-domain, and the rights that both grant and
	// token give.
	By      tenancy.Actor
	Request run.Request
	// Described are the files of the input, with the sender's ids.
	Described []file.Description
	// Salt is the origin's for the hashes of the receipt; empty if it wants none.
	Salt []byte
	// Journal is the journal so far, as received.
	Journal []json.RawMessage
	Meta    run.Meta
}

// PrepareInbound validates an arrival, and completes and returns its Inbound for Commands.Accept.
func (s *Service) PrepareInbound(ctx context.Context, a *Arrival) (*Inbound, error) {
	if !id.Valid(a.RunID) {
		return nil, fault.Invalid("forward.origin.run_id", "A run id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	}
	if len(a.Journal) == 0 || len(a.Journal) > outbound.MaxPrefix {
		return nil, fault.Invalid(journalField, "The journal of a forwarded run must contain 1 to %d events.", outbound.MaxPrefix)
	}
	invalid := func(runID string) bool { return !id.Valid(runID) }
	if a.Turn != nil && len(a.Turn.Earlier) > run.MaxEarlierTurns {
		return nil, fault.Invalid("forward.origin.conversation", "earlier_run_ids must contain at most %d ids.", run.MaxEarlierTurns)
	}
	if a.Turn != nil && slices.ContainsFunc(a.Turn.Earlier, invalid) {
		return nil, fault.Invalid("forward.origin.conversation", "earlier_run_ids must contain only valid run ids.")
	}
	if err := a.restrictCheck(); err != nil {
		return nil, err
	}
	if err := s.prepareReceipt(a); err != nil {
		return nil, err
	}
	if a.Settlement { // the seller states whether the fee is due, and these rules only waive more
		a.BuyerFaults = true
		a.RefinedFees = true
	}
	a.Request = partner.Request(&a.Request)
	a.Meta.Origin = a.Origin.Name()
	if err := s.localizeFiles(ctx, a); err != nil {
		return nil, err
	}
	if err := a.takeMaxHops(); err != nil {
		return nil, err
	}
	if err := s.bindSource(ctx, a); err != nil {
		return nil, err
	}
	args, err := s.runs.Prepare(a.By, a.AgentID, &a.Request, a.Meta)
	if err != nil {
		return nil, err
	}
	if args.Hash, err = a.Request.Hash(); err != nil {
		return nil, err
	}
	args.Hash = run.Hash(args.Hash, args.Principal, a.AgentID, a.Request.IdempotencyKey) // tells a retry from another run with this id
	args.RunID, args.Peer = a.RunID, a.Origin.TrustDomain
	if s.session != nil {
		args.Session = s.session.ID()
	}
	if a.Turn != nil && len(a.Turn.Earlier) > 0 {
		a.Meta.LastTurn = a.Turn.Earlier[0]
	}
	if err := s.runs.Place(ctx, args, a.By.Auth, &a.Request, &a.Meta, false); err != nil {
		if fault.Is(err, fault.UnsupportedCapability) { // others must not learn where else our runs could go, and why not
			err = fault.New(fault.UnsupportedCapability, "No eligible node can execute this run.").Because(err)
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
			return nil, fault.Invalid(journalField, "Event %d of the journal is invalid: %v", i+1, err)
		}
		a.Prefix = append(a.Prefix, kept)
	}
	if err := s.checkBacklog(ctx, a); err != nil {
		return nil, err
	}
	return &a.Inbound, s.inspectFiles(ctx, a)
}

// OriginOf returns the origin of a run that came from another organisation; ok is false for one of our own. The error is
// fault.NotFound if there is no such run.
func OriginOf(r storage.Reader, tenantID, runID string) (o run.Origin, ok bool, err error) {
	if !id.Valid(runID) {
		return o, false, state.ErrNoRun()
	}
	st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
	if err != nil || !st.Remote.FromPeer() {
		return o, false, err
	}
	in, err := state.ReadInbound(r, st.Keys)
	if err != nil {
		return o, false, err
	}
	return in.Origin, true, nil
}

// takeMaxHops turns the max_hops of a peer's request into constraints. It leaves the request, so
// that the agent's own default applies as well, and because the stored hashes of requests lack it.
func (a *Arrival) takeMaxHops() error {
	asked := a.Request.Options.MaxHops
	if a.Request.Options.MaxHops = nil; asked == nil && !a.Meta.MultiHopWaiting {
		return nil
	}
	if err := agent.ValidateMaxHops("run_options.max_hops", asked); err != nil {
		return err
	}
	a.Meta.MultiHopWaiting = a.Meta.MultiHopWaiting && a.Waiting
	if asked != nil {
		a.Meta.Hops = new(min(a.Meta.RemainingHops(), *asked))
		a.Meta.Subcontracts = true
	}
	return nil
}

// prepareReceipt digests the input of an arrival whose origin wants a receipt.
func (s *Service) prepareReceipt(a *Arrival) error {
	switch {
	case len(a.Salt) == 0 || a.AgentID == run.CheckAgent:
		return nil
	case len(a.Salt) != outbound.SaltBytes:
		return fault.Invalid("forward.origin.receipt_salt", "receipt_salt must be %d bytes.", outbound.SaltBytes)
	}
	digest, err := outbound.DigestInput(a.Salt, &a.Request.Input, a.Described)
	a.Receipt = &state.ReceivedOffer{Salt: a.Salt, ClusterID: s.clusterID, Attempt: a.Attempt, Input: digest}
	return err
}

const (
	checkTimeout = 30 * time.Second
	// maxCheckEvent limits each event that a check's run arrives with, in bytes.
	maxCheckEvent = 1 << 10
)

// restrictCheck removes everything from a run of CheckAgent by which a peer could store data here,
// or hold a slot for long.
func (a *Arrival) restrictCheck() error {
	if a.AgentID != run.CheckAgent {
		return nil
	}
	if len(a.Journal) > 2 {
		return fault.Invalid(journalField, "The journal of a peering test run must contain at most 2 events.")
	}
	if slices.ContainsFunc(a.Journal, func(e json.RawMessage) bool { return len(e) > maxCheckEvent }) {
		return fault.Invalid(journalField, "Each event of a peering test run must be at most %d bytes.", maxCheckEvent)
	}
	text := "now"
	if a.Request.Input.Text == run.CheckWait {
		text = run.CheckWait
	}
	a.Request = run.Request{Input: run.Input{Type: "text", Text: text}, Options: a.Request.Options, Given: a.Request.Given}
	a.Described = nil
	a.Inbound = Inbound{Origin: a.Origin, Attempt: a.Attempt, RemainingMS: min(a.RemainingMS, checkTimeout.Milliseconds())}
	return nil
}
