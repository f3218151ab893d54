package run

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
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
	*storedCall
	parentCallID string
	// forwarded says that a further organisation executes the call's run.
	forwarded bool
}

// announced reports whether the call belongs in run.waiting. An approval stays there while the
// origin's decision is on the way to the executor, which may refuse it: once a call has left the
// list, the origin reports its own decision as made.
func (c *liftedCall) announced(origin *Origin) bool {
	return c.open() || c.forwarded && c.Needs == NeedsApproval && origin.hasPrincipal(c.Resolved.By)
}

// alias returns the id under which the origin knows the call. It changes if the tool asks again, so
// that a repeated answer can't reach the next question.
func (c *liftedCall) alias() string {
	return id.Derive(id.ToolCall, c.RunID+"/"+c.ID+"/"+string(c.Needs), int(c.RequestedAt.UnixMilli()))
}

// callsBelow returns the calls below a peer's run that its origin may resolve, oldest first. It
// includes those whose outcomes are on their way to a further organisation.
func (st *state) callsBelow(r storage.Reader, in *inboundRecord) (found []liftedCall, err error) {
	if !in.LiftsCalls || !st.HasChildren {
		return nil, nil
	}
	own, err := st.openCalls(r)
	if err != nil {
		return nil, err
	}
	for _, parent := range own {
		if parent.ChildRunID == "" {
			continue
		}
		tree, err := keys{st.tenantID, parent.ChildRunID}.unfinishedBelow(r)
		if err != nil {
			return nil, err
		}
		for _, below := range tree {
			calls, err := below.readCalls(r)
			if err != nil && !unreadable(err) {
				return nil, err
			}
			for _, c := range calls {
				if c.Needs == NeedsAnswer || c.Needs == NeedsApproval && in.MayApprove && c.Elsewhere == "" {
					found = append(found, liftedCall{c, parent.ID, below.Remote.out()})
				}
			}
		}
	}
	slices.SortStableFunc(found, func(a, b liftedCall) int { return a.RequestedAt.Compare(b.RequestedAt) })
	return found, nil
}

// openBelow returns those of callsBelow that are announced, and a digest of them, which is "" if
// there are none.
func (st *state) openBelow(r storage.Reader, in *inboundRecord) (open []liftedCall, digest string, err error) {
	open, err = st.callsBelow(r, in)
	open = slices.DeleteFunc(open, func(c liftedCall) bool { return !c.announced(&in.Origin) })
	for i := range open {
		digest = hashOf(digest, open[i].alias())
	}
	return open, digest, err
}

// waitingForOrigin completes the payload of a run.waiting event of a peer's run with its deadline,
// and with the open calls below it. Calls that don't fit follow when others have their outcomes.
func (st *state) waitingForOrigin(tx storage.Tx, body []byte) ([]byte, error) {
	var w payload.RunWaiting
	if err := json.Unmarshal(body, &w); err != nil {
		return nil, fault.Invalid("events", "The payload of run.waiting can't be read.").Because(err)
	}
	w.Deadline = new(timeOf(st.hardDeadline()))
	in, err := readInbound(tx, st.keys)
	if err != nil {
		return nil, err
	}
	open, digest, err := st.openBelow(tx, in)
	if err != nil {
		return nil, err
	}
	room := liftedRoom - len(body)
	for _, c := range open {
		size := len(c.Input) + liftedOverhead
		if size > room || len(w.Calls) >= maxWaitingCalls {
			continue
		}
		room -= size
		lifted := payload.WaitingCall{
			CallID: c.alias(), ToolID: c.ToolID, Needs: string(c.Needs), Until: c.Until, Input: c.Input, ParentCallID: c.parentCallID,
			SeparateApprover: c.SeparateApprover,
		}
		if c.Needs == NeedsAnswer {
			lifted.ToolID = agent.Ask
		}
		w.Calls = append(w.Calls, lifted)
	}
	if in.Lifted != digest {
		in.Lifted = digest
		if err := in.save(tx, st.keys); err != nil {
			return nil, err
		}
	}
	return payload.Encode(&w)
}

// addLiftedApprovals adds the approvals that are open below a peer's run to those that it waits for.
// That is how the origin learns that a decision was refused further on.
func (w *Waiting) addLiftedApprovals(r storage.Reader, k keys) error {
	st, err := readState(r, k)
	if err != nil || !st.Remote.waits() || st.Remote.out() || !st.HasChildren {
		return err
	}
	in, err := readInbound(r, k)
	if err != nil {
		return err
	}
	calls, err := st.callsBelow(r, in)
	for _, c := range calls {
		if c.open() && c.Needs == NeedsApproval {
			w.Calls = append(w.Calls, WaitingCall{ID: c.alias(), ToolID: c.ToolID, Needs: c.Needs, Until: c.Until})
		}
	}
	return err
}

// callsChanged schedules liftCalls for the peer's run above st, if there is one. The leader's task
// does that in a command of its own, which sees all runs of the tree as they were saved.
func (st *state) callsChanged(tx storage.Tx) error {
	if st.ParentID == "" {
		return nil
	}
	root, in, err := st.inboundRoot(tx)
	if err == nil && in != nil && in.LiftsCalls {
		checkSoon(tx, root.keys)
	}
	return err
}

// changesCalls reports whether an event of type t may change which calls st waits for.
func (st *state) changesCalls(t event.Type) bool {
	outcome := t == event.ToolCallDecided || t == event.ToolCallAnswered || t == event.ToolCallCompleted
	return t == event.RunWaiting || st.HasCalls && (outcome || t.Final())
}

// liftCalls appends another run.waiting to a parked run of a peer if the open calls below it have
// changed. A run that isn't parked reports them when it parks.
func (st *state) liftCalls(tx storage.Tx, eventID string) error {
	if !st.Remote.waits() || st.Remote.out() || !st.HasChildren || st.phase() != awaitingCalls {
		return nil
	}
	in, err := readInbound(tx, st.keys)
	if err != nil {
		return err
	}
	if _, digest, err := st.openBelow(tx, in); err != nil || digest == in.Lifted {
		return err
	}
	own, err := st.openCalls(tx)
	if err != nil || len(own) == 0 {
		return err
	}
	var w payload.RunWaiting
	for _, c := range own { // the origin has their inputs from the event that parked the run
		w.Calls = append(w.Calls, payload.WaitingCall{
			CallID: c.ID, ToolID: c.ToolID, Needs: string(c.Needs), Until: c.Until, ChildRunID: c.ChildRunID,
			SeparateApprover: c.SeparateApprover,
		})
	}
	body, err := payload.Encode(&w)
	if err != nil {
		return fmt.Errorf("run: encode wait: %w", err)
	}
	return st.append(tx, &event.Draft{ID: id.Derive(id.Event, eventID, -1), Type: event.RunWaiting, Payload: body})
}

// Lifted identifies the call below a peer's run that a lifted call stands for.
type Lifted struct {
	RunID, CallID string

	shown Call // the fields that replace those of the call below
}

// FindLifted returns the call that callID stands for, or nil if callID is a call of the run itself
// or the run has ended. The error is fault.NotFound if there is no such call.
func (s *InboundService) FindLifted(ctx context.Context, tenantID, runID, callID string) (found *Lifted, err error) {
	if !id.Valid(runID) || !id.Valid(callID) {
		return nil, errNoCall()
	}
	err = storage.Find(ctx, s.store, storage.Read{}, func(r storage.Snapshot) error {
		st, err := readState(r, keys{tenantID, runID})
		if err != nil || st.Status.Final() {
			return err
		}
		if _, err := st.readCall(r, callID); !fault.Is(err, fault.NotFound) {
			return err
		}
		in, err := readInbound(r, st.keys)
		if err != nil {
			return err
		}
		calls, err := st.callsBelow(r, in)
		for _, c := range calls {
			if c.alias() == callID {
				found = &Lifted{RunID: c.RunID, CallID: c.ID, shown: Call{ID: callID, RunID: runID, AgentID: st.AgentID}}
				return nil
			}
		}
		return cmp.Or(err, errNoCall())
	})
	return found, err
}

// Show returns the call below as the origin knows it, without the names of the runs and agents here.
func (l *Lifted) Show(c *Call) Call {
	shown := l.shown
	shown.ToolID, shown.Needs, shown.Input, shown.RequestedAt, shown.Resolved = c.ToolID, c.Needs, c.Input, c.RequestedAt, c.Resolved
	if c.Needs == NeedsAnswer {
		shown.ToolID = agent.Ask
	}
	return shown
}

// answeredAt returns the organisation whose people answer the questions of st, or "" for this one.
func (st *state) answeredAt(r storage.Reader) (string, error) {
	root, in, err := st.inboundRoot(r)
	if err != nil || in == nil || !root.Remote.waits() {
		return "", err
	}
	return in.Organization, nil
}

// dropLifted forgets the lifted calls below a call at the executor that has ended, and returns the others.
func (st *state) dropLifted(tx storage.Tx, calls []*storedCall, endedCallID string) (rest []*storedCall, err error) {
	for _, c := range calls {
		if c.ParentCallID == "" || c.ParentCallID != endedCallID {
			rest = append(rest, c)
		} else if err := st.dropRemoteCall(tx, c); err != nil {
			return nil, err
		}
	}
	return rest, nil
}

// dropRemoteCall forgets a call that the executor no longer waits for. One that was given its
// outcome here is archived, so that the outcome can be repeated.
func (st *state) dropRemoteCall(tx storage.Tx, c *storedCall) error {
	if c.Resolved != nil {
		c.Journaled = true
		return st.archiveCall(tx, c)
	}
	tx.Delete(st.call(c.ID))
	tx.Delete(c.listKey(st.tenantID))
	return nil
}
