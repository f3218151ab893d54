package deletion

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/byprincipal"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/retention"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/responsestore"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// storedRun is a run that a survey has read.
type storedRun struct {
	*state.State
	tombstone *retention.Tombstone
	// covered says that the request takes it, and hasChildren that it also takes a stored child.
	covered, hasChildren bool
}

// survey is what a request still has to delete in its own tenant. It is read from one snapshot.
type survey struct {
	q      *request
	tenant *tenancy.Tenant
	read   map[string]*storedRun // nil for a run that is gone or damaged
	listed map[string]bool       // the indexes of conversations that have been read

	runs []*storedRun
	// tombstones are those of covered runs, of which some may still be stored.
	tombstones []*retention.Tombstone
	// linked are the runs that q.Linked lacks, and conversations has the first run of each, by its id.
	linked        []string
	conversations map[string]string
	// workedUntil is the time up to which covered runs may have written memory and responses.
	workedUntil       time.Time
	values, responses int
	// later counts the user's runs that are newer than the request, and namesakes the runs of other
	// origins' users with the same id.
	later, namesakes, damaged int
}

// newSurvey finds all that a request covers. It reads only the records of the request's user and runs.
func newSurvey(r storage.Reader, q *request) (*survey, error) {
	tenant, err := tenancy.GetTenant(r, q.TenantID)
	if err != nil {
		return nil, err
	}

	s := &survey{
		q: q, tenant: tenant, read: map[string]*storedRun{}, listed: map[string]bool{}, conversations: map[string]string{},
	}
	for _, step := range []func(storage.Reader) error{s.addUsersRuns, s.addNamedRuns, s.addRelatives, s.addTombstones, s.countOwned} {
		if err := step(r); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// load returns a run, or nil.
func (s *survey) load(r storage.Reader, runID string) (*storedRun, error) {
	if one, known := s.read[runID]; known || runID == "" {
		return one, nil
	}
	s.read[runID] = nil

	one := new(storedRun)
	st, err := state.ReadState(r, state.KeysOf(s.q.TenantID, runID))
	if err == nil {
		one.State = st
		one.tombstone, err = retention.NewTombstone(r, s.tenant, st)
	}

	switch {
	case err == nil:
		s.read[runID] = one
		return one, nil
	case fault.Is(err, fault.NotFound):
		return nil, nil
	case state.Unreadable(err):
		s.damaged++
		return nil, nil
	}
	return nil, err
}

// add covers those runs that are stored and fit, and returns the ones among them that are new.
func (s *survey) add(r storage.Reader, runIDs []string, fits func(*storedRun) bool) (added []string, err error) {
	for _, runID := range runIDs {
		one, err := s.load(r, runID)
		if err != nil {
			return nil, err
		}
		if one != nil && !one.covered && fits(one) {
			one.covered = true
			s.runs = append(s.runs, one)
			added = append(added, runID)
		}
	}
	return added, nil
}

func anyRun(*storedRun) bool { return true }

// ofOrigin guards each step from one run to another, because peers choose the ids of their runs.
func ofOrigin(origin string) func(*storedRun) bool {
	return func(one *storedRun) bool { return one.tombstone.Origin == origin }
}

// runsIn returns the ids in an index of runs.
func runsIn(r storage.Reader, prefix string) ([]string, error) {
	entries, err := namesBelow(r, prefix)
	for i := range entries {
		_, entries[i], _ = strings.Cut(entries[i], "/")
	}
	return entries, err
}

func (s *survey) addUsersRuns(r storage.Reader) error {
	q := s.q
	if q.UserID == "" {
		return nil
	}

	runIDs, err := runsIn(r, state.UserPrefix(q.TenantID, q.UserID))
	if err == nil && q.Origin == "" { // a person's runs that name no user
		var created []string
		created, err = runsIn(r, byprincipal.Prefix(q.TenantID, q.UserID))
		runIDs = slices.Compact(slices.Sorted(slices.Values(append(runIDs, created...))))
	}
	if err != nil {
		return err
	}

	_, err = s.add(r, runIDs, func(one *storedRun) bool {
		switch t := one.tombstone; {
		case q.coversUser(t):
			return true
		case t.User == q.Subject:
			s.later++
		case t.UserID == q.UserID:
			s.namesakes++
		}
		return false
	})
	return err
}

func (s *survey) addNamedRuns(r storage.Reader) error {
	q := s.q
	runIDs := slices.Clone(q.RunIDs)
	for _, runID := range slices.Concat(q.RunIDs, q.Linked) { // children may outlast their parent
		childIDs, err := runsIn(r, state.ParentPrefix(q.TenantID, runID))
		if err != nil {
			return err
		}
		runIDs = append(runIDs, childIDs...)
	}

	if _, err := s.add(r, runIDs, ofOrigin(q.Origin)); err != nil {
		return err
	}
	_, err := s.add(r, q.Linked, anyRun)
	return err
}

// addRelatives adds all runs that contain data of covered ones, or do the same work.
func (s *survey) addRelatives(r storage.Reader) error {
	for i := 0; i < len(s.runs); i++ {
		if err := s.addDerived(r, s.runs[i]); err != nil {
			return err
		}
		if err := s.addLinked(r, s.runs[i]); err != nil {
			return err
		}
	}

	for _, one := range s.runs {
		if parent := s.read[one.ParentID]; parent != nil {
			parent.hasChildren = true
		}
	}
	return nil
}

// addDerived adds a run's children and replays. They are deleted before it, so they can always be found.
func (s *survey) addDerived(r storage.Reader, of *storedRun) error {
	if of.HasChildren {
		childIDs, err := runsIn(r, state.ParentPrefix(of.TenantID, of.RunID))
		if err == nil {
			_, err = s.add(r, childIDs, ofOrigin(of.tombstone.Origin))
		}
		if err != nil {
			return err
		}
	}

	replays, err := of.Replays(r, state.MaxScanned)
	for i := 0; i < len(replays) && err == nil; i++ {
		_, runID, _ := strings.Cut(replays[i], "/")
		_, err = s.add(r, []string{runID}, anyRun)
	}
	return err
}

// addLinked adds the other attempts at a run's work, and the other turns of its conversation.
func (s *survey) addLinked(r storage.Reader, of *storedRun) error {
	t := of.tombstone
	replacement, err := of.ReplacedBy(r)
	if err != nil {
		return err
	}
	turns, err := s.turnsBeside(r, of)
	if err != nil {
		return err
	}

	sources := []string{of.Previous, of.ResumeOf, of.ResumedBy, t.Replaces, replacement}
	sameWork, err := s.add(r, append(turns, sources...), ofOrigin(t.Origin))
	if err != nil {
		return err
	}

	// An equal input also makes a run the retry of a failed event's, whoever has sent it.
	attempts := append(slices.Clone(t.Attempts), of.RetriedBy)
	retries, err := s.add(r, attempts, func(other *storedRun) bool {
		retriedBySeller := t.Origin != "" && other.tombstone.Origin == "" && other.CreatedMS >= of.CreatedMS
		return retriedBySeller || other.tombstone.Subject == t.Subject
	})
	if err != nil {
		return err
	}

	s.linked = slices.Concat(s.linked, sameWork, retries)
	return s.addExpired(r, of, slices.Concat(sources, attempts))
}

// addExpired links those relatives of a run that have expired, and have left a tombstone of the same user.
// They may have gone to other peers than that run.
func (s *survey) addExpired(r storage.Reader, of *storedRun, runIDs []string) error {
	for _, runID := range runIDs {
		if runID == "" || s.read[runID] != nil || slices.Contains(s.q.Linked, runID) || slices.Contains(s.linked, runID) {
			continue
		}

		left, err := retention.Tombstones(r, s.q.TenantID, s.tenant.RunHash(s.q.Origin, runID))
		if err != nil {
			return err
		}
		if slices.ContainsFunc(left, func(t *retention.Tombstone) bool { return t.User == of.tombstone.User }) {
			s.linked = append(s.linked, runID)
		}
	}
	return nil
}

// turnsBeside returns the runs of a run's conversation, unless it has returned them before.
func (s *survey) turnsBeside(r storage.Reader, of *storedRun) ([]string, error) {
	if of.ConversationID == "" {
		return nil, nil
	}

	c, err := state.ReadConversation(r, of.TenantID, of.ConversationID)
	var member []byte
	if c != nil {
		member, err = r.Get(c.RunsPrefix(of.TenantID) + of.ListEntry())
	}
	if member != nil {
		s.conversations[of.ConversationID] = c.FirstRunID
	} else { // the index of a forgotten conversation has the name of its first run, to which Previous leads
		c = &state.ConversationRecord{FirstRunID: of.RunID}
	}

	if err != nil || s.listed[c.FirstRunID] {
		return nil, err
	}
	s.listed[c.FirstRunID] = true
	return runsIn(r, c.RunsPrefix(of.TenantID))
}

func (s *survey) addTombstones(r storage.Reader) error {
	q := s.q
	hashes := []string{q.Subject}
	for _, runID := range slices.Concat(q.RunIDs, q.Linked, s.linked) {
		hashes = append(hashes, s.tenant.RunHash(q.Origin, runID))
	}

	deletionID := q.ID()
	found := map[string]bool{}
	for i, hash := range hashes {
		all, err := retention.Tombstones(r, q.TenantID, hash)
		if err != nil {
			return err
		}

		byUser := i == 0 && q.OfUser
		for _, t := range all {
			covered := !byUser || q.coversUser(t) || t.DeletionID == deletionID
			if covered && !found[t.RunID] {
				found[t.RunID] = true
				s.tombstones = append(s.tombstones, t)
			}
		}
	}
	return nil
}

// all returns the tombstones of the covered runs, whether those are stored or gone.
func (s *survey) all() []*retention.Tombstone {
	all := slices.Clone(s.tombstones)
	for _, one := range s.runs {
		all = append(all, one.tombstone)
	}
	return all
}

func (s *survey) covers(runID string) bool { return s.read[runID] != nil && s.read[runID].covered }

// countOwned counts the user's memory and stored responses.
func (s *survey) countOwned(r storage.Reader) error {
	q := s.q
	untilMS := q.localUntil().UnixMilli()
	for _, t := range s.all() {
		if q.coversUser(t) { // a later replay or retry must not take the memory of a user who has returned
			untilMS = max(untilMS, t.WorkedMS)
		}
	}
	s.workedUntil = state.TimeOf(untilMS)

	if q.Namespace != "" {
		keys, _, err := memory.KeysUntil(r, q.TenantID, q.Namespace, s.workedUntil)
		if err != nil {
			return err
		}
		s.values = len(keys)
	}

	responseIDs, err := responsestore.Owned(r, q.TenantID, q.Subject, s.workedUntil)
	s.responses = len(responseIDs)
	return err
}

// matchedRunIDs returns the named runs of which anything is stored.
func (s *survey) matchedRunIDs() []string {
	roots := map[string]bool{}
	for _, t := range s.all() {
		roots[t.Root] = true
	}

	return slices.DeleteFunc(slices.Clone(s.q.RunIDs), func(runID string) bool {
		return !s.covers(runID) && !roots[s.tenant.RunHash(s.q.Origin, runID)] && s.damaged == 0
	})
}

func (s *survey) isEmpty() bool {
	return len(s.runs)+len(s.tombstones)+s.values+s.responses+s.damaged == 0
}

// asks returns what the peers have to be asked. A peer that knows the user is asked by the name that it
// knows, and otherwise by the ids of the runs that it was sent.
func (s *survey) asks() (all []Ask) {
	q := s.q
	forwarded := run.Assignment{Origin: q.Origin}
	forwarded.Request.Context.UserID = q.UserID
	plainName := forwarded.ForwardedContext().UserID

	for _, t := range s.all() {
		for _, to := range t.Addressees {
			next := Ask{PeeringID: to.PeeringID, Organization: to.Organization, TenantID: to.TenantID}
			next.Status = Waiting
			next.Until = q.localUntil().Add(-time.Millisecond) // a later run may have the same millisecond
			if to.KnowsUser && q.coversUser(t) {
				next.UserID = cmp.Or(to.Alias, plainName)
			}

			i := slices.IndexFunc(all, func(a Ask) bool {
				sameTenant := a.PeeringID == next.PeeringID && a.TenantID == next.TenantID
				return sameTenant && a.UserID == next.UserID && len(a.RunIDs) < MaxRunIDs
			})
			if i < 0 {
				i = len(all)
				all = append(all, next)
			}
			all[i].add(t)
		}
	}
	return all
}

// add widens the ask to a run. A child may be newer than the request that covers its root.
func (a *Ask) add(t *retention.Tombstone) {
	switch {
	case a.UserID != "":
		a.Until = state.TimeOf(max(a.Until.UnixMilli(), t.OriginMS))
	case !slices.Contains(a.RunIDs, t.RunID):
		a.RunIDs = append(a.RunIDs, t.RunID)
	}
}
