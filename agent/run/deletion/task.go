package deletion

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/retention"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

const (
	// ScrubKey changes when the members have to remove deleted data from their files. Its value is the
	// Unix millisecond of that change. scrubDueKey exists while data has been deleted since.
	ScrubKey    = "run-deletion-scrubbed"
	scrubDueKey = "run-deletion-scrub-due"
	scrubEvery  = time.Hour

	// atOnce is how many requests the leader works on at a time.
	atOnce = 8
	// A request that waits is looked at again after a tenth of the time since its status changed, within
	// these limits.
	minPause, maxPause = 250 * time.Millisecond, time.Minute
)

// turn says since when the leader has known a request's status, and when the request is next due.
type turn struct {
	status     Status
	since, due time.Time
}

// pass continues the indexer, or else gives each open request that is due a turn.
func (s *Service) pass(ctx context.Context) (wait time.Duration, err error) {
	var indexing []byte
	var scrubAt time.Time
	err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		if indexing, err = r.Get(indexKey); err == nil {
			scrubAt, err = nextScrub(r)
		}
		return err
	})
	switch {
	case err != nil:
	case indexing != nil:
		_, _, err = s.o.Commands.index.Do(ctx, s.o.Store, "", struct{}{})
		return 0, err
	case !scrubAt.IsZero() && !scrubAt.After(time.Now()):
		_, _, err = s.o.Commands.scrub.Do(ctx, s.o.Store, "", struct{}{})
		return 0, err
	default:
		err = s.task.Changed(ctx, func() { clear(s.turns) }, s.noteChange)
	}
	if err != nil {
		return 0, err
	}

	wait = s.startDue(ctx)
	if !scrubAt.IsZero() {
		wait = min(wait, time.Until(scrubAt))
	}
	return max(wait, 0), nil
}

func (s *Service) noteChange(name string, value []byte) {
	switch status := Status(value); {
	case value == nil, status == Waiting:
		delete(s.turns, name)
	case s.turns[name] == nil, s.turns[name].status != status:
		s.turns[name] = &turn{status: status, since: time.Now()}
	default:
		s.turns[name].due = time.Time{}
	}
}

// startDue begins the turns that are due, and returns the time until the next. The end of a turn or of a
// backoff wakes the task.
func (s *Service) startDue(ctx context.Context) time.Duration {
	wait := leader.Idle
	now := time.Now()
	for name, t := range s.turns {
		if !s.task.Ready(name) {
			continue
		}

		if !t.due.After(now) && s.task.Running() < atOnce {
			t.due = now.Add(min(max(now.Sub(t.since)/10, minPause), maxPause))
			s.task.Go(name, func() error { return s.advance(ctx, openRef(name)) })
		}
		if t.due.After(now) {
			wait = min(wait, t.due.Sub(now))
		}
	}
	return wait
}

// nextScrub returns when the members' files are due to be compacted, or zero.
func nextScrub(r storage.Reader) (time.Time, error) {
	due, err := r.Get(scrubDueKey)
	if due == nil || err != nil {
		return time.Time{}, err
	}

	last, err := r.Get(ScrubKey)
	lastMS, _ := strconv.ParseInt(string(last), 10, 64) // there may have been none
	return state.TimeOf(lastMS).Add(scrubEvery), err
}

func evalScrub(tx storage.Tx, _ struct{}) (none struct{}, err error) {
	due, err := tx.Get(scrubDueKey)
	if due != nil {
		tx.Delete(scrubDueKey)
		tx.Set(ScrubKey, strconv.AppendInt(nil, tx.Now().UnixMilli(), 10))
	}
	return none, err
}

// advance does all that can be done for a request now. Neither its own copy nor a peer waits for the other.
func (s *Service) advance(ctx context.Context, x ref) error {
	for {
		var q *request
		var left *survey
		err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
			if q, err = x.read(r); q != nil && q.Status == Deleting {
				left, err = newSurvey(r, q)
			}
			return err
		})
		if err != nil || q == nil {
			return err
		}

		changed := false
		if left != nil {
			changed, err = s.deleteOwn(ctx, left)
		}
		if !changed {
			return cmp.Or(s.askPeers(ctx, q), err)
		}
	}
}

// deleteOwn takes the next step in the request's own tenant, and reports whether that calls for a new survey.
func (s *Service) deleteOwn(ctx context.Context, left *survey) (changed bool, err error) {
	q, c := left.q, s.o.Commands
	working := slices.ContainsFunc(left.runs, func(one *storedRun) bool { return !one.Status.Final() && !one.Remote.ToPeer() })
	travelling := slices.ContainsFunc(left.runs, func(one *storedRun) bool { return !one.Status.Final() || one.Remote.AckPending() })

	switch {
	case len(left.linked)+len(left.conversations) > 0:
		_, _, err = c.link.Do(ctx, s.o.Store, "", linkArgs{q.ref(), left.links()})
		return err == nil, err
	case !q.Addressed && !travelling: // otherwise a peer could answer before a run has arrived there
		_, _, err = c.address.Do(ctx, s.o.Store, "", addressArgs{q.ref(), left.asks()})
		return err == nil, err
	case !working && left.values+left.responses > 0:
		_, _, err = c.owned.Do(ctx, s.o.Store, "", ownedArgs{q.ref(), left.workedUntil})
		return err == nil, err
	}

	deleted, disputed, err := s.deleteRuns(ctx, left)
	if deleted > 0 || err != nil || !q.Addressed || working {
		return deleted > 0, err
	}

	outcome := Outcome{Status: Deleting}
	switch {
	case disputed:
		outcome.Reason = "A run stays until the dispute about its receipt has ended."
	case left.damaged > 0:
		outcome.Reason = "A run's record is damaged, and can't be deleted."
	case len(left.runs) == 0:
		outcome.Status = Deleted
	}
	return s.deleteRemains(ctx, left, outcome)
}

// deleteRuns cancels the unfinished runs, and deletes those that it can.
func (s *Service) deleteRuns(ctx context.Context, left *survey) (deleted int, disputed bool, err error) {
	held, err := s.heldRoots(ctx, left)
	if err != nil {
		return 0, false, err
	}

	var open, ended []string
	for _, one := range slices.Backward(left.runs) {
		switch {
		case !one.Status.Final():
			if one.CancelMS == 0 && !left.covers(one.ParentID) { // a run's end cancels its children
				open = append(open, one.RunID)
			}
		case one.Remote.ToPeer() && one.Session != "":
			err = cmp.Or(err, s.abandonReport(ctx, one.State))
		case one.Settled() && !one.hasChildren && !held[one.tombstone.RootID]:
			ended = append(ended, one.RunID)
		}
	}

	send := func(runIDs []string, cancels bool) error {
		out, err := leader.Split(len(runIDs), perCommand, func(from, to int) error {
			args := runsArgs{Ref: left.q.ref(), RunIDs: runIDs[from:to]}
			if cancels {
				args.CancelID = id.New(id.Event)
			}
			n, _, err := s.o.Commands.runs.Do(ctx, s.o.Store, "", args)
			deleted += n
			return err
		})
		return cmp.Or(err, out.Err())
	}
	err = cmp.Or(err, send(open, true), send(ended, false))
	return deleted, len(held) > 0, err
}

// heldRoots returns the sold runs whose receipts are disputed. Their journals are the seller's evidence.
func (s *Service) heldRoots(ctx context.Context, left *survey) (map[string]bool, error) {
	held := map[string]bool{}
	for _, one := range left.runs {
		if !one.Remote.ReceiptIn() {
			continue
		}

		disputed, err := s.o.Peers.Disputed(ctx, one.TenantID, one.RunID)
		if err != nil {
			return nil, err
		}
		if disputed {
			held[one.RunID] = true
		}
	}
	return held, nil
}

// abandonReport stops waiting for a peer that can't be told how a run has ended.
func (s *Service) abandonReport(ctx context.Context, st *state.State) error {
	if time.Since(state.TimeOf(st.CompletedMS)) < outbound.AckTimeout {
		return nil
	}

	err := s.o.Outbound.RecordAck(ctx, st.Lease(), nil)
	if fault.Is(err, fault.Conflict) || fault.Is(err, fault.NotFound) { // it has just been told
		return nil
	}
	return err
}

// deleteRemains deletes what has outlasted the runs that are gone, and stores the request's outcome.
func (s *Service) deleteRemains(ctx context.Context, left *survey, outcome Outcome) (changed bool, err error) {
	q := left.q
	gone := slices.DeleteFunc(slices.Clone(left.tombstones), func(t *retention.Tombstone) bool { return left.covers(t.RunID) })
	if len(gone) == 0 && outcome == q.Outcome {
		return false, nil
	}

	archived, err := s.deleteRows(ctx, left, gone)
	if err != nil {
		return false, err
	}

	out, err := leader.Split(len(gone), perCommand, func(from, to int) error {
		_, _, err := s.o.Commands.remains.Do(ctx, s.o.Store, "", remainsArgs{q.ref(), gone[from:to]})
		return err
	})
	if err := cmp.Or(err, out.Err()); err != nil {
		return false, err
	}

	_, _, err = s.o.Commands.conclude.Do(ctx, s.o.Store, "", concludeArgs{q.ref(), outcome, archived})
	return false, err
}

// deleteRows deletes the rows of covered runs in the archive, and reports whether there is an archive.
func (s *Service) deleteRows(ctx context.Context, left *survey, gone []*retention.Tombstone) (archived bool, err error) {
	q := left.q
	rows := Rows{TenantID: q.TenantID, Origin: q.Origin, Claimed: q.RunIDs, Until: q.Until, Domain: q.domain()}
	for _, t := range gone {
		rows.RunIDs = append(rows.RunIDs, t.RunID)
	}
	if q.OfUser {
		rows.UserHash = q.Subject
	}
	if q.Origin == "" { // the tenant's own run may have expired without a trace
		rows.RunIDs = append(rows.RunIDs, q.RunIDs...)
	}

	err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		if archived, err = s.o.Archive.Exists(r); !archived || q.UserID == "" {
			return err
		}

		// Old rows name only the buyer's organisation, which must therefore have no second tenant here.
		tenants, err := s.o.Peers.Buyers(r, q.TenantID, organizationOf(q.Buyer))
		if len(tenants) <= 1 {
			rows.UserID = q.UserID
		}
		return err
	})
	if err != nil || !archived {
		return false, err
	}
	return true, s.o.Archive.Delete(ctx, rows)
}

// askPeers repeats the asks that have no final answer. A peer that can't be reached is no failure of the task.
func (s *Service) askPeers(ctx context.Context, q *request) error {
	for i, ask := range q.Asks {
		if ask.Status != Waiting {
			continue
		}

		outcome, err := s.o.Peers.Ask(ctx, q.TenantID, ask)
		if err != nil {
			s.o.Logger.Debug("failed to pass a deletion request on; will retry",
				zap.String("organization", ask.Organization), zap.Error(err))
			outcome = Outcome{Waiting, "The peer has not answered yet."}
		}
		if outcome == ask.Outcome {
			continue
		}

		if _, _, err := s.o.Commands.answer.Do(ctx, s.o.Store, "", answerArgs{q.ref(), i, outcome}); err != nil {
			return err
		}
	}
	return nil
}
