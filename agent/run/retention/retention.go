package retention

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run/internal/note"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// keyKept is how long an idempotency key means the run that it created, at least. The run is kept as long.
	keyKept = 24 * time.Hour
	// onePage is how many runs are examined in one read, and maxExpired how many of them one command deletes.
	onePage, maxExpired = 1000, 200
	// maxLists limits the size of that command, in bytes of the keys under which its runs are listed.
	maxLists = storage.MaxCommandBytes / 4
)

// Deleting runs is a matter of the leader. It computes anew from each run's end and the present periods which runs have expired, so a shorter
// period reaches old runs as well, and there is no index to agree with.

// periods are how long a tenant's ended runs are kept, in milliseconds; 0 means for ever.
type periods struct {
	tenant   int64
	agents   map[string]int64
	shortest int64
	// heldMS is set while a receiver outside waits for runs that have ended since then. These are kept for maxHeld longer.
	heldMS int64
}

// maxHeld is how long a receiver outside of the cluster can hold up the deletion of runs.
const maxHeld = 7 * 24 * time.Hour

func (c *Commands) periods(r storage.Reader, tenantID string) (p periods, err error) {
	t, err := c.tenants.Tenant(r, tenantID)
	if err != nil {
		return p, err
	}
	if t.RunRetentionMS != nil {
		p.tenant = *t.RunRetentionMS
	}
	held, err := feed.Held(r)
	if err != nil {
		return p, err
	}
	if !held.IsZero() {
		p.heldMS = held.Add(-time.Minute).UnixMilli() // the end of another organisation's run has the time of its clock
	}
	p.agents, err = c.agents.RunRetention(r, tenantID)
	p.shortest = p.tenant
	for _, ms := range p.agents {
		if p.shortest == 0 || ms < p.shortest {
			p.shortest = ms
		}
	}
	return p, err
}

// over reports whether a run that has ended is to be kept no longer.
func (p *periods) over(st *state.State, nowMS int64) bool {
	ms, own := p.agents[st.AgentID]
	if !own {
		ms = p.tenant
	}
	if p.heldMS != 0 && endedMS(st) >= p.heldMS && ms != 0 {
		ms += maxHeld.Milliseconds()
	}
	return ms != 0 && endedMS(st)+ms <= nowMS
}

// endedMS returns when a run has ended. Another organisation's clock can't make that earlier than its creation here.
func endedMS(st *state.State) int64 { return max(st.CompletedMS, st.CreatedMS) }

// interval returns how long to wait before looking for expired runs again.
func (p *periods) interval() time.Duration {
	return min(max(time.Duration(p.shortest)*time.Millisecond/10, time.Second), time.Hour)
}

// pagesInTurn is how many pages of one tenant's runs are examined before the next tenant's.
const pagesInTurn = 10

// deleteExpiredRuns gives each tenant that has a retention period one turn.
func (r *Service) deleteExpiredRuns(ctx context.Context) (wait time.Duration, err error) {
	former := r.searches
	r.searches = map[string]*expirySearch{}
	err = r.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) error {
		return v.Scan(storage.Prefix(tenancy.RetentionKeys), func(key string, _ []byte) bool {
			tenantID := strings.Clone(key[len(tenancy.RetentionKeys):])
			r.searches[tenantID] = cmp.Or(former[tenantID], &expirySearch{tenantID: tenantID})
			return true
		})
	})
	wait = leader.Idle
	var held int64
	for _, tenantID := range slices.Sorted(maps.Keys(r.searches)) {
		s := r.searches[tenantID]
		if r.task.Try(tenantID, func() error { return r.deleteExpiredOf(ctx, s) }) {
			wait = min(wait, time.Until(s.again))
		}
		held += max(s.held, s.heldBefore)
	}
	r.held.Store(held)
	if held > 0 {
		wait = min(wait, archiveRecheck)
	}
	return wait, err
}

// deleteExpiredOf continues the search of a tenant, or begins one if it is time or the periods have
// changed. It deletes the expired runs that it finds, and sets s.again.
func (r *Service) deleteExpiredOf(ctx context.Context, s *expirySearch) error {
	var p periods
	var freed bool
	unverified := s.held > 0 && r.archiveUnverified()
	err := r.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) (err error) {
		if freed, err = s.archiveFreed(v, unverified); err != nil {
			return err
		}
		p, err = r.commands.periods(v, s.tenantID)
		return err
	})
	if fault.Is(err, fault.NotFound) || err == nil && p.shortest == 0 {
		*s = expirySearch{tenantID: s.tenantID, again: time.Now().Add(leader.Idle)}
		return nil
	}
	if err != nil {
		return err
	}

	changed := p.tenant != s.periods.tenant || !maps.Equal(p.agents, s.periods.agents)
	pauseOver := freed || !time.Now().Before(s.again)
	due := s.done && pauseOver
	if changed || due {
		*s = expirySearch{tenantID: s.tenantID, periods: p, nowMS: time.Now().UnixMilli(), heldBefore: s.held}
	}
	if s.done {
		return nil
	}
	for page := 0; page < pagesInTurn && !s.done; page++ {
		if err := r.deletePage(ctx, s); err != nil {
			return err
		}
	}
	if !s.done {
		return nil
	}
	s.heldBefore = 0
	for _, runID := range s.gaps {
		if _, _, err := r.commands.clear.Do(ctx, r.store, "", clearArgs{TenantID: s.tenantID, RunID: runID}); err != nil {
			return err
		}
	}
	if s.deleted > 0 {
		r.log.Info("expired runs deleted", zap.String("tenant_id", s.tenantID), zap.Int("runs", s.deleted))
	}
	if s.failed == nil {
		s.again = time.Now().Add(s.pause())
	}
	return s.failed
}

// deletePage deletes the next expired runs of a search. One that can't be deleted is left behind.
func (r *Service) deletePage(ctx context.Context, s *expirySearch) error {
	began := time.Now()
	s.unverified = r.archiveUnverified() // before the snapshot, which then has any restart of the backfill
	if err := r.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) error { return s.look(v) }); err != nil {
		*s = expirySearch{tenantID: s.tenantID}
		return err
	}
	s.looked += time.Since(began)

	replays, found := s.replays, s.found
	s.replays, s.found = nil, nil
	if err := r.expire(ctx, s, replays, true); err != nil {
		return err
	}
	return r.expire(ctx, s, found, false)
}

func (r *Service) expire(ctx context.Context, s *expirySearch, runs []service.ExpiredRun, scattered bool) error {
	out, err := leader.Split(len(runs), maxExpired, func(from, to int) error {
		n, _, err := r.commands.expire.Do(ctx, r.store, "", expireArgs{TenantID: s.tenantID, Runs: runs[from:to], Scattered: scattered})
		s.deleted += n
		return err
	})
	s.failed = cmp.Or(s.failed, err, out.Err())
	return err
}

// expirySearch walks through a tenant's runs, the oldest first, and finds those that can be deleted.
type expirySearch struct {
	tenantID string
	periods  periods
	nowMS    int64
	after    string // the last entry examined, or ""
	done     bool
	found    []service.ExpiredRun
	replays  []service.ExpiredRun // of the runs in found
	deleted  int
	failed   error     // of the first run that could not be deleted
	again    time.Time // when the next search begins; zero until this one has succeeded
	// gaps has the first of the neighbours that were deleted, where there were many, and row counts those at the end of what was examined.
	gaps []string
	row  int

	// backfill and unverified describe the archive during the current page.
	backfill   *feed.Backfill
	unverified bool
	// held counts the expired runs that stay for the archive. heldBefore is the previous search's count, until this search is done.
	held, heldBefore int64
	heldFor          archiveState  // when those runs were examined
	looked           time.Duration // spent on reading
}

// wideGap is how many deleted neighbours are worth a command that lets the engine drop their files.
const wideGap = 100

// look examines the next runs. It stops early when there are enough for a command.
func (s *expirySearch) look(r storage.Reader) error {
	prefix := state.ListPrefix(s.tenantID)
	span := storage.Range{From: prefix, To: prefix + state.SortableMS(s.nowMS-s.periods.shortest)}
	if s.after != "" {
		span.From = prefix + s.after + "\x00"
	}
	var entries []string
	err := r.Scan(span, func(key string, _ []byte) bool {
		entries = append(entries, strings.Clone(key[len(prefix):]))
		return len(entries) < onePage
	})
	if err != nil {
		return err
	}
	if s.backfill, err = feed.ReadBackfill(r); err != nil {
		return err
	}
	s.done = len(entries) < onePage
	size := 0
	for i, entry := range entries {
		if len(s.found) == maxExpired || len(s.replays) >= maxExpired || size > maxLists {
			s.after, s.done = entries[i-1], false
			return nil
		}
		one, err := s.examine(r, entry)
		if err != nil && !state.Unreadable(err) { // a damaged run stays
			return err
		}
		if err == nil && one != nil {
			s.found = append(s.found, *one)
			size += encodedSize(one)
			if s.row++; s.row == wideGap {
				s.gaps = append(s.gaps, one.ID())
			}
		} else {
			s.row = 0
		}
		s.after = entry
	}
	return nil
}

// examine returns the run of an entry if it can be deleted, or nil.
func (s *expirySearch) examine(r storage.Reader, entry string) (*service.ExpiredRun, error) {
	_, runID, _ := strings.Cut(entry, "/")
	st, err := state.ReadState(r, state.KeysOf(s.tenantID, runID))
	if err != nil || !st.Settled() || !s.periods.over(st, s.nowMS) {
		return nil, err
	}
	if keep, err := archiveKeeps(r, s.backfill, st, s.unverified); keep || err != nil {
		s.hold()
		return nil, err
	}
	if due, err := st.AwaitsLine(r); due || err != nil {
		return nil, err
	}
	if needed, err := st.HasSuccessor(r); needed || err != nil {
		return nil, err
	}
	if alive, err := relativeAlive(r, st); alive || err != nil {
		return nil, err
	}
	if keep, err := s.replacementKeeps(r, st); keep || err != nil {
		return nil, err
	}
	one := &service.ExpiredRun{Entry: entry}
	if keep, err := s.conversationKeeps(r, st, one); keep || err != nil {
		return nil, err
	}
	if st.Remote.FromPeer() {
		in, err := state.ReadInbound(r, st.Keys)
		if err != nil {
			return nil, err
		}
		known := endedMS(st)+note.Lifetime.Milliseconds() > s.nowMS
		if known && in.Final == nil { // its origin may not know yet how it ended, and send it again
			return nil, nil
		}
		one.Known, one.Note = note.Key(&in.Origin, runID), known
	}
	if keep, err := s.keyKeeps(r, st, one); keep || err != nil {
		return nil, err
	}
	if keep, err := s.replaysKeep(r, st); keep || err != nil {
		return nil, err
	}
	return one, nil
}

// replaysKeep reports whether a replay of the run has not ended. It adds the others to s.replays: they
// contain the run's data, and go with it whatever their own age and idempotency key.
func (s *expirySearch) replaysKeep(r storage.Reader, source *state.State) (keep bool, err error) {
	entries, err := source.Replays(r, state.MaxScanned)
	if err != nil {
		return false, err
	}
	for _, entry := range entries {
		one := service.ExpiredRun{Entry: entry}
		st, err := state.ReadState(r, state.KeysOf(s.tenantID, one.ID()))
		if err != nil {
			return false, err
		}
		if !st.Settled() {
			keep = true
			continue
		}
		if _, err := s.keyKeeps(r, st, &one); err != nil {
			return false, err
		}
		s.replays = append(s.replays, one)
	}
	return keep, nil
}

// relativeAlive reports whether the run's parent or one of its children has not ended.
func relativeAlive(r storage.Reader, st *state.State) (bool, error) {
	var relatives []string
	if st.HasChildren {
		var err error
		if relatives, err = st.ChildIDs(r, state.MaxScanned); err != nil {
			return false, err
		}
	}
	if st.ParentID != "" {
		relatives = append(relatives, st.ParentID)
	}
	for _, runID := range relatives {
		other, err := state.ReadState(r, state.KeysOf(st.TenantID, runID))
		if err == nil && !other.Status.Final() {
			return true, nil
		}
		if err != nil && !state.Unreadable(err) {
			return false, err
		}
	}
	return false, nil
}

// replacementKeeps reports whether the run was replaced by one that has not expired. Clients that know
// only the first id find that one through it.
func (s *expirySearch) replacementKeeps(r storage.Reader, st *state.State) (bool, error) {
	if runID, err := st.ReplacedBy(r); runID == "" {
		return false, err
	}
	last, err := service.ReadLatest(r, st.Keys)
	return err == nil && (!last.Status.Final() || !s.periods.over(last, s.nowMS)), err
}

// conversationKeeps reports whether the run's conversation goes on, which needs all its runs. Otherwise it notes in one that the conversation is
// over. The runs of a conversation that was forgotten are like any others.
func (s *expirySearch) conversationKeeps(r storage.Reader, st *state.State, one *service.ExpiredRun) (bool, error) {
	if st.ConversationID == "" {
		return false, nil
	}
	one.First = st.Earlier == 0
	c, err := state.ReadConversation(r, s.tenantID, st.ConversationID)
	if err != nil || c == nil {
		return false, err
	}
	if in, err := r.Get(c.RunsPrefix(s.tenantID) + one.Entry); err != nil || in == nil {
		return false, err
	}
	last, err := state.ReadState(r, state.KeysOf(s.tenantID, c.LastRunID))
	if err == nil && (len(c.Waiting) > 0 || !last.Status.Final() || !s.periods.over(last, s.nowMS)) {
		return true, nil
	}
	one.ConversationID, one.LastRunID = st.ConversationID, c.LastRunID
	if fault.Is(err, fault.NotFound) {
		err = nil
	}
	return false, err
}

// keyKeeps reports whether the run's idempotency key has to keep its meaning. It notes in one where the run is listed.
func (s *expirySearch) keyKeeps(r storage.Reader, st *state.State, one *service.ExpiredRun) (keep bool, err error) {
	raw, err := r.Get(st.RecordKey())
	if err != nil {
		return false, fmt.Errorf("run: failed to read record: %w", err)
	}
	var rec struct {
		Key   string `json:"key"`
		Keyed bool   `json:"keyed"`
		Auth  struct {
			Principal tenancy.Principal `json:"principal"`
		} `json:"auth"`
		Request struct {
			Context struct {
				UserID string            `json:"user_id"`
				Labels map[string]string `json:"labels"`
			} `json:"context"`
		} `json:"request"`
	}
	if err := json.Unmarshal(raw, &rec); err != nil {
		return false, state.ErrDamaged("record", st.Keys, err)
	}
	if (rec.Key != "" || rec.Keyed) && !st.Remote.FromPeer() { // other organisations keep their keys themselves
		keep, one.Key = st.CreatedMS+keyKept.Milliseconds() > s.nowMS, rec.Key
	}
	one.Lists = []string{state.AgentPrefix(s.tenantID, st.AgentID), state.StatusPrefix(s.tenantID, st.Status)}
	one.Lists = append(one.Lists, state.PrincipalPrefix(s.tenantID, rec.Auth.Principal.ID))
	for name, value := range rec.Request.Context.Labels {
		one.Lists = append(one.Lists, state.LabelKeys(s.tenantID, name, value)...)
	}
	if user := rec.Request.Context.UserID; user != "" {
		one.Lists = append(one.Lists, state.UserPrefix(s.tenantID, user))
	}
	if st.ParentID != "" {
		one.Lists = append(one.Lists, state.ParentPrefix(s.tenantID, st.ParentID))
	}
	slices.Sort(one.Lists)
	return keep, nil
}
