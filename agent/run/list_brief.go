package run

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
)

// Brief is the least that can be read of a run.
type Brief struct {
	ID     string
	Status Status
	// Changed is when the run has ended, or else started, or else was created.
	Changed time.Time
}

// ListBriefs returns the newest limit runs that f selects, newest first. Unlike List it reads neither
// requests nor outputs, so that limit may be in the thousands. It leaves out runs that were replaced.
func (s *QueryService) ListBriefs(ctx context.Context, tenantID string, f Filter, limit int) (list []Brief, err error) {
	if err := f.validate(); err != nil {
		return nil, err
	}
	err = s.store.View(ctx, storage.Read{}, func(v storage.Snapshot) error {
		if f.ConversationID != "" {
			c, err := ReadConversation(v, tenantID, f.ConversationID)
			if err != nil || c == nil {
				return err
			}
			f.conversation = c.RunsPrefix(tenantID)
		}
		var entries []string
		for before, more := "", true; more; more = before != "" && len(entries) < limit {
			found, next, err := f.find(v, tenantID, before, limit-len(entries))
			if err != nil {
				return err
			}
			entries, before = append(entries, found...), next
		}
		for _, entry := range entries {
			_, runID, _ := strings.Cut(entry, "/")
			st, err := ReadState(v, KeysOf(tenantID, runID))
			if Unreadable(err) { // List logs it
				continue
			}
			if err != nil {
				return err
			}
			if runID, _ := st.ReplacedBy(v); runID != "" {
				continue
			}
			list = append(list, Brief{runID, st.Status, TimeOf(cmp.Or(st.CompletedMS, st.StartedMS, st.CreatedMS))})
		}
		return nil
	})
	return list, err
}
