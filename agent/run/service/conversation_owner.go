package service

import (
	"context"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// newTurn has what decides which conversation a new run joins.
type newTurn struct {
	auth *tenancy.Auth
	name string // "" for a run without a conversation

	agentID   string
	candidate *agent.Agent
	parent    *run.Assignment // of a child run, whose agent is among those that the parent reaches
}

// chooseConversation returns the stored id of a new run's conversation. Earlier turns steer a run, so
// a run that can act with personal logins gets a conversation to which only its principal can add.
func (s *Service) chooseConversation(ctx context.Context, read storage.Read, t newTurn) (string, error) {
	if t.name == "" || t.auth.Owner() != "" {
		return ownership.Conversation(t.auth.Owner(), t.name), nil
	}
	if query.IsForeignConversation(t.auth, t.name) {
		return "", errForeignConversation("conversation.id")
	}

	var conversationID string
	err := s.store.View(ctx, read, func(r storage.Snapshot) error {
		personal, err := s.turnReachesLogins(r, t)
		if err != nil {
			return err
		}
		if personal {
			conversationID = query.PrivateConversation(t.auth, t.name)
			return nil
		}

		conversationID, err = query.ResolveConversation(r, t.auth, t.name)
		return err
	})
	return conversationID, err
}

// JoinsConversationOf reports whether a new run of the agent would follow turn if it used the same
// conversation name. It wouldn't if turn is shared, and the agent has since been given personal logins.
func (s *Service) JoinsConversationOf(ctx context.Context, auth *tenancy.Auth, agentID string, turn *run.Run) (bool, error) {
	next := newTurn{auth: auth, name: turn.ConversationName, agentID: agentID}
	conversationID, err := s.chooseConversation(ctx, storage.Read{}, next)
	return conversationID == turn.ConversationID, err
}

// setConversation makes the run a turn of the conversation that chooseConversation has returned for req.
func (a *CreateArgs) setConversation(conversationID string, req *run.Request) {
	if req.Conversation != nil {
		a.Conversation = &run.Conversation{ID: conversationID, IfBusy: req.Conversation.IfBusy}
		a.CancelID = id.New(id.Event)
	}
}

// turnReachesLogins is reachesLogins for a run that isn't stored yet.
func (s *Service) turnReachesLogins(r storage.Reader, t newTurn) (bool, error) {
	switch {
	case t.parent != nil && t.parent.Origin != "": // a partner's run gets no login
		return false, nil
	case t.parent != nil:
		return s.reachesLogins(r, state.KeysOf(t.parent.TenantID, t.parent.RunID))
	case !id.Valid(t.agentID): // Prepare refuses the run
		return false, nil
	}

	return reach.PersonalLogins(r, s.commands.agents, t.auth.TenantID, t.agentID, t.candidate)
}

// CheckOwnHistory refuses personal logins to a run if it, or a run above it, follows other turns in a
// shared conversation. That happens only if an agent or a tool has changed since the run was created.
func (s *Service) CheckOwnHistory(ctx context.Context, tenantID, runID string) error {
	return s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		for next := runID; next != ""; {
			st, err := state.ReadState(r, state.KeysOf(tenantID, next))
			if err != nil {
				return err
			}
			if err := checkOwnHistory(r, st); err != nil {
				return err
			}
			next = st.ParentID
		}
		return nil
	})
}

func checkOwnHistory(r storage.Reader, st *state.State) error {
	if st.Previous == "" || query.IsPrivateConversation(st.ConversationID) {
		return nil
	}

	rec, err := state.ReadRecord(r, st.Keys)
	if err != nil || rec.Auth.Owner() != "" {
		return err
	}
	return fault.New(fault.Forbidden,
		"The tool needs a personal login, so the run must not continue a shared conversation; create the run again.").
		With("reason", "shared_conversation")
}

// conversationToForget returns the stored id of the conversation that auth asks to delete.
func (s *Service) conversationToForget(ctx context.Context, auth *tenancy.Auth, name string) (conversationID string, err error) {
	// An outdated copy of the store could choose the shared conversation instead of a new private conversation.
	err = s.store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		conversationID, err = query.ResolveConversation(r, auth, name)
		return err
	})
	if err != nil {
		return "", err
	}

	if query.IsForeignConversation(auth, conversationID) && !auth.Has(tenancy.TenantsAdmin) {
		return "", errForeignConversation("conversation_id")
	}
	return conversationID, nil
}

func errForeignConversation(field string) error {
	return fault.New(fault.Forbidden, "%s must not name another principal's private conversation.", field).
		With("field", field).With("reason", "other_principal")
}
