package toolqueue

import (
	"context"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// checkToolWorkers ends the calls of tool workers that take too long, and takes back those of
// silent workers. Each worker has a command of its own.
func (s *Service) checkToolWorkers(ctx context.Context) (time.Duration, error) {
	const atOnce = 16
	entries, err := s.checks.Due(ctx, atOnce-s.checks.Running(), nil)
	for _, e := range entries {
		s.checks.Go(e.Key, func() error {
			listening := max(s.checks.Began().UnixMilli(), s.resumed().UnixMilli())
			args := silentArgs{Key: e.Key, EventIDs: service.NewEventIDs(state.BatchSize), ListeningMS: listening}
			_, _, err := s.commands.silent.Do(ctx, s.store, "", args)
			return err
		})
	}
	return leader.Idle, err
}

type silentArgs struct {
	// Key is the worker's entry in the index of checks.
	Key string `json:"key,omitempty"`
	// EventIDs limits how many calls get an outcome.
	EventIDs []string `json:"event_ids"`
	// ListeningMS is since when workers could be heard, in Unix milliseconds.
	ListeningMS int64 `json:"listening_ms"`
}

// evalSilent checks on one worker, if that is due.
func evalSilent(tx storage.Tx, a silentArgs) (none struct{}, err error) {
	e, _ := state.ToolWorkerChecks.Parse(a.Key)
	if a.Key == "" || e.MS > tx.Now().UnixMilli() {
		return none, nil
	}
	tx.Delete(a.Key)
	tenantID, workerID := e.TenantID, e.ID
	w, err := readToolWorker(tx, tenantID, workerID)
	if state.Unreadable(err) { // it must not hold up the others; its next fetch reports it
		return none, nil
	}
	if err != nil || w == nil || w.DueMS != e.MS {
		return none, err
	}
	w.DueMS = 0
	l := workerCheck{tx: tx, a: &a, tenantID: tenantID, workerID: workerID, heardMS: w.HeardMS, heard: tx.Now().UnixMilli() >= a.ListeningMS+keepCalls.Milliseconds()}
	l.silent = l.heard && w.KeptMS <= tx.Now().UnixMilli()
	l.next = max(w.KeptMS, a.ListeningMS+keepCalls.Milliseconds())
	left, err := l.calls()
	if err != nil {
		return none, err
	}
	if l.silent && !left {
		if left, err = l.releaseReserved(); err != nil {
			return none, err
		}
		l.next = tx.Now().UnixMilli()
	}
	if l.silent && !left {
		tx.Delete(toolWorkerKey(tenantID, workerID))
		return none, nil
	}
	w.check(tx, tenantID, workerID, l.next)
	return none, w.save(tx, tenantID, workerID)
}

// workerCheck is the evaluation of evalSilent for one worker.
type workerCheck struct {
	tx                 storage.Tx
	a                  *silentArgs
	tenantID, workerID string
	heard              bool // whether a living worker would have been heard by now
	silent             bool // whether it wasn't
	heardMS            int64
	next               int64
}

// calls ends the worker's calls that are over, and all of them if the worker is silent. It reports
// whether some are left for the next command. It fails only if it can end none of them.
func (l *workerCheck) calls() (left bool, err error) {
	given, err := readGiven(l.tx, l.tenantID, l.workerID)
	if err != nil {
		return false, err
	}
	now := l.tx.Now().UnixMilli()
	var over []givenCall
	for _, g := range given {
		switch {
		case l.silent:
			over = append(over, g)
		case g.stopped() || !l.heard:
		case g.stopsMS <= now:
			over = append(over, g)
		default:
			l.next = min(l.next, g.stopsMS)
		}
	}
	changed := false
	out := leader.Batch(l.tx, len(over), func(i int) error {
		if len(l.a.EventIDs) == 0 {
			return fault.New(fault.PayloadTooLarge,
				"Too many expired tool calls to process in one batch.")
		}
		g, ids := over[i], len(l.a.EventIDs)
		err := storage.Attempt(l.tx, func() error { return l.end(g, l.heard && g.stopsMS <= now) })
		if err != nil && !state.Unreadable(err) {
			return err
		}
		if l.silent {
			l.tx.Delete(state.AssignedKey(l.tenantID, l.workerID, g.callID))
		}
		changed = changed || l.silent || len(l.a.EventIDs) < ids
		return nil
	})
	if out.Err() != nil && !changed {
		return false, out.Err()
	}
	if left = out.Tried < len(over) || out.Err() != nil; left {
		l.next = now
	}
	return left, nil
}

// end takes one call from its worker. Whether it has had its effect is unknown.
func (l *workerCheck) end(g givenCall, late bool) error {
	if g.stopped() {
		return nil
	}
	k := state.KeysOf(l.tenantID, g.runID)
	c, err := k.ReadCall(l.tx, g.callID)
	if err != nil || !c.IsOpen() || c.WorkerID != l.workerID {
		return err
	}
	if c.Repeatable && !l.silent && l.heardMS < g.stopsMS { // perhaps the worker is gone, and another can make the call
		return nil
	}
	if l.silent {
		if err := releaseSession(l.tx, k, c.Queue, l.workerID); err != nil {
			return err
		}
	}
	if c.Repeatable && l.silent {
		c.WorkerID, c.StopsMS = "", 0
		return k.SaveCall(l.tx, c)
	}
	st, err := state.ReadState(l.tx, k)
	if err != nil {
		return err
	}
	o := run.CallError{Code: run.OutcomeUnknown, Message: "Lost contact with the tool worker that was executing the call."}
	if late {
		o = run.CallError{Code: string(fault.Timeout), Message: "The tool worker did not respond within " + (time.Duration(c.TimeoutMS) * time.Millisecond).String() + "."}
	}
	if err := st.ResolveCall(l.tx, c, run.Resolution{Error: &o}, l.a.EventIDs[0]); err != nil {
		return err
	}
	l.a.EventIDs = l.a.EventIDs[1:]
	st.Save(l.tx)
	return nil
}
