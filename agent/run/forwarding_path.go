package run

import (
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// Stop is one organisation on the path of a run that is passed on.
type Stop struct {
	Organization string `json:"organization"`
	StackID      string `json:"stack_id"`
}

// hopNumber returns which border the run crosses when it leaves this organisation, counted from 1.
func hopNumber(f *Forwarding) int { return len(f.Via) + 1 }

// forwardedEvent returns the payload of the run.forwarded event for the current target. The members
// about the path are for the organisations that the run came from.
func forwardedEvent(f *Forwarding, runID string) *payload.RunForwarded {
	t := f.Target()
	p := &payload.RunForwarded{StackID: t.StackID, Organization: t.Organization, RouteID: f.RouteID, RemoteRunID: runID}
	if len(f.Via) > 0 {
		p.Hop, p.ApprovalsElsewhere = hopNumber(f), !t.Approving
	}
	return p
}

// followForward applies a run.forwarded event that an organisation further on has written. It
// replaces what is known from its hop on, because that organisation may have tried another target
// before. Earlier releases don't number the hop. f is saved.
func followForward(tx storage.Tx, st *State, f *Forwarding, body []byte) error {
	var p payload.RunForwarded
	if json.Unmarshal(body, &p) != nil {
		return nil //nolint:nilerr // the path is informative, and the run goes on without it
	}
	index := len(f.Beyond)
	if p.Hop != 0 {
		index = min(p.Hop, MaxHops+1) - hopNumber(f) - 1
	}
	f.Beyond = f.Beyond[:max(min(index, len(f.Beyond)), 0)]
	named := id.Valid(p.Organization) && id.Valid(p.StackID) && p.Organization != WithheldName
	if named && index == len(f.Beyond) && hopNumber(f)+index < MaxHops {
		f.Beyond = append(f.Beyond, Stop{Organization: p.Organization, StackID: p.StackID})
	}
	if f.UnapprovedHop >= p.Hop {
		f.UnapprovedHop = 0
	}
	if p.ApprovalsElsewhere && f.UnapprovedHop == 0 {
		f.UnapprovedHop = p.Hop
	}
	return st.SaveForwarding(tx, f)
}

// path returns the organisations that a run passes through, or nil if its target executes it.
func (f *Forwarding) path() []Stop {
	if len(f.Beyond) == 0 {
		return nil
	}
	t := f.Target()
	return append([]Stop{{Organization: t.Organization, StackID: t.StackID}}, f.Beyond...)
}

// executorName returns the last organisation that is known on the run's path.
func executorName(f *Forwarding) string {
	if n := len(f.Beyond); n > 0 {
		return f.Beyond[n-1].Organization
	}
	return f.Target().Organization
}

// MayApprove reports whether every grant on the run's path has calls:approve.
func (f *Forwarding) MayApprove() bool { return f.Target().Approving && f.UnapprovedHop == 0 }

// recordReturn tells the origin of a run that was offered to a further organisation that this one
// executes it after all.
func recordReturn(tx storage.Tx, st *State, f *Forwarding, eventID string) error {
	if !st.Remote.FromPeer() || f.LastOffered == "" {
		return nil
	}
	rec, err := ReadRecord(tx, st.Keys)
	if err != nil {
		return err
	}
	body, err := payload.Encode(&payload.RunForwarded{
		StackID: rec.StackID, Organization: rec.Organization, RouteID: f.RouteID, RemoteRunID: st.RunID, Hop: hopNumber(f) - 1,
	})
	if err != nil {
		return fmt.Errorf("run: encode forward: %w", err)
	}
	return st.Append(tx, &event.Draft{ID: eventID, Type: event.RunForwarded, Payload: body})
}

// latestEnd returns when a run that waits for calls ends at the latest, in Unix milliseconds. known
// is false if an executor's agent decides that, and the executor hasn't said what it has decided.
func latestEnd(r storage.Reader, st *State) (ms int64, known bool, err error) {
	ms = st.HardDeadline()
	if !st.Remote.ToPeer() {
		return ms, true, nil
	}
	f, err := ReadForwarding(r, st.Keys)
	switch {
	case err != nil:
		return 0, false, err
	case f.ExecutorDeadlineMS > 0:
		return min(ms, f.ExecutorDeadlineMS), true, nil
	}
	return ms, f.Given&(GivenWait|GivenTimeout) != 0, nil
}
