package toolqueue

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// Limits of one fetch.
const (
	maxFetchCalls   = 25
	maxFetchHolding = 1000
	maxFetchWait    = 30 * time.Second
	// maxFetchInput limits the inputs in one answer, in bytes: giving out a call writes its record again, and a command may write 1 MiB.
	maxFetchInput = 512 << 10
	// keepCalls is how long after the answer to a fetch the worker's calls stay with it.
	keepCalls = 30 * time.Second
	// endedInterval is how often a waiting fetch looks for ended runs among its sessions.
	endedInterval = time.Second
)

// Fetch is a tool worker's request for calls. It also says that the worker is there, and which calls it has.
type Fetch struct {
	WorkerID string `json:"worker_id"`
	// StartID tells the program from others that use its WorkerID by mistake; "" if it doesn't say. What got lost on the way is then given
	// again to nobody else.
	StartID string `json:"start_id"`
	Queue   string `json:"queue"`
	// Max is how many calls to give at most; nil means 1.
	Max    *int  `json:"max"`
	WaitMS int64 `json:"wait_ms"`
	// Holding has the ids of the calls whose results were not acknowledged yet.
	Holding []string `json:"holding"`
	// Offers are the tools of the server behind the worker; nil if they are as before.
	Offers []Offer `json:"offers"`
	// Sessions has the ids of runs for which the worker keeps a session. If it isn't nil, the
	// worker gets all further calls of the runs whose calls it gets.
	Sessions []string `json:"sessions"`
	// ListTools asks for the tools of the queue, which the API adds to the response.
	ListTools bool `json:"list_tools"`
}

// Fetched is the answer to a Fetch.
type Fetched struct {
	Calls []FetchedCall `json:"calls"`
	// Canceled are those among Fetch.Holding whose results nobody waits for.
	Canceled []string `json:"canceled"`
	// Ended are those among Fetch.Sessions that have ended.
	Ended []string `json:"ended,omitempty"`
	// Reserved is set if calls were passed on to other workers, so that the queue may have more.
	Reserved bool `json:"reserved,omitempty"`
}

// FetchedCall is a call that a tool worker has to make.
type FetchedCall struct {
	RunID  string `json:"run_id"`
	ID     string `json:"tool_call_id"`
	ToolID string `json:"tool_id"`
	// Name is what the worker's server calls the tool, if the node knows.
	Name  string          `json:"name,omitempty"`
	Input json.RawMessage `json:"input"`
	// EffectID stays the same if the model repeats a call that may have had its effect.
	EffectID string `json:"idempotency_key"`
	// RemainingMS is how long the result is waited for. It is relative because the worker's clock may differ.
	RemainingMS int64 `json:"remaining_ms"`
	// Caller is set if the tool has send_caller.
	Caller *caller.Caller `json:"caller,omitempty"`
}

func (f *Fetch) validate() error {
	switch {
	case !id.Valid(f.WorkerID):
		return fault.Invalid("fetch.worker_id", "worker_id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case f.StartID != "" && !id.Valid(f.StartID):
		return fault.Invalid("fetch.start_id", "start_id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case !id.Valid(f.Queue):
		return fault.Invalid("fetch.queue", "A queue's name must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case f.Max != nil && (*f.Max < 0 || *f.Max > maxFetchCalls):
		return fault.Invalid("fetch.max", "fetch.max must be between 0 and %d.", maxFetchCalls)
	case f.WaitMS < 0 || f.WaitMS > maxFetchWait.Milliseconds():
		return fault.Invalid("fetch.wait_ms", "fetch.wait_ms must be between 0 and %d.", maxFetchWait.Milliseconds())
	case len(f.Holding) > maxFetchHolding:
		return fault.Invalid("fetch.holding", "fetch.holding must contain at most %d tool call ids.", maxFetchHolding)
	case len(f.Sessions) > maxFetchHolding:
		return fault.Invalid("fetch.sessions", "fetch.sessions must contain at most %d entries.", maxFetchHolding)
	case slices.ContainsFunc(f.Sessions, func(runID string) bool { return !id.Valid(runID) }):
		return fault.Invalid("fetch.sessions", "Each entry in fetch.sessions must be a valid run id.")
	}
	for i, call := range f.Holding {
		if !id.Valid(call) {
			return fault.Invalid("fetch.holding", "fetch.holding[%d] must be a valid tool call id.", i)
		}
	}
	return nil
}

// FetchCalls gives a tool worker the calls that wait in a queue, and waits for one if there is none. allowed checks the worker's rights
// again after the wait. A fetch that finds nothing to do, of a worker that has no calls, writes nothing.
func (s *Service) FetchCalls(ctx context.Context, tenantID string, f Fetch, allowed func(context.Context) error) (*Fetched, uint64, error) {
	if err := f.validate(); err != nil {
		return nil, 0, err
	}
	if f.Offers != nil {
		if err := s.keepOffers(ctx, tenantID, f.Queue, f.Offers); err != nil {
			return nil, 0, err
		}
	}
	return s.awaitCalls(ctx, tenantID, &f, allowed)
}

// awaitCalls fetches until there is something to answer or the wait is over.
func (s *Service) awaitCalls(ctx context.Context, tenantID string, f *Fetch, allowed func(context.Context) error) (*Fetched, uint64, error) {
	most := 1
	if f.Max != nil {
		most = *f.Max
	}
	end := time.Now().Add(time.Duration(f.WaitMS) * time.Millisecond)
	timer := time.NewTimer(time.Until(end))
	defer timer.Stop()
	w := s.fetches.begin(tenantID, f.WorkerID, f.Queue, most > 0)
	defer w.end()
	args := fetchArgs{
		TenantID: tenantID, WorkerID: f.WorkerID, StartID: f.StartID, Queue: f.Queue, Max: most, Holding: f.Holding,
		Sessions: f.Sessions != nil,
	}
	renew := len(f.Holding) > 0
	for {
		ended, err := s.runs.EndedRuns(ctx, tenantID, f.Sessions)
		if err != nil {
			return nil, 0, err
		}
		due, err := s.fetchable(ctx, &args)
		if err != nil {
			return nil, 0, err
		}
		if due || renew {
			args.WaitMS = max(time.Until(end).Milliseconds(), 0)
			got, index, err := s.commands.fetch.Do(ctx, s.store, "", args)
			if err != nil {
				return nil, index, err
			}
			if len(got.Calls)+len(got.Canceled) > 0 {
				got.Calls, got.Ended = slices.Clone(got.Calls), ended // a command's result may be shared
				return &got, index, s.dropForbidden(ctx, tenantID, &got)
			}
			if renew = false; got.Reserved {
				continue
			}
		}
		if len(ended) > 0 {
			return &Fetched{Calls: []FetchedCall{}, Canceled: []string{}, Ended: ended}, 0, nil
		}
		var recheck <-chan time.Time
		if len(f.Sessions) > 0 {
			recheck = time.After(endedInterval)
		}
		select {
		case <-ctx.Done():
			return nil, 0, context.Cause(ctx)
		case <-timer.C:
			return &Fetched{Calls: []FetchedCall{}, Canceled: []string{}}, 0, nil
		case <-w.wake:
		case <-recheck:
		}
		if err := allowed(ctx); err != nil {
			return nil, 0, err
		}
	}
}

// fetchable reports whether a fetch would find something to do, as far as this node knows.
func (s *Service) fetchable(ctx context.Context, a *fetchArgs) (due bool, err error) {
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		given, err := readGiven(r, a.TenantID, a.WorkerID)
		if err != nil {
			return err
		}
		due = slices.ContainsFunc(given, func(g givenCall) bool { return g.stopped() || !slices.Contains(a.Holding, g.callID) })
		if due || a.Max == 0 {
			return nil
		}
		due, err = hasKeys(r, state.QueuePrefix(a.TenantID, a.Queue), state.ReservedPrefix(a.TenantID, a.WorkerID))
		return err
	})
	return due, err
}

type fetchArgs struct {
	TenantID string   `json:"tenant_id"`
	WorkerID string   `json:"worker_id"`
	Queue    string   `json:"queue"`
	Max      int      `json:"max"`
	WaitMS   int64    `json:"wait_ms"`
	Holding  []string `json:"holding"`
	StartID  string   `json:"start_id,omitempty"`
	// Sessions says that the worker keeps a session for each run.
	Sessions bool `json:"sessions,omitempty"`
}

// evalFetch gives calls to a tool worker: first those that it was given already and doesn't hold, if the answer with them was lost, then new
// ones. All its calls stay with the worker until keepCalls after the answer.
func evalFetch(tx storage.Tx, a fetchArgs) (Fetched, error) {
	f := fetching{tx: tx, a: &a, out: Fetched{Calls: []FetchedCall{}, Canceled: []string{}}, next: state.Never}
	w, err := readToolWorker(tx, a.TenantID, a.WorkerID)
	if err != nil {
		return f.out, err
	}
	if w == nil { // its calls were given to others, if it had any
		w = new(toolWorker)
		f.out.Canceled = append(f.out.Canceled, a.Holding...)
	}
	if err := f.again(); err != nil {
		return f.out, err
	}
	reserved := state.ReservedPrefix(a.TenantID, a.WorkerID)
	for _, prefix := range []string{reserved, state.QueuePrefix(a.TenantID, a.Queue)} {
		if err := f.fill(prefix); err != nil {
			return f.out, err
		}
	}
	more, err := hasKeys(tx, reserved)
	if err != nil {
		return f.out, err
	}
	if f.has == 0 && !more {
		w.forget(tx, a.TenantID, a.WorkerID)
		return f.out, nil
	}
	w.HeardMS, w.KeptMS = tx.Now().UnixMilli(), tx.Now().Add(keepCalls).UnixMilli()
	if len(f.out.Calls)+len(f.out.Canceled) == 0 {
		w.KeptMS += a.WaitMS
	}
	w.check(tx, a.TenantID, a.WorkerID, min(f.next, w.KeptMS))
	return f.out, w.save(tx, a.TenantID, a.WorkerID)
}

// fetching is the evaluation of one fetch.
type fetching struct {
	tx   storage.Tx
	a    *fetchArgs
	out  Fetched
	has  int   // calls that the worker has after this fetch, including those that it may not have stopped yet
	next int64 // when the first of them is over, in Unix milliseconds
	size int
}

// again looks through the calls that the worker was given before.
func (f *fetching) again() error {
	given, err := readGiven(f.tx, f.a.TenantID, f.a.WorkerID)
	if err != nil {
		return err
	}
	for _, g := range given {
		held := slices.Contains(f.a.Holding, g.callID)
		switch {
		case held && g.stopped():
			f.out.Canceled = append(f.out.Canceled, g.callID)
			f.has++
		case g.stopped():
			f.tx.Delete(state.AssignedKey(f.a.TenantID, f.a.WorkerID, g.callID))
		case held, f.full(): // what has no room now is given with the next answer
			f.has, f.next = f.has+1, min(f.next, g.stopsMS)
		default:
			if err := f.give(state.KeysOf(f.a.TenantID, g.runID), g.callID, true); err != nil {
				return err
			}
		}
	}
	return nil
}

// fill gives the worker new calls from the entries with a prefix, the oldest first.
func (f *fetching) fill(prefix string) error {
	entries, err := firstKeys(f.tx, prefix, f.a.Max-len(f.out.Calls))
	for _, key := range entries {
		if err != nil || f.full() {
			return err
		}
		runID, callID, ok := parseQueued(key[len(prefix):])
		if !ok {
			f.tx.Delete(key)
			continue
		}
		f.tx.Delete(key) // also if the call can't be read; if it can, its record says who has it
		err = f.give(state.KeysOf(f.a.TenantID, runID), callID, false)
	}
	return err
}

// full reports whether the answer has as much input as it may have.
func (f *fetching) full() bool { return f.size >= maxFetchInput }

// give gives one call to the worker, or gives it again. The time that the worker may take begins now.
func (f *fetching) give(k state.Keys, callID string, again bool) error {
	c, err := k.ReadCall(f.tx, callID)
	if err == nil && !c.IsOpen() {
		err = state.ErrNoCall()
	}
	var st *state.State
	if err == nil {
		st, err = state.ReadState(f.tx, k)
	}
	switch {
	case state.Unreadable(err):
		f.tx.Delete(state.AssignedKey(f.a.TenantID, f.a.WorkerID, callID))
		return nil
	case err != nil:
		return err
	}
	if !again {
		if mine, err := f.claim(k, c); !mine || err != nil {
			return err
		}
	}
	if again && !lostCall(c, f.a.StartID) {
		f.has, f.next = f.has+1, min(f.next, c.StopsMS)
		return nil
	}
	c.StartID = f.a.StartID
	now := f.tx.Now().UnixMilli()
	c.WorkerID, c.StopsMS = f.a.WorkerID, now+c.TimeoutMS
	if err := k.SaveCall(f.tx, c); err != nil {
		return err
	}
	left := min(c.StopsMS, st.HardDeadline())
	if c.Until != nil {
		left = min(left, c.Until.UnixMilli())
	}
	f.out.Calls = append(f.out.Calls, FetchedCall{
		RunID: k.RunID, ID: callID, ToolID: c.ToolID, Name: c.Name, Input: c.Input, EffectID: effectID(c), RemainingMS: max(left-now, 0),
		Caller: c.Caller,
	})
	f.has, f.next, f.size = f.has+1, min(f.next, c.StopsMS), f.size+len(c.Input)
	return nil
}
