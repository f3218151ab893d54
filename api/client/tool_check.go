package client

import (
	"context"
	"net/http"
)

// ToolCheck is what a check of an outside agent has found.
type ToolCheck struct {
	// Description is what an offer of the tool publishes.
	Description string             `json:"description"`
	Steps       []ToolCheckStep    `json:"steps"`
	Findings    []ToolCheckFinding `json:"findings"`
	// Recommended names the members of the tool's config that should be true, and aren't.
	Recommended []string `json:"recommended"`
}

// ToolCheckStep is a message of a check, and one of an answer, a question and an error.
type ToolCheckStep struct {
	Title    string          `json:"title"`
	Message  string          `json:"message"`
	Answer   string          `json:"answer,omitempty"`
	Question string          `json:"question,omitempty"`
	Error    *ToolCheckError `json:"error,omitempty"`
}

// ToolCheckError is the error of a step, as the seller reads it.
type ToolCheckError struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	// ForBuyer is the part of it that a buyer reads, and pays for.
	ForBuyer string `json:"for_buyer,omitempty"`
}

// ToolCheckFinding is a conclusion of a check in words.
type ToolCheckFinding struct {
	Message string `json:"message"`
	Warning bool   `json:"warning,omitempty"`
}

// CheckTool sends up to five messages to an outside agent as buyers would, which may take minutes.
func (c *Client) CheckTool(ctx context.Context, toolID string) (*ToolCheck, error) {
	return c.CheckToolWith(ctx, toolID, ToolCheckOptions{})
}

// ToolCheckOptions are the options of a check.
type ToolCheckOptions struct {
	// Message is sent after the check's own messages, for example to cause a tool call.
	Message string `json:"message,omitempty"`
}

// CheckToolWith is CheckTool with options.
func (c *Client) CheckToolWith(ctx context.Context, toolID string, o ToolCheckOptions) (*ToolCheck, error) {
	path, err := route("/v1/tools/{tool_id}:check", toolID)
	if err != nil {
		return nil, err
	}

	request := Request{Method: http.MethodPost, Path: path, Slow: true}
	if o != (ToolCheckOptions{}) {
		request.Body = struct {
			Check ToolCheckOptions `json:"check"`
		}{o}
	}

	body, err := whole[struct {
		Check ToolCheck `json:"check"`
	}](ctx, c, request)
	if err != nil {
		return nil, err
	}
	return &body.Check, nil
}
