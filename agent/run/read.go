package run

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// Get returns one run with its input, or fault.NotFound.
func (s *QueryService) Get(ctx context.Context, r storage.Read, tenantID, runID string) (*Run, uint64, error) {
	var out *Run
	var index uint64
	err := storage.Find(ctx, s.store, r, func(v storage.Snapshot) (err error) {
		index = v.Index()
		if !id.Valid(runID) {
			return ErrNoRun()
		}
		out, err = ReadRun(v, KeysOf(tenantID, runID), true)
		return err
	})
	return out, index, err
}

// GetForPeer is like Get, for the organisation that the run comes from: of our quotas it learns only what ErrorForPeer says.
func (s *QueryService) GetForPeer(ctx context.Context, r storage.Read, tenantID, runID string) (*Run, uint64, error) {
	out, index, err := s.Get(ctx, r, tenantID, runID)
	if err == nil {
		out.ParentRunID, out.Children, out.TotalUsage = "", nil, nil // our runs above and below are none of its business
		out.ReceiptID = ""                                           // it may be that of a further hop
		out.Bounds = Bounds{}                                        // they include those of our grant
	}
	if err == nil && out.Waiting != nil && out.Waiting.For == ForCall {
		err = s.store.View(ctx, storage.Read{Consistency: storage.Stale, MinIndex: index}, func(v storage.Snapshot) error {
			return addLiftedApprovals(v, out.Waiting, KeysOf(tenantID, runID))
		})
	}
	if err == nil && out.Error != nil {
		e := s.ErrorForPeer(&fault.Error{Code: fault.Code(out.Error.Code), Message: out.Error.Message, Details: out.Error.Details})
		out.Error = &Error{Code: out.Error.Code, Message: e.Message, Retryable: out.Error.Retryable, Details: e.Details}
	}
	if err == nil {
		err = s.withholdRun(ctx, index, out)
	}
	return out, index, err
}

// ErrorForPeer returns the part of err that the organisation that a run comes from may see.
func (s *QueryService) ErrorForPeer(err error) *fault.Error {
	return event.ErrorForPeer(fault.Of(err), s.org)
}

// ReadRun assembles a run from its record, its state and its final event.
func ReadRun(r storage.Reader, k Keys, withInput bool) (*Run, error) {
	st, err := ReadState(r, k)
	if err != nil {
		return nil, err
	}
	rec, err := ReadRecord(r, k)
	if err != nil {
		return nil, err
	}
	req, err := rec.DecodeRequest()
	if err != nil {
		return nil, ErrDamaged("request", k, err)
	}
	out := &Run{
		TenantID: k.TenantID, AgentID: rec.AgentID, AgentRevision: st.AgentRevision, ID: k.RunID, Status: st.Status,
		CreatedAt: TimeOf(rec.CreatedMS), StartedAt: TimeOrNil(st.StartedMS), CompletedAt: TimeOrNil(st.CompletedMS),
		Deadline: st.Deadline(time.Now()), CancelRequestedAt: TimeOrNil(st.CancelMS), EventsURL: EventsURL(k.RunID),
		Options: req.Options, Labels: req.Context.Labels, Summary: st.Summary,
		Usage: Usage{
			InputTokens: st.InputTokens, OutputTokens: st.OutputTokens, TotalTokens: st.TotalTokens, CostUSD: float64(st.CostNUSD) / 1e9,
		},
		Placement:      Placement{StackID: rec.StackID, Organization: rec.Organization},
		ConversationID: req.ConversationID(),
		CorrelationID:  rec.CorrelationID,
		Replaces:       rec.Replaces,
	}
	if st.Charged {
		out.Usage.CostUSD = float64(st.ChargeNUSD) / 1e9
	}
	if out.Labels == nil {
		out.Labels = map[string]string{}
	}
	if st.StackID != "" {
		out.Placement.StackID = st.StackID
	}
	if st.Remote != 0 {
		if err := addCrossings(r, out, st); err != nil {
			return nil, err
		}
	}
	if err := addFamily(r, out, st, withInput); err != nil {
		return nil, err
	}
	if withInput {
		out.Input, out.Bounds = &req.Input, req.Bounds(rec.Auth.PolicyContext)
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
func addCrossings(s storage.Reader, r *Run, st *State) error {
	if st.Remote.ToPeer() {
		a, err := ReadForwarding(s, st.Keys)
		if err != nil {
			return err
		}
		if r.Placement = a.Placement(); a.Sent != nil && st.Status.Final() {
			r.ReceiptID = OutboundCrossing(a, st.RunID).ReceiptID
		}
		if a.Failover != nil {
			r.ReplacedBy = a.Failover.ReplacedBy
		}
	}
	if st.Remote.FromPeer() {
		in, err := ReadInbound(s, st.Keys)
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
func addOutcome(s storage.Reader, r *Run, st *State) error {
	v, err := st.LastEvent(s)
	if err != nil {
		return err
	}
	out, err := DecodeOutcome(v.Payload)
	if err != nil { // one unreadable run must not hide the others in a list
		out.Error = &Error{Code: string(fault.Internal), Message: "How the run ended can't be read from its journal.", Details: map[string]any{}}
	}
	r.Output, r.Error = out.Output, out.Error
	return nil
}

// Outcome is the part of a final event's payload that says how the run ended.
type Outcome struct {
	Output *Output `json:"output"`
	Error  *Error  `json:"error"`
}

// DecodeOutcome decodes the output or the error in the payload of a final event.
func DecodeOutcome(payload []byte) (Outcome, error) {
	var o Outcome
	if err := json.Unmarshal(payload, &o); err != nil {
		return Outcome{}, err
	}
	return o, nil
}
