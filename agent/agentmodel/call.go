package agentmodel

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/chat"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Backend is the first part of the model name of an agent, and Prefix precedes the agent's id.
const (
	Backend = "agent"
	Prefix  = Backend + "/"
)

// Services are what calls work with. All are required.
type Services struct {
	Runs    *service.Service
	Queries *query.Service
	Chats   *chat.Service
	Events  *event.Hub
	Files   *file.Service
}

// Chain links a call to stored responses, which name a conversation as a header does.
type Chain struct {
	// ID is that of the call's response if it is stored, and PreviousID that of the one it continues.
	ID, PreviousID string
}

// responseLabel is the label of a run that has Chain.ID.
const responseLabel = "response_id"

// Request is one call of an agent as a model.
type Request struct {
	AgentID string
	Chat    *model.ChatRequest
	Header  http.Header
	Chain   Chain
	// Streamed says that the client wants the answer as a stream.
	Streamed bool
	// UserID is the user for whom the call is made, or "".
	UserID string
	// Actor has no idempotency key; the client's is taken from Header.
	Actor tenancy.Actor
	Meta  run.Meta
	// Origin is the scheme and host at which the client has reached this node, for links.
	Origin string
	// Organization is this cluster's.
	Organization string
	// HasSchema says that the agent is known to have an output schema.
	HasSchema bool
	// RetentionMS is the run_retention_ms that applies to the agent's runs, or nil.
	RetentionMS *int64
	// Reversible reports whether the ruleset of the tenant's own agent may be a reversible one.
	Reversible func(context.Context) bool
	// Reauthorize returns an error if the credential may no longer make the call.
	Reauthorize func(context.Context) error
	// Stopping reports whether the node is stopping, and so closes connections itself.
	Stopping func() bool
	// WaitsEnded reports whether the node is stopping, and no node is left that could continue the run.
	WaitsEnded func() bool
}

// Call is a request that has its run. Answer and then Close have to be called, once each.
type Call struct {
	// Ignored names the parameters of the request that were dropped, as chat completions call them.
	Ignored []string

	s       Services
	r       *Request
	history clientHistory
	create  run.Request
	run     *chat.Attachment
	// resumed is what the history says that the run waits for; nil unless the call resumes a run.
	resumed *wait
	// continues says that the run gets earlier turns from its conversation.
	continues bool
	// gone says that the client has left, and failed that Answer has reported the run's failure.
	gone, failed bool
}

// RunID returns the id of the call's run.
func (c *Call) RunID() string { return c.run.RunID }

// Start finds or creates the run for a request. Its errors are those of creating a run.
func Start(ctx context.Context, s Services, r *Request) (c *Call, err error) {
	c = &Call{Ignored: r.Chat.Extensions(), s: s, r: r}
	if c.history, err = historyOf(r.Chat.Messages, codexTurnOf(r.Header).ID != ""); err != nil {
		return nil, err
	}
	if c.create, err = r.runRequest(); err != nil {
		return nil, err
	}
	if w := waitOf(lastAnswer(c.history.dialogue)); w != nil {
		c.run, err = s.Chats.ResumeChat(ctx, r.Actor, r.AgentID, w.runID, r.UserID)
		if !fault.Is(err, fault.NotFound) {
			c.resumed = w
			return c, err
		}
	}
	if runID, err := c.decidedRun(ctx); err != nil {
		return nil, err
	} else if runID != "" {
		c.resumed = &wait{runID: runID}
		c.run, err = s.Chats.ResumeChat(ctx, r.Actor, r.AgentID, runID, r.UserID)
		return c, err
	}
	call, err := c.describe()
	if err != nil {
		return nil, err
	}
	if err := c.open(ctx, call); err != nil {
		return nil, err
	}

	created := storage.Read{MinIndex: c.run.Index}
	if len(c.create.Input.Tools) > 0 && s.Queries.WithholdsClientTools(ctx, created, r.Actor.Auth.TenantID, c.run.RunID) {
		c.Ignored = append(c.Ignored, model.InputTools)
	}
	return c, nil
}

// dialogueDigest returns the chat.Call.Dialogue of a call with this dialogue.
func (c *Call) dialogueDigest(dialogue []model.Message) string {
	r := c.r
	return digest(dialogue, r.Actor.Auth.Principal.ID, r.AgentID, r.UserID, conversationName(r.Header))
}

// describe returns what tells a retry of the call from other calls.
func (c *Call) describe() (chat.Call, error) {
	h := c.r.Header
	c.create.PolicyContext = &c.r.Actor.Auth.PolicyContext // keys of one principal may differ in it
	rest, err := json.Marshal(&c.create)
	if c.create.PolicyContext = nil; err != nil {
		return chat.Call{}, fault.Invalid("tools", "Each tool schema must be valid JSON.").Because(err)
	}
	turnID, dialogue := codexTurnOf(h).ID, c.dialogueDigest(c.history.dialogue)
	return chat.Call{
		RunID: id.New(id.Run), Dialogue: dialogue, Digest: digest(c.history.system, dialogue, turnID, string(rest)),
		Named: conversationName(h) != "", Retry: isRetry(h) || turnID != "", IdempotencyKey: h.Get("Idempotency-Key"),
	}, nil
}

// open attaches the call to the run of an earlier attempt, or creates one.
func (c *Call) open(ctx context.Context, call chat.Call) error {
	dialogue, err := c.chooseConversation(ctx, call.RunID)
	if err != nil {
		return err
	}
	in := &c.create.Input
	if in.Messages, err = c.inputMessages(ctx, slices.Concat(c.history.system, dialogue)); err != nil {
		return err
	}
	c.run, err = c.s.Chats.OpenChat(ctx, c.r.Actor, c.r.AgentID, c.create, c.r.Meta, call)
	if in.Parameters != nil && fault.Is(err, fault.UnsupportedCapability) { // a peer without the feature chat_input
		c.Ignored, in.Parameters = append(c.Ignored, parameterNames(in.Parameters)...), nil
		c.run, err = c.s.Chats.OpenChat(ctx, c.r.Actor, c.r.AgentID, c.create, c.r.Meta, call)
	}
	if err == nil {
		return nil
	}
	f := fault.Of(err)
	if f.Details["field"] == "input.messages" && (f.Code == fault.PayloadTooLarge || len(in.Messages) > run.MaxMessages) {
		return model.TooLong(fault.Invalid("messages", "%s", f.Message)) // so that clients compact their history
	}
	return err
}

// parameterNames returns the names of the parameters that are set.
func parameterNames(p *run.Parameters) (names []string) {
	var members map[string]json.RawMessage
	if raw, err := json.Marshal(p); err == nil && json.Unmarshal(raw, &members) == nil {
		for name := range members {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// chooseConversation makes the run a turn of a conversation if the client has named one, and returns
// the messages that the conversation doesn't have yet. A history that was edited begins another.
func (c *Call) chooseConversation(ctx context.Context, runID string) ([]model.Message, error) {
	dialogue, chain, named := c.history.dialogue, c.r.Chain, conversationName(c.r.Header) != ""
	if !named && chain == (Chain{}) {
		return dialogue, nil
	}
	c.create.Context.Labels = map[string]string{}
	if chain.ID != "" {
		c.create.Context.Labels[responseLabel] = chain.ID
	}
	if named {
		c.create.Context.Labels[nameLabel] = c.nameDigest()
	}
	c.create.Conversation = &run.Conversation{ID: chat.Channel + "-" + runID, IfBusy: run.Enqueue}
	answer := lastAnswer(dialogue)
	if answer == nil || !named && chain.PreviousID == "" {
		return dialogue, nil
	}
	previous, linked := previousTurn(dialogue)
	turn, err := c.s.Chats.LatestTurn(ctx, c.r.Actor.Auth.TenantID, c.dialogueDigest(previous), func(turn *run.Run) bool {
		// Without a name, an equal dialogue may be another person's.
		own := named || turn.ID == linked || turn.Labels[responseLabel] == chain.PreviousID
		return own && query.KnowsByName(c.r.Actor.Auth, turn) && gave(turn, answer)
	})
	if err != nil || turn == nil {
		return dialogue, err
	}

	joins, err := c.s.Runs.JoinsConversationOf(ctx, c.r.Actor.Auth, c.r.AgentID, turn)
	if err != nil || !joins {
		return dialogue, err
	}

	c.create.Conversation.ID, c.continues = turn.ConversationName, true
	return dialogue[runStart(dialogue, "user"):], nil
}

// gave reports whether a conversation can go on after a turn whose answer the client has as m.
func gave(turn *run.Run, m *model.Message) bool {
	if out := turn.Output; out != nil {
		return len(out.ToolCalls) == 0 && strings.Contains(m.Content, strings.TrimSpace(out.Text))
	}
	return turn.Waiting == nil || len(turn.Waiting.Calls) == 0 // it might wait for days
}
