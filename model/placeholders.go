package model

import "context"

// Sink takes the fragments of a streamed answer.
type Sink = func(Delta) error

// ChatFunc calls one model. sink may be nil.
type ChatFunc func(req *ChatRequest, sink Sink) (*ChatResponse, error)

// PlaceholderRules is implemented by rules that know placeholders. Under any ruleset, a request can have
// those of its caller, such as a buyer.
type PlaceholderRules interface {
	// Chat calls chat with the text that a model is to read for each placeholder of req, and returns an
	// answer that has the placeholders again. ownServer says that nothing leaves the model's server.
	Chat(req *ChatRequest, ownServer bool, sink Sink, chat ChatFunc) (*ChatResponse, error)
	// Inspect sets Placeholder in a restored answer to req, and in its calls.
	Inspect(req *ChatRequest, answer *Message)
}

// KeptPlaceholder says that a text or the arguments of a call have placeholders instead of values.
type KeptPlaceholder struct {
	// Type is the built-in type of one of them, or "".
	Type string `json:"type,omitempty"`
	// Whole says that a string has nothing but a placeholder.
	Whole bool `json:"whole,omitempty"`
	// Given says that each is an exact copy of one that the caller has sent, and can restore.
	Given bool `json:"given,omitempty"`
}

// chat calls a backend's model. The backends in this process have no model that would read a text.
func (c *chatCall) chat(ctx context.Context, e *entry, m *candidate, req *ChatRequest, sink Sink) (*ChatResponse, error) {
	chat := func(req *ChatRequest, sink Sink) (*ChatResponse, error) {
		return e.Provider.Chat(ctx, m.Model, req, sink)
	}

	rules, ok := c.rules.(PlaceholderRules)
	if !ok || e.inProcess {
		return chat(req, sink)
	}
	return rules.Chat(req, c.g.catalog.isPrivate(e, m.Model), sink, chat)
}

func (c *catalog) isPrivate(e *entry, model string) bool {
	c.mu.Lock()
	listed := e.list.models
	c.mu.Unlock()

	return e.IsPrivate != nil && e.IsPrivate(listed, model)
}

// inspect tells a run which placeholders are left in an answer.
func (c *chatCall) inspect(answer *Message) {
	if rules, ok := c.rules.(PlaceholderRules); ok && c.caller.RunID != "" {
		rules.Inspect(c.req, answer)
	}
}
