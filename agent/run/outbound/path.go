package outbound

import (
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// hopNumber returns which border the run crosses when it leaves this organisation, counted from 1.
// For a target within the cluster, it is the last border that the run has crossed.
func hopNumber(f *run.Forwarding) (n int) {
	for _, hop := range f.Via {
		if !hop.WithinCluster() {
			n++
		}
	}
	if f.Target().WithinCluster() {
		return n
	}
	return n + 1
}

// forwardedEvent returns the payload of the run.forwarded event for the current target. The members
// about the path are for the organisations that the run came from, which don't get the route's id: that
// may name a seller that was passed over.
func forwardedEvent(f *run.Forwarding, st *state.State) *payload.RunForwarded {
	t := f.Target()
	p := &payload.RunForwarded{StackID: t.StackID, Organization: t.Organization, RemoteRunID: st.RunID}
	if !st.Remote.FromPeer() {
		p.RouteID = f.RouteID
	}
	p.RedactedBy = new(f.RedactedBy())
	p.Moved = t.Moved
	if len(f.Via) > 0 {
		p.Hop, p.ApprovalsElsewhere = hopNumber(f), !t.Approving
	}
	return p
}

// followForward applies a run.forwarded event that an organisation further on has written. It
// replaces what is known from its hop on, because that organisation may have tried another target
// before. An old record doesn't number the hop. f is saved.
func followForward(tx storage.Tx, st *state.State, f *run.Forwarding, body []byte) error {
	var p payload.RunForwarded
	if json.Unmarshal(body, &p) != nil {
		return nil //nolint:nilerr // the path is informative, and the run goes on without it
	}
	index := len(f.Beyond)
	if p.Hop != 0 {
		index = min(p.Hop, run.MaxHops+1) - hopNumber(f) - 1
	}
	f.Beyond = f.Beyond[:max(min(index, len(f.Beyond)), 0)]
	named := id.Valid(p.Organization) && id.Valid(p.StackID) && p.Organization != query.WithheldName
	if named && index == len(f.Beyond) && hopNumber(f)+index < run.MaxHops {
		f.Beyond = append(f.Beyond, run.Stop{Organization: p.Organization, StackID: p.StackID})
	}
	if f.UnapprovedHop >= p.Hop {
		f.UnapprovedHop = 0
	}
	if p.ApprovalsElsewhere && f.UnapprovedHop == 0 {
		f.UnapprovedHop = p.Hop
	}
	return st.SaveForwarding(tx, f)
}

// executorName returns the last organisation that is known on the run's path.
func executorName(f *run.Forwarding) string {
	if n := len(f.Beyond); n > 0 {
		return f.Beyond[n-1].Organization
	}
	return f.Target().Organization
}

// recordReturn tells the origin of a run that was offered to a further organisation that this one
// executes it after all.
func recordReturn(tx storage.Tx, st *state.State, f *run.Forwarding, eventID string) error {
	if !st.Remote.FromPeer() || f.LastOffered == "" {
		return nil
	}
	rec, err := state.ReadRecord(tx, st.Keys)
	if err != nil {
		return err
	}
	body, err := payload.Encode(&payload.RunForwarded{
		StackID: rec.StackID, Organization: rec.Organization, RemoteRunID: st.RunID, Hop: hopNumber(f) - 1,
	})
	if err != nil {
		return fmt.Errorf("run: failed to encode run.forwarded event: %w", err)
	}
	return st.Append(tx, &event.Draft{ID: eventID, Type: event.RunForwarded, Payload: body})
}
