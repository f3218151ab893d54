package state

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// The origin of a peer's run sees only that run's journal. So the questions and approvals of the
// runs below it are lifted into its run.waiting events, under derived ids, and an outcome for such
// an id goes to the call that it stands for. The calls themselves stay with their runs.

// liftedRoom limits the size of the lifted calls of one event, together with the run's own, and
// liftedOverhead is an upper bound for one of them without its input. Both are in bytes.
const (
	liftedRoom     = MaxPayload - 1<<10
	liftedOverhead = 512
)

// liftedCall is a call of a run below a peer's run. parentCallID is the call of the peer's run that
// leads to it.
type liftedCall struct {
	*CallRecord
	parentCallID string
	// forwarded says that a further organisation executes the call's run.
	forwarded bool
}

// announced reports whether the call belongs in run.waiting. An approval stays there while the
// origin's decision is on the way to the executor, which may refuse it: once a call has left the
// list, the origin reports its own decision as made.
func (c *liftedCall) announced(origin *run.Origin) bool {
	return c.IsOpen() || c.forwarded && c.Needs == run.NeedsApproval && origin.HasPrincipal(c.Resolved.By)
}

// Alias returns the id under which the origin knows the call. It changes if the tool asks again, so
// that a repeated answer can't reach the next question.
func (c *liftedCall) Alias() string {
	return id.Derive(id.ToolCall, c.RunID+"/"+c.ID+"/"+string(c.Needs), int(c.RequestedAt.UnixMilli()))
}

// DescendantCalls returns the calls below a peer's run that its origin may resolve, oldest first. It
// includes those whose outcomes are on their way to a further organisation.
func (st *State) DescendantCalls(r storage.Reader, in *InboundRecord) (found []liftedCall, err error) {
	if !in.LiftsCalls || !st.HasChildren {
		return nil, nil
	}
	own, err := st.OpenCalls(r)
	if err != nil {
		return nil, err
	}
	for _, parent := range own {
		if parent.ChildRunID == "" {
			continue
		}
		tree, err := Keys{st.TenantID, parent.ChildRunID}.UnfinishedTree(r)
		if err != nil {
			return nil, err
		}
		for _, below := range tree {
			calls, err := below.ReadCalls(r)
			if err != nil && !Unreadable(err) {
				return nil, err
			}
			for _, c := range calls {
				if c.Needs == run.NeedsAnswer || c.Needs == run.NeedsApproval && in.MayApprove && c.Elsewhere == "" {
					found = append(found, liftedCall{c, parent.ID, below.Remote.ToPeer()})
				}
			}
		}
	}
	slices.SortStableFunc(found, func(a, b liftedCall) int { return a.RequestedAt.Compare(b.RequestedAt) })
	return found, nil
}

// OpenDescendantCalls returns those of DescendantCalls that are announced, and a digest of them, which is "" if
// there are none, and no run below waits for one of this organisation's people. That wait moves the deadline.
func (st *State) OpenDescendantCalls(r storage.Reader, in *InboundRecord) (open []liftedCall, digest string, err error) {
	open, err = st.DescendantCalls(r, in)
	open = slices.DeleteFunc(open, func(c liftedCall) bool { return !c.announced(&in.Origin) })
	for i := range open {
		digest = run.Hash(digest, open[i].Alias())
	}
	if err != nil || digest != "" || st.PersonWaitMS == 0 || !st.HasChildren {
		return open, digest, err
	}

	waits, err := st.childWaitsForPerson(r)
	if waits {
		digest = "person"
	}
	return open, digest, err
}

// waitingForOrigin completes the payload of a run.waiting event of a peer's run with its deadline,
// and with the open calls below it. Calls that don't fit follow when others have their outcomes.
func (st *State) waitingForOrigin(tx storage.Tx, body []byte) ([]byte, error) {
	var w payload.RunWaiting
	if err := json.Unmarshal(body, &w); err != nil {
		return nil, fault.Invalid("events", "The payload of the run.waiting event is malformed.").Because(err)
	}
	in, err := ReadInbound(tx, st.Keys)
	if err != nil {
		return nil, err
	}
	open, digest, err := st.OpenDescendantCalls(tx, in)
	if err != nil {
		return nil, err
	}

	// The wait for a person begins only when the run is parked, or checked.
	w.Deadline = new(TimeOf(st.HardDeadline()))
	if digest != "" || slices.ContainsFunc(w.Calls, func(c payload.WaitingCall) bool { return needsPerson(run.Needs(c.Needs)) }) {
		w.Deadline = new(TimeOf(st.LatestDeadline()))
	}

	room := liftedRoom - len(body)
	for _, c := range open {
		size := len(c.Input) + liftedOverhead
		if size > room || len(w.Calls) >= MaxWaitingCalls {
			continue
		}
		room -= size
		lifted := payload.WaitingCall{
			CallID: c.Alias(), ToolID: c.ToolID, Needs: string(c.Needs), Until: c.Until, Input: c.Input, ParentCallID: c.parentCallID,
			SeparateApprover: c.SeparateApprover,
		}
		if c.Needs == run.NeedsAnswer {
			lifted.ToolID = agent.Ask
		}
		w.Calls = append(w.Calls, lifted)
	}
	if in.Lifted != digest {
		in.Lifted = digest
		if err := in.Save(tx, st.Keys); err != nil {
			return nil, err
		}
	}
	return payload.Encode(&w)
}

// CallsChanged schedules LiftCalls for the peer's run above st, if there is one. The leader's task
// does that in a command of its own, which sees all runs of the tree as they were saved.
func (st *State) CallsChanged(tx storage.Tx) error {
	if st.ParentID == "" {
		return nil
	}
	root, in, err := st.InboundRoot(tx)
	if err == nil && in != nil && in.LiftsCalls {
		ScheduleCheckNow(tx, root.Keys)
	}
	return err
}

// changesCalls reports whether an event of type t may change which calls st waits for.
func (st *State) changesCalls(t event.Type) bool {
	outcome := t == event.ToolCallDecided || t == event.ToolCallAnswered || t == event.ToolCallCompleted
	return t == event.RunWaiting || st.HasCalls && (outcome || t.Final())
}

// AnsweredAt returns the organisation whose people answer the questions of st, or "" for this one.
func (st *State) AnsweredAt(r storage.Reader) (string, error) {
	root, in, err := st.InboundRoot(r)
	if err != nil || in == nil || !root.Remote.MayWait() {
		return "", err
	}
	return in.Organization, nil
}
