package service

import (
	"cmp"
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// OpenCall is a tool call that a worker leaves to others. Once it is registered, its outcome may come at any time: it is journaled, whether or
// not the run has a worker. The worker learns of it at its next append, which is refused because the journal has gone on.
type OpenCall struct {
	ID     string          `json:"tool_call_id"`
	ToolID string          `json:"tool_id"`
	Needs  run.Needs       `json:"needs"`
	Input  json.RawMessage `json:"input"`
	StepID string          `json:"step_id,omitempty"`
	SpanID string          `json:"span_id,omitempty"`
	Digest string          `json:"digest,omitempty"`
	// SeparateApprover says that the requester may not approve the call.
	SeparateApprover bool `json:"separate_approver,omitempty"`
	// Until is when the call ends by itself; zero if only the run's deadline bounds it.
	Until time.Time `json:"until,omitzero"`
	// EffectID is what a tool recognises a repetition by, if it isn't the call's own id.
	EffectID string `json:"effect_id,omitempty"`
	run.Served
	// Child is the run to create, if the call needs one.
	Child *Child `json:"child,omitempty"`
	// Question is set for a call that has begun and goes on with the answer, instead of ending with it. It is what the tool wants back then.
	Question json.RawMessage `json:"question,omitempty"`
	// Task is set for a call that an outside agent's task does. It is what the tool needs to poll it.
	Task json.RawMessage `json:"task,omitempty"`
}

// registerCall stores calls whose outcomes come from outside.
func registerCall(tx storage.Tx, st *state.State, calls []OpenCall) error {
	now := tx.Now()
	for i := range calls {
		c := &calls[i]
		former, err := st.ReadCall(tx, c.ID)
		switch {
		case err == nil && former.IsOpen(): // a retry, because the first answer was lost
			continue
		case err != nil && !fault.Is(err, fault.NotFound):
			return err
		}
		stored := state.CallRecord{StepID: c.StepID, SpanID: c.SpanID, Digest: c.Digest, EffectID: c.EffectID, Served: c.Served, Question: c.Question, Call: run.Call{
			ID: c.ID, ToolID: c.ToolID, Needs: c.Needs, RunID: st.RunID, AgentID: st.AgentID, Input: c.Input, RequestedAt: now,
			SeparateApprover: c.SeparateApprover,
		}}
		if former != nil && former.Resolved.Decision == run.Approve && c.Needs != run.NeedsApproval {
			stored.Approved = former.Resolved
		}
		if former != nil && (c.Question != nil || c.Task != nil) { // not its first
			stored.Approved = cmp.Or(stored.Approved, former.Approved)
		}
		if c.Child != nil {
			stored.ChildRunID, stored.EndID = c.Child.RunID, c.Child.EventID
		}
		if c.Needs == run.NeedsAnswer { // those who have created the run answer
			if stored.Elsewhere, err = st.AnsweredAt(tx); err != nil {
				return err
			}
		}
		if !c.Until.IsZero() {
			until := c.Until.UTC()
			stored.Until = &until
		}
		if c.Task != nil {
			former.PollAt(tx, st.TenantID, 0)
			stored.Task = &state.Task{State: c.Task}
			SchedulePoll(tx, st, &stored)
		} else if stored.Until != nil {
			st.SetCheckTime(tx, min(st.WatchMS, stored.DueMS()))
		}
		if err := st.SaveCall(tx, &stored); err != nil {
			return err
		}
		st.HasCalls = true
	}
	return nil
}

// Wait is a worker's report of what its run waits for.
type Wait struct {
	run.Lease
	// After is the journal's last sequence number. The report is valid until the journal grows or the lease changes.
	After uint64
	For   run.WaitsFor // "" withdraws an earlier report
	Limit string
	Until time.Time
}

type waitArgs struct {
	Lease run.Lease        `json:"lease"`
	Wait  query.StoredWait `json:"noted"`
}

// RecordWait records what a leased run waits for, so that every node can show it. It costs a write, so it is meant for long waits.
// The error is fault.Conflict if the lease now belongs to another worker.
func (s *Service) RecordWait(ctx context.Context, w Wait) error {
	_, _, err := s.commands.wait.Do(ctx, s.store, "", waitArgs{Lease: w.Lease, Wait: query.StoredWait{
		Epoch: w.Epoch, After: w.After, For: w.For, Limit: w.Limit, UntilMS: w.Until.UnixMilli(),
	}})
	return err
}

func evalWait(tx storage.Tx, a waitArgs) (none struct{}, err error) {
	st, err := history.ReadLeased(tx, a.Lease)
	if err != nil {
		return none, err
	}
	if st.Sequence != a.Wait.After {
		return none, nil // a cancel was requested: the worker has something to do
	}
	return none, jsonkv.Set(tx, st.WaitingKey(), a.Wait)
}

// Follow returns a channel that is closed once this node's copy of a run's journal has events after the given sequence number. The caller
// has to call stop.
func (s *Service) Follow(ctx context.Context, l run.Lease, after uint64) (more <-chan struct{}, stop func()) {
	w := &journalWatch{last: event.Key(l.TenantID, l.RunID, after), more: make(chan struct{})}
	stop = s.store.Watch(event.JournalPrefix(l.TenantID, l.RunID), w)
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := state.ReadState(r, state.KeysOf(l.TenantID, l.RunID))
		if err == nil && st.Sequence > after {
			w.close()
		}
		return err
	})
	if err != nil { // the caller finds out when it reads the journal
		w.close()
	}
	return w.more, stop
}

type journalWatch struct {
	last string // key of the last known event
	more chan struct{}
	once sync.Once
}

func (w *journalWatch) close() { w.once.Do(func() { close(w.more) }) }

// Applied implements storage.Watcher.
func (w *journalWatch) Applied(_ uint64, changes []storage.Change) {
	for i := range changes {
		if changes[i].Key > w.last {
			w.close()
		}
	}
}

// Jumped implements storage.Watcher.
func (w *journalWatch) Jumped(uint64) { w.close() }

const (
	// wakeBatch is how many runs go on when a model has answered again. Each of them wakes as many if it gets an answer, too: so all are soon at
	// work if the model can take them, and few calls are made in vain if it can't.
	wakeBatch = 3
	// wakeAhead is how far ahead runs are looked for that wait for their model; none pauses for longer. wakeScanLimit limits how many entries of the
	// deadline index are looked at.
	wakeAhead     = 2 * time.Minute
	wakeScanLimit = 10_000
)

// wakeForModel lets a few runs go on that wait for their models, those first that have waited longest.
func wakeForModel(tx storage.Tx) error {
	now, looked := tx.Now(), 0
	var found []state.Keys
	span := storage.Range{From: state.DeadlineKey(now.UnixMilli(), "", ""), To: state.DeadlineKey(now.Add(wakeAhead).UnixMilli(), "", "")}
	err := tx.Scan(span, func(key string, why []byte) bool {
		if e, ok := state.Deadlines.Parse(key); ok && string(why) == string(run.ForModel) {
			found = append(found, state.KeysOf(e.TenantID, e.ID))
		}
		looked++
		return len(found) < wakeBatch && looked < wakeScanLimit
	})
	for _, k := range found {
		if err != nil {
			return err
		}
		err = storage.Attempt(tx, func() error {
			return state.Update(tx, k, func(st *state.State) error {
				if st.Status.Final() || st.Phase() != state.AwaitingModel {
					return nil
				}
				return st.Wake(tx)
			})
		})
		if state.Unreadable(err) {
			err = nil
		}
	}
	return err
}
