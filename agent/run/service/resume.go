package service

import (
	"context"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/repeat"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// runResume is the feature of organisations that continue a run. Others would start it over.
const runResume = "run_resume"

// admitSource returns the run that a new one resumes, or nil if it resumes none. Every way of
// creating a run asks it, before placing the run and again in the command.
func (a *CreateArgs) admitSource(r storage.Reader) (*state.State, error) {
	if a.ResumeOf == "" {
		return nil, nil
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
	if err := checkNotRetried(r, source); err != nil {
		return nil, err
	}
	if source.AgentID != a.AgentID {
		return nil, state.ErrNotResumable("other_agent", "it is a run of another agent")
	}
	if a.Conversation == nil && source.ConversationID == "" {
		return source, nil
	}
	if a.Conversation == nil || a.Conversation.ID != source.ConversationID {
		return nil, state.ErrNotResumable("conversation",
			"it belongs to another person's conversation, or to a shared conversation that you can no longer continue")
	}

	last, err := source.LastUntakenAttempt(r)
	if err != nil {
		return nil, err
	}

	c, err := state.ReadConversation(r, a.TenantID, source.ConversationID)
	if err == nil && (c == nil || c.LastRunID != last.RunID) {
		err = state.ErrNotResumable("conversation", "it must be the latest turn of a conversation that still exists")
	}
	return source, err
}

// checkSource checks the source of a resumed run before that is placed. It returns where the source
// went, or nil if it ran in this cluster.
func (s *Service) checkSource(ctx context.Context, a *CreateArgs, by *tenancy.Auth, in *run.Input) (f *run.Forwarding, err error) {
	err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) error {
		source, err := a.admitSource(r)
		if err != nil {
			return err
		}
		if !source.Remote.ToPeer() {
			return s.checkCreator(r, a, by, source, in)
		}
		if f, err = state.ReadForwarding(r, source.Keys); err == nil && f.Late != nil && f.Late.Status == run.Completed {
			err = state.ErrNotResumable("completed", "its executor completed it after it was given up")
		}
		return err
	})
	return f, err
}

// checkCreator refuses another principal if the work depends on who the source's creator is: a tool
// would act for somebody else, or the steps before a client's tool calls would be left out.
func (s *Service) checkCreator(r storage.Reader, a *CreateArgs, by *tenancy.Auth, source *state.State, in *run.Input) error {
	rec, err := state.ReadRecord(r, source.Keys)
	if err != nil || loginOwnerOf(rec) == agent.LoginOwner(by) {
		return err
	}

	reached, err := reach.Of(r, s.commands.agents, a.TenantID, a.AgentID)
	if err != nil {
		return err
	}

	dependsOnCreator := reached.UsesPrincipal || in.HasToolCalls()
	if rec.Auth.Principal.ID == a.Principal { // a namesake from another tenant differs only in its logins
		dependsOnCreator = len(reached.PersonalServers) > 0
	}

	if dependsOnCreator {
		return state.ErrNotResumable("other_principal", "its tool calls depend on its creator, who must resume it")
	}
	return nil
}

// findSource updates c.ResumeOf to the last run of the call, and sets c.Output if that has completed.
func (s *Service) findSource(ctx context.Context, tenantID string, c *Child) error {
	if c.ResumeOf == "" {
		return nil
	}
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		last, err := repeat.ReadLastAttempt(r, state.KeysOf(tenantID, c.ResumeOf), "")
		if err != nil {
			return err
		}
		if last.ParentID == "" { // the child run has expired, and a peer has chosen its id
			return state.ErrNoRun()
		}
		if c.ResumeOf = last.RunID; last.Status == run.Completed {
			c.Output, err = last.CallOutput(r)
		}
		return err
	})
	if state.Unreadable(err) {
		c.refuse(state.ErrNoRun())
		return nil
	}
	return err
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
