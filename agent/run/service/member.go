package service

import (
	"context"
	"fmt"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// applyOwnership checks the agent, the user, the conversation and the files of a request in any
// protocol, and sets its user. It returns the identity for the run. A member's lists only this agent,
// which is what the member must still have when the run or one of its children resumes.
func (s *Service) applyOwnership(ctx context.Context, auth *tenancy.Auth, agentID string, req *run.Request) (_ *tenancy.Auth, err error) {
	if auth.Owner() == "" {
		return auth, ownership.CheckTurn(auth, req.ConversationID())
	}
	guard := ownership.Guard{}
	if s.files != nil {
		guard[ownership.File] = s.files
	}
	if err := guard.Check(ctx, storage.Read{}, auth, ownership.Agent, agentID); err != nil {
		return nil, err
	}
	if req.Context.UserID, err = ownership.User(auth, "context.user_id", req.Context.UserID); err != nil {
		return nil, err
	}
	for i := range req.Input.Messages {
		for j, part := range req.Input.Messages[i].Content {
			if part.FileID == "" {
				continue
			}
			if err := guard.Check(ctx, storage.Read{}, auth, ownership.File, part.FileID); err != nil {
				return nil, withField(err, fmt.Sprintf("input.messages[%d].content[%d].file_id", i, j))
			}
		}
	}
	narrowed := *auth
	narrowed.AgentIDs = []string{agentID}
	return &narrowed, nil
}
