package query

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/byprincipal"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Filter selects the runs in a list. Zero fields don't filter.
type Filter struct {
	AgentID string
	Status  run.Status
	// UserID is that of the run's context. It selects runs of a partner only if the filter names that partner.
	UserID         string
	ConversationID string

	// conversation is the index of the conversation's runs.
	conversation string
	// Labels must all be on the run.
	Labels map[string]string
	// ParentRunID selects the runs that calls of this run created.
	ParentRunID string
	// From and To select the runs that were created then or later, and before; with the precision of milliseconds.
	From, To time.Time
	// FailedCalls selects the runs with a tool call that has failed, timed out or been denied.
	FailedCalls bool
	// ForwardedFrom selects the runs that this organisation, or tenant of this cluster, has sent here.
	ForwardedFrom string
	// Search selects the runs that contain each of its words, and Partner those of a buyer or at a seller.
	Search, Partner string
	// PrincipalID selects the runs that this principal has created, and the runs below them.
	PrincipalID string
	// Owner selects the runs of this tenant member. ConversationID is then the member's own name for it.
	Owner string
	// Caller, if set, lets ConversationID be the name of that principal's private conversation.
	Caller *tenancy.Auth

	// searched counts the bytes of journals that find has read for FailedCalls, and the cost of Search.
	searched int
	// unindexed is byprincipal.UnindexedBefore, which find reads for PrincipalID.
	unindexed string
}

func (f *Filter) validate() error {
	switch {
	case f.AgentID != "" && !id.Valid(f.AgentID):
		return fault.Invalid("agent_id", "An id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case f.ParentRunID != "" && !id.Valid(f.ParentRunID):
		return fault.Invalid("parent_run_id", "An id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case f.Status != "" && f.Status != run.StatusWaiting && state.StatusNumber(f.Status) == 0:
		return fault.Invalid("status", "A status must be queued, running, waiting, completed, failed or canceled.")
	case len(f.UserID) > run.MaxContextText || !run.Printable(f.UserID):
		return fault.Invalid("user_id", "user_id must be at most %d bytes, without control characters.", run.MaxContextText)
	case f.ConversationID != "" && !id.Valid(f.ConversationID):
		return fault.Invalid("conversation_id", "An id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case len(f.PrincipalID) > maxPrincipalText:
		return fault.Invalid("principal_id", "principal_id must be at most %d bytes.", maxPrincipalText)
	case len(f.Search) > maxSearchText:
		return fault.Invalid("search", "search must be at most %d bytes.", maxSearchText)
	case len(f.Labels) > run.MaxLabels:
		return fault.Invalid("label", "The filter must have at most %d labels.", run.MaxLabels)
	}
	for key, value := range f.Labels {
		if err := run.ValidateLabel(key, value); err != nil {
			return fault.Invalid("label", "The label filter %q is invalid; it must be a valid name:value pair.", key)
		}
	}
	return nil
}

// String returns a canonical form of the filter, for cursors.
func (f *Filter) String() string {
	b := []string{f.AgentID, string(f.Status)}
	for _, key := range slices.Sorted(maps.Keys(f.Labels)) {
		b = append(b, key, f.Labels[key])
	}
	if f.UserID != "" || f.ConversationID != "" || f.ParentRunID != "" { // the other cursors stay short
		b = append(b, "", f.UserID, f.ConversationID, f.ParentRunID)
	}
	if !f.From.IsZero() || !f.To.IsZero() {
		b = append(b, "", f.UserID, f.ConversationID, f.ParentRunID, firstEntry(f.From), firstEntry(f.To))
	}
	if f.FailedCalls {
		b = append(b, "", "failed_calls")
	}
	if f.ForwardedFrom != "" {
		b = append(b, "", "forwarded_from", f.ForwardedFrom)
	}
	if f.searches() {
		b = append(b, "", "search", f.Search, f.Partner)
	}
	if f.PrincipalID != "" {
		b = append(b, "", "principal_id", f.PrincipalID)
	}
	return run.Hash(b...)
}

func (f *Filter) searches() bool { return f.Search != "" || f.Partner != "" }

func (f *Filter) namesOrigin(o *run.Origin) bool {
	return o.Organization == f.ForwardedFrom || o.Buyer() == run.LocalBuyer(f.ForwardedFrom)
}

// firstEntry returns what all entries of runs created at t or later have before them, and all earlier ones behind; "" if t is zero.
func firstEntry(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	const latestMS = 1e13 - 1 // later times have more digits, and wouldn't sort
	return state.SortableMS(min(t.Add(time.Millisecond-time.Nanosecond).UnixMilli(), latestMS))
}

// index chooses the index to scan, and those that must contain an entry as well.
func (f *Filter) index(tenantID string) (walk list, also []list) {
	var lists []list
	if f.Owner != "" { // first, so that the runs of colleagues cost nothing
		lists = append(lists, listOf(state.UserPrefix(tenantID, f.Owner)))
	}
	if f.ParentRunID != "" {
		lists = append(lists, listOf(state.ParentPrefix(tenantID, f.ParentRunID)))
	}
	for _, key := range slices.Sorted(maps.Keys(f.Labels)) {
		lists = append(lists, labelList(tenantID, key, f.Labels[key]))
	}
	switch f.Status {
	case "":
	case run.StatusWaiting:
		lists = append(lists, listOf(state.StatusPrefix(tenantID, run.Running)))
	default:
		lists = append(lists, listOf(state.StatusPrefix(tenantID, f.Status)))
	}
	if f.AgentID != "" {
		lists = append(lists, listOf(state.AgentPrefix(tenantID, f.AgentID)))
	}
	if f.UserID != "" {
		lists = append(lists, f.userList(tenantID))
	}
	if f.conversation != "" {
		lists = append(lists, listOf(f.conversation))
	}
	if f.PrincipalID != "" {
		lists = append(lists, f.principalList(tenantID))
	}
	if len(lists) == 0 {
		return listOf(state.ListPrefix(tenantID)), nil
	}
	return lists[0], lists[1:]
}

// Limits of one page. After examining MaxScanned entries, or with more than tenancy.PageBytes
// of outputs, the page ends early, with a cursor to continue.
const (
	lookAhead = 128 // entries read at once, and firstLook after entries were skipped
	firstLook = 8
	maxSearch = 64 << 20 // bytes of journals
)

// List returns a tenant's runs, newest first, beginning after cursor; next is "" at the end. A page may be shorter than limit
// even if there are more runs. A cursor that belongs to another list is refused with fault.InvalidRequest.
func (s *Service) List(ctx context.Context, r storage.Read, tenantID string, f Filter, cursor string, limit int) (list []run.Run, next string, index uint64, err error) {
	if limit, err = tenancy.PageLimit(limit); err != nil {
		return nil, "", 0, err
	}
	if err := f.validate(); err != nil {
		return nil, "", 0, err
	}
	before := ""
	if cursor != "" {
		if before, err = tenancy.ParseCursor(cursor, tenantID, "runs", f.String()); err != nil {
			return nil, "", 0, err
		}
	}
	list = []run.Run{}
	err = s.store.View(ctx, r, func(v storage.Snapshot) error {
		index = v.Index()
		if f.ConversationID != "" {
			c, err := f.readConversation(v, tenantID)
			if err != nil || c == nil {
				return err
			}
			f.conversation = c.RunsPrefix(tenantID)
		}
		entries, more, err := f.find(v, tenantID, before, limit)
		if err != nil {
			return err
		}
		size := 0
		for i, entry := range entries {
			_, runID, _ := strings.Cut(entry, "/")
			one, _, _, err := readListed(v, state.KeysOf(tenantID, runID))
			if state.Unreadable(err) {
				s.log.Error("skipped unreadable record while listing runs", zap.Error(err))
				continue
			}
			if err != nil {
				return err
			}
			if f.Status != "" && f.Status != run.StatusWaiting && one.Status != f.Status {
				continue // it has ended, and its old entry is under its earlier status (unhide)
			}
			if err := markDeletedConversation(v, one, entry); err != nil {
				return err
			}
			if one.Output != nil {
				size += len(one.Output.Text) + len(one.Output.Artifacts)
			}
			if size > tenancy.PageBytes && i > 0 {
				more = entries[i-1]
				break
			}
			list = append(list, *one)
		}
		if more != "" {
			next = tenancy.Cursor(tenantID, "runs", f.String(), more)
		}
		return nil
	})
	return list, next, index, err
}

// find returns up to limit entries older than before that are in every index of the filter. more is where to continue, or "" at the
// end. It walks along one index; where an entry is missing in another, it continues at the next entry that one has. So it examines
// few entries if any index has few: a tenant's running runs with a label are found among those running, not among all that ever
// had the label.
func (f *Filter) find(r storage.Reader, tenantID, before string, limit int) (entries []string, more string, err error) {
	if f.PrincipalID != "" {
		if f.unindexed, err = byprincipal.UnindexedBefore(r, tenantID); err != nil {
			return nil, "", err
		}
	}

	walk, also := f.index(tenantID)
	size, first := lookAhead, firstEntry(f.From)
	if end := firstEntry(f.To); end != "" && (before == "" || end < before) {
		before = end
	}
	for looked := 0; looked < state.MaxScanned; size = min(2*size, lookAhead) {
		ahead, err := walk.older(r, before, size)
		if err != nil {
			return nil, "", err
		}
		looked += size
		jumped := false
		for _, entry := range ahead {
			if jumped && entry >= before {
				continue
			}
			if entry < first {
				return entries, "", nil
			}
			if f.searched > maxSearch {
				f.searched = 0
				return entries, before, nil
			}
			next, err := onAll(r, also, entry)
			if err == nil && next != "" && next != entry && f.Owner != "" { // a cursor must not name a colleague's run
				next, err = onAll(r, []list{walk}, next)
			}
			if err != nil || next == "" {
				return entries, "", err
			}
			if next != entry {
				before, jumped = next+"\x00", true
				continue
			}
			if ok, err := f.matches(r, tenantID, entry); err != nil {
				return nil, "", err
			} else if !ok {
				before = entry
				continue
			}
			if len(entries) == limit {
				return entries, entries[limit-1], nil
			}
			entries, before = append(entries, entry), entry
		}
		if len(ahead) < size {
			return entries, "", nil
		}
		if jumped {
			size = firstLook
		}
	}
	return entries, before, nil
}

// findAll is find for the newest entries, however many it has to examine.
func (f *Filter) findAll(r storage.Reader, tenantID string, limit int) (entries []string, err error) {
	for before, more := "", true; more; more = before != "" && len(entries) < limit {
		found, next, err := f.find(r, tenantID, before, limit-len(entries))
		if err != nil {
			return nil, err
		}
		entries, before = append(entries, found...), next
	}
	return entries, nil
}

// matches applies to the run of an entry what no index covers: whether it waits, whether its
// user is one of this organisation, who has forwarded it, its texts, and whether a call has failed.
func (f *Filter) matches(r storage.Reader, tenantID, entry string) (ok bool, err error) {
	if ok, err = f.matchesPrincipal(r, tenantID, entry); !ok {
		return false, err
	}
	if f.Status != run.StatusWaiting && f.UserID == "" && !f.FailedCalls && f.ForwardedFrom == "" && f.Owner == "" &&
		!f.searches() {
		return true, nil
	}
	_, runID, _ := strings.Cut(entry, "/")
	st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
	ok = err == nil && (f.Status != run.StatusWaiting || !st.Status.Final())
	if ok && f.Owner != "" { // other roles can name any user
		var owner string
		owner, err = readOwner(r, st.Keys)
		ok = owner == f.Owner
	}
	if ok && f.UserID != "" {
		ok, err = f.matchesUser(r, st)
	}
	if ok && f.Status == run.StatusWaiting {
		var w *run.Waiting
		w, err = readWaitsFor(r, st, new(run.Placement))
		ok = w != nil
	}
	if ok = ok && (f.ForwardedFrom == "" || st.Remote.FromPeer()); ok && f.ForwardedFrom != "" {
		in, unread := state.ReadInbound(r, st.Keys)
		ok, err = unread == nil && f.namesOrigin(&in.Origin), unread
	}
	if ok && f.searches() {
		ok, err = f.matchesSearch(r, st.Keys)
	}
	if ok && f.FailedCalls {
		ok, err = f.hasFailedCall(r, st)
	}
	if state.Unreadable(err) {
		return false, nil
	}
	return ok, err
}

// hasFailedCall searches a run's journal for a tool call that didn't succeed.
func (f *Filter) hasFailedCall(r storage.Reader, st *state.State) (failed bool, err error) {
	if st.Summary.ToolCalls == 0 {
		return false, nil
	}
	err = event.Read(r, st.TenantID, st.RunID, 1, st.Sequence, func(_ uint64, raw []byte) bool {
		if f.searched += len(raw); !bytes.Contains(raw, []byte(event.ToolCallCompleted)) {
			return true
		}
		v, err := event.Scan(raw)
		failed = err == nil && event.Type(v.Type) == event.ToolCallCompleted &&
			history.DecodePayload[struct{ Status string }](&v).Status != "ok"
		return !failed
	})
	return failed, err
}

// Brief is the least that can be read of a run.
type Brief struct {
	ID     string
	Status run.Status
	// Changed is what Service.Changed returns.
	Changed time.Time
}

// ListBriefs returns the newest limit runs that f selects, newest first. Unlike List it reads neither
// requests nor outputs, so that limit may be in the thousands. It leaves out replays, and runs that
// were replaced.
func (s *Service) ListBriefs(ctx context.Context, tenantID string, f Filter, limit int) (list []Brief, err error) {
	if err := f.validate(); err != nil {
		return nil, err
	}
	err = s.store.View(ctx, storage.Read{}, func(v storage.Snapshot) error {
		if f.ConversationID != "" {
			c, err := f.readConversation(v, tenantID)
			if err != nil || c == nil {
				return err
			}
			f.conversation = c.RunsPrefix(tenantID)
		}
		entries, err := f.findAll(v, tenantID, limit)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			_, runID, _ := strings.Cut(entry, "/")
			st, err := state.ReadState(v, state.KeysOf(tenantID, runID))
			if state.Unreadable(err) { // List logs it
				continue
			}
			if err != nil {
				return err
			}
			if runID, _ := st.ReplacedBy(v); runID != "" || st.ReplayOf != "" {
				continue
			}
			changed, err := changedAt(v, st)
			if err != nil {
				return err
			}
			list = append(list, Brief{runID, st.Status, changed})
		}
		return nil
	})
	return list, err
}
