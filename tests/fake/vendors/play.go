package vendors

import "encoding/json"

// Message is one message of a conversation, as the rule of a played model reads it.
type Message struct {
	Role  string // system, user, assistant or tool
	Text  string
	Calls []ToolCall // of an assistant
}

// ToolCall is a call of an offered tool.
type ToolCall struct {
	Name      string
	Arguments any // becomes JSON; when it is read, it is a json.RawMessage
}

// Reply is what a played model answers: a text, or calls of tools.
type Reply struct {
	Text  string
	Calls []ToolCall
	// Pauses interrupt Text, in this order, if it is streamed as a chat completion.
	Pauses []Pause
}

// Pause lets a test act while a model is in the middle of its answer.
type Pause struct {
	// After is how many bytes of the text have been sent, at least.
	After int
	// Wait returns when the model is to continue.
	Wait func()
}

// Rule is a played model. It gets the conversation and the names of the tools that it may call. It may be called by several requests at once.
type Rule func(conversation []Message, tools []string) Reply

// Play lets rule say what the models answer, in place of the directives in prompts.
func (s *Server) Play(rule Rule) { s.rule.Store(&rule) }

// play asks the rule for an answer.
func (s *Server) play(rule Rule, r *request) *answer {
	conversation := make([]Message, len(r.turns))
	for i, t := range r.turns {
		m := Message{Role: t.role, Text: t.text}
		for _, c := range t.calls {
			m.Calls = append(m.Calls, ToolCall{Name: c.name, Arguments: json.RawMessage(c.arguments)})
		}
		conversation[i] = m
	}
	tools := make([]string, len(r.tools))
	for i, t := range r.tools {
		tools[i] = t.name
	}
	reply := rule(conversation, tools)
	a := &answer{text: reply.Text, end: "stop", pauses: reply.Pauses}
	for _, c := range reply.Calls {
		arguments, err := json.Marshal(c.Arguments)
		if err != nil {
			panic("vendors: a rule calls a tool with what isn't JSON: " + err.Error())
		}
		a.calls, a.end = append(a.calls, called{id: s.id(), name: c.Name, arguments: string(arguments)}), "tool_calls"
	}
	if (r.thinks || r.model.Thinks) && len(a.calls) > 0 { // the service wants these thoughts back with the results
		a.think(r)
	}
	a.measure(r)
	return a
}
