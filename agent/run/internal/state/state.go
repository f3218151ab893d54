package state

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/internal/field"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/leader"
)

// State is the mutable part of a run: the current result of its journal, who may write it, and the few fields of the record that
// every append needs.
type State struct {
	Keys
	run.Progress

	Epoch   uint64 // incremented with each lease
	Session string // the session that may write, or ""
	StackID string // the node of the last lease, or ""
	Place   string // the run's place in the queue, or ""
	// CancelBy is who requested the pending cancel.
	CancelBy string
	// Reserved is the id of the reservation for the open model call, or "".
	Reserved string
	// Stalled counts the leases since a step, tool call or model call was last completed, that is, attempts without progress.
	Stalled int
	// WatchMS is the run's entry in the deadline index, in Unix milliseconds; 0 if it has none.
	WatchMS int64
	// Remote says whether, and how, the run crosses organisations.
	Remote Remote
	// AgentRevision is the revision of the agent by which the latest attempt works, if a node of this cluster executes the run; 0 if its
	// definitions aren't counted.
	AgentRevision int64
	// MemoryOfRun is the namespace with the run's own memory, or "" if it has none.
	MemoryOfRun string
	// hasFiles says that the run's input names files, which stay until its end.
	hasFiles bool
	// HasCalls is set if the run has records of calls.
	HasCalls bool
	// Slotless is set if the run has a place among the waiting runs instead of a slot.
	Slotless bool
	wait
	Position
	family
	billing
	Effects Effects
	variant
	resumption
	retries
	Moves run.Moves

	// KeepTurns tells Finish not to delete the run's turns. It isn't stored.
	KeepTurns bool

	// Copied from the record.
	AgentID     string
	Traceparent string
	Region      string
	Priority    queue.Priority
	CreatedMS   int64
	DeadlineMS  int64
	MaxSteps    int
	Weight      int

	entry  string     // see made
	stored []byte     // the encoding in the store; nil for a new run
	listed run.Status // under which the run is in the index by status

	pack      *event.Pack // see BeginPack
	endedHere bool        // by end, in this command
}

var statuses = [...]run.Status{"", run.Queued, run.Running, run.Completed, run.Failed, run.Canceled}

// StatusNumber returns the number that stands for a status in the encoded state.
func StatusNumber(s run.Status) uint64 {
	for i := range statuses {
		if statuses[i] == s {
			return uint64(i)
		}
	}
	return 0
}

func (st *State) encode() []byte {
	b := field.Uint(make([]byte, 0, 320), StatusNumber(st.Status))
	b = field.Uint(b, st.Sequence)
	b = field.Uint(b, st.Epoch)
	for _, s := range [...]string{st.Session, st.StackID, st.Place, st.CancelBy, st.Reserved, st.AgentID, st.Traceparent, st.Region} {
		b = field.String(b, s)
	}
	for _, n := range [...]int64{
		int64(st.Summary.Steps), int64(st.Summary.ToolCalls), int64(st.Summary.ModelCalls),
		st.InputTokens, st.OutputTokens, st.TotalTokens, st.CostNUSD,
		st.StartedMS, st.CompletedMS, st.CancelMS, int64(st.Stalled),
		st.WatchMS, int64(st.Priority), st.CreatedMS, st.DeadlineMS, int64(st.MaxSteps), int64(st.Weight),
	} {
		b = field.Int(b, n)
	}
	b = field.Uint(b, uint64(st.Remote.flags))
	hasEffectsOrWait := st.personWait != (personWait{}) || st.Effects != EffectsUnrecorded || st.RepeatedLater
	hasRetries := st.retries != (retries{}) || hasEffectsOrWait
	resumes := st.resumption != (resumption{}) || st.Moves.Any() || hasRetries
	varies := st.variant != (variant{}) || resumes
	if st.wait == (wait{}) && st.Position == (Position{}) && st.family == (family{}) && !st.HasAccount && !varies &&
		!st.Slotless && !st.HasCalls && !st.hasFiles && st.AgentRevision == 0 && st.MemoryOfRun == "" {
		return b // the short form
	}
	for _, n := range [...]int64{st.sinceMS, st.MaxWaitMS, st.WaitedMS} {
		b = field.Int(b, n)
	}
	b = field.Int(field.Bool(field.Bool(b, st.Slotless), st.HasCalls), st.AgentRevision)
	b = field.Int(field.String(field.String(b, st.ConversationID), st.Previous), st.Earlier)
	b = field.String(field.Int(b, st.resumeMS), st.MemoryOfRun)
	b = field.String(field.String(b, st.ParentID), st.CallID)
	b = field.Bool(field.Bool(b, st.HasChildren), st.held)
	below := &st.Below
	for _, n := range [...]int64{st.Generation, below.InputTokens, below.OutputTokens, below.TotalTokens, below.CostNUSD} {
		b = field.Int(b, n)
	}
	if b = field.Bool(b, st.hasFiles); st.HasWaited || st.HasAccount || varies {
		b = field.Bool(b, st.HasWaited)
	}
	if st.HasAccount || varies {
		b = field.Int(field.Bool(field.Bool(b, st.HasAccount), st.Charged), st.ChargeNUSD)
	}
	if varies {
		b = field.Bool(field.String(field.Bool(field.Bool(b, st.Pinned), st.Candidate), st.ReplayOf), st.HasReplays)
	}
	if resumes {
		b = field.String(field.String(b, st.ResumeOf), st.ResumedBy)
	}
	if st.Moves.Any() || hasRetries {
		b = st.Moves.AppendTo(b)
	}
	if hasRetries {
		b = field.Bool(field.String(b, st.RetriedBy), st.InputIndexed)
	}
	if hasEffectsOrWait {
		b = field.Int(field.Int(b, st.PersonWaitMS), st.personSinceMS)
		b = field.Uint(b, uint64(st.Effects))
	}
	if st.RepeatedLater {
		b = field.Bool(b, true)
	}
	return b
}

func decodeState(k Keys, raw []byte) (*State, error) {
	in := field.Read(raw)
	st := &State{Keys: k, stored: raw}
	if n := in.Uint(); n < uint64(len(statuses)) {
		st.Status = statuses[n]
	}
	st.Sequence, st.Epoch = in.Uint(), in.Uint()
	for _, s := range [...]*string{&st.Session, &st.StackID, &st.Place, &st.CancelBy, &st.Reserved, &st.AgentID, &st.Traceparent, &st.Region} {
		*s = in.String()
	}
	st.Summary = run.Summary{Steps: int(in.Int()), ToolCalls: int(in.Int()), ModelCalls: int(in.Int())}
	for _, n := range [...]*int64{&st.InputTokens, &st.OutputTokens, &st.TotalTokens, &st.CostNUSD, &st.StartedMS, &st.CompletedMS, &st.CancelMS} {
		*n = in.Int()
	}
	st.Stalled, st.WatchMS, st.Priority = int(in.Int()), in.Int(), queue.Priority(in.Int())
	st.CreatedMS, st.DeadlineMS, st.MaxSteps, st.Weight = in.Int(), in.Int(), int(in.Int()), int(in.Int())
	st.Remote = Remote{uint8(in.Uint())}
	st.sinceMS, st.MaxWaitMS, st.WaitedMS = in.Int(), in.Int(), in.Int()
	st.Slotless, st.HasCalls, st.AgentRevision = in.Bool(), in.Bool(), in.Int()
	st.Position, st.resumeMS = Position{in.String(), in.String(), in.Int()}, in.Int()
	st.MemoryOfRun = in.String()
	st.ParentID, st.CallID, st.HasChildren, st.held = in.String(), in.String(), in.Bool(), in.Bool()
	st.Generation, st.Below = in.Int(), run.Spend{InputTokens: in.Int(), OutputTokens: in.Int(), TotalTokens: in.Int(), CostNUSD: in.Int()}
	st.hasFiles, st.HasWaited, st.listed = in.Bool(), in.Bool(), st.Status
	st.billing = billing{in.Bool(), in.Bool(), in.Int()}
	st.variant = variant{in.Bool(), in.Bool(), in.String(), in.Bool()}
	st.resumption = resumption{in.String(), in.String()}
	st.Moves = run.ReadMoves(&in)
	st.retries = retries{RetriedBy: in.String(), InputIndexed: in.Bool()}
	st.personWait = personWait{PersonWaitMS: in.Int(), personSinceMS: in.Int()}
	st.Effects = Effects(in.Uint())
	st.RepeatedLater = in.Bool()
	if err := in.Err(); err != nil || st.Status == "" {
		return nil, ErrDamaged("state", k, err)
	}
	return st, nil
}

var errBroken = errors.New("run: damaged record")

// ErrDamaged returns the error for a record that can't be decoded. err may be nil if the record lacks something.
func ErrDamaged(what string, k Keys, err error) error {
	return fmt.Errorf("%w: failed to read the %s entry of run %s in tenant %s: %v",
		errBroken, what, k.RunID, k.TenantID, cmp.Or(err, errors.New("incomplete data")))
}

// FindRecord reads a JSON record, which is nil if there is none. One that can't be decoded is unreadable.
func FindRecord[T any](r storage.Reader, key string) (*T, error) {
	raw, err := r.Get(key)
	if err != nil || raw == nil {
		return nil, err
	}
	v, err := jsonkv.DecodeRecent[T](key, raw)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errBroken, err)
	}
	return v, nil
}

// Unreadable reports whether err says that there is no such run, or that a record of it can't be read. Nobody can work on such a run, and
// it must not keep others from theirs, or hide them.
func Unreadable(err error) bool { return fault.Is(err, fault.NotFound) || errors.Is(err, errBroken) }

// ErrNoRun returns the error for a run that doesn't exist.
func ErrNoRun() error { return fault.New(fault.NotFound, "There is no such run.") }

// ReadState reads a run's state. The error is fault.NotFound if there is no such run.
func ReadState(r storage.Reader, k Keys) (*State, error) {
	raw, err := r.Get(k.StateKey())
	if err != nil {
		return nil, fmt.Errorf("run: failed to read state: %w", err)
	}
	if raw == nil {
		return nil, ErrNoRun()
	}
	return decodeState(k, raw)
}

// LeasedTo reports whether l is the run's current lease.
func (st *State) LeasedTo(l run.Lease) bool {
	return st.Session != "" && st.Session == l.SessionID && st.Epoch == l.Epoch
}

// ErrFenced returns the error for a writer that no longer holds the run's lease.
func ErrFenced() error {
	return fault.New(fault.Conflict, "Cannot update the run: it is no longer assigned to this node.").With("reason", "fenced")
}

// ErrFinal returns the error for a change to a run that has ended.
func ErrFinal(st *State) error {
	return fault.New(fault.Conflict, "The run is already %s; no more events can be added.", st.Status).With("reason", "final")
}

// Lease returns the run's current lease.
func (st *State) Lease() run.Lease {
	return run.Lease{TenantID: st.TenantID, RunID: st.RunID, SessionID: st.Session, Epoch: st.Epoch, Relay: st.Remote.ToPeer()}
}

// ListEntry returns the run's entry in every index, which begins with its creation time.
func (st *State) ListEntry() string {
	if st.entry == "" {
		st.entry = leader.Index{}.Key(st.CreatedMS, st.RunID)
	}
	return st.entry
}

// Head returns the fields that all of the run's events share.
func (st *State) Head() event.Head {
	return event.Head{TenantID: st.TenantID, AgentID: st.AgentID, RunID: st.RunID, Traceparent: st.Traceparent}
}

// QueueItem returns the run as an item of the queue.
func (st *State) QueueItem() queue.Item {
	return queue.Item{
		TenantID: st.TenantID, RunID: st.RunID, Priority: st.Priority, CreatedMS: st.CreatedMS,
		Region: st.Region, Avoid: st.Moves.Avoided(),
	}
}

// Append adds one event to the journal and updates the progress.
func (st *State) Append(tx storage.Tx, d *event.Draft) error {
	at, before := tx.Now(), st.TotalSpend()
	if err := st.NoteEffect(tx, d.Type, d.Payload); err != nil {
		return err
	}
	if err := st.auditEvent(tx, d); err != nil {
		return err
	}
	d, err := st.withEffects(d)
	if err != nil {
		return err
	}

	if d.Type.Final() && st.Remote.FromPeer() && st.HasChildren {
		final, err := *d, error(nil)
		if final.Payload, err = st.withTotalUsage(d.Payload); err != nil {
			return err
		}
		d = &final
	}
	if d.Type == event.RunWaiting && st.Remote.MayWait() {
		waiting, err := *d, error(nil)
		if waiting.Payload, err = st.waitingForOrigin(tx, d.Payload); err != nil {
			return err
		}
		d = &waiting
	}
	if d.Type.Final() && st.Remote.FromPeer() && st.HasAccount {
		var err error
		if d, err = st.withUnsettledUsage(tx, d); err != nil {
			return err
		}
	}
	d, err = st.withUnreachable(tx, d)
	if err != nil {
		return err
	}
	if err := st.Next(d.Type, d.Payload, at); err != nil {
		return fault.Invalid("events", "%s", err.Error())
	}
	switch d.Type {
	case event.StepCompleted, event.ToolCallCompleted, event.ModelCompleted, event.ToolCallDecided, event.ToolCallAnswered:
		st.Stalled = 0
	case event.RunStarted:
		st.Moves.Arrive()
		if !st.Remote.ToPeer() {
			if err := st.useRevision(tx, revisionOf(d.Payload)); err != nil {
				return err
			}
		}
	}
	if d.Type == event.ToolCallCompleted && st.Moves.Moving {
		st.Moves.EndCall(strings.Trim(string(JSONMember(d.Payload, "tool_call_id")), `"`))
	}
	st.storeEvent(tx, d)
	if err := st.NoteResults(tx, d.Type, d.Payload); err != nil {
		return err
	}
	if err := st.Notify(tx, d.ID, d.Type, d.Payload, at); err != nil {
		return err
	}
	if err := st.NotifyOrigin(tx, d.Type); err != nil {
		return err
	}
	return st.AddSpendToAncestors(tx, before)
}

// JSONMember returns the value of a member of a JSON object, or nil.
func JSONMember(object []byte, name string) (found []byte) {
	_ = event.Members(object, func(key, value []byte) error {
		if string(key) == name {
			found = value
		}
		return nil
	})
	return found
}

// revisionOf returns the agent's revision in the payload of run.started, or 0.
func revisionOf(started []byte) int64 {
	revision, _ := strconv.ParseInt(string(JSONMember(started, "agent_revision")), 10, 64)
	return revision
}

// Update reads a run's state, lets change modify it, and saves it once. Methods of state don't save,
// so a command has to change a run through update, or call save itself.
func Update(tx storage.Tx, k Keys, change func(*State) error) error {
	st, err := ReadState(tx, k)
	if err == nil {
		err = change(st)
	}
	if err == nil {
		st.Save(tx)
	}
	return err
}

// Save writes the state if it has changed, and keeps the index by status in step.
func (st *State) Save(tx storage.Tx) {
	if st.listed != st.Status {
		if st.listed != "" {
			tx.Delete(StatusPrefix(st.TenantID, st.listed) + st.ListEntry())
		}
		tx.Set(StatusPrefix(st.TenantID, st.Status)+st.ListEntry(), nil)
		st.listed = st.Status
	}
	if raw := st.encode(); !bytes.Equal(raw, st.stored) {
		tx.Set(st.StateKey(), raw)
		st.stored = raw
	}
}

// SetCheckTime moves the run's entry in the deadline index to ms; 0 removes it. The entry says if the run waits for its model until then.
func (st *State) SetCheckTime(tx storage.Tx, ms int64) {
	if st.WatchMS == ms {
		return
	}
	if st.WatchMS != 0 {
		tx.Delete(DeadlineKey(st.WatchMS, st.TenantID, st.RunID))
	}
	if ms != 0 {
		var why []byte
		if ms == st.ModelRetryMS() {
			why = []byte(run.ForModel)
		}
		tx.Set(DeadlineKey(ms, st.TenantID, st.RunID), why)
	}
	st.WatchMS = ms
}

// IsCheck reports whether the run is a peer's run of CheckAgent.
func (st *State) IsCheck() bool { return st.AgentID == run.CheckAgent && st.Remote.FromPeer() }

// SetOptions copies the options that the state keeps, and computes the deadline.
func (st *State) SetOptions(o *run.RunOptions) {
	st.MaxSteps, st.DeadlineMS, st.MaxWaitMS = o.MaxSteps, st.CreatedMS+o.TimeoutMS, o.MaxWaitMS
	st.Priority, _ = queue.ParsePriority(o.Priority)
}

// Settled reports whether a run has ended, and everybody knows it who has to.
func (st *State) Settled() bool {
	return st.Status.Final() && st.Session == "" && !st.Remote.ReportPending() && !st.Remote.AckPending()
}

// MaxPayload limits one event's payload, in bytes: an output of 256 KiB and the JSON around it.
const MaxPayload = 256<<10 + 4<<10

// TimeOf returns the time of Unix milliseconds, in UTC.
func TimeOf(ms int64) time.Time { return time.UnixMilli(ms).UTC() }
