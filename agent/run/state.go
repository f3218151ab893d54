package run

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/internal/field"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/leader"
)

// state is the mutable part of a run: the current result of its journal, who may write it, and the few fields of the record that
// every append needs.
type state struct {
	keys
	Progress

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
	Remote remote
	// AgentRevision is the revision of the agent by which the latest attempt works, if a node of this cluster executes the run; 0 if its
	// definitions aren't counted.
	AgentRevision int64
	// MemoryOfRun is the namespace with the run's own memory, or "" if it has none.
	MemoryOfRun string
	// HasFiles says that the run's input names files, which stay until its end.
	HasFiles bool
	// HasCalls is set if the run has records of calls.
	HasCalls bool
	// Slotless is set if the run has a place among the waiting runs instead of a slot.
	Slotless bool
	wait
	position
	family
	billing

	// Copied from the record.
	AgentID     string
	Traceparent string
	Region      string
	Priority    queue.Priority
	CreatedMS   int64
	DeadlineMS  int64
	MaxSteps    int
	Weight      int

	entry  string // see made
	stored []byte // the encoding in the store; nil for a new run
	listed Status // under which the run is in the index by status

	pack      *event.Pack // see beginPack
	endedHere bool        // by end, in this command
}

// remote says how a run crosses organisations: not at all, to another one, from another one, or through this one.
type remote uint8

const (
	outward    remote = 1 << iota // another organisation executes it
	inward                        // it came from another organisation
	awaiting                      // its origin will report how it ended there (inbound_end.go)
	owing                         // the executor that it was offered to must still be told how it ended (inbound_end.go)
	patient                       // it came from another organisation, which knows that it may wait here for calls (inbound_waiting.go)
	receiptOut                    // the executor that it was offered to issues a receipt (receipt_marker.go)
	receiptIn                     // this cluster issues a receipt to its origin
)

func (r remote) out() bool { return r&outward != 0 }
func (r remote) in() bool  { return r&inward != 0 }

// awaits reports whether the run's origin has yet to report how the run ended there.
func (r remote) awaits() bool { return r&awaiting != 0 }

// waits reports whether a run from another organisation may wait for calls.
func (r remote) waits() bool { return r&patient != 0 }

// owes reports whether an executor must still be told how the run ended.
func (r remote) owes() bool { return r&owing != 0 }

var statuses = [...]Status{"", Queued, Running, Completed, Failed, Canceled}

func statusNumber(s Status) uint64 {
	for i := range statuses {
		if statuses[i] == s {
			return uint64(i)
		}
	}
	return 0
}

func (st *state) encode() []byte {
	b := field.Uint(make([]byte, 0, 320), statusNumber(st.Status))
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
	b = field.Uint(b, uint64(st.Remote))
	if st.wait == (wait{}) && st.position == (position{}) && st.family == (family{}) && !st.HasAccount &&
		!st.Slotless && !st.HasCalls && !st.HasFiles && st.AgentRevision == 0 && st.MemoryOfRun == "" {
		return b // as nodes of the first release write it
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
	if b = field.Bool(b, st.HasFiles); st.HasWaited || st.HasAccount {
		b = field.Bool(b, st.HasWaited)
	}
	if st.HasAccount {
		b = field.Int(field.Bool(field.Bool(b, true), st.Charged), st.ChargeNUSD)
	}
	return b
}

func decodeState(k keys, raw []byte) (*state, error) {
	in := field.Read(raw)
	st := &state{keys: k, stored: raw}
	if n := in.Uint(); n < uint64(len(statuses)) {
		st.Status = statuses[n]
	}
	st.Sequence, st.Epoch = in.Uint(), in.Uint()
	for _, s := range [...]*string{&st.Session, &st.StackID, &st.Place, &st.CancelBy, &st.Reserved, &st.AgentID, &st.Traceparent, &st.Region} {
		*s = in.String()
	}
	st.Summary = Summary{Steps: int(in.Int()), ToolCalls: int(in.Int()), ModelCalls: int(in.Int())}
	for _, n := range [...]*int64{&st.InputTokens, &st.OutputTokens, &st.TotalTokens, &st.CostNUSD, &st.StartedMS, &st.CompletedMS, &st.CancelMS} {
		*n = in.Int()
	}
	st.Stalled, st.WatchMS, st.Priority = int(in.Int()), in.Int(), queue.Priority(in.Int())
	st.CreatedMS, st.DeadlineMS, st.MaxSteps, st.Weight = in.Int(), in.Int(), int(in.Int()), int(in.Int())
	st.Remote = remote(in.Uint())
	st.sinceMS, st.MaxWaitMS, st.WaitedMS = in.Int(), in.Int(), in.Int()
	st.Slotless, st.HasCalls, st.AgentRevision = in.Bool(), in.Bool(), in.Int()
	st.position, st.resumeMS = position{in.String(), in.String(), in.Int()}, in.Int()
	st.MemoryOfRun = in.String()
	st.ParentID, st.CallID, st.HasChildren, st.held = in.String(), in.String(), in.Bool(), in.Bool()
	st.Generation, st.Below = in.Int(), spent{in.Int(), in.Int(), in.Int(), in.Int()}
	st.HasFiles, st.HasWaited, st.listed = in.Bool(), in.Bool(), st.Status
	st.billing = billing{in.Bool(), in.Bool(), in.Int()}
	if err := in.Err(); err != nil || st.Status == "" {
		return nil, broken("state", k, err)
	}
	return st, nil
}

var errBroken = errors.New("run: damaged record")

// broken returns the error for a record that can't be decoded. err may be nil if the record lacks something.
func broken(what string, k keys, err error) error {
	return fmt.Errorf("%w: %s of %s of %s: %v", errBroken, what, k.runID, k.tenantID, cmp.Or(err, errors.New("it is incomplete")))
}

// findRecord reads a JSON record, which is nil if there is none. One that can't be decoded is unreadable.
func findRecord[T any](r storage.Reader, key string) (*T, error) {
	raw, err := r.Get(key)
	if err != nil || raw == nil {
		return nil, err
	}
	v := new(T)
	if err := jsonkv.Decode(key, raw, v); err != nil {
		return nil, fmt.Errorf("%w: %w", errBroken, err)
	}
	return v, nil
}

// unreadable reports whether err says that there is no such run, or that a record of it can't be read. Nobody can work on such a run, and
// it must not keep others from theirs, or hide them.
func unreadable(err error) bool { return fault.Is(err, fault.NotFound) || errors.Is(err, errBroken) }

func errNoRun() error { return fault.New(fault.NotFound, "There is no such run.") }

// readState reads a run's state. The error is fault.NotFound if there is no such run.
func readState(r storage.Reader, k keys) (*state, error) {
	raw, err := r.Get(k.state())
	if err != nil {
		return nil, fmt.Errorf("run: read state: %w", err)
	}
	if raw == nil {
		return nil, errNoRun()
	}
	return decodeState(k, raw)
}

// leasedTo reports whether l is the run's current lease.
func (st *state) leasedTo(l Lease) bool {
	return st.Session != "" && st.Session == l.SessionID && st.Epoch == l.Epoch
}

func errFenced() error {
	return fault.New(fault.Conflict, "The run has gone to another node, or has ended.").With("reason", "fenced")
}

func errFinal(st *state) error {
	return fault.New(fault.Conflict, "The run is %s; its journal is closed.", st.Status).With("reason", "final")
}

func (st *state) lease() Lease {
	return Lease{TenantID: st.tenantID, RunID: st.runID, SessionID: st.Session, Epoch: st.Epoch, Relay: st.Remote.out()}
}

// listEntry returns the run's entry in every index, which begins with its creation time.
func (st *state) listEntry() string {
	if st.entry == "" {
		st.entry = leader.Index{}.Key(st.CreatedMS, st.runID)
	}
	return st.entry
}

func (st *state) head() event.Head {
	return event.Head{TenantID: st.tenantID, AgentID: st.AgentID, RunID: st.runID, Traceparent: st.Traceparent}
}

func (st *state) item() queue.Item {
	return queue.Item{TenantID: st.tenantID, RunID: st.runID, Priority: st.Priority, Region: st.Region, CreatedMS: st.CreatedMS}
}

// append adds one event to the journal and updates the progress.
func (st *state) append(tx storage.Tx, d *event.Draft) error {
	at, before := tx.Now(), st.total()
	if d.Type.Final() && st.Remote.in() && st.HasChildren {
		final, err := *d, error(nil)
		if final.Payload, err = st.withTotalUsage(d.Payload); err != nil {
			return err
		}
		d = &final
	}
	if d.Type == event.RunWaiting && st.Remote.waits() {
		waiting, err := *d, error(nil)
		if waiting.Payload, err = st.waitingForOrigin(tx, d.Payload); err != nil {
			return err
		}
		d = &waiting
	}
	if d.Type.Final() && st.Remote.in() && st.HasAccount {
		var err error
		if d, err = st.withUnsettledUsage(tx, d); err != nil {
			return err
		}
	}
	if err := st.Next(d.Type, d.Payload, at); err != nil {
		return fault.Invalid("events", "%s", err.Error())
	}
	switch d.Type {
	case event.StepCompleted, event.ToolCallCompleted, event.ModelCompleted, event.ToolCallDecided, event.ToolCallAnswered:
		st.Stalled = 0
	case event.RunStarted:
		if !st.Remote.out() {
			st.AgentRevision = revisionOf(d.Payload)
		}
	}
	st.storeEvent(tx, d)
	if err := st.notify(tx, d.ID, d.Type, at); err != nil {
		return err
	}
	if err := st.notifyOrigin(tx, d.Type); err != nil {
		return err
	}
	return st.spendAbove(tx, before)
}

// notify tells the tenant's webhooks, and receivers outside, of the journal's latest event, if it's one that they may hear of.
func (st *state) notify(tx storage.Tx, eventID string, t event.Type, at time.Time) error {
	if !t.Final() && t != event.RunWaiting || st.isCheck() {
		return nil
	}
	if err := feed.Note(tx, st.tenantID, st.runID, st.Sequence, t.Final()); err != nil {
		return err
	}
	return webhook.Notify(tx, st.tenantID, func() (*webhook.News, error) { return st.news(tx, eventID, t, at) })
}

// news returns what webhooks are told of an event.
func (st *state) news(r storage.Reader, eventID string, t event.Type, at time.Time) (*webhook.News, error) {
	n := &webhook.News{EventID: eventID, Type: string(t), Time: at, Data: webhook.Data{
		RunID: st.runID, AgentID: st.AgentID, Status: string(st.Status), Labels: map[string]string{}, ConversationID: st.ConversationID,
	}}
	// Only the labels are decoded: the input beside them may be large, and all writes wait. A run
	// whose record is damaged has none.
	raw, err := r.Get(st.record())
	for _, name := range []string{"request", "context", "labels"} {
		raw = member(raw, name)
	}
	var labels map[string]string
	if json.Unmarshal(raw, &labels) == nil && labels != nil {
		n.Data.Labels = labels
	}
	if err == nil {
		n.Data.ReplacedBy, err = st.replacedBy(r)
	}
	return n, err
}

// member returns the value of a member of a JSON object, or nil.
func member(object []byte, name string) (found []byte) {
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
	revision, _ := strconv.ParseInt(string(member(started, "agent_revision")), 10, 64)
	return revision
}

// update reads a run's state, lets change modify it, and saves it once. Methods of state don't save,
// so a command has to change a run through update, or call save itself.
func update(tx storage.Tx, k keys, change func(*state) error) error {
	st, err := readState(tx, k)
	if err == nil {
		err = change(st)
	}
	if err == nil {
		st.save(tx)
	}
	return err
}

// save writes the state if it has changed, and keeps the index by status in step.
func (st *state) save(tx storage.Tx) {
	if st.listed != st.Status {
		if st.listed != "" {
			tx.Delete(statusPrefix(st.tenantID, st.listed) + st.listEntry())
		}
		tx.Set(statusPrefix(st.tenantID, st.Status)+st.listEntry(), nil)
		st.listed = st.Status
	}
	if raw := st.encode(); !bytes.Equal(raw, st.stored) {
		tx.Set(st.state(), raw)
		st.stored = raw
	}
}

// watch moves the run's entry in the deadline index to ms; 0 removes it. The entry says if the run waits for its model until then.
func (st *state) watch(tx storage.Tx, ms int64) {
	if st.WatchMS == ms {
		return
	}
	if st.WatchMS != 0 {
		tx.Delete(deadlineKey(st.WatchMS, st.tenantID, st.runID))
	}
	if ms != 0 {
		var why []byte
		if ms == st.modelRetryMS() {
			why = []byte(ForModel)
		}
		tx.Set(deadlineKey(ms, st.tenantID, st.runID), why)
	}
	st.WatchMS = ms
}
