package query

import (
	"context"
	"encoding/json"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// Options configure a Service.
type Options struct {
	Store storage.Store
	// StackID and Organization are this node's.
	StackID, Organization string
	// Peerings, if set, say what other organisations may see of their runs.
	Peerings run.Peerings
	// Seller, if set, keeps this organisation's values out of the tool calls that they see.
	Seller *placeholder.Seller
	// Repeatable reports whether a call of a tenant's tool may be repeated. Without it, none may.
	Repeatable func(ctx context.Context, tenantID, toolID string, input json.RawMessage) bool
	Logger     *zap.Logger
}

// Service reads and lists runs. It is safe for concurrent use.
type Service struct {
	store        storage.Store
	stackID, org string
	peerings     run.Peerings
	seller       *placeholder.Seller
	repeatable   func(context.Context, string, string, json.RawMessage) bool
	log          *zap.Logger
}

// New returns a Service.
func New(o Options) *Service {
	return &Service{
		store: o.Store, stackID: o.StackID, org: o.Organization, peerings: o.Peerings, seller: o.Seller,
		repeatable: o.Repeatable, log: o.Logger,
	}
}

// Get returns one run with its input, or fault.NotFound.
func (s *Service) Get(ctx context.Context, r storage.Read, tenantID, runID string) (*run.Run, uint64, error) {
	var out *run.Run
	var index uint64
	err := storage.Find(ctx, s.store, r, func(v storage.Snapshot) (err error) {
		index = v.Index()
		if !id.Valid(runID) {
			return state.ErrNoRun()
		}

		st, rec, req, err := readParts(v, state.KeysOf(tenantID, runID))
		if err != nil {
			return err
		}
		if out, err = assemble(v, st, rec, req, true); err == nil && st.Effects == state.EffectsUnrecorded {
			s.deriveEffects(ctx, v, st, out)
		}
		return err
	})
	return out, index, err
}

// GetForPeer is like Get, for the organisation that the run comes from: of our quotas it learns only what ErrorForPeer says.
func (s *Service) GetForPeer(ctx context.Context, r storage.Read, tenantID, runID string) (*run.Run, uint64, error) {
	out, index, err := s.Get(ctx, r, tenantID, runID)
	if err == nil {
		out.ParentRunID, out.Children, out.TotalUsage = "", nil, nil // our runs above and below are none of its business
		out.ReceiptID = ""                                           // it may be that of a further hop
		out.Bounds = run.Bounds{}                                    // they include those of our grant
		out.PrincipalID, out.PrincipalName, out.ApproverNames = "", "", nil
		out.Placement.HideTargets()
	}
	if err == nil && out.Waiting != nil && out.Waiting.For == run.ForCall {
		err = s.store.View(ctx, storage.Read{Consistency: storage.Stale, MinIndex: index}, func(v storage.Snapshot) error {
			return addLiftedApprovals(v, out.Waiting, state.KeysOf(tenantID, runID))
		})
	}
	if err == nil && out.Error != nil {
		e := s.ErrorForPeer(&fault.Error{Code: fault.Code(out.Error.Code), Message: out.Error.Message, Details: out.Error.Details})
		out.Error = &run.Error{Code: out.Error.Code, Message: e.Message, Retryable: out.Error.Retryable, Details: e.Details}
	}
	if err == nil {
		err = s.withholdRun(ctx, index, out)
	}
	return out, index, err
}

// ErrorForPeer returns the part of err that the organisation that a run comes from may see.
func (s *Service) ErrorForPeer(err error) *fault.Error {
	return event.ErrorForPeer(fault.Of(err), s.org)
}

// ReadRun assembles a run from its record, its state and its final event.
func ReadRun(r storage.Reader, k state.Keys, withInput bool) (*run.Run, error) {
	st, rec, req, err := readParts(r, k)
	if err != nil {
		return nil, err
	}
	return assemble(r, st, rec, req, withInput)
}

func readParts(r storage.Reader, k state.Keys) (*state.State, *state.Record, *run.Request, error) {
	st, err := state.ReadState(r, k)
	if err != nil {
		return nil, nil, nil, err
	}
	rec, err := state.ReadRecord(r, k)
	if err != nil {
		return nil, nil, nil, err
	}
	req, err := rec.DecodeRequest()
	if err != nil {
		return nil, nil, nil, state.ErrDamaged("request", k, err)
	}
	return st, rec, &req, nil
}

func assemble(r storage.Reader, st *state.State, rec *state.Record, req *run.Request, withInput bool) (_ *run.Run, err error) {
	k := st.Keys
	out := &run.Run{
		TenantID: k.TenantID, AgentID: rec.AgentID, AgentRevision: st.AgentRevision, ID: k.RunID, Status: st.Status,
		CreatedAt: state.TimeOf(rec.CreatedMS), StartedAt: TimeOrNil(st.StartedMS), CompletedAt: TimeOrNil(st.CompletedMS),
		Deadline: st.Deadline(time.Now()), CancelRequestedAt: TimeOrNil(st.CancelMS), EventsURL: EventsURL(k.RunID),
		Options: req.Options, Labels: req.Context.Labels, Summary: st.Summary,
		Usage: run.Usage{
			InputTokens: st.InputTokens, OutputTokens: st.OutputTokens, TotalTokens: st.TotalTokens, CostUSD: money.USD(st.CostNUSD),
		},
		Placement:        run.Placement{StackID: rec.StackID, Organization: rec.Organization},
		ConversationID:   ownership.Conversation(rec.Auth.Owner(), req.ConversationID()),
		ConversationName: req.ConversationID(),
		CorrelationID:    rec.CorrelationID,
		PrincipalID:      rec.Auth.Principal.ID,
		PrincipalName:    rec.Auth.Principal.DisplayName,
		TriggerID:        rec.TriggerID,
		RetriedBy:        st.RetriedBy,
		Acted:            st.Effects == state.Acted,
		Replaces:         rec.Replaces,
		Candidate:        st.Candidate,
		ReplayOf:         st.ReplayOf,
		ResumeOf:         st.ResumeOf,
	}
	if IsPrivateConversation(st.ConversationID) {
		out.ConversationID = st.ConversationID
	}
	if out.ResumedBy, err = st.Successor(r); err != nil {
		return nil, err
	}
	if out.AgentRevisions, err = st.ReadRevisions(r); err != nil {
		return nil, err
	}
	if st.Charged {
		out.Usage.CostUSD = money.USD(st.ChargeNUSD)
	}
	if out.Labels == nil {
		out.Labels = map[string]string{}
	}
	if st.StackID != "" {
		out.Placement.StackID = st.StackID
	}
	out.Placement.SetLocalRoute(rec.Route)
	if st.Remote.Crosses() {
		if err := addCrossings(r, out, st); err != nil {
			return nil, err
		}
	}
	if err := addFamily(r, out, st, withInput); err != nil {
		return nil, err
	}
	if withInput {
		out.Input, out.Bounds = &req.Input, req.Bounds(rec.Auth.PolicyContext)
		if out.ApproverNames, err = ApproverNames(r, k); err != nil {
			return nil, err
		}
	}
	if st.Status.Final() {
		err = addOutcome(r, out, st)
	} else {
		out.Waiting, err = readWaitsFor(r, st, &out.Placement)
		if w := out.Waiting; w != nil && w.Deadline != nil && w.Deadline.Before(out.Deadline) { // its executor allows less
			out.Deadline = *w.Deadline
		}
	}
	return out, err
}

// addCrossings sets where a run was forwarded to, and where it came from.
func addCrossings(s storage.Reader, r *run.Run, st *state.State) error {
	if st.Remote.ToPeer() {
		a, err := state.ReadForwarding(s, st.Keys)
		if err != nil {
			return err
		}
		if r.Placement = a.Placement(); a.Sent != nil && st.Status.Final() {
			r.ReceiptID = OutboundCrossing(a, st.RunID).ReceiptID
		}
		if a.AdoptedMS > 0 {
			r.Options.TimeoutMS = a.AdoptedMS
		}
		if a.Failover != nil {
			r.ReplacedBy = a.Failover.ReplacedBy
		}
	}
	if st.Remote.FromPeer() {
		in, err := state.ReadInbound(s, st.Keys)
		if err != nil {
			return err
		}
		r.Placement.ForwardedFrom, r.Placement.Superseded = in.Organization, in.Superseded
		if in.Receipt != nil && st.Status.Final() && r.ReceiptID == "" {
			r.ReceiptID = InboundCrossing(in, st.RunID).ReceiptID
		}
	}
	return nil
}

// addOutcome reads the output or the error from the final event.
func addOutcome(s storage.Reader, r *run.Run, st *state.State) error {
	v, err := st.LastEvent(s)
	if err != nil {
		return err
	}
	out, err := run.DecodeOutcome(v.Payload)
	if err != nil { // one unreadable run must not hide the others in a list
		out.Error = &run.Error{Code: string(fault.Internal), Message: "Failed to read the run's result from its journal.", Details: map[string]any{}}
	}
	r.Output, r.Error = out.Output, out.Error
	r.Unrestored = max(out.Unrestored, 0)
	return nil
}

// EventsURL returns the path of a run's events.
func EventsURL(runID string) string { return "/v1/runs/" + runID + "/events" }

// TimeOrNil returns the time of Unix milliseconds, or nil for 0.
func TimeOrNil(ms int64) *time.Time {
	if ms == 0 {
		return nil
	}
	t := state.TimeOf(ms)
	return &t
}

// maxTree limits the number of runs in a tree.
const maxTree = 100

// addFamily sets what only runs with a parent or with children have. With tree set, it also reads the runs below.
func addFamily(s storage.Reader, r *run.Run, st *state.State, tree bool) (err error) {
	r.ParentRunID = st.ParentID
	if !st.HasChildren {
		return nil
	}
	r.TotalUsage = new(st.TotalSpend().Usage())
	if tree {
		r.Children, err = readChildren(s, st.Keys, new(int))
	}
	return err
}

// readChildren returns the runs that calls of the run created, oldest first, with those below them. n counts the runs of the whole tree.
func readChildren(r storage.Reader, k state.Keys, n *int) ([]run.ChildRun, error) {
	list := []run.ChildRun{}
	ids, err := k.ChildIDs(r, maxTree-*n)
	if err != nil {
		return nil, err
	}
	*n += len(ids)
	for _, runID := range ids {
		at := state.KeysOf(k.TenantID, runID)
		one, err := ReadRun(r, at, false)
		if state.Unreadable(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		c := run.ChildRun{ID: runID, AgentID: one.AgentID, Status: one.Status, Organization: one.Placement.Organization, Usage: one.Usage}
		c.Waiting, c.CreatedAt, c.CompletedAt = one.Waiting, one.CreatedAt, one.CompletedAt
		if c.Children, err = readChildren(r, at, n); err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	return list, nil
}

// latestEnd returns when a run that waits for calls ends at the latest, in Unix milliseconds. known
// is false if an executor's agent decides that, and the executor hasn't said what it has decided.
func latestEnd(r storage.Reader, st *state.State) (ms int64, known bool, err error) {
	ms = st.HardDeadline()
	if !st.Remote.ToPeer() {
		return ms, true, nil
	}
	f, err := state.ReadForwarding(r, st.Keys)
	switch {
	case err != nil:
		return 0, false, err
	case f.ExecutorDeadlineMS > 0:
		return min(ms, f.ExecutorDeadlineMS), true, nil
	}
	return ms, f.Given&(run.GivenWait|run.GivenTimeout) != 0, nil
}

// Crossing identifies the receipt of one hop of a run.
type Crossing struct {
	Side                               run.Side
	ReceiptID, PeeringID               string
	OriginClusterID, ExecutorClusterID string
}

// OutboundCrossing returns the crossing of a run to its current target.
func OutboundCrossing(f *run.Forwarding, runID string) Crossing {
	t := f.Target()
	if t.WithinCluster() {
		return localCrossing(run.AsOrigin, t.PeeringID, t.ClusterID, runID)
	}
	return Crossing{run.AsOrigin, id.OfReceipt(f.ClusterID, t.ClusterID, runID), t.PeeringID, f.ClusterID, t.ClusterID}
}

// localCrossing returns a crossing between two tenants. Both sides have the cluster id of their peering,
// which a restore doesn't change, so the peering's id tells the hops of a run apart.
func localCrossing(side run.Side, peeringID, clusterID, runID string) Crossing {
	return Crossing{side, id.OfReceipt(peeringID, clusterID, runID), peeringID, clusterID, clusterID}
}

// InboundCrossing returns the crossing of a run from its origin.
func InboundCrossing(in *state.InboundRecord, runID string) Crossing {
	here := in.Receipt.ClusterID
	if id.IsLocalPeering(in.PeeringID) {
		return localCrossing(run.AsExecutor, in.PeeringID, in.ClusterID, runID)
	}
	return Crossing{run.AsExecutor, id.OfReceipt(in.ClusterID, here, runID), in.PeeringID, in.ClusterID, here}
}
