package policy

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
)

// Value is a text that a placeholder stands for, with the type that gives the placeholder its label.
type Value struct {
	Type string `json:"type"`
	Text string `json:"text"`
}

// ValueOf returns a value that was restored in a model's answer. ok is false if it is too short to be
// recognised without a detector, so that a Concealer would let it pass.
func ValueOf(r model.Restored) (_ Value, ok bool) {
	end := strings.LastIndexByte(r.Placeholder, '_')
	if end < 1 || len(r.Value) < minKnown {
		return Value{}, false
	}
	return Value{Type: cmp.Or(r.Type, r.Placeholder[1:end]), Text: r.Value}, true
}

func vaultOf(key []byte, values []Value) *vault {
	v := newVault(key)
	for _, value := range values {
		v.add(value.Type, value.Text)
	}
	return v
}

// Concealer redacts like Rules.Redact, but writes placeholders instead of marks. It also replaces
// every value that it knows, wherever that occurs. It must be used by one goroutine only.
type Concealer struct {
	rules *compiled
	vault *vault
	// unused has the values that it was given, until Keep meets their placeholders.
	unused map[*hidden]bool
	exact  bool
}

// NewConcealer returns a Concealer whose placeholders are hashed with key, and that knows values.
//
// With exact, the Concealer changes only what set hides: a known value that set lets pass stays, and
// so do the escapes and numbers of a JSON text. Without it, a request of an old run is reproduced.
func NewConcealer(set Ruleset, key []byte, values []Value, exact bool) (*Concealer, error) {
	set.Reversible = true
	rules, err := Compile(set)
	if err != nil {
		return nil, err
	}

	c := &Concealer{rules: &rules.in, vault: newVault(key), unused: make(map[*hidden]bool), exact: exact}
	for _, value := range values {
		h := c.vault.hide(value.Type, value.Text)
		h.passes = exact && rules.Passes(value.Type, value.Text)
		c.vault.insert(h)
		c.unused[h] = true
	}
	return c, nil
}

// Redact returns text with placeholders.
func (c *Concealer) Redact(text string) string {
	p := pass{rules: c.rules, vault: c.vault, exact: c.exact}
	return p.text(p.escaped(text), noPath)
}

// RedactJSON is like Redact, for the strings, member names and numbers of a JSON document.
func (c *Concealer) RedactJSON(document json.RawMessage) json.RawMessage {
	p := pass{rules: c.rules, vault: c.vault}
	return p.json(document, noPath)
}

// Keep makes Values include the given values whose placeholders are in text.
func (c *Concealer) Keep(text string) {
	for at := 0; at < len(text) && len(c.unused) > 0; at++ {
		found, _ := c.vault.placeholderAt(text[at:], true)
		delete(c.unused, found.hidden)
	}
}

// Values returns the values that the Concealer has found, after the given ones that were kept.
func (c *Concealer) Values() (values []Value) {
	for _, h := range c.vault.added {
		if !c.unused[h] {
			values = append(values, Value{Type: h.typ, Text: h.Value})
		}
	}
	return values
}

// WithPlaceholders returns text with the placeholders in place of the restored values.
func WithPlaceholders(text string, restored []model.Restored) string {
	longestFirst := slices.SortedStableFunc(slices.Values(restored), func(a, b model.Restored) int {
		return cmp.Compare(len(b.Value), len(a.Value))
	})
	var pairs []string
	for _, r := range longestFirst {
		if r.Value != "" {
			quoted := rawjson.Quote(r.Value)
			pairs = append(pairs, string(quoted[1:len(quoted)-1]), r.Placeholder, r.Value, r.Placeholder)
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
