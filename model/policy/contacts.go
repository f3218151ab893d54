package policy

import "slices"

// contactKinds are the types of contact data, which a seller may publish in an agent's instructions.
const contactKinds = kEmail | kPhone | kIP

// Contacts returns the e-mail addresses, phone numbers and IP addresses that a reversible ruleset
// hides in a text, each once. A number that is part of a card, an IBAN or a secret is left out.
func Contacts(text string) (values []string) {
	p := pass{rules: &mustCompile(Reversible()).in, vault: newVault(nil)}
	p.text(text, noPath)

	for _, h := range p.vault.added {
		k, _ := kindOf(h.typ)
		if k&contactKinds != 0 && p.vault.kindsIn(h.Value)&^contactKinds == 0 {
			values = append(values, h.Value)
		}
	}
	return slices.Clip(values)
}

// kindsIn returns the built-in types of the values that a text contains. The type of a hidden value
// doesn't tell, because overlapping values have the type of the first.
func (v *vault) kindsIn(text string) (kinds kind) {
	for at := 0; at < len(text); {
		h, start, _ := v.nextKnown(text, at)
		if h == nil {
			break
		}

		k, _ := kindOf(h.typ)
		kinds |= k
		at = start + 1
	}
	return kinds
}
