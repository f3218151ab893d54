package client

import (
	"context"
	"encoding/json"
	"fmt"
)

// Conversation makes a run a turn of a conversation: its model gets the messages of the runs before it. The first run makes the
// conversation.
type Conversation struct {
	ID string `json:"id"`
	// IfBusy says what happens while the conversation has an unfinished run: reject (the default) refuses the new one, enqueue lets it wait
	// for its turn, and cancel cancels the unfinished one.
	IfBusy string `json:"if_busy,omitempty"`
}

// RunMessages is what a run's model got with its latest answered call, without the agent's
// instructions, followed by the messages that came after it.
type RunMessages struct {
	Messages []RunMessage `json:"messages"`
	// HistoryDropped is how many of the conversation's oldest runs are left out.
	HistoryDropped int64 `json:"history_dropped"`
	// LeftOut counts what the model didn't get of the other runs.
	LeftOut LeftOut `json:"left_out,omitzero"`
}

// LeftOut counts what a model didn't get of the runs that are not dropped.
type LeftOut struct {
	// Messages counts the dialogue that is left out at the beginning of the oldest run.
	Messages int `json:"messages,omitempty"`
	// ToolCalls counts the calls that are left out with their results.
	ToolCalls int `json:"tool_calls,omitempty"`
	// Shortened counts the messages whose text or arguments are cut.
	Shortened int `json:"shortened,omitempty"`
	// Refused counts the messages whose text or files are replaced by a note.
	Refused int `json:"refused,omitempty"`
	// Summarized is set if the first message is a summary of what is left out.
	Summarized bool `json:"summarized,omitempty"`
}

// Omissions describes what the model didn't get, one phrase for each kind.
func (m *RunMessages) Omissions() (phrases []string) {
	add := func(n int64, one, many string) {
		if n == 1 {
			phrases = append(phrases, one)
		} else if n > 1 {
			phrases = append(phrases, fmt.Sprintf(many, n))
		}
	}
	add(m.HistoryDropped, "the oldest run", "the oldest %d runs")
	add(int64(m.LeftOut.Messages), "1 early message", "%d early messages")
	add(int64(m.LeftOut.ToolCalls), "1 tool call with its result", "%d tool calls with their results")
	add(int64(m.LeftOut.Shortened), "part of 1 long message", "parts of %d long messages")
	add(int64(m.LeftOut.Refused), "the content of 1 refused message", "the content of %d refused messages")
	return phrases
}

// RunMessage is one message of a run.
type RunMessage struct {
	Role      string `json:"role"` // user, assistant or tool
	Content   string `json:"content"`
	ToolCalls []struct {
		ID        string          `json:"tool_call_id"`
		ToolID    string          `json:"tool_id"`
		Name      string          `json:"name"`
		Arguments json.RawMessage `json:"arguments"`
	} `json:"tool_calls"`
	ToolCallID string `json:"tool_call_id"` // of a tool message: the call that it answers
	// Files are the images and files that come with the content.
	Files []struct {
		ID string `json:"file_id"`
	} `json:"files"`
	// Name is set in a tool message: the tool's name, as models see it.
	Name string `json:"name,omitempty"`
}

// RunMessages returns the messages of a run and of the conversation before it.
func (c *Client) RunMessages(ctx context.Context, runID string) (*RunMessages, error) {
	return get[RunMessages](ctx, c, "context", "/v1/runs/{run_id}/context", runID)
}

// DeleteConversation forgets a conversation. Its runs stay, and the next run with the same conversation id begins a new one.
func (c *Client) DeleteConversation(ctx context.Context, conversationID string) error {
	return c.remove(ctx, "/v1/conversations/{conversation_id}", conversationID)
}
