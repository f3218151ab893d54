package responses

import (
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
)

// output is the part of a response that has been produced so far.
type output struct {
	items    []byte // the finished items, separated by commas
	count    int    // of the finished items
	open     *textItem
	finished time.Time
	settings []byte // the result of appendSettings

	// What the items have of the answer's text and reasoning.
	said, thought strings.Builder

	events   []byte // those that haven't been handed out yet
	sequence int64  // the number of the next event
}

// textKind describes one of the two kinds of item whose text is streamed.
type textKind struct {
	idPrefix, itemType string
	partEvent          string // the names of events, without their last word
	textEvent          string
	partIndex          string // the member with the position of the item's only part
	partStart, partEnd string // what surrounds the text in a part
	eventEnd           string // the last members of the text's events
}

var (
	messageKind = &textKind{
		idPrefix: "msg", itemType: "message", partEvent: "response.content_part.", textEvent: "response.output_text.",
		partIndex: `,"content_index":0`, partStart: `{"type":"output_text","text":`,
		partEnd: `,"annotations":[],"logprobs":[]}`, eventEnd: `,"logprobs":[]`,
	}
	reasoningKind = &textKind{
		idPrefix: "rs", itemType: "reasoning", partEvent: "response.reasoning_summary_part.",
		textEvent: "response.reasoning_summary_text.", partIndex: `,"summary_index":0`,
		partStart: `{"type":"summary_text","text":`, partEnd: `}`,
	}
)

// textItem is a message or a reasoning item that isn't finished yet.
type textItem struct {
	*textKind
	id         string
	place      []byte // the members by which events refer to the item's part; nil until it has one
	deltaEvent string
	all        *strings.Builder // output.said or output.thought
	start      int              // where the item's text begins in all
}

// json returns the item with the given part, which may be nil. Only reasoning has a state.
func (it *textItem) json(status string, part []byte, state *model.VendorState) []byte {
	b := text(text(make([]byte, 0, len(part)+192), `{"type":`, it.itemType), `,"id":`, it.id)
	if it.textKind == messageKind {
		b = append(text(b, `,"status":`, status), `,"role":"assistant","content":[`...)
	} else {
		b = append(text(b, `,"encrypted_content":`, sealState(state)), `,"summary":[`...)
	}
	return append(append(b, part...), "]}"...)
}

func (it *textItem) part(quoted []byte) []byte {
	return slices.Concat([]byte(it.partStart), quoted, []byte(it.partEnd))
}

// openItem returns the open item of a kind. If there is none, it finishes the open item and begins one.
func (x *exchange) openItem(kind *textKind) *textItem {
	o := &x.output
	if o.open != nil && o.open.textKind == kind {
		return o.open
	}
	x.closeItem(completed, nil)
	it := &textItem{
		textKind: kind, id: itemID(kind.idPrefix, x.info.ID, o.count), deltaEvent: kind.textEvent + "delta", all: &o.said,
	}
	if kind == reasoningKind {
		it.all = &o.thought
	}
	it.start, o.open = it.all.Len(), it
	x.itemEvent("response.output_item.added", it.json(inProgress, nil, nil))
	return it
}

// addText adds a fragment to the open item of a kind.
func (x *exchange) addText(kind *textKind, fragment string) {
	it := x.openItem(kind)
	if it.place == nil {
		it.place = append(x.placeOf(it.id), it.partIndex...)
		x.event(it.partEvent+"added", it.place, `,"part":`, it.part([]byte(`""`)), "")
	}
	it.all.WriteString(fragment)
	if x.stream && fragment != "" {
		x.endEvent(append(text(append(x.beginEvent(it.deltaEvent), it.place...), `,"delta":`, fragment), it.eventEnd...))
	}
}

// closeItem finishes the open item, if there is one.
func (x *exchange) closeItem(status string, state *model.VendorState) {
	it := x.output.open
	if it == nil {
		return
	}
	var part []byte
	if it.place != nil {
		quoted := text(nil, "", it.all.String()[it.start:])
		part = it.part(quoted)
		x.event(it.textEvent+"done", it.place, `,"text":`, quoted, it.eventEnd)
		x.event(it.partEvent+"done", it.place, `,"part":`, part, "")
	}
	x.output.open = nil
	x.addItem(it.json(status, part, state))
}

func (x *exchange) addItem(item []byte) {
	x.itemEvent("response.output_item.done", item)
	o := &x.output
	if o.count > 0 {
		o.items = append(o.items, ',')
	}
	o.items, o.count = append(o.items, item...), o.count+1
}

// finish completes the output with what hasn't been streamed. Only its first call has an effect.
//
// A vendor's state is known only at the end. If text has been streamed by then, the state follows it
// in a reasoning item of its own, because clients expect one item to end before the next begins.
func (x *exchange) finish(r *model.ChatResult) {
	o, m := &x.output, &r.Message
	if !o.finished.IsZero() {
		return
	}
	o.finished = time.Now()
	x.begin()
	state, status := r.ReturnableState(), resultOf(r).status
	thought, said := unsent(m.Reasoning, &o.thought), unsent(m.Content, &o.said)
	reason := func() {
		if thought != "" {
			x.addText(reasoningKind, thought)
		}
		if state != nil {
			x.openItem(reasoningKind)
			x.closeItem(completed, state)
		}
	}
	textBegun := o.said.Len() > 0
	if !textBegun {
		reason()
	}
	if said != "" || !textBegun && len(m.ToolCalls) == 0 { // without any message, clients would ask again
		x.addText(messageKind, said)
	}
	if o.open != nil && o.open.textKind == messageKind {
		x.closeItem(status, nil)
	}
	if textBegun {
		reason()
	}
	x.closeItem(completed, nil)
	for i := range m.ToolCalls {
		x.addCall(&m.ToolCalls[i], status)
	}
}

// unsent returns the end of whole that hasn't been streamed.
func unsent(whole string, sent *strings.Builder) string {
	if rest, ok := strings.CutPrefix(whole, sent.String()); ok {
		return rest
	}
	return ""
}

// addCall adds the item of a tool call, under the name and the type that the client knows.
func (x *exchange) addCall(call *model.ToolCall, status string) {
	origin := toolOrigin{name: call.Name}
	if i := x.findTool(call.Name); i >= 0 {
		origin = x.tools[i]
	}
	prefix, kind, member, events := "fc", "function_call", `,"arguments":`, "response.function_call_arguments."
	input := rawjson.TextOrRaw(call.Arguments)
	if origin.custom {
		prefix, kind, member, events = "ctc", "custom_tool_call", `,"input":`, "response.custom_tool_call_input."
		input = customInput(call.Arguments)
	}
	id, quoted := itemID(prefix, x.info.ID, x.output.count), text(nil, "", input)
	item := func(status string, input []byte) []byte {
		b := text(text(text(text(nil, `{"type":`, kind), `,"id":`, id), `,"status":`, status), `,"call_id":`, call.ID)
		return append(append(append(origin.appendName(b), member...), input...), '}')
	}
	if x.stream {
		place := x.placeOf(id)
		x.itemEvent("response.output_item.added", item(inProgress, []byte(`""`)))
		x.event(events+"delta", place, `,"delta":`, quoted, "")
		x.event(events+"done", text(place, `,"name":`, origin.name), member, quoted, "")
	}
	x.addItem(item(status, quoted))
}
