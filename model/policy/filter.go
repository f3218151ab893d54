package policy

import (
	"encoding/json"

	"github.com/nexixai/agentos/model"
)

// maxHeldCalls limits the number of tool calls in one streamed answer.
const maxHeldCalls = 128

// filter applies rules to a stream. Text is emitted as soon as it is decided. The arguments of tool calls are held back until the
// end: they are JSON, in which escapes can only be decoded for whole strings, and a partial call is useless anyway.
type filter struct {
	rules *Rules
	scan  scanner
	// thoughts scans what the model thinks before it answers.
	thoughts scanner
	calls    []model.ToolCall
	// answer applies the rules to the tool calls.
	answer func(model.Message) (model.Message, model.PolicyOutcome, error)
}

var _ model.Filter = (*filter)(nil)

// Stream implements model.Rules.
func (r *Rules) Stream() model.Filter { return r.filter(r.Answer) }

func (r *Rules) filter(answer func(model.Message) (model.Message, model.PolicyOutcome, error)) *filter {
	f := &filter{rules: r, answer: answer}
	f.scan.rules, f.scan.kinds, f.scan.path = &r.out, r.out.kinds, "output.message.content"
	f.thoughts.rules, f.thoughts.kinds, f.thoughts.path = &r.out, r.out.kinds, "output.message.reasoning_content"
	return f
}

// Push implements model.Filter.
func (f *filter) Push(d model.Delta, emit func(model.Delta) error) error {
	if c := d.ToolCall; c != nil && c.Index >= 0 && c.Index < maxHeldCalls {
		for len(f.calls) <= c.Index {
			f.calls = append(f.calls, model.ToolCall{})
		}
		call := &f.calls[c.Index]
		if c.ID != "" {
			call.ID = c.ID
		}
		if c.Name != "" {
			call.Name = c.Name
		}
		call.Arguments = append(call.Arguments, c.Arguments...)
	}
	if d.Text == "" && d.Reasoning == "" {
		return nil
	}
	if f.rules.passes() {
		return emit(model.Delta{Text: d.Text, Reasoning: d.Reasoning})
	}
	f.thoughts.push(d.Reasoning)
	f.scan.push(d.Text)
	return f.pass(d.Text != "", false, emit)
}

// pass emits what is decided. Thoughts are whole once the text of the answer has begun.
func (f *filter) pass(thought, final bool, emit func(model.Delta) error) error {
	f.thoughts.decide(thought)
	f.scan.decide(final)
	if denied := append(f.thoughts.denied, f.scan.denied...); len(denied) > 0 {
		p := pass{rules: &f.rules.out, denied: denied}
		_, err := p.outcome(f.rules.id)
		return err
	}
	if d := (model.Delta{Text: f.scan.take(), Reasoning: f.thoughts.take()}); d.Text != "" || d.Reasoning != "" {
		return emit(d)
	}
	return nil
}

// Close implements model.Filter.
func (f *filter) Close(whole bool, emit func(model.Delta) error) error {
	if !f.rules.passes() {
		if err := f.pass(true, true, emit); err != nil {
			return err
		}
	}
	if !whole {
		return nil
	}
	m, _, err := f.answer(model.Message{Role: "assistant", ToolCalls: f.calls})
	if err != nil {
		return err
	}
	for i := range m.ToolCalls {
		c := &m.ToolCalls[i]
		for _, piece := range []model.ToolCallDelta{{Index: i, ID: c.ID, Name: c.Name}, {Index: i, Arguments: arguments(c.Arguments)}} {
			if err := emit(model.Delta{ToolCall: &piece}); err != nil {
				return err
			}
		}
	}
	return nil
}

func arguments(raw json.RawMessage) string {
	if len(raw) == 0 {
		return "{}"
	}
	return string(raw)
}

// passes reports whether answers pass as they are.
func (r *Rules) passes() bool { return r.reportOnly || r.out.kinds == 0 && len(r.out.custom) == 0 }
