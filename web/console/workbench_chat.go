package console

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
)

const (
	// chatPrefix begins the ids of the workbench's conversations. It continues no others, since it
	// doesn't know their restrictions.
	chatPrefix = "workbench-"
	// chatTurns is how many of a chat's newest runs are shown.
	chatTurns = 10
	// draftAgentID stands in for the id of a new agent that has none yet.
	draftAgentID = "agt_draft"
)

// chatView is the chat of the workbench.
type chatView struct {
	ID    string // of the conversation
	Turns []runView
	More  bool // there are earlier turns
	// Message is what was typed and not sent, and Problem why.
	Message, Problem string
	// Ask says that each tool call needs an approval, and MayAsk that the reader can give it.
	Ask, MayAsk bool
}

// chatID returns the conversation that the request names, or a new one.
func (q *request) chatID() (conversationID string, fresh bool) {
	given := cmp.Or(q.form("chat"), q.query("chat"))
	if strings.HasPrefix(given, chatPrefix) && id.Valid(given) && q.form("do") != "new-chat" {
		return given, false
	}
	return chatPrefix + strings.ToLower(rand.Text()), true
}

// sendMessage creates the next run of the chat: of the draft, or of the stored agent if they are equal.
func (q *request) sendMessage(v *workbenchView) error {
	message := strings.ReplaceAll(q.form("message"), "\r\n", "\n")
	if strings.TrimSpace(message) == "" {
		return fault.Invalid("message", "Write a message first.")
	}
	candidate, err := v.candidate()
	if err != nil {
		return err
	}
	agentID := cmp.Or(v.ID, draftAgentID)
	if v.New { // the run would count as the other agent's, and use its memory
		if err := v.free(q, agentID); err != nil {
			return err
		}
	}
	conversationID, _ := q.chatID()
	q.r.PostForm.Set("chat", conversationID)
	req := client.RunCreate{
		Input:        client.Text{Text: message},
		Conversation: &client.Conversation{ID: conversationID},
		Context:      unlessEmpty(&client.RunContext{UserID: q.rights().PrincipalID}),
	}
	if q.form("ask") != "" {
		req.Tooling = &client.Tooling{ApproveAll: true}
	}
	api := q.api.With(client.Call{IdempotencyKey: q.form("once")})
	if candidate != nil {
		_, err = api.TryAgent(q.r.Context(), agentID, *candidate, req)
	} else {
		_, err = api.CreateRun(q.r.Context(), agentID, req)
	}
	q.noteOutcome(err)

	if f := fault.Of(err); f == nil {
		q.r.PostForm.Del("message")
	} else if f.Code == fault.Conflict && f.Details["calls"] != nil {
		return fault.New(fault.Conflict,
			"Cannot send the message: a tool call is waiting for your approval or answer. Respond to the tool call, or stop the run.")
	} else if f.Code == fault.Conflict && f.Details["run_id"] != nil {
		return fault.New(fault.Conflict, "The agent is still working on the last message. Wait for the reply, or stop the run.")
	}
	return err
}

// readChat fills in the chat. A failure is shown in its place, because the page also holds the draft.
func (q *request) readChat(c *chatView) {
	var fresh bool
	c.ID, fresh = q.chatID()
	c.Message, c.Ask, c.MayAsk = q.form("message"), q.form("ask") != "", q.rights().May("calls:approve")
	if !fresh {
		c.Problem = cmp.Or(c.Problem, problemText(q.readTurns(c)))
	}

	if n := len(c.Turns); n > 0 && q.r.Method == http.MethodGet { // a chat that is opened again still asks
		c.Ask = c.Turns[n-1].Tooling != nil && c.Turns[n-1].Tooling.ApproveAll
	}
}

func (q *request) readTurns(c *chatView) error {
	ctx := q.r.Context()
	page, err := q.api.Runs(client.RunFilter{ConversationID: c.ID}).Page(ctx, "", chatTurns)
	if err != nil {
		return err
	}
	c.More = page.Next != ""
	for _, r := range slices.Backward(page.Items) {
		head, err := q.runHead(ctx, r.ID)
		if err != nil {
			return err
		}
		t := timeline{keep: window, began: head.CreatedAt, chat: r.ID, nameOf: head.NameOf, passed: head.passedPeers}
		if err := q.readJournal(ctx, &t, head.Run, 0); err != nil {
			return err
		}
		turn := runView{runHead: *head, Items: itemsView{RunID: r.ID, Items: t.newest()}}
		if !head.Final() {
			turn.Follow = t.followPath(head) + "&view=chat"
		}
		c.Turns = append(c.Turns, turn)
	}
	return nil
}
