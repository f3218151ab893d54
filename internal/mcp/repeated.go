package mcp

import (
	"hash/maphash"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// repeatedDepth is the deepest level of structured content that servers repeat as text. They repeat
// it in whole, without its wrapping object, or element by element.
const repeatedDepth = 2

// repeatedTexts returns the texts of parts that only repeat valid structured content. It compares
// hashes, because a tree of the content would be many times as large as its JSON.
func repeatedTexts(parts []part, structured []byte) map[string]bool {
	h := valueHasher{maphash.MakeSeed()}
	texts := make(map[uint64][]string)
	for _, p := range parts {
		if p.Type != "text" {
			continue
		}

		asString := maphash.String(h.seed, p.Text)
		texts[asString] = append(texts[asString], p.Text)
		if raw := []byte(p.Text); rawjson.Valid(raw) {
			h.each(raw, 0, func(hash uint64) { texts[hash] = append(texts[hash], p.Text) })
		}
	}

	repeated := make(map[string]bool)
	h.each(structured, repeatedDepth, func(hash uint64) {
		for _, text := range texts[hash] {
			repeated[text] = true
		}
		delete(texts, hash)
	})
	return repeated
}

// valueHasher hashes JSON values, whatever their spaces, their escapes and the order of their fields.
type valueHasher struct{ seed maphash.Seed }

// openValue is an object or an array whose end hasn't been read.
type openValue struct {
	kind byte
	hash uint64
	key  uint64 // the hash of the current field's name, or the current index
}

// each passes the hashes of the values in valid JSON to visit, down to depth.
func (h valueHasher) each(raw []byte, depth int, visit func(hash uint64)) {
	var open []openValue
	for token := range rawjson.Tokens(raw) {
		var hash uint64
		switch text := raw[token.From:token.To]; token.Kind {
		case '{', '[':
			open = append(open, openValue{kind: token.Kind})
			continue
		case '}', ']':
			closed := open[len(open)-1]
			open = open[:len(open)-1]
			hash = h.combine(uint64(closed.kind), closed.hash)
		case '"':
			hash = maphash.String(h.seed, strictjson.Unquote(text))
		default:
			hash = h.combine(0, maphash.Bytes(h.seed, text))
		}

		if token.Name {
			open[len(open)-1].key = hash
			continue
		}
		if len(open) <= depth {
			visit(hash)
		}
		if len(open) > 0 {
			parent := &open[len(open)-1]
			parent.hash += h.combine(parent.key, hash)
			parent.key++
		}
	}
}

func (h valueHasher) combine(a, b uint64) uint64 { return maphash.Comparable(h.seed, [2]uint64{a, b}) }
