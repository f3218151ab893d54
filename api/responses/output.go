package responses

import (
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/model"
)

// output is the part of a response that has been produced so far.
type output struct {
	items []byte // the finished items, separated by commas
	count int    // of the finished items
	open  *textItem
	call  *callItem // at most one item is open
	calls int       // that have begun
	// state is the vendor's state that waits for an item to carry it; carried says that one has.
	state    *model.VendorState
	carried  bool
	finished time.Time
	settings []byte // the result of appendSettings

	// What the items have of the answer's text and reasoning.
	said, thought strings.Builder
	remarks       int // of the answer's commentary

	events   []byte // those that haven't been handed out yet
	sequence int64  // the number of the next event
}

// textKind describes one of the kinds of item whose text is streamed.
type textKind struct {
	idPrefix, itemType string
	partEvent          string // the names of events, without their last word
	textEvent          string
	textMember         string // the member of the last text event with the whole text
	partIndex          string // the member with the position of the item's only part
	partStart, partEnd string // what surrounds the text in a part
	eventEnd           string // the last members of the text's events
}

var (
	messageKind = &textKind{
		idPrefix: "msg", itemType: "message", partEvent: "response.content_part.", textEvent: "response.output_text.",
		partIndex: `,"content_index":0`, partStart: `{"type":"output_text","text":`,
		partEnd: `,"annotations":[],"logprobs":[]}`, eventEnd: `,"logprobs":[]`, textMember: `,"text":`,
	}
	refusalKind = &textKind{
		idPrefix: "msg", itemType: "message", partEvent: "response.content_part.", textEvent: "response.refusal.",
		partIndex: `,"content_index":0`, partStart: `{"type":"refusal","refusal":`, partEnd: `}`, textMember: `,"refusal":`,
	}
	reasoningKind = &textKind{
		idPrefix: "rs", itemType: "reasoning", partEvent: "response.reasoning_summary_part.",
		textEvent: "response.reasoning_summary_text.", partIndex: `,"summary_index":0`,
		partStart: `{"type":"summary_text","text":`, partEnd: `}`, textMember: `,"text":`,
	}
)

// The phases of a message.
const (
	commentary  = "commentary"
	finalAnswer = "final_answer"
)

// textItem is a message or a reasoning item that isn't finished yet.
type textItem struct {
	*textKind
	id, phase  string
	place      []byte // the members by which events refer to the item's part; nil until it has one
	deltaEvent string
	all        *strings.Builder // output.said or output.thought
	start      int              // where the item's text begins in all
}

// json returns the item with the given part, which may be nil. Only reasoning has a state.
func (it *textItem) json(status string, part []byte, state *model.VendorState) []byte {
	b := text(text(make([]byte, 0, len(part)+192), `{"type":`, it.itemType), `,"id":`, it.id)
	if it.phase != "" {
		b = text(b, `,"phase":`, it.phase)
	}
	if it.textKind != reasoningKind {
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
	switch {
	case kind == reasoningKind:
		return x.beginItem(kind, &o.thought, "")
	case o.remarks > 0:
		return x.beginItem(kind, &o.said, finalAnswer)
	}
	return x.beginItem(kind, &o.said, "")
}

// beginItem finishes the open item, and begins one whose text is added to all.
func (x *exchange) beginItem(kind *textKind, all *strings.Builder, phase string) *textItem {
	o := &x.output
	x.closeItem(completed, nil)
	it := &textItem{
		textKind: kind, id: itemID(kind.idPrefix, x.info.ID, o.count), phase: phase, deltaEvent: kind.textEvent + "delta", all: all,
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

// addCommentary adds a whole message with the phase commentary.
func (x *exchange) addCommentary(remark string) {
	x.addState()
	x.beginItem(messageKind, new(strings.Builder), commentary)
	x.addText(messageKind, remark)
	x.closeItem(completed, nil)
	x.output.remarks++
}

// addState puts the state that waits into the open reasoning item, or into a new one.
func (x *exchange) addState() {
	if o := &x.output; o.state != nil {
		x.openItem(reasoningKind)
		x.closeItem(completed, o.state)
		o.state, o.carried = nil, true
	}
}

// closeItem finishes the open item, if there is one.
func (x *exchange) closeItem(status string, state *model.VendorState) {
	x.closeCall(status)
	it := x.output.open
	if it == nil {
		return
	}
	var part []byte
	if it.place != nil {
		quoted := text(nil, "", it.all.String()[it.start:])
		part = it.part(quoted)
		x.event(it.textEvent+"done", it.place, it.textMember, quoted, it.eventEnd)
		x.event(it.partEvent+"done", it.place, `,"part":`, part, "")
	}
	x.output.open = nil
	x.addItem(it.json(status, part, state))
}

// kindOfMessage returns the kind of a message's text.
func kindOfMessage(refusal bool) *textKind {
	if refusal {
		return refusalKind
	}
	return messageKind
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
// If a vendor's state is known only after text has been streamed, it follows the text in a reasoning
// item of its own, because clients expect one item to end before the next begins.
func (x *exchange) finish(r *model.ChatResult) {
	o, m := &x.output, &r.Message
	if !o.finished.IsZero() {
		return
	}
	o.finished = time.Now()
	x.begin()
	if !o.carried && o.calls == 0 || o.state != nil {
		o.state = r.ReturnableState()
	}
	status := resultOf(r).status
	reason := func() {
		if thought := unsent(m.Reasoning, &o.thought); thought != "" {
			x.addText(reasoningKind, thought)
		}
		x.addState()
	}
	begun := o.said.Len() > 0 || o.calls > 0
	if !begun {
		reason()
	}
	for _, remark := range m.Commentary[min(o.remarks, len(m.Commentary)):] {
		x.addCommentary(remark)
	}
	switch said := unsent(m.Content, &o.said); {
	case !begun && m.Layout() != nil:
		x.addParts(m, status)
	case said != "" || !begun && len(m.ToolCalls)+o.remarks == 0: // without any message, clients would ask again
		x.addText(kindOfMessage(m.Refused), said)
	}
	if m.Refused && o.open != nil && o.open.textKind == messageKind { // the backend has said so after the words
		o.open.textKind = refusalKind
	}
	if o.open == nil || o.open.textKind != reasoningKind {
		x.closeItem(status, nil)
	}
	reason()
	x.closeItem(completed, nil)
	for o.calls < len(m.ToolCalls) {
		x.addCall(&m.ToolCalls[o.calls], status)
	}
}

// addParts adds the texts and calls of an answer in the order of its layout.
func (x *exchange) addParts(m *model.Message, status string) {
	for _, p := range m.Layout() {
		if p.Kind == model.CallPart {
			x.addCall(&m.ToolCalls[x.output.calls], status)
		} else if p.End > p.Start {
			x.closeItem(completed, nil)
			x.addText(kindOfMessage(m.Refused), m.Content[p.Start:p.End])
		}
	}
}

// unsent returns the end of whole that hasn't been streamed.
func unsent(whole string, sent *strings.Builder) string {
	if rest, ok := strings.CutPrefix(whole, sent.String()); ok {
		return rest
	}
	return ""
}
