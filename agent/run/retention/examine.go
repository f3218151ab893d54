package retention

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run/internal/byprincipal"
	"github.com/nexixai/agentos/agent/run/internal/note"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// keyKept is how long an idempotency key means the run that it created, at least. The run is kept as long.
const keyKept = 24 * time.Hour

// keeper says what keeps a run past its period.
type keeper int

const (
	keptByOther keeper = iota
	keptByArchive
	keptByKey
)

// examine describes a run whose period is over, or returns nil and what keeps it.
func (s *expirySearch) examine(r storage.Reader, st *state.State, entry string) (one *service.ExpiredRun, by keeper, err error) {
	if !st.Settled() || !s.periods.over(st, s.nowMS) {
		return nil, keptByOther, nil
	}
	if keep, err := archiveKeeps(r, s.backfill, st, s.unverified); keep || err != nil {
		return nil, keptByArchive, err
	}

	one, err = s.describeUnneeded(r, st, entry)
	if one == nil {
		return nil, keptByOther, err
	}

	keep, err := s.keyKeeps(r, st, one)
	if err != nil {
		return nil, keptByOther, err
	}
	if keep {
		return nil, keptByKey, nil
	}

	if keep, err := s.replaysKeep(r, st); keep || err != nil {
		return nil, keptByOther, err
	}
	return one, keptByOther, nil
}

// describeUnneeded begins to describe an expired run, or returns nil if another run, a ledger or the run's
// origin still needs it.
func (s *expirySearch) describeUnneeded(r storage.Reader, st *state.State, entry string) (*service.ExpiredRun, error) {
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
		one.Known, one.Note = note.Key(&in.Origin, st.RunID), known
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

// conversationKeeps reports whether the run's conversation goes on, which needs all its runs. Otherwise it notes
// in one that the conversation is over. The runs of a conversation that was forgotten are like any others.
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
	one.Lists = append(one.Lists, byprincipal.Prefix(s.tenantID, rec.Auth.Principal.ID))
	for name, value := range rec.Request.Context.Labels {
		one.Lists = append(one.Lists, query.LabelKeys(s.tenantID, name, value)...)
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
