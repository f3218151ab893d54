package policy

import (
	"bytes"
	"cmp"

	"github.com/nexixai/agentos/model"
)

// maxHeldCalls limits the number of tool calls in one streamed answer.
const maxHeldCalls = 128

// filter applies rules to a stream. Text is emitted as soon as it is decided. A tool call that may
// be passed on early is emitted as far as its arguments stay unchanged. The rest waits for the end.
type filter struct {
	rules *Rules
	scan  scanner
	// thoughts scans what the model thinks before it answers.
	thoughts scanner
	// redacted is set if the text before a call had a match.
	redacted bool
	// breaks are the positions in the received text at which further blocks begin, as far as they lie ahead.
	breaks            []int
	received, emitted int // bytes of text
	// answer applies the rules to whole tool calls and commentary.
	answer func(model.Message) (model.Message, model.PolicyOutcome, error)

	calls []model.ToolCall
	early []bool        // for each call
	live  int           // the index of the call that is being emitted, or is next
	args  argumentGate  // of that call
	sent  int           // how many bytes of its arguments were emitted
	later []model.Delta // what arrived in the middle of that call
}

var _ model.Filter = (*filter)(nil)

// Stream implements model.Rules.
func (r *Rules) Stream() model.Filter { return r.filter(r.Answer) }

func (r *Rules) filter(answer func(model.Message) (model.Message, model.PolicyOutcome, error)) *filter {
	f := &filter{rules: r, answer: answer}
	f.scan.rules, f.scan.kinds, f.scan.path = &r.out, r.out.kinds, "output.message.content"
	f.thoughts.rules, f.thoughts.kinds, f.thoughts.path = &r.out, r.out.kinds, "output.message.reasoning_content"
	if !r.passes() {
		f.args.rules = &r.out
	}
	return f
}

// Push implements model.Filter.
func (f *filter) Push(d model.Delta, emit func(model.Delta) error) error {
	if err := f.pushTexts(d, emit); err != nil {
		return err
	}
	c := d.ToolCall
	if c == nil || c.Index < 0 || c.Index >= maxHeldCalls {
		return nil
	}
	for len(f.calls) <= c.Index {
		f.calls, f.early = append(f.calls, model.ToolCall{}), append(f.early, false)
	}
	call := &f.calls[c.Index]
	call.ID, call.Name = cmp.Or(c.ID, call.ID), cmp.Or(c.Name, call.Name)
	call.Arguments, f.early[c.Index] = append(call.Arguments, c.Arguments...), f.early[c.Index] || c.Early
	return f.streamCalls(emit)
}

// pushTexts handles everything in d but its tool call.
func (f *filter) pushTexts(d model.Delta, emit func(model.Delta) error) error {
	if d.Text == "" && d.Reasoning == "" && d.Commentary == "" && d.Vendor == nil {
		return nil
	}
	if d.ToolCall = nil; f.rules.passes() && d.Commentary == "" {
		return f.emitText(d, emit)
	}
	out := model.Delta{Vendor: d.Vendor}
	if d.Commentary != "" {
		m, _, err := f.answer(model.Message{Role: "assistant", Commentary: []string{d.Commentary}})
		if err != nil {
			return err
		}
		if out.Commentary = m.Commentary[0]; f.rules.passes() {
			return f.emitText(out, emit)
		}
	}
	if d.NewPart {
		f.breaks = append(f.breaks, f.received)
	}
	f.received += len(d.Text)
	f.thoughts.push(d.Reasoning)
	f.scan.push(d.Text)
	return f.pass(out, d.Text != "" || d.Commentary != "" || d.Vendor != nil, false, emit)
}

// pass emits d with what is decided. Thoughts are whole once something else has begun.
func (f *filter) pass(d model.Delta, thought, final bool, emit func(model.Delta) error) error {
	f.thoughts.decide(thought)
	f.scan.decide(final)
	if denied := append(f.thoughts.denied, f.scan.denied...); len(denied) > 0 {
		p := pass{rules: &f.rules.out, denied: denied}
		_, err := p.outcome(f.rules.id)
		return err
	}
	if f.redacted || len(f.thoughts.redactions)+len(f.scan.redactions) > 0 { // the state may have the words that were removed
		d.Vendor = nil
	}
	d.Text, d.Reasoning = f.scan.take(), f.thoughts.take()
	return f.emitBlocks(d, emit)
}

// emitBlocks emits d, whose text has been scanned, in one fragment for each block.
func (f *filter) emitBlocks(d model.Delta, emit func(model.Delta) error) error {
	for len(f.breaks) > 0 {
		start := model.ShiftParts([]model.Part{{Start: f.breaks[0], End: f.breaks[0]}}, f.scan.redactions)[0].Start
		n := max(start-f.emitted, 0)
		if n >= len(d.Text) {
			break
		}
		rest := model.Delta{Text: d.Text[n:], NewPart: true}
		d.Text, d.NewPart, f.emitted, f.breaks = d.Text[:n], d.NewPart && n > 0, f.emitted+n, f.breaks[1:]
		if err := f.emitText(d, emit); err != nil {
			return err
		}
		d = rest
	}
	f.emitted += len(d.Text)
	return f.emitText(d, emit)
}

// emitText emits d, unless it would interrupt the arguments of a call.
func (f *filter) emitText(d model.Delta, emit func(model.Delta) error) error {
	switch {
	case d == model.Delta{}:
		return nil
	case d != model.Delta{Vendor: d.Vendor} && (f.sent > 0 || len(f.later) > 0):
		f.later = append(f.later, d)
		return nil
	}
	return emit(d)
}

// streamCalls emits what has been cleared of the calls, one after the other.
func (f *filter) streamCalls(emit func(model.Delta) error) error {
	for f.live < len(f.calls) && f.early[f.live] && f.calls[f.live].Name != "" {
		call := &f.calls[f.live]
		cleared, whole := f.args.clear(call.Arguments)
		// More may follow and make the arguments invalid, so their last brace waits for the next call or the end.
		ended := whole && f.live+1 < len(f.calls) && len(bytes.TrimSpace(call.Arguments[cleared:])) == 0
		if ended {
			cleared = len(call.Arguments)
		} else if whole {
			cleared--
		}
		if cleared > f.sent {
			piece := &model.ToolCallDelta{Index: f.live, Arguments: string(call.Arguments[f.sent:cleared]), Early: true}
			if f.sent == 0 {
				if ok, err := f.beginCall(call, emit); !ok || err != nil {
					f.early[f.live] = false
					return err
				}
			}
			f.sent = cleared
			if err := emit(model.Delta{ToolCall: piece}); err != nil {
				return err
			}
		}
		if !ended {
			return nil
		}
		f.live, f.sent, f.args = f.live+1, 0, argumentGate{rules: f.args.rules, vault: f.args.vault}
		if err := f.emitLater(emit); err != nil {
			return err
		}
	}
	return nil
}

// beginCall emits the text before a call, and then the call's name. It returns false if the name would be changed.
func (f *filter) beginCall(call *model.ToolCall, emit func(model.Delta) error) (bool, error) {
	if !f.rules.passes() {
		if !f.args.isClean(call.Name, "", false) {
			return false, nil
		}
		if err := f.pass(model.Delta{}, true, true, emit); err != nil { // a call ends the text before it
			return false, err
		}
		f.redacted, f.breaks, f.received, f.emitted = f.redacted || len(f.scan.redactions) > 0, nil, 0, 0
		f.scan = scanner{rules: f.scan.rules, kinds: f.scan.kinds, path: f.scan.path}
	}
	return true, emit(model.Delta{ToolCall: &model.ToolCallDelta{Index: f.live, ID: call.ID, Name: call.Name, Early: true}})
}

func (f *filter) emitLater(emit func(model.Delta) error) error {
	later := f.later
	f.later = nil
	for _, d := range later {
		if err := emit(d); err != nil {
			return err
		}
	}
	return nil
}

// Close implements model.Filter.
func (f *filter) Close(whole bool, emit func(model.Delta) error) error {
	if !f.rules.passes() {
		if err := f.pass(model.Delta{}, true, true, emit); err != nil {
			return err
		}
	}
	if !whole || f.live == len(f.calls) {
		return f.emitLater(emit)
	}
	m, _, err := f.answer(model.Message{Role: "assistant", ToolCalls: f.calls[f.live:]})
	if err != nil {
		return err
	}
	rest := m.ToolCalls
	if f.sent > 0 {
		// Arguments that are no JSON are scanned as a text, which may change what was emitted. They stay cut off.
		if more, ok := bytes.CutPrefix(rest[0].Arguments, f.calls[f.live].Arguments[:f.sent]); ok && len(more) > 0 {
			if err := emit(model.Delta{ToolCall: &model.ToolCallDelta{Index: f.live, Arguments: string(more), Early: true}}); err != nil {
				return err
			}
		}
		rest, f.live = rest[1:], f.live+1
	}
	if err := f.emitLater(emit); err != nil {
		return err
	}
	for i, c := range rest {
		arguments := cmp.Or(string(c.Arguments), "{}")
		for _, piece := range []model.ToolCallDelta{{Index: f.live + i, ID: c.ID, Name: c.Name}, {Index: f.live + i, Arguments: arguments}} {
			if err := emit(model.Delta{ToolCall: &piece}); err != nil {
				return err
			}
		}
	}
	return nil
}

// passes reports whether answers pass as they are.
func (r *Rules) passes() bool { return r.reportOnly || r.out.kinds == 0 && len(r.out.custom) == 0 }
