package responses

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

// Limits on one answer.
const (
	maxItems = 512
	maxCalls = 128
)

// builder assembles an answer and passes its pieces to the sink. Unlike turns.Answer, it allows
// the pieces of several items to be interleaved.
type builder struct {
	adapter Adapter
	sink    func(model.Delta) error
	// keepCommentary is that of the request.
	keepCommentary bool

	items   []*item
	calls   int
	begun   bool // the sink has received something
	refused bool
	saying  *item  // the message of the latest text
	unsent  bool   // the sink hasn't got the state with the latest reasoning or phase
	finish  string // "" until the response has ended
	usage   *model.Usage
	billing model.Billing

	// unexplained says that the response has failed without an error.
	unexplained bool
	// passedState is limited by turns.MaxPassedState.
	passedState int
}

// item is an output item as far as it has arrived.
type item struct {
	index int // the server's output_index, or -1
	kept  keptItem
	text  strings.Builder      // of a message, of reasoning, or the arguments of a call
	call  *model.ToolCallDelta // the first fragment of a call
	shown showing
}

// showing says what becomes of a message's text.
type showing uint8

const (
	asText showing = iota
	// undecided is commentary that waits for its end, or for the next item.
	undecided
	// asReasoning is commentary that a final answer follows.
	asReasoning
	asCommentary
)

const commentary = "commentary"

func (b *builder) odd(what string) error { return b.adapter.Client.Odd(what) }

// item returns the item that an event is about, and adds it if it is new. The index decides if
// there is one, because some proxies give every event a new id; other servers send only ids.
func (b *builder) item(kind string, index *int, itemID string) (*item, error) {
	for _, it := range slices.Backward(b.items) {
		same := itemID == "" || it.kept.ID == "" || it.kept.ID == itemID
		if index != nil {
			same = it.index == *index
		}
		if same && it.kept.Type == kind {
			return it, nil
		}
	}
	return b.add(kind, index, itemID)
}

func (b *builder) add(kind string, index *int, itemID string) (*item, error) {
	if len(b.items) == maxItems {
		return nil, b.odd("a response with too many parts")
	}
	it := &item{index: *cmp.Or(index, new(-1)), kept: keptItem{Type: kind, ID: itemID}}
	b.items = append(b.items, it)
	return it, nil
}

// itemOf is like item for an event that has the item itself. Calls differ by their call ids, also
// at servers that number or name all items alike.
func (b *builder) itemOf(index *int, out *outputItem) (*item, error) {
	if out.Type == callType && out.CallID != "" {
		if i := slices.IndexFunc(b.items, func(it *item) bool {
			return it.call != nil && it.call.ID == out.CallID && (index == nil || it.index == *index)
		}); i >= 0 {
			return b.items[i], nil
		}
		return b.add(out.Type, index, out.ID)
	}
	return b.item(out.Type, index, out.ID)
}

func (b *builder) push(d model.Delta) error {
	if b.sink == nil {
		return nil
	}
	if b.begun = true; b.unsent && d.Reasoning == "" {
		if b.passedState > turns.MaxPassedState {
			return b.odd("a response with too many parts")
		}
		d.Vendor, b.unsent = state(b.items), false
		if d.Vendor != nil {
			b.passedState += len(d.Vendor.Data)
		}
	}
	return b.sink(d)
}

// say passes on a piece of a message.
func (b *builder) say(it *item, piece string) error {
	d := model.Delta{Text: piece, Refusal: b.refused, NewPart: b.saying != nil && b.saying != it}
	b.saying = it
	return b.push(d)
}

// decide passes on the commentary that is undecided. It becomes as, unless the caller takes commentary.
func (b *builder) decide(as showing) (err error) {
	for _, it := range b.items {
		if it.shown != undecided || it.text.Len() == 0 || err != nil {
			continue
		}
		switch it.shown, b.unsent = as, b.unsent || !b.keepCommentary; {
		case b.keepCommentary:
			it.shown, err = asCommentary, b.push(model.Delta{Commentary: it.text.String()})
		case as == asReasoning:
			err = b.push(model.Delta{Reasoning: it.text.String()})
		default:
			err = b.say(it, it.text.String())
		}
	}
	return err
}

// begin notes the phase of a message, and announces a call.
func (b *builder) begin(it *item, out *outputItem) error {
	it.kept.Phase = cmp.Or(out.Phase, it.kept.Phase)
	if out.Type == messageType && out.Phase == commentary && it.text.Len() == 0 {
		it.shown = undecided
	}
	switch {
	case out.Type != callType || it.call != nil:
		return nil
	case out.Name == "":
		return b.odd("a tool call without a name")
	case b.calls == maxCalls:
		return b.odd("a response with too many tool calls")
	}
	if err := b.decide(asText); err != nil {
		return err
	}
	it.call = &model.ToolCallDelta{Index: b.calls, ID: out.CallID, Name: out.Name, Early: true}
	if it.call.ID == "" {
		it.call.ID = id.New(id.ToolCall)
	}
	b.calls++
	return b.push(model.Delta{ToolCall: new(*it.call)})
}

// write adds a piece of an item's text.
func (b *builder) write(it *item, piece string) error {
	var d model.Delta
	switch {
	case piece == "":
		return nil
	case it.shown != asText:
		it.text.WriteString(piece)
		return nil
	case it.kept.Type == messageType:
		if it.text.Len() == 0 {
			if err := b.decide(asReasoning); err != nil {
				return err
			}
		}
		it.text.WriteString(piece)
		return b.say(it, piece)
	case it.kept.Type == reasoningType:
		d.Reasoning = piece
	case it.call != nil:
		if piece == "null" && it.text.Len() == 0 { // so that a streaming client gets an object too
			piece = "{}"
		}
		d.ToolCall = &model.ToolCallDelta{Index: it.call.Index, Arguments: piece}
	default: // of an unknown item, or of a call that was not announced and arrives whole later
		return nil
	}
	it.text.WriteString(piece)
	return b.push(d)
}

// complete takes an item in its final form, and adds the text that no delta has brought.
func (b *builder) complete(it *item, out *outputItem) error {
	if err := b.begin(it, out); err != nil {
		return err
	}
	it.kept.ID = cmp.Or(out.ID, it.kept.ID)
	text := out.Arguments
	switch out.Type {
	case reasoningType:
		if !it.kept.replayable() {
			it.kept.Encrypted, it.kept.Summary, it.kept.Content = out.Encrypted, texts(out.Summary), texts(out.Content)
			b.unsent = true
		}
		text = strings.Join(texts(slices.Concat(out.Content, out.Summary)), "")
	case messageType:
		b.refused = b.refused || slices.ContainsFunc(out.Content, func(p outputPart) bool { return p.Refusal != "" })
		text = strings.Join(texts(out.Content), "")
	}
	if rest, ok := strings.CutPrefix(text, it.text.String()); ok {
		if err := b.write(it, rest); err != nil {
			return err
		}
	}
	if b.keepCommentary && it.shown == undecided {
		return b.decide(asCommentary)
	}
	return nil
}

func texts(parts []outputPart) (list []string) {
	listed := make(map[string]bool)
	for _, p := range parts {
		repeated := listed[p.Refusal] // another node sends it as a text too
		if text := p.Text + p.Refusal; text != "" && !repeated {
			list = append(list, text)
			listed[text] = true
		}
	}
	return list
}

// completeAll takes the output of the final response. The nth item of a type there is the nth of
// that type in the stream, which may lack some items or their ends. cutOff means that the last
// call may lack its arguments for that reason.
func (b *builder) completeAll(output []outputItem, cutOff bool) (err error) {
	streamed := slices.Clone(b.items)
	for i := range output {
		out := &output[i]
		var it *item
		if at := slices.IndexFunc(streamed, func(it *item) bool { return it.kept.Type == out.Type }); at >= 0 {
			it = streamed[at]
			streamed = slices.Delete(streamed, at, at+1)
		} else if it, err = b.add(out.Type, nil, out.ID); err != nil {
			return err
		}
		if err := b.complete(it, out); err != nil {
			return err
		}
	}
	for _, it := range b.items {
		if it.call != nil && it.text.Len() == 0 && !(cutOff && it.call.Index == b.calls-1) {
			if err := b.write(it, "{}"); err != nil {
				return err
			}
		}
	}
	return b.decide(asText)
}

// response returns the answer so far.
func (b *builder) response() *model.ChatResponse {
	m := model.Message{Role: "assistant", Vendor: state(b.items), Refused: b.refused}
	var text, reasoning strings.Builder
	if b.calls > 0 {
		m.ToolCalls = make([]model.ToolCall, b.calls)
	}
	var order []turns.Block
	for _, it := range b.items {
		switch c := it.call; {
		case c != nil:
			m.ToolCalls[c.Index] = model.ToolCall{ID: c.ID, Name: c.Name, Arguments: append(json.RawMessage(nil), it.text.String()...)}
			order = append(order, turns.Block{Call: true})
		case it.shown == asCommentary:
			m.Commentary = append(m.Commentary, it.text.String())
		case it.kept.Type == reasoningType || it.shown != asText:
			reasoning.WriteString(it.text.String())
		default:
			text.WriteString(it.text.String())
			order = append(order, turns.Block{Text: it.text.Len()})
		}
	}
	m.Content, m.Reasoning, m.Parts = text.String(), reasoning.String(), turns.Layout(order)
	resp := &model.ChatResponse{Message: m, Usage: b.usage}
	if b.finish != "" {
		resp.FinishReason = turns.FinishReason(b.finish, b.calls > 0)
	}
	return resp
}
