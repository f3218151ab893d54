package openapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
)

// A node accepts no larger schema than maxSchema bytes, and checks none with more subschemas.
const (
	maxSchema     = 64 << 10
	maxSubschemas = 3000
)

var errTooLarge = errors.New("its schema is too large")

// detail says how much of a schema is copied.
type detail struct {
	// descriptionBytes limits each description.
	descriptionBytes int
	// levels is the number of a body's levels whose fields are described, or 0 for all.
	levels int
}

// description returns the text of n, which ends after a sentence or a word if it has to be shortened.
func (d detail) description(n *node) string {
	text := prose(n.text())
	switch {
	case d.descriptionBytes == 0:
		return ""
	case d.descriptionBytes == maxDescription, len(text) <= d.descriptionBytes:
		return text
	}

	text = strings.ToValidUTF8(text[:d.descriptionBytes], "")
	if end := max(strings.LastIndex(text, ". "), strings.LastIndex(text, ".\n")); end > len(text)/4 {
		return text[:end+1]
	}
	if end := strings.LastIndexByte(text, ' '); end > len(text)/2 {
		text = text[:end]
	}
	return text + "…"
}

// cutting reports whether levels may be missing below a schema. Parameters are never cut.
func (d detail) cutting(s scope) bool { return d.levels > 0 && s.level > 0 }

// cuts reports whether a keyword is left out. Cutting must never make a schema refuse a correct value.
func (d detail) cuts(keyword string, s scope) bool {
	switch keyword {
	case "not", "if", "then", "else", "maxContains", "unevaluatedProperties", "unevaluatedItems":
		return d.cutting(s) // they depend on exactly what other schemas match
	case "properties", "patternProperties", "additionalProperties", "dependentSchemas", "required":
		return d.cutting(s) && s.level > d.levels
	}
	return false
}

// storedSize returns the size of a schema after a client has escaped its <, > and &.
func storedSize(schema json.RawMessage) int {
	var escaped bytes.Buffer
	json.HTMLEscape(&escaped, schema)
	return escaped.Len()
}

// exceeds reports whether the conversion needs less detail for a schema of limit bytes.
func (c *conversion) exceeds(limit int) bool {
	if c.err != nil {
		return errors.Is(c.err, errTooLarge)
	}

	objects := 0
	for token := range rawjson.Tokens(c.result.InputSchema) {
		if token.Kind == '{' {
			objects++
		}
	}
	return storedSize(c.result.InputSchema) > limit || objects > maxSubschemas
}

// shorten returns the most detailed conversion whose schema has at most limit bytes, or nil. It
// shortens descriptions first, and then cuts levels if it may.
func (p plan) shorten(limit int, mayCut bool) *conversion {
	const mostLevels = 16

	p.descriptionBytes = 0
	best := p.attempt()
	if !best.exceeds(limit) {
		best.warn("the descriptions of its arguments are left out, so that its schema fits")
		for _, size := range []int{32, 64, 128, 256, 512} {
			p.descriptionBytes = size
			c := p.attempt()
			if c.exceeds(limit) {
				break
			}
			c.warn("the descriptions of its arguments are shortened to %d bytes, so that its schema fits", p.descriptionBytes)
			best = c
		}
		return best
	}

	best = nil
	for p.levels = 1; mayCut && p.levels <= mostLevels; p.levels++ {
		c := p.attempt()
		if c.exceeds(limit) {
			break
		}
		c.warn("its schema is too large, so descriptions are left out, and the body's fields below level %d are "+
			"neither described nor checked", p.levels)
		best = c
	}
	return best
}

// attempt is convert within a budget for the whole import, because each schema takes several attempts.
func (p plan) attempt() *conversion {
	const budget = 128 * maxWork
	if p.shorteningWork > budget {
		return &conversion{copier: copier{err: errTooLarge}}
	}

	c := p.convert()
	p.shorteningWork += c.work
	return c
}
