package query

import (
	"context"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// RecentFailures reads at most so many runs, and so many of the last events of each.
const recentRuns, recentEvents = 20, 64

// Result is the end of a call or a run. Error is nil unless its host has failed.
type Result struct {
	At    time.Time
	Error *payload.Error
}

// FailedSince reports whether r is a failure after t.
func (r Result) FailedSince(t time.Time) bool { return r.Error != nil && r.At.After(t) }

func (r Result) orLater(at time.Time, e *payload.Error) Result {
	if at.Before(r.At) {
		return r
	}
	return Result{at, e}
}

// Failures are the latest results in an agent's recent runs, on all nodes.
type Failures struct {
	Model Result
	Tools map[string]Result
	// Outside is that of a run that depended on a tool worker or a supplier.
	Outside Result
}

// RecentFailures returns what an agent's recent runs say about its ability to serve a peering. A tool's
// failure that an input may have caused counts only in the runs of that peering.
func (s *Service) RecentFailures(ctx context.Context, tenantID, agentID, peeringID string) (*Failures, error) {
	f := &Failures{Tools: make(map[string]Result)}
	return f, s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		entries, err := listOf(state.AgentPrefix(tenantID, agentID)).older(r, "", recentRuns)
		for i := 0; i < len(entries) && err == nil; i++ {
			_, runID, _ := strings.Cut(entries[i], "/")
			st, unread := state.ReadState(r, state.KeysOf(tenantID, runID))
			if unread != nil || st.Candidate || st.ReplayOf != "" {
				continue
			}
			_, in, _ := st.InboundRoot(r)
			first := max(st.Sequence, recentEvents) - recentEvents + 1
			err = event.Read(r, tenantID, runID, first, st.Sequence, func(_ uint64, raw []byte) bool {
				if v, err := event.Scan(raw); err == nil {
					f.add(&v, in != nil && in.PeeringID == peeringID, st.Remote.ToPeer())
				}
				return true
			})
		}
		return err
	})
}

func (f *Failures) add(v *event.View, own, passedOn bool) {
	at, _ := time.Parse(time.RFC3339, string(v.Time))
	p := history.DecodePayload[struct {
		ToolID      string         `json:"tool_id"`
		Error       *payload.Error `json:"error"`
		Unreachable bool           `json:"unreachable"`
	}](v)
	switch t, e := event.Type(v.Type), p.Error; {
	case t == event.RunCompleted, t == event.RunFailed && own && (p.Unreachable || passedOn && e != nil && e.Code == fault.Unavailable):
		f.Outside = f.Outside.orLater(at, e)
	case passedOn:
	case t == event.ModelCompleted && (e == nil || e.Cause() == "" && e.Code != fault.Conflict && !e.RunTimedOut() && !event.CallersLimit(e.Details)):
		f.Model = f.Model.orLater(at, e)
	case t == event.ToolCallCompleted && (e == nil || e.OfTool() && (own || e.Undelivered())):
		f.Tools[p.ToolID] = f.Tools[p.ToolID].orLater(at, e)
	}
}
