package run

import (
	"cmp"
	"context"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// WaitsFor is the kind of thing that a run waits for.
type WaitsFor string

const (
	// ForWorker: all nodes that may execute the run are busy, or there is none.
	ForWorker WaitsFor = "worker"
	// ForQuota: the next step would exceed a tenant limit that frees up over time.
	ForQuota WaitsFor = "quota"
	// ForModel: the model's backend failed or is overloaded, and the call will be retried.
	ForModel WaitsFor = "model"
	// ForCall: tool calls get their outcomes from outside. The run has no worker meanwhile.
	ForCall WaitsFor = "call"
	// ForConversation: the run before in the same conversation has not ended.
	ForConversation WaitsFor = "conversation"
	// ForPeer: another organisation is to execute the run, but has not begun or does not answer.
	ForPeer WaitsFor = "peer"
)

// Waiting says what an unfinished run waits for before it can continue. Waiting for a step in progress (a model's answer, a
// tool's result) doesn't count; the journal shows that.
type Waiting struct {
	For WaitsFor `json:"for"`
	// Limit is the name of the quota, such as tool_calls_per_minute.
	Limit string `json:"limit,omitempty"`
	// Region is the only region whose nodes may take the run, if it waits for a worker.
	Region string `json:"region,omitempty"`
	// Peer is the organisation. The run's Placement has the state of the forwarding.
	Peer string `json:"peer,omitempty"`
	// RunID is the unfinished run of the conversation.
	RunID string `json:"run_id,omitempty"`
	// Calls are those that have no outcome yet.
	Calls []WaitingCall `json:"calls,omitempty"`
	// Deadline is when a run that waits for calls ends at the latest, if that is known.
	Deadline *time.Time `json:"deadline,omitempty"`
	// Until is the time of the next attempt, if it is known and in the future.
	Until *time.Time `json:"until,omitempty"`
}

// Wait is a worker's report of what its run waits for.
type Wait struct {
	Lease
	// After is the journal's last sequence number. The report is valid until the journal grows or the lease changes.
	After uint64
	For   WaitsFor // "" withdraws an earlier report
	Limit string
	Until time.Time
}

// StoredWait is a Wait as it is stored. Nobody deletes it when the wait is over; its epoch and sequence number then show that it is
// outdated.
type StoredWait struct {
	Epoch   uint64   `json:"epoch"`
	After   uint64   `json:"after"`
	For     WaitsFor `json:"for"`
	Limit   string   `json:"limit,omitempty"`
	UntilMS int64    `json:"until_ms"`
}

type waitArgs struct {
	Lease Lease      `json:"lease"`
	Wait  StoredWait `json:"noted"`
}

// RecordWait records what a leased run waits for, so that every node can show it. It costs a write, so it is meant for long waits.
// The error is fault.Conflict if the lease now belongs to another worker.
func (s *Service) RecordWait(ctx context.Context, w Wait) error {
	_, _, err := s.commands.wait.Do(ctx, s.store, "", waitArgs{Lease: w.Lease, Wait: StoredWait{
		Epoch: w.Epoch, After: w.After, For: w.For, Limit: w.Limit, UntilMS: w.Until.UnixMilli(),
	}})
	return err
}

func evalWait(tx storage.Tx, a waitArgs) (none struct{}, err error) {
	st, err := ReadLeased(tx, a.Lease)
	if err != nil {
		return none, err
	}
	if st.Sequence != a.Wait.After {
		return none, nil // a cancel was requested: the worker has something to do
	}
	return none, jsonkv.Set(tx, st.WaitingKey(), a.Wait)
}

// readWaitsFor returns what an unfinished run waits for, or nil.
func readWaitsFor(r storage.Reader, st *State, place *Placement) (*Waiting, error) {
	switch p := st.Phase(); {
	case p == AwaitingTurn:
		w := &Waiting{For: ForConversation}
		c, err := ReadConversation(r, st.TenantID, st.ConversationID)
		if c != nil {
			w.RunID = c.LastRunID
		}
		return w, err
	case p == AwaitingSlot:
		g, err := st.Grant(r)
		if g != nil && g.Limit >= 0 {
			return &Waiting{For: ForQuota, Limit: "grant.max_concurrent_runs"}, err
		}
		return &Waiting{For: ForQuota, Limit: "max_concurrent_runs"}, err
	case p == AwaitingModel:
		return &Waiting{For: ForModel, Until: TimeOrNil(st.ModelRetryMS())}, nil
	case p == AwaitingCalls:
		calls, err := st.WaitingCalls(r)
		if len(calls) == 0 && st.Remote.ToPeer() { // their outcomes are on the way
			return &Waiting{For: ForPeer, Peer: place.Organization}, err
		}
		w := &Waiting{For: ForCall, Calls: calls}
		end, known, other := latestEnd(r, st)
		if known {
			w.Deadline = new(TimeOf(end))
		}
		return w, cmp.Or(err, other)
	case st.Remote.ToPeer() && st.StartedMS == 0:
		return &Waiting{For: ForPeer, Peer: place.Organization}, nil
	case st.Place != "" && !st.Remote.ToPeer():
		return &Waiting{For: ForWorker, Region: st.Region}, nil
	}
	var n StoredWait
	if found, err := jsonkv.Get(r, st.WaitingKey(), &n); !found {
		return nil, err
	}
	if n.Epoch != st.Epoch || n.After != st.Sequence || n.For == "" {
		return nil, nil
	}
	w := &Waiting{For: n.For, Limit: n.Limit}
	if n.For == ForPeer {
		w.Peer = place.Organization
	}
	if until := TimeOf(n.UntilMS); time.Now().Before(until) {
		w.Until = &until
	}
	return w, nil
}
