package policy

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
)

// Content that is sent to another organisation is subject to the rules for input. Denying and
// redacting are separate steps there, because a route may send content without redacting it.

// Ruleset returns the data that r was compiled from. It is shared and must not be modified.
func (r *Rules) Ruleset() *Ruleset { return &r.source }

// Restores reports whether models get placeholders, whose values are restored in the answers.
func (r *Rules) Restores() bool { return r.reversible }

// WithPatternsOf returns the ruleset of r with the custom expressions that other rulesets apply to
// input. It returns r if they have none. Their exceptions are left out, because those would also
// weaken the rules of r. r must be the default ruleset, and others at most two.
func (r *Rules) WithPatternsOf(others []*Rules) (*Rules, error) {
	merged := r.source
	for _, other := range others {
		for _, e := range other.source.Custom {
			if !other.reportOnly && e.Direction != Out && !slices.Contains(merged.Custom, e) {
				merged.Custom = append(merged.Custom, e)
			}
		}
	}

	if len(merged.Custom) == 0 {
		return r, nil
	}
	return Compile(merged)
}

// Blocks reports whether CheckOutbound or Files can refuse anything.
func (r *Rules) Blocks() bool {
	return !r.reportOnly && (r.noFiles || slices.ContainsFunc(r.in.custom, (*expression).denies))
}

func (e *expression) denies() bool { return isDenial(e.name) }

// CheckOutbound returns fault.PolicyBlocked if a deny rule matches one of the texts, or a string in
// one of the JSON documents. Unlike in a model call, a match also counts inside something that the
// ruleset would redact.
func (r *Rules) CheckOutbound(texts []string, documents ...json.RawMessage) *fault.Error {
	return r.checkDenied(r.in.custom, texts, documents...)
}

// CheckOutput is CheckOutbound with the rules for output, for an answer that no model has written.
func (r *Rules) CheckOutput(answer json.RawMessage) *fault.Error {
	if !json.Valid(answer) {
		return r.checkDenied(r.out.custom, []string{string(answer)})
	}
	return r.checkDenied(r.out.custom, nil, answer)
}

func (r *Rules) checkDenied(rules []*expression, texts []string, documents ...json.RawMessage) *fault.Error {
	if r.reportOnly || !slices.ContainsFunc(rules, (*expression).denies) {
		return nil
	}
	deny := compiled{custom: slices.DeleteFunc(slices.Clone(rules), func(e *expression) bool { return !e.denies() })}
	p := pass{rules: &deny}
	for _, text := range texts {
		p.text(text, noPath)
		p.escaped(text)
	}
	for _, document := range documents {
		p.json(document, noPath)
	}
	if _, err := p.outcome(r.id); err != nil {
		return fault.Of(err)
	}
	return nil
}

// Redact returns text with the redactions for input applied.
func (r *Rules) Redact(text string) string {
	if r.reportOnly {
		return text
	}
	p := pass{rules: &r.in}
	return p.text(p.escaped(text), noPath)
}

// escaped applies the rules to the decoded strings of a text that is JSON or JSON Lines and has
// escape sequences. Its receiver will decode them, so they must not hide anything.
func (p *pass) escaped(text string) string {
	if !strings.Contains(text, `\`) {
		return text
	}
	if json.Valid([]byte(text)) {
		return p.data(text, noPath)
	}
	var out strings.Builder
	for line := range strings.Lines(text) {
		if strings.Contains(line, `\`) && json.Valid([]byte(line)) {
			line = p.data(line, noPath)
		}
		out.WriteString(line)
	}
	return out.String()
}

// RedactJSON is like Redact, for the strings, member names and numbers of a JSON document.
func (r *Rules) RedactJSON(document json.RawMessage) json.RawMessage {
	if r.reportOnly {
		return document
	}
	return (&pass{rules: &r.in}).json(document, noPath)
}

// Screens are rulesets that all apply to what a model gets outside of a run's own calls.
type Screens []*Rules

// Screen returns a JSON document with all redactions applied, or nil if a deny rule matches.
func (all Screens) Screen(document json.RawMessage) json.RawMessage {
	if len(document) == 0 || slices.ContainsFunc(all, func(r *Rules) bool { return r.CheckOutbound(nil, document) != nil }) {
		return nil
	}
	for _, r := range all {
		document = r.RedactJSON(document)
	}
	return document
}

func noPath() string { return "" }
