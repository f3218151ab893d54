package client

import (
	"context"
	"slices"
	"strings"
)

// Dialogue returns the inputs and outputs of a conversation's runs, which are given newest first, as
// a list has them. It makes a request for each. It is for tenant members, who may not call RunMessages.
func (c *Client) Dialogue(ctx context.Context, runs []Run) (*RunMessages, error) {
	var messages []RunMessage
	for _, listed := range slices.Backward(runs) {
		if listed.ReplacedBy != "" {
			continue
		}
		r, err := c.GetRun(ctx, listed.ID)
		if err != nil {
			return nil, err
		}
		messages = append(messages, RunMessage{Role: "user", Content: r.Input.LastText()})
		if r.Output != nil {
			messages = append(messages, RunMessage{Role: "assistant", Content: r.Output.Text})
		}
	}
	return &RunMessages{Messages: messages}, nil
}

// LastText returns the text of an input, or that of its last message. in may be nil.
func (in *Text) LastText() string {
	if in == nil {
		return ""
	}
	if len(in.Messages) == 0 {
		return in.Text
	}

	var texts []string // without in.Text, in which a node repeats them
	for _, part := range in.Messages[len(in.Messages)-1].Content {
		texts = append(texts, part.Text)
	}
	return strings.Join(slices.DeleteFunc(texts, func(s string) bool { return s == "" }), "\n")
}
