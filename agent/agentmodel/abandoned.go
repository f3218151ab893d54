package agentmodel

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
)

// isOnePersonsChat reports whether the conversation is named by a chat application, in whose chats
// a new turn supersedes the earlier ones. Programs may share a name among independent requests,
// and so do the threads of one of Open WebUI's channels.
func isOnePersonsChat(h http.Header) bool {
	chatID := headerValue(h, openWebUIChatHeader)
	return chatID != "" && chatID == conversationName(h) && !strings.HasPrefix(chatID, "channel:")
}

// CancelAbandoned cancels the earlier runs of the call's chat that still wait for a person, if the
// call has begun a new turn. The user has edited or regenerated their messages, and an approver
// couldn't tell which of the calls are still wanted. The call can be answered despite an error.
func (c *Call) CancelAbandoned(ctx context.Context) error {
	newTurn := c.run.Created && c.r.Streamed // background requests aren't streamed
	if !newTurn || !isOnePersonsChat(c.r.Header) {
		return nil
	}

	earlier, err := c.earlierWaitingRuns(ctx)
	if err != nil {
		return err
	}

	for i := range earlier {
		if err := c.cancelIfAsking(ctx, &earlier[i]); err != nil {
			return err
		}
	}
	return nil
}

// earlierWaitingRuns returns the waiting runs that the named conversation had before the call's run.
func (c *Call) earlierWaitingRuns(ctx context.Context) ([]run.Run, error) {
	auth := c.r.Actor.Auth
	filter := query.Filter{
		Status: run.StatusWaiting,
		Labels: map[string]string{nameLabel: c.nameDigest()},
		Owner:  auth.Owner(),
	}

	waiting, _, _, err := c.s.Queries.List(ctx, c.read(), auth.TenantID, filter, "", maxNamedRuns)
	if err != nil || len(waiting) == 0 {
		return nil, err
	}

	own, _, err := c.s.Queries.Get(ctx, c.read(), auth.TenantID, c.RunID())
	if err != nil {
		return nil, err
	}

	return slices.DeleteFunc(waiting, func(r run.Run) bool {
		return r.ID == own.ID || r.ParentRunID != "" || r.CreatedAt.After(own.CreatedAt)
	}), nil
}

// cancelIfAsking cancels a run that waits for a person, here or in another organisation.
func (c *Call) cancelIfAsking(ctx context.Context, r *run.Run) error {
	open, err := c.openCallsOf(ctx, c.read(), r.ID)
	if err != nil {
		return err
	}

	if len(open) == 0 && approverElsewhere(r) == "" {
		return nil
	}

	err = c.s.Runs.CancelAsCreator(ctx, c.r.Actor, r.ID)
	ended := fault.Is(err, fault.Conflict)
	othersRun := fault.Is(err, fault.Forbidden) // such as one that an administrator has resumed
	if ended || othersRun {
		return nil
	}
	return err
}
