package retention

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// expirySearch finds the runs of one tenant that can be deleted, in rounds. Each run with a period
// belongs to one walk. A run that its walk has passed has not ended, or is in ending or in kept.
type expirySearch struct {
	tenantID string
	periods  periods
	// walks has the walk of each agent with its own period, and under "" that of the other runs.
	walks map[string]*walk
	// ending has the entries of runs whose period is not over, with the time when it is. They were
	// all under way at one moment, so there are few.
	ending map[string]int64
	kept   keptRuns
	// heldBefore is how many runs the archive kept, until those have been examined again.
	heldBefore int64

	// again is when the tenant's next turn is due.
	again time.Time
	// hurry says that the kept runs get no rest, because a period has changed or a deletion has failed.
	hurry bool
	round
}

// round is the work for one point in time. It may take several turns.
type round struct {
	began time.Time
	nowMS int64
	// fresh yields the runs that have become due, and recheck the kept runs. The latter may outlast
	// several rounds, so that it delays no other run.
	fresh, recheck []*walk
	deleted        int
	failed         error // of the first run that could not be deleted
	// gaps has the first of the neighbours that were deleted, where there were many.
	gaps []string

	found   []service.ExpiredRun // in the current page
	replays []service.ExpiredRun // of the runs in found
	// backfill and unverified describe the archive during the current page.
	backfill   *feed.Backfill
	unverified bool
}

// walk yields entries of runs in the order of creation: those of an index, or those of a list.
type walk struct {
	// prefix is that of the index, or "". Its entries from from and below to are still to come.
	prefix, from, to string
	agentID          string // of the index, if it has only one agent's runs
	list             []string
	// row counts the deleted runs at the end of what was examined.
	row int
}

// wideGap is how many deleted neighbours are worth a command that lets the engine drop their files.
const wideGap = 100

func newSearch(tenantID string) *expirySearch {
	return &expirySearch{tenantID: tenantID, walks: map[string]*walk{}, ending: map[string]int64{}}
}

// setPeriods makes the search follow new periods. A walk begins again only if it gains runs.
func (s *expirySearch) setPeriods(p periods, now time.Time) {
	for agentID := range s.walks {
		if _, own := p.agents[agentID]; !own && agentID != "" {
			delete(s.walks, agentID)
			delete(s.walks, "")
		}
	}
	if p.tenant == 0 {
		delete(s.walks, "")
	} else if s.walks[""] == nil {
		s.walks[""] = &walk{prefix: state.ListPrefix(s.tenantID)}
	}
	for agentID := range p.agents {
		if s.walks[agentID] == nil {
			s.walks[agentID] = &walk{prefix: state.AgentPrefix(s.tenantID, agentID), agentID: agentID}
		}
	}

	// After a longer period, the walk comes to those runs again, so that they needn't be remembered.
	for agentID, w := range s.walks {
		w.from = min(w.from, state.SortableMS(now.UnixMilli()-p.of(agentID)))
	}
	for entry := range s.ending {
		s.ending[entry] = 0
	}

	s.fresh = nil
	s.periods = p
}

// walkOf returns the walk that has an agent's runs, or nil if they are kept for ever.
func (s *expirySearch) walkOf(agentID string) *walk {
	if w := s.walks[agentID]; w != nil {
		return w
	}
	return s.walks[""]
}

// beginRound plans the search for the runs that have become due.
func (s *expirySearch) beginRound(now time.Time, ends *lateEnds) {
	s.began = now
	s.nowMS = now.UnixMilli()
	for _, entry := range ends.advance(s.tenantID, state.SortableMS(s.nowMS-s.periods.shortest)) {
		s.ending[entry] = 0
	}

	due := new(walk)
	for entry, ms := range s.ending {
		if ms <= s.nowMS {
			due.list = append(due.list, entry)
		}
	}
	slices.Sort(due.list)

	s.fresh = []*walk{due}
	for _, agentID := range slices.Sorted(maps.Keys(s.walks)) {
		w := s.walks[agentID]
		w.to = state.SortableMS(s.nowMS - s.periods.of(agentID))
		s.fresh = append(s.fresh, w)
	}
}

// beginRecheck plans to examine the kept runs again.
func (s *expirySearch) beginRecheck(now time.Time) {
	kept := s.kept
	s.kept = keptRuns{since: now}
	s.heldBefore = kept.held

	if kept.allListed() {
		s.recheck = []*walk{{list: slices.Sorted(maps.Keys(kept.listed))}}
		return
	}

	for _, agentID := range slices.Sorted(maps.Keys(s.walks)) {
		w := s.walks[agentID]
		s.recheck = append(s.recheck, &walk{prefix: w.prefix, from: kept.oldest, to: w.from, agentID: agentID})
	}
}

// next returns up to onePage further entries, and leaves the walk where it is.
func (w *walk) next(r storage.Reader) (entries []string, err error) {
	if w.prefix == "" {
		return w.list[:min(len(w.list), onePage)], nil
	}
	if w.from >= w.to { // a period was lengthened, or the clock was set back
		return nil, nil
	}

	err = r.Scan(storage.Range{From: w.prefix + w.from, To: w.prefix + w.to}, func(key string, _ []byte) bool {
		entries = append(entries, strings.Clone(key[len(w.prefix):]))
		return len(entries) < onePage
	})
	return entries, err
}

// pass moves the walk behind its next entry.
func (w *walk) pass(entry string) {
	if w.prefix == "" {
		w.list = w.list[1:]
	} else {
		w.from = entry + "\x00"
	}
}

// look examines the next runs of a walk, and reports whether that has ended. It stops early when
// there are enough for a command.
func (s *expirySearch) look(r storage.Reader, w *walk, again bool) (done bool, err error) {
	began := time.Now()
	entries, err := w.next(r)
	if err != nil || len(entries) == 0 {
		return true, err
	}
	if s.backfill, err = feed.ReadBackfill(r); err != nil {
		return false, err
	}

	keptBefore := s.kept.count
	examined, size := 0, 0
	for _, entry := range entries {
		if len(s.found) == maxExpired || len(s.replays) >= maxExpired || size > maxLists {
			break
		}

		w.pass(entry)
		examined++
		one, err := s.classify(r, w, entry)
		if err != nil {
			return false, err
		}
		if one == nil {
			w.row = 0
			continue
		}

		s.found = append(s.found, *one)
		size += encodedSize(one)
		s.countInRow(w, one)
	}

	stayed := s.kept.count - keptBefore
	if again {
		stayed = examined - len(s.found)
	}
	s.kept.examined += stayed
	s.kept.took += time.Since(began) * time.Duration(stayed) / time.Duration(examined)
	return examined == len(entries) && examined < onePage, nil
}

func (s *expirySearch) countInRow(w *walk, one *service.ExpiredRun) {
	w.row++
	if w.row == wideGap {
		s.gaps = append(s.gaps, one.ID())
	}
	if w.row == onePage && w.agentID != "" { // another agent's run may have ended the gap
		w.row = 0
	}
}

// classify returns the run of an entry if it can be deleted. Otherwise it notes when to come back.
func (s *expirySearch) classify(r storage.Reader, from *walk, entry string) (*service.ExpiredRun, error) {
	_, runID, _ := strings.Cut(entry, "/")
	st, err := state.ReadState(r, state.KeysOf(s.tenantID, runID))
	if err != nil {
		delete(s.ending, entry)
		return nil, s.keepDamaged(entry, err)
	}

	own := s.walkOf(st.AgentID)
	if own != nil && from.prefix != "" && from.prefix != own.prefix { // another walk has it
		return nil, nil
	}

	delete(s.ending, entry)
	passed := own != nil && entry < own.from
	if !passed || !st.Status.Final() { // its walk or its end brings it back
		return nil, nil
	}
	if overMS := endedMS(st) + s.periods.of(st.AgentID); overMS > s.nowMS {
		s.ending[entry] = overMS
		return nil, nil
	}

	one, held, err := s.examine(r, st, entry)
	if err != nil && !state.Unreadable(err) {
		return nil, err
	}
	if err == nil && one != nil {
		return one, nil
	}
	if s.kept.add(entry) && held {
		s.hold()
	}
	return nil, nil
}

// keepDamaged handles the error from reading a run's state. A damaged run stays.
func (s *expirySearch) keepDamaged(entry string, err error) error {
	if !state.Unreadable(err) {
		return err
	}
	if !fault.Is(err, fault.NotFound) {
		s.kept.add(entry)
	}
	return nil
}
