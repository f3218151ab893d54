package service

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Append is one atomic addition to a journal. A final event also ends the run's quota slot and its lease.
type Append struct {
	run.Lease
	// After is the sequence number that the writer believes to be the last. If the journal has moved on (because a cancel was
	// requested), the append is refused with fault.Conflict and details.last_sequence. Retrying with the same event ids returns
	// the same answer.
	After  uint64        `json:"after"`
	Events []event.Draft `json:"events"`
	// Reserve and Settle are applied if and only if the events are appended.
	Reserve *quota.Reservation `json:"reserve,omitempty"`
	Settle  []quota.Settlement `json:"settle,omitempty"`
	// Turns are stored if and only if the events are appended.
	Turns []run.Turn `json:"turns,omitempty"`
	// KeepTurns keeps the turns beyond the end of the run, for the run that gets the results of the client's tools.
	KeepTurns bool `json:"keep_turns,omitempty"`
	// ToolCall counts one tool call against the tenant's rate.
	ToolCall bool `json:"tool_call,omitempty"`
	// MemoryOfRun is the namespace with the run's own memory, which ends with the run; "" if it uses none.
	MemoryOfRun string `json:"memory_of_run,omitempty"`
	// Open has calls whose outcomes come from outside. They are registered if and only if the events are appended, of which there may be
	// none then.
	Open []OpenCall `json:"open,omitempty"`
	// Park ends the lease of a run that only waits for such outcomes. It is leased again when it has something to do. With PauseMS, it waits
	// for its model instead, and goes on after that many milliseconds.
	Park    bool  `json:"park,omitempty"`
	PauseMS int64 `json:"pause_ms,omitempty"`
	// ModelBack says that a model has answered that was away: a few of the runs that wait for theirs go on now.
	ModelBack bool `json:"model_back,omitempty"`
	// Tasks is applied if and only if the events are appended.
	Tasks TaskUpdates `json:"tasks,omitzero"`
}

// Append appends events to the journal of a leased run and returns the journal's last sequence number. fault.Conflict with
// details.last_sequence means that the journal has moved on; without it, that the writer no longer holds the lease or the run has
// ended. If a quota refuses the append (RateLimited, QuotaExceeded), nothing has been appended.
func (s *Service) Append(ctx context.Context, a Append) (last uint64, err error) {
	if err := a.validate(); err != nil {
		return 0, err
	}
	last, _, err = s.commands.append.Do(ctx, s.store, "", a)
	return last, err
}

// Settle books what an attempt spent, if anything, after losing its lease l, when it can no longer append to the journal. commandID
// identifies the report, so that it counts once however often it is repeated.
func (s *Service) Settle(ctx context.Context, commandID string, l run.Lease, settle ...quota.Settlement) error {
	_, _, err := s.commands.settle.Do(ctx, s.store, commandID, settleArgs{TenantID: l.TenantID, Settle: settle, Lease: &l})
	return err
}

// Release ends the leases of unfinished runs, so that these continue on another node, or here again. A worker that stops before
// its run's final event must call it, unless it stopped because it lost the lease.
func (s *Service) Release(ctx context.Context, leases ...run.Lease) error {
	out, err := leader.Split(len(leases), state.BatchSize, func(from, to int) error {
		_, _, err := s.commands.release.Do(ctx, s.store, "", releaseArgs{Leases: leases[from:to], EventIDs: NewEventIDs(to - from)})
		return err
	})
	return cmp.Or(err, out.Err())
}

// HandOver is Release for a relay that should continue at a certain session.
func (s *Service) HandOver(ctx context.Context, l run.Lease, sessionID string) error {
	args := releaseArgs{Leases: []run.Lease{l}, EventIDs: NewEventIDs(1), RelayTo: sessionID}
	_, _, err := s.commands.release.Do(ctx, s.store, "", args)
	return err
}

// maxEvents limits the number of events in one append.
const maxEvents = event.MaxPacked

// validate checks an append before it is sent to the writer, and compacts payloads to one line.
func (a *Append) validate() error {
	if len(a.Events) == 0 && len(a.Open) == 0 || len(a.Events) > maxEvents {
		return fault.Invalid("events", "A journal write must contain 1 to %d events.", maxEvents)
	}
	for i := range a.Events {
		d := &a.Events[i]
		switch {
		case !id.Valid(d.ID) || d.StepID != "" && !id.Valid(d.StepID) || d.SpanID != "" && !id.Valid(d.SpanID):
			return fault.Invalid("events", "Event %d has an invalid id.", i)
		case d.Type == event.RunCreated || d.Type == event.CancelRequested || d.Type == event.ModelDelta || !d.Type.Known():
			return fault.Invalid("events", "A worker must not write %s events.", d.Type)
		case d.Type.Final() && i < len(a.Events)-1:
			return fault.Invalid("events", "An event that ends the run must be the last event in its batch.")
		}
		if len(d.Payload) > state.MaxPayload {
			return fault.New(fault.PayloadTooLarge, "An event's payload must be at most %d bytes.",
				state.MaxPayload).With("field", "events")
		}
		if len(d.Payload) == 0 || d.Payload[0] != '{' || !rawjson.Valid(d.Payload) {
			return fault.Invalid("events", "The payload of event %d must be a JSON object.", i)
		}
		if !oneLine(d.Payload) {
			var b bytes.Buffer
			if err := json.Compact(&b, d.Payload); err != nil {
				return fault.Invalid("events", "The payload of event %d must be a JSON object.", i).Because(err)
			}
			d.Payload = b.Bytes()
		}
	}
	for i := range a.Open {
		if !id.Valid(a.Open[i].ID) {
			return fault.Invalid("open", "Tool call %d has an invalid id.", i)
		}
		if len(a.Open[i].Input) > state.MaxPayload {
			return fault.Invalid("open", "The input of tool call %d must be at most %d bytes.", i, state.MaxPayload)
		}
	}
	for i := range a.Turns {
		if err := a.Turns[i].Validate(); err != nil {
			return err
		}
	}
	return nil
}

func oneLine(b []byte) bool { return bytes.IndexByte(b, '\n') < 0 && bytes.IndexByte(b, '\r') < 0 }

// evalAppend adds a worker's events to its run's journal and applies the append's reservation, settlements and tool call.
func (c *Commands) evalAppend(tx storage.Tx, a Append) (last uint64, err error) {
	st, err := state.ReadState(tx, state.KeysOf(a.TenantID, a.RunID))
	if err != nil {
		return 0, err
	}
	if a.After < st.Sequence {
		if last, err = appended(tx, &a, st); err != nil || last > 0 {
			return last, err
		}
	}
	switch {
	case st.Status.Final():
		return 0, state.ErrFinal(st)
	case !st.LeasedTo(a.Lease):
		return 0, state.ErrFenced()
	case st.Sequence != a.After:
		return 0, fault.New(fault.Conflict, "The run's journal was modified concurrently; reload it and retry.").With("last_sequence", st.Sequence)
	case st.ReplayOf != "" && (a.ToolCall || len(a.Open) > 0):
		return 0, fault.New(fault.Forbidden, "Cannot execute a tool during a replay; replays use only recorded tool results.")
	}
	if err := st.SettleCall(tx, a.Settle...); err != nil { // first, so that new children find the rest free
		return 0, err
	}
	if err := updateTasks(tx, st, &a.Tasks); err != nil {
		return 0, err
	}
	st.BeginPack(tx, len(a.Events))
	for i := range a.Events {
		d := &a.Events[i]
		if d.Type == event.StepStarted && st.Summary.Steps >= st.MaxSteps {
			sources, err := st.LimitSources(tx)
			if err != nil {
				return 0, err
			}
			return 0, fault.New(fault.StepLimit, "The run reached its limit of %d steps; %s.",
				st.MaxSteps, sources.StepsAdvice()).With("max_steps", st.MaxSteps)
		}
		if !oneLine(d.Payload) {
			return 0, fault.Invalid("events", "An event's payload must be a single line.")
		}
		if err := st.Append(tx, d); err != nil {
			return 0, err
		}
		if d.Type == event.ModelRequested {
			if err := st.ArchiveContinued(tx); err != nil {
				return 0, err
			}
		}
	}
	st.EndPack(tx)
	if err := registerCall(tx, st, a.Open); err != nil {
		return 0, err
	}
	if err := c.createChildren(tx, st, a.Open); err != nil {
		return 0, err
	}
	if err := c.applyQuotas(tx, st, &a); err != nil {
		return 0, err
	}
	st.MemoryOfRun = cmp.Or(st.MemoryOfRun, a.MemoryOfRun)
	switch {
	case st.Status.Final():
		st.KeepTurns = a.KeepTurns
		err = st.Finish(tx)
	case a.Park:
		err = st.Suspend(tx, time.Duration(a.PauseMS)*time.Millisecond)
	}
	if err != nil {
		return 0, err
	}
	st.Save(tx)
	if a.ModelBack {
		if err := wakeForModel(tx); err != nil {
			return 0, err
		}
	}
	return a.After + uint64(len(a.Events)), nil
}

// appended reports whether a's events are already in the journal at the place where a would have put them: then a is a retry, and
// the answer was lost. It returns the last event's sequence number, or 0 if the events are not there.
func appended(r storage.Reader, a *Append, st *state.State) (last uint64, err error) {
	last = a.After + uint64(len(a.Events))
	if last > st.Sequence || len(a.Events) == 0 {
		return 0, nil
	}
	for i := range a.Events {
		if v, err := st.ReadEvent(r, a.After+1+uint64(i)); err != nil || string(v.ID) != a.Events[i].ID {
			return 0, err
		}
	}
	return last, nil
}
