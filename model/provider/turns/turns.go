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
	System    bool // instructions within the conversation
	Parts     []Part
}

// Part is one part of a turn. Exactly one of its first five fields is set.
type Part struct {
	Text   string
	Call   *model.ToolCall // its ID is allowed by the service and unique in the conversation; its Arguments are an object
	Result *Result
	File   *model.File     // an image or a PDF
	Own    json.RawMessage // a block that the vendor wants back as it is

	Cache model.CacheTTL // of a cache mark after the part; "" if there is none
	Phase string         // see model.Part
	First bool           // the part begins a message of the user, or instructions
}

// blank reports whether p is a text without content, which services refuse.
func (p *Part) blank() bool {
	return p.Call == nil && p.Result == nil && p.File == nil && p.Own == nil && strings.TrimSpace(p.Text) == ""
}

// Result is the output of a tool.
type Result struct {
	ID   string // of the call that it answers
	Name string // of the tool
	Text string
	// Texts are the blocks of Text, if the caller sent them apart. They don't say that the tool has failed.
	Texts  []string
	Failed bool
	// Missing means that the conversation has no result for the call. Text says so to the model.
	Missing bool

	turn int // the index of its turn
}

// LateSystem says where a service takes instructions after the conversation has begun. Elsewhere
// they become the user's text: moved to the beginning, they would void the prompt cache.
type LateSystem uint8

// The places for late instructions.
const (
	Nowhere LateSystem = iota
	// BeforeAnswer is after the user's turn, if the assistant's or nothing follows.
	BeforeAnswer
	Anywhere
)

// Options say how a service wants a conversation.
type Options struct {
	// Dialect selects the vendor states whose blocks become parts; those of other vendors are left out.
	Dialect    string
	Cache      CachePlan
	LateSystem LateSystem
}

const (
	// opening is what the user says if the conversation has no user message before the assistant's first.
	opening = "Begin."
	missing = "There is no result: the call was not carried out, or its result was lost."
	orphan  = "A tool returned this:\n"
)

// Arrange returns the blocks of the system messages with which a conversation begins, and its other messages as turns.
func Arrange(req *model.ChatRequest, o Options) (system []Part, list []Turn) {
	a := arranger{Options: o, memo: req.Memo, results: map[string]*Result{}, ids: map[string]int{}}
	leading := LeadingSystem(req.Messages)
	for i := range req.Messages {
		switch m := &req.Messages[i]; {
		case i < leading:
			system = appendParts(system, a.withoutCalls(i, m))
		case m.Role == "assistant":
			a.assistant(i, m)
		case m.Role == "tool":
			a.result(i, m)
		case m.Role == "system" && o.LateSystem != Nowhere:
			a.instruct(a.withoutCalls(i, m))
		default:
			a.say(a.withoutCalls(i, m)...)
		}
	}
	switch {
	case len(a.turns) == 0:
		a.say(Part{Text: opening})
	case len(a.waiting) > 0:
		a.user()
	}
	if o.LateSystem == BeforeAnswer {
		return system, foldSystem(a.turns)
	}
	return system, a.turns
}

// LeadingSystem returns the number of system messages with which a conversation begins.
func LeadingSystem(messages []model.Message) (n int) {
	for n < len(messages) && messages[n].Role == "system" {
		n++
	}
	return n
}

// appendParts appends the parts of a message that aren't blank. The cache mark of a blank one moves forward.
func appendParts(list, parts []Part) []Part {
	first := len(list)
	for _, p := range parts {
		if p.First = len(list) == first; p.blank() {
			mark(list, p.Cache)
		} else {
			list = append(list, p)
		}
	}
	return list
}

// foldSystem makes the instructions that aren't in the place BeforeAnswer a part of the user's turn.
func foldSystem(list []Turn) []Turn {
	folded := list[:0]
	for i, t := range list {
		last := len(folded) - 1
		afterUser := last >= 0 && !folded[last].Assistant
		if t.System = t.System && afterUser && (i+1 == len(list) || list[i+1].Assistant); afterUser && !t.Assistant && !t.System {
			folded[last].Parts = append(folded[last].Parts, t.Parts...)
		} else {
			folded = append(folded, t)
		}
	}
	return folded
}

// arranger holds the turns so far. A user's turn begins with the results of the calls before it.
type arranger struct {
	Options
	memo    *memo.Memo
	turns   []Turn
	waiting []*Result          // for the calls of the assistant's turn that is not yet over
	latest  []*Result          // for the calls of the assistant's latest turn that is over
	results map[string]*Result // by the id that the conversation uses; a repeated id means the latest call
	ids     map[string]int     // how many calls have an id
}

// withoutCalls returns the parts of a message that isn't the assistant's. Services refuse tool calls there.
func (a *arranger) withoutCalls(index int, m *model.Message) []Part {
	return slices.DeleteFunc(a.Cache.Parts(index, m), func(p Part) bool { return p.Call != nil })
}

// turn returns the current turn of a side, which it begins if necessary.
func (a *arranger) turn(side Turn) *Turn {
	if n := len(a.turns); n == 0 || a.turns[n-1].Assistant != side.Assistant || a.turns[n-1].System != side.System {
		a.turns = append(a.turns, side)
	}
	return &a.turns[len(a.turns)-1]
}

// user returns the user's turn, and begins it with a result for each call that the assistant has made.
func (a *arranger) user() *Turn {
	t := a.turn(Turn{})
	for _, r := range a.waiting {
		r.turn = len(a.turns) - 1
		t.Parts = append(t.Parts, Part{Result: r})
	}
	if len(a.waiting) > 0 {
		a.latest, a.waiting = a.waiting, nil
	}
	return t
}

// keep returns the parts of a message that aren't blank. If all are, the latest turn gets their cache mark.
func (a *arranger) keep(parts []Part) []Part {
	if len(parts) > 0 && parts[0].blank() && len(a.turns) > 0 {
		mark(a.turns[len(a.turns)-1].Parts, parts[0].Cache)
	}
	return appendParts(parts[:0], parts)
}

func (a *arranger) say(parts ...Part) {
	if parts = a.keep(parts); len(parts) > 0 {
		t := a.user()
		t.Parts = append(t.Parts, parts...)
	}
}

func (a *arranger) instruct(parts []Part) {
	if parts = a.keep(parts); len(parts) == 0 {
		return
	}
	if len(a.waiting) > 0 {
		a.user()
	}
	t := a.turn(Turn{System: true})
	t.Parts = append(t.Parts, parts...)
}

func (a *arranger) assistant(index int, m *model.Message) {
	parts := a.keep(a.parts(index, m))
	if len(parts) == 0 {
		return
	}
	if len(a.turns) == 0 {
		a.say(Part{Text: opening})
	}
	if len(a.waiting) > 0 && len(m.ToolCalls) == 0 { // the assistant went on without results; calls in a row belong together
		a.user()
	}
	for i := range parts {
		if parts[i].Call == nil {
			continue
		}
		c := *parts[i].Call
		r := &Result{Name: c.Name, Text: missing, Missing: true}
		a.results[c.ID] = r
		c.ID = a.id(c.ID)
		c.Arguments = memo.Bytes(a.memo, argumentsKey{}, c.Arguments, func() json.RawMessage { return Arguments(c.Arguments) })
		r.ID, parts[i].Call = c.ID, &c
		a.waiting = append(a.waiting, r)
	}
	t := a.turn(Turn{Assistant: true})
	t.Parts, a.latest = append(t.Parts, parts...), nil
}

// The memo keys of a decoded vendor state and of checked arguments.
type (
	blocksKey    struct{}
	argumentsKey struct{}
)

// parts returns the parts of an assistant's message, with the vendor's own blocks in their places.
func (a *arranger) parts(index int, m *model.Message) []Part {
	var blocks []Block
	if v := m.Vendor; v != nil && v.Dialect == a.Dialect {
		blocks = memo.Bytes(a.memo, blocksKey{}, v.Data, func() (blocks []Block) {
			_ = json.Unmarshal(v.Data, &blocks) // what a client has broken is left out, as another vendor's state is
			return blocks
		})
	}
	if len(blocks) == 0 {
		return a.Cache.Parts(index, m)
	}
	var visible []Part
	if m.Layout() != nil || textOf(blocks) != len(m.Content) {
		visible = a.Cache.Parts(index, m)
	} else {
		visible = asAnswered(m, blocks)
		mark(visible, a.Cache.Message(index))
	}
	parts := make([]Part, 0, len(blocks)+len(visible))
	for _, b := range blocks {
		n := 0 // of the visible parts that the block stands for
		switch {
		case len(b.Own) > 0 && b.Own[0] == '{':
			parts = append(parts, Part{Own: b.Own})
		case b.Call:
			n = 1 + slices.IndexFunc(visible, func(p Part) bool { return p.Call != nil })
		case b.Text > 0 && len(visible) > 0 && visible[0].Call == nil:
			n = 1
		}
		parts, visible = append(parts, visible[:n]...), visible[n:]
	}
	return append(parts, visible...)
}

// asAnswered returns the texts and calls of a message in the order of blocks, which cover its text.
func asAnswered(m *model.Message, blocks []Block) (parts []Part) {
	text, calls := m.Content, m.ToolCalls
	for _, b := range blocks {
		if b.Text > 0 {
			parts, text = append(parts, Part{Text: text[:b.Text]}), text[b.Text:]
		} else if b.Call && len(calls) > 0 {
			parts, calls = append(parts, Part{Call: &calls[0]}), calls[1:]
		}
	}
	for i := range calls {
		parts = append(parts, Part{Call: &calls[i]})
	}
	return parts
}

// result adds the output of a tool to the user's turn after the call, also if other messages came between them.
func (a *arranger) result(index int, m *model.Message) {
	if len(a.waiting) > 0 {
		a.user()
	}
	r, ttl := a.results[m.ToolCallID], a.Cache.Message(index)
	if m.ToolCallID == "" { // a client without ids answers in the order of the calls
		r = nil
		if i := slices.IndexFunc(a.latest, func(r *Result) bool { return r.Missing }); i >= 0 {
			r = a.latest[i]
		}
	}
	switch {
	case r == nil: // the call was cut from the conversation
		a.say(Part{Text: orphan + m.Content, Cache: ttl})
		return
	case r.Missing:
		r.Text, r.Missing, r.Failed = m.Content, false, m.Failed
		for _, p := range m.Layout() {
			if text := m.Content[p.Start:p.End]; strings.TrimSpace(text) != "" {
				r.Texts = append(r.Texts, text)
			}
		}
	default:
		r.Text, r.Texts = r.Text+"\n"+m.Content, nil
	}
	if ttl != "" { // after all results that the conversation has so far
		parts, end := a.turns[r.turn].Parts, 0
		for i, p := range parts {
			if p.Result != nil && !p.Result.Missing {
				end = i + 1
			}
		}
		mark(parts[:end], ttl)
	}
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
