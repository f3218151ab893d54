package state

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
)

// inDoubt is what whoever created a run is told if it has ended with a tool call of unknown outcome.
const inDoubt = " A tool call was in progress and may have taken effect: check its outcome before you retry the run."

// doubtWindow is how many events are read at a time, from the end of a journal back to the model's
// last answer.
const doubtWindow = 16

// hasCallInDoubt reports whether the run, or an unfinished run below it, has a tool call that may
// have taken effect without its model knowing. Whoever repeats the run would repeat that call.
func (st *State) hasCallInDoubt(r storage.Reader) (bool, error) {
	doubt, err := st.hasOwnCallInDoubt(r)
	if doubt || err != nil {
		return doubt, err
	}

	children, err := st.openChildren(r)
	if err != nil {
		return false, err
	}

	for _, child := range children {
		tree, err := child.UnfinishedTree(r)
		if err != nil {
			return false, err
		}

		for _, below := range tree {
			if doubt, err := below.isInDoubtForParent(r); doubt || err != nil {
				return doubt, err
			}
		}
	}
	return false, nil
}

// isInDoubtForParent is hasOwnCallInDoubt for a run that goes on. If a peer is working on it, the
// journal here may lack its latest calls.
func (st *State) isInDoubtForParent(r storage.Reader) (bool, error) {
	if st.Remote.ToPeer() && st.Phase() != AwaitingCalls {
		f, err := ReadForwarding(r, st.Keys)
		if err != nil {
			return false, err
		}
		return f.Phase != run.Held, nil
	}
	return st.hasOwnCallInDoubt(r)
}

// hasOwnCallInDoubt judges the calls that the run has made since its model's last answer.
func (st *State) hasOwnCallInDoubt(r storage.Reader) (bool, error) {
	waiting, err := st.OpenCalls(r)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(waiting, (*CallRecord).isInDoubt) {
		return true, nil
	}
	if !st.MayHaveToolCalls() {
		return false, nil
	}

	turn, err := st.readLastTurn(r)
	if turn.hasUnknownOutcome || err != nil {
		return turn.hasUnknownOutcome, err
	}

	for _, callID := range turn.requested {
		waits := slices.ContainsFunc(waiting, func(c *CallRecord) bool { return c.ID == callID })
		unsent := slices.ContainsFunc(st.Moves.Unsent, func(c run.UnsentCall) bool { return c.ID == callID })

		if !turn.ended[callID] && !waits && !unsent { // so a worker was making it
			return true, nil
		}
	}
	return false, nil
}

// isInDoubt reports whether a tool worker, an outside agent or a peer may have an open call that must
// not be made again.
func (c *CallRecord) isInDoubt() bool {
	atWorker := c.WorkerID != "" && !c.Repeatable
	atOutsideAgent := c.Task != nil && !c.Task.canceled()
	mayAct := c.Needs == run.NeedsResult || c.Needs == run.NeedsRun
	atPeer := c.Elsewhere != "" && mayAct

	return atWorker || atOutsideAgent || atPeer
}

// lastTurn describes the tool calls since a model's last answer.
type lastTurn struct {
	requested         []string
	ended             map[string]bool
	hasUnknownOutcome bool
}

// turnEvent holds what lastTurn needs of the payloads of model.completed and of a tool call's events.
type turnEvent struct {
	Type    event.Type     `json:"-"`
	CallID  string         `json:"tool_call_id"`
	Status  string         `json:"status"`
	Summary payload.Text   `json:"summary"`
	Error   *payload.Error `json:"error"`
}

// readLastTurn reads the journal backwards, so that its cost doesn't grow with the run.
func (st *State) readLastTurn(r storage.Reader) (lastTurn, error) {
	turn := lastTurn{ended: make(map[string]bool)}

	for to := st.Sequence; to > 0; to -= min(to, doubtWindow) {
		events, err := st.readTurnEvents(r, to-min(to, doubtWindow)+1, to)
		if err != nil {
			return turn, err
		}

		for _, e := range slices.Backward(events) {
			switch {
			case e.Type == event.ToolCallRequested:
				turn.requested = append(turn.requested, e.CallID)
			case e.Type == event.ToolCallCompleted:
				turn.ended[e.CallID] = true
				turn.hasUnknownOutcome = turn.hasUnknownOutcome || e.Error.Uncertain()
			case e.Status == "ok" && e.Summary == "":
				return turn, nil
			}
		}
	}
	return turn, nil
}

func (st *State) readTurnEvents(r storage.Reader, from, to uint64) (events []turnEvent, err error) {
	err = st.ReadEvents(r, from, to, func(v *event.View) error {
		switch t := event.Type(v.Type); t {
		case event.ToolCallRequested, event.ToolCallCompleted, event.ModelCompleted:
			e := turnEvent{Type: t}
			_ = json.Unmarshal(v.Payload, &e) // a partner's fields of other types stay zero
			events = append(events, e)
		}
		return nil
	})
	return events, err
}
