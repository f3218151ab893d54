package policy

import (
	"slices"

	"github.com/nexixai/agentos/model"
)

// A hidden value may go to a recipient whose own ruleset doesn't hide its type. The type decides, and not
// a second search: the value may have lost the label by which a detector has found it.

// Passes reports whether a recipient under these rules may read a value of the given type. A value
// whose type isn't a built-in one never passes.
func (r *Rules) Passes(typ, value string) bool {
	k, builtIn := kindOf(typ)
	return builtIn && (r.reportOnly || r.in.kinds&k == 0 || r.in.allow.has(value))
}

// typeOf returns the built-in type of a hidden value. It returns "" if a custom expression matches in the
// value, or if the value contains one of another type: overlapping values have the label of the first.
func (v *vault) typeOf(h *hidden, rules *compiled) string {
	matches := func(e *expression) bool { return e.first.MatchString(h.Value) }
	if _, builtIn := kindOf(h.typ); !builtIn || slices.ContainsFunc(rules.custom, matches) {
		return ""
	}

	for at := 0; at+minKnown <= len(h.Value); at++ {
		rest := h.Value[at:]
		for _, n := range v.lengths[rest[:minKnown]] {
			if part := v.byText[rest[:min(n, len(rest))]]; part != nil && part.typ != h.typ {
				return ""
			}
		}
	}
	return h.typ
}

// withTypes returns values that the call's answer has restored, each with its type.
func (r *reversible) withTypes(values []*hidden) (restored []model.Restored) {
	for _, h := range values {
		typed := h.Restored
		typed.Type = r.vault.typeOf(h, &r.in)
		restored = append(restored, typed)
	}
	return restored
}

// Contacts returns the e-mail addresses, phone numbers and IP addresses that a reversible ruleset
// hides in a text, each once. One that overlaps a value of another type is left out.
func Contacts(text string) (values []string) {
	p := pass{rules: &mustCompile(Reversible()).in, vault: newVault(nil)}
	p.text(text, noPath)

	for _, h := range p.vault.added {
		switch p.vault.typeOf(h, p.rules) {
		case Email, Phone, IP:
			values = append(values, h.Value)
		}
	}
	return values
}
