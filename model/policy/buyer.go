package policy

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/model"
)

// A seller's model works with the placeholders of both parties' values. This file keeps the seller's
// values from the buyer.

// buyerView decides which values of a vault a buyer may read. A nil buyerView shows all.
type buyerView struct {
	model.Buyer
	vault   *vault
	decided map[*hidden]bool
}

func newBuyerView(buyer model.Buyer, v *vault) *buyerView {
	return &buyerView{Buyer: buyer, vault: v, decided: make(map[*hidden]bool)}
}

func (b *buyerView) shows(h *hidden) bool {
	if b == nil {
		return true
	}

	shown, known := b.decided[h]
	if !known {
		shared := b.SharesValues && !b.vault.hasSecret(h.Value)
		shown = shared || slices.Contains(b.Contacts, h.Value) || b.hasSent(h)
		b.decided[h] = shown
	}
	return shown
}

func (b *buyerView) hasSent(h *hidden) bool {
	return slices.ContainsFunc(b.Texts, func(text string) bool {
		return strings.Contains(text, h.Value) || strings.Contains(text, h.escaped)
	})
}

// hasSecret reports whether a value is or contains a secret. The type of the value doesn't tell:
// overlapping values have the type of the first, and a custom expression can match around a key.
func (v *vault) hasSecret(value string) bool {
	label := labelOf(Secret)
	contained := func(h *hidden) bool { return labelOf(h.typ) == label && strings.Contains(value, h.Value) }
	if slices.ContainsFunc(v.added, contained) {
		return true
	}

	scan := scanner{rules: &compiled{kinds: kSecret}}
	scan.scan(value)
	return len(scan.redactions) > 0
}

// writtenRules returns the rules that redact the values which a model has written out for the buyer.
// A model can have read such a value in an image, or where no detector has found the value. Contact data
// stays, because an answer has far more public addresses, examples and version numbers than such values.
func (r *reversible) writtenRules() *Rules {
	kinds := r.in.kinds & (kSecret | kCard | kIBAN | kSSN)
	if r.buyer.SharesValues {
		kinds &= kSecret
	}
	return &Rules{id: r.id, out: compiled{kinds: kinds, allow: r.in.allow}}
}

// redactWritten applies writtenRules to the parts of an answer that the buyer receives.
func (r *reversible) redactWritten(m model.Message) (model.Message, []model.Redaction) {
	received := model.Message{Role: m.Role, Content: m.Content, Parts: m.Parts, Commentary: m.Commentary}
	received.ToolCalls = slices.Clone(m.ToolCalls)
	for i := range received.ToolCalls {
		if r.viewFor(m.ToolCalls[i].Name) == nil {
			received.ToolCalls[i] = model.ToolCall{} // it keeps the index for the paths of the others
		}
	}

	p := pass{rules: &r.writtenRules().out}
	received = p.message(received, func() string { return "output.message" })
	if len(p.redactions) == 0 {
		return m, nil
	}

	for i, call := range m.ToolCalls {
		if r.viewFor(call.Name) == nil {
			received.ToolCalls[i] = call
		}
	}
	m.Content = received.Content
	m.Parts = received.Parts
	m.Commentary = received.Commentary
	m.ToolCalls = received.ToolCalls
	return m, p.redactions
}

// viewFor returns the view that limits the values in a call of the named tool, or nil if there is no limit.
func (r *reversible) viewFor(name string) *buyerView {
	if r.buyer == nil || slices.Contains(r.buyer.SellerTools, r.tool(name).ID) {
		return nil
	}
	return r.buyer
}

// withRedactions returns an outcome that also has these redactions.
func withRedactions(o model.PolicyOutcome, redactions []model.Redaction) model.PolicyOutcome {
	if len(redactions) == 0 {
		return o
	}

	o.Decision = model.Redacted
	o.Reasons = appendNew(slices.Clip(o.Reasons), ReasonRedacted)
	o.Redactions = slices.Concat(redactions, o.Redactions)
	return o
}

// filterPair passes a stream through two filters.
type filterPair struct{ first, second model.Filter }

// Push implements model.Filter.
func (f filterPair) Push(d model.Delta, emit func(model.Delta) error) error {
	return f.first.Push(d, func(d model.Delta) error { return f.second.Push(d, emit) })
}

// Close implements model.Filter.
func (f filterPair) Close(whole bool, emit func(model.Delta) error) error {
	if err := f.first.Close(whole, func(d model.Delta) error { return f.second.Push(d, emit) }); err != nil {
		return err
	}
	return f.second.Close(whole, emit)
}

// SellerValues replaces a seller's values by their placeholders, in the records of a run that its
// buyer reads. It must be used by one goroutine only.
type SellerValues struct {
	rules *compiled
	buyer *buyerView
}

// NewSellerValues returns the SellerValues of a run. The seller's values are the restored ones, and
// those that rules find, unless they are the buyer's. rules may be nil.
func NewSellerValues(key []byte, rules *Rules, buyer model.Buyer, restored []model.Restored) *SellerValues {
	v := newVault(key)
	for _, r := range restored {
		if value, ok := ValueOf(r); ok {
			v.add(value.Type, value.Text)
		}
	}

	s := &SellerValues{rules: new(compiled), buyer: newBuyerView(buyer, v)}
	if rules != nil {
		s.rules = &rules.in
	}
	return s
}

// ConcealJSON returns a JSON document with placeholders for the seller's values.
func (s *SellerValues) ConcealJSON(document json.RawMessage) json.RawMessage {
	p := pass{rules: s.rules, vault: s.buyer.vault}
	concealed := p.json(document, noPath)

	isSellers := func(r model.Redaction) bool {
		return !s.buyer.shows(p.vault.byName[strings.Trim(r.Replacement, "[]")])
	}
	if !slices.ContainsFunc(p.redactions, isSellers) {
		return document
	}

	restore := restorer{vault: p.vault, buyer: s.buyer}
	return restore.arguments(concealed, nil)
}

// Shows reports whether the buyer may read a restored value.
func (s *SellerValues) Shows(r model.Restored) bool {
	return s.buyer.shows(&hidden{Restored: r, escaped: escape(r.Value)})
}
