package service

import (
	"context"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/storage"
)

// runResume is the feature of organisations that continue a run. Others would start it over.
const runResume = "run_resume"

// admitSource returns the run that a new one resumes, or nil if it resumes none. Every way of
// creating a run asks it, before placing the run and again in the command.
func (a *CreateArgs) admitSource(r storage.Reader) (*state.State, error) {
	if a.ResumeOf == "" {
		return nil, nil
	}
	if err := feature.ResumedRuns.Require(r); err != nil {
		return nil, err
	}
	source, err := state.ReadState(r, state.KeysOf(a.TenantID, a.ResumeOf))
	if err != nil {
		return nil, err
	}
	if source.ResumedBy == a.RunID { // a repeated request, which the command recognises
		return source, nil
	}
	if err := source.CheckResumable(r); err != nil {
		return nil, err
	}
	if source.AgentID != a.AgentID {
		return nil, state.ErrNotResumable("other_agent", "it is a run of another agent")
	}
	if a.Conversation == nil && source.ConversationID == "" {
		return source, nil
	}
	if a.Conversation == nil || a.Conversation.ID != source.ConversationID {
		return nil, state.ErrNotResumable("conversation", "it belongs to another person's conversation")
	}
	c, err := state.ReadConversation(r, a.TenantID, source.ConversationID)
	if err == nil && (c == nil || c.LastRunID != source.RunID) {
		err = state.ErrNotResumable("conversation", "it must be the latest turn of a conversation that still exists")
	}
	return source, err
}

// sourceForwarding returns where the source of a resumed run went, or nil if it ran in this cluster.
func (s *Service) sourceForwarding(ctx context.Context, a *CreateArgs) (f *run.Forwarding, err error) {
	err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		source, err := a.admitSource(r)
		if err == nil && source.Remote.ToPeer() {
			f, err = state.ReadForwarding(r, source.Keys)
		}
		return err
	})
	return f, err
}

// latestResume follows a child run to the last run that has resumed it.
func (s *Service) latestResume(ctx context.Context, tenantID, runID string) (string, error) {
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		for {
			st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
			if state.Unreadable(err) { // admitSource refuses it
				return nil
			}
			if err != nil || st.ResumedBy == "" || st.ParentID == "" {
				return err
			}
			runID = st.ResumedBy
		}
	})
	return runID, err
}

// readInherited reads the journals of the runs that st continues.
func (w *Work) readInherited(r storage.Reader, st *state.State) error {
	sources, err := st.Sources(r)
	if err != nil || len(sources) == 0 {
		return err
	}
	w.First = run.First{RunID: sources[0].RunID, CreatedMS: sources[0].CreatedMS}
	for _, source := range sources {
		journal, err := readJournal(r, source.Keys, 0, source.Sequence)
		if err != nil {
			return err
		}
		w.Inherited = append(w.Inherited, journal...)
	}
	return nil
}
