package retention

import (
	"github.com/nexixai/agentos/agent/run/internal/byprincipal"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/storage"
)

// Describe returns what service.DeleteRuns needs to delete a run with its conversation, whatever its
// age. It returns nil while the run's parent or one of its children has not ended. The caller must
// add the note of a run from another tenant or organisation.
func Describe(r storage.Reader, st *state.State) (*service.ExpiredRun, error) {
	if alive, err := relativeAlive(r, st); alive || err != nil {
		return nil, err
	}

	one := &service.ExpiredRun{Entry: st.ListEntry()}
	search := expirySearch{tenantID: st.TenantID}
	if _, err := search.keyKeeps(r, st, one); state.Unreadable(err) {
		one.Lists = []string{state.AgentPrefix(st.TenantID, st.AgentID), state.StatusPrefix(st.TenantID, st.Status)}
		if prefix, err := byprincipal.FindPrefix(r, st); err != nil {
			return nil, err
		} else if prefix != "" {
			one.Lists = append(one.Lists, prefix)
		}
	} else if err != nil {
		return nil, err
	}
	if st.ConversationID == "" {
		return one, nil
	}

	one.First = st.Earlier == 0
	c, err := state.ReadConversation(r, st.TenantID, st.ConversationID)
	if err != nil || c == nil {
		return one, err
	}

	member, err := r.Get(c.RunsPrefix(st.TenantID) + one.Entry)
	if member != nil {
		one.ConversationID = st.ConversationID
		one.LastRunID = c.LastRunID
	}
	return one, err
}
