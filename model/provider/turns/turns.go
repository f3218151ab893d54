package turns

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
)

// Turn is what one side says before the other side's turn.
type Turn struct {
	Assistant bool // otherwise the user's turn
	Parts     []Part
}

// Part is one part of a turn. Exactly one of its fields is set, apart from Cache.
type Part struct {
	Text   string
	Call   *model.ToolCall // its ID is allowed by the service and unique in the conversation; its Arguments are an object
	Result *Result
	File   *model.File     // an image or a PDF
	Own    json.RawMessage // a block that the vendor wants back as it is
	Cache  model.CacheTTL  // of a cache mark after the part; "" if there is none
}

// Result is the output of a tool.
type Result struct {
	ID   string // of the call that it answers
	Name string // of the tool
	Text string
	// Missing means that the conversation has no result for the call. Text says so to the model.
	Missing bool
}

const (
	// opening is what the user says if the conversation has no user message before the assistant's first.
	opening = "Begin."
	missing = "There is no result: the call was not carried out, or its result was lost."
	orphan  = "A tool returned this:\n"
)

// Arrange returns the system messages of a conversation, and its other messages as turns. dialect selects the vendor states whose blocks
// become parts; those of other vendors are left out.
func Arrange(req *model.ChatRequest, dialect string) (system []string, list []Turn) {
	return CachePlan{}.Arrange(req, dialect)
}

// Arrange is like the function Arrange, and gives the parts their cache marks.
func (p CachePlan) Arrange(req *model.ChatRequest, dialect string) (system []string, list []Turn) {
	a := arranger{dialect: dialect, memo: req.Memo, results: map[string]*Result{}, ids: map[string]int{}}
	for i := range req.Messages {
		m := &req.Messages[i]
		switch m.Role {
		case "system":
			if strings.TrimSpace(m.Content) != "" {
				system = append(system, m.Content)
			}
		case "assistant":
			a.assistant(m)
			a.mark(p.Message(i))
		case "tool":
			a.result(m)
			a.mark(p.Message(i))
		default:
			for i := range m.Files {
				t := a.user()
				t.Parts = append(t.Parts, Part{File: &m.Files[i]})
			}
			for _, part := range p.Split(i, m.Content) {
				a.say(part.Text)
				a.mark(part.Cache)
			}
		}
	}
	switch {
	case len(a.turns) == 0:
		a.say(opening)
	case len(a.waiting) > 0:
		a.user()
	}
	return system, a.turns
}

// arranger holds the turns so far. A user's turn begins with the results of the calls before it.
type arranger struct {
	dialect string
	memo    *memo.Memo
	turns   []Turn
	waiting []*Result          // for the calls of the assistant's turn that is not yet over
	results map[string]*Result // by the id that the conversation uses; a repeated id means the latest call
	ids     map[string]int     // how many calls have an id
}

// turn returns the current turn of a side, which it begins if necessary.
func (a *arranger) turn(assistant bool) *Turn {
	if n := len(a.turns); n == 0 || a.turns[n-1].Assistant != assistant {
		a.turns = append(a.turns, Turn{Assistant: assistant})
	}
	return &a.turns[len(a.turns)-1]
}

// user returns the user's turn, and begins it with a result for each call that the assistant has made.
func (a *arranger) user() *Turn {
	t := a.turn(false)
	for _, r := range a.waiting {
		t.Parts = append(t.Parts, Part{Result: r})
	}
	a.waiting = nil
	return t
}

func (a *arranger) say(text string) {
	if strings.TrimSpace(text) == "" { // services refuse empty texts
		return
	}
	t := a.user()
	t.Parts = append(t.Parts, Part{Text: text})
}

func (a *arranger) assistant(m *model.Message) {
	parts := a.parts(m)
	if len(parts) == 0 {
		return
	}
	if len(a.turns) == 0 {
		a.say(opening)
	}
	if len(a.waiting) > 0 && len(m.ToolCalls) == 0 { // the assistant went on without results; calls in a row belong together
		a.user()
	}
	for i := range parts {
		if c := parts[i].Call; c != nil {
			r := &Result{Name: c.Name, Text: missing, Missing: true}
			a.results[c.ID] = r
			c.ID = a.id(c.ID)
			r.ID = c.ID
			a.waiting = append(a.waiting, r)
		}
	}
	t := a.turn(true)
	t.Parts = append(t.Parts, parts...)
}

// The memo keys of a decoded vendor state and of checked arguments.
type (
	blocksKey    struct{}
	argumentsKey struct{}
)

// parts returns the parts of an assistant's message, in the order of the vendor's answer if it is known.
func (a *arranger) parts(m *model.Message) []Part {
	var blocks []Block
	if v := m.Vendor; v != nil && v.Dialect == a.dialect {
		blocks = memo.Bytes(a.memo, blocksKey{}, v.Data, func() (blocks []Block) {
			_ = json.Unmarshal(v.Data, &blocks) // what a client has broken is left out, as another vendor's state is
			return blocks
		})
	}
	text, calls := m.Content, m.ToolCalls
	whole := textOf(blocks) != len(text) // changed since: its parts have no places any more
	var parts []Part
	say := func(s string) {
		if strings.TrimSpace(s) != "" {
			parts = append(parts, Part{Text: s})
		}
	}
	call := func() {
		c := calls[0]
		c.Arguments = memo.Bytes(a.memo, argumentsKey{}, c.Arguments, func() json.RawMessage { return Arguments(c.Arguments) })
		calls, parts = calls[1:], append(parts, Part{Call: &c})
	}
	for _, b := range blocks {
		switch {
		case len(b.Own) > 0 && b.Own[0] == '{':
			parts = append(parts, Part{Own: b.Own})
		case b.Call && len(calls) > 0:
			if whole {
				say(text)
				text = ""
			}
			call()
		case b.Text > 0:
			n := b.Text
			if whole {
				n = len(text)
			}
			say(text[:n])
			text = text[n:]
		}
	}
	say(text)
	for len(calls) > 0 {
		call()
	}
	return parts
}

// result adds the output of a tool to the user's turn after the call, also if other messages came between them.
func (a *arranger) result(m *model.Message) {
	t := a.user()
	r := a.results[m.ToolCallID]
	if m.ToolCallID == "" { // a client without ids answers in the order of the calls
		r = firstMissing(t)
	}
	switch {
	case r == nil: // the call was cut from the conversation
		a.say(orphan + m.Content)
	case r.Missing:
		r.Text, r.Missing = m.Content, false
	default:
		r.Text += "\n" + m.Content
	}
}

func firstMissing(t *Turn) *Result {
	for _, p := range t.Parts {
		if p.Result != nil && p.Result.Missing {
			return p.Result
		}
	}
	return nil
}

// Called returns the names of the tools that were called in a conversation, each once. Some services want them described also if the model
// may not use tools any more.
func Called(list []Turn) (names []string) {
	for _, t := range list {
		for _, p := range t.Parts {
			if p.Call != nil && !slices.Contains(names, p.Call.Name) {
				names = append(names, p.Call.Name)
			}
		}
	}
	return names
}

// Arguments returns the arguments of a call for services that take nothing but an object. What a model wrote that is none is told to it as
// text.
func Arguments(raw json.RawMessage) json.RawMessage {
	text := bytes.TrimSpace(raw)
	if bytes.HasPrefix(text, []byte("{")) && rawjson.Valid(raw) {
		return raw
	}
	if len(text) == 0 {
		return json.RawMessage("{}")
	}
	wrapped, err := json.Marshal(map[string]string{"invalid_arguments": string(text)})
	if err != nil {
		return json.RawMessage("{}")
	}
	return wrapped
}

// Block is one block of a vendor's answer in a model.VendorState. Text and tool calls are in the message itself, where policy may have
// changed them; their blocks only say where they belong.
type Block struct {
	Own  json.RawMessage `json:"own,omitempty"`  // a block that only the vendor reads
	Text int             `json:"text,omitempty"` // the length of this part of the message's text
	Call bool            `json:"call,omitempty"` // the next tool call
}

// State returns what a message has to keep of its blocks: nothing if text and tool calls are all there is.
func State(dialect string, blocks []Block) *model.VendorState {
	for i := range blocks {
		if blocks[i].Own != nil {
			data, err := json.Marshal(blocks)
			if err != nil { // a block that isn't JSON can't be returned
				return nil
			}
			return &model.VendorState{Dialect: dialect, Data: data}
		}
	}
	return nil
}

// textOf returns the length of the text that blocks describe, or -1 if they are invalid.
func textOf(blocks []Block) int {
	n := 0
	for i := range blocks {
		if blocks[i].Text < 0 || blocks[i].Text > 1<<30 {
			return -1
		}
		n += blocks[i].Text
	}
	return n
}
