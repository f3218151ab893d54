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
			return errNoRun()
		}
		out, err = read(v, keys{tenantID, runID}, true)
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
			return out.Waiting.addLiftedApprovals(v, keys{tenantID, runID})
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

// read assembles a run from its record, its state and its final event.
func read(r storage.Reader, k keys, withInput bool) (*Run, error) {
	st, err := readState(r, k)
	if err != nil {
		return nil, err
	}
	rec, err := readRecord(r, k)
	if err != nil {
		return nil, err
	}
	req, err := rec.request()
	if err != nil {
		return nil, broken("request", k, err)
	}
	out := &Run{
		TenantID: k.tenantID, AgentID: rec.AgentID, AgentRevision: st.AgentRevision, ID: k.runID, Status: st.Status,
		CreatedAt: timeOf(rec.CreatedMS), StartedAt: timeOrNil(st.StartedMS), CompletedAt: timeOrNil(st.CompletedMS),
		Deadline: st.deadline(time.Now()), CancelRequestedAt: timeOrNil(st.CancelMS), EventsURL: eventsURL(k.runID),
		Options: req.Options, Labels: req.Context.Labels, Summary: st.Summary,
		Usage: Usage{
			InputTokens: st.InputTokens, OutputTokens: st.OutputTokens, TotalTokens: st.TotalTokens, CostUSD: float64(st.CostNUSD) / 1e9,
		},
		Placement:      Placement{StackID: rec.StackID, Organization: rec.Organization},
		ConversationID: req.conversationID(),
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
		if err := out.crossed(r, st); err != nil {
			return nil, err
		}
	}
	if err := out.addFamily(r, st, withInput); err != nil {
		return nil, err
	}
	if withInput {
		out.Input, out.Bounds = &req.Input, req.bounds(rec.Auth.PolicyContext)
	}
	if st.Status.Final() {
		err = out.outcome(r, st)
	} else {
		out.Waiting, err = st.waitsFor(r, &out.Placement)
		if w := out.Waiting; w != nil && w.Deadline != nil && w.Deadline.Before(out.Deadline) { // its executor allows less
			out.Deadline = *w.Deadline
		}
	}
	return out, err
}

// crossed sets where a run was forwarded to, and where it came from.
func (r *Run) crossed(s storage.Reader, st *state) error {
	if st.Remote.out() {
		a, err := readForwarding(s, st.keys)
		if err != nil {
			return err
		}
		if r.Placement = a.placement(); a.Sent != nil && st.Status.Final() {
			r.ReceiptID = a.crossing(st.runID).ReceiptID
		}
		if a.Failover != nil {
			r.ReplacedBy = a.Failover.ReplacedBy
		}
	}
	if st.Remote.in() {
		in, err := readInbound(s, st.keys)
		if err != nil {
			return err
		}
		r.Placement.ForwardedFrom, r.Placement.Superseded = in.Organization, in.Superseded
		if in.Receipt != nil && st.Status.Final() && r.ReceiptID == "" {
			r.ReceiptID = in.crossing(st.runID).ReceiptID
		}
	}
	return nil
}

// outcome reads the output or the error from the final event.
func (r *Run) outcome(s storage.Reader, st *state) error {
	v, err := st.lastEvent(s)
	if err != nil {
		return err
	}
	out, err := outcomeOf(v.Payload)
	if err != nil { // one unreadable run must not hide the others in a list
		out.Error = &Error{Code: string(fault.Internal), Message: "How the run ended can't be read from its journal.", Details: map[string]any{}}
	}
	r.Output, r.Error = out.Output, out.Error
	return nil
}

// outcome is the part of a final event's payload that says how the run ended.
type outcome struct {
	Output *Output `json:"output"`
	Error  *Error  `json:"error"`
}

func outcomeOf(payload []byte) (outcome, error) {
	var o outcome
	if err := json.Unmarshal(payload, &o); err != nil {
		return outcome{}, err
	}
	return o, nil
}
