package openapi

import (
	"bytes"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/internal/fault"
)

const extendHint = "; to add it to the existing tool, repeat the command with --extend"

// plan says how to convert an operation.
type plan struct {
	*importer
	detail
	source *Operation
	name   string
	stored *storedOperation
	// basic leaves out all extended parts, and dropReadOnly only the read-only properties.
	basic, dropReadOnly bool
}

func (p plan) convert() *conversion {
	c := &conversion{
		copier: copier{
			loader: p.doc.loader, siblings: strings.HasPrefix(p.doc.root.get("openapi").text(), "3.1"),
			detail: p.detail, onlyRead: make(map[*node]bool),
		},
		importer: p.importer, source: p.source, stored: p.stored, basic: p.basic, inPath: make(map[string]string),
		result: rest.Operation{Name: p.name, Arguments: make(map[string]rest.Argument)},
	}
	if !p.basic {
		c.mayKeep = func(n *node) bool {
			obstacle := c.obstacle(p.dropReadOnly, "", n)
			if obstacle != "" {
				c.warn("the content of an object is left out: it is read-only%s", obstacle)
			}
			return obstacle == ""
		}
	}

	c.convert()
	return c
}

// size returns what the operation counts towards tool.MaxOffersSize at most.
func (c *conversion) size() int {
	if c.err != nil {
		return 0
	}
	return len(c.result.Name) + len(c.result.Description) + storedSize(c.result.InputSchema)
}

// check sets c.err if a node would refuse the operation, whatever its tool binds.
func (c *conversion) check() {
	if c.err == nil {
		c.refuse(c.config.CheckOperation(&c.result))
	}
	if c.err == nil {
		c.refuse(c.schemas.CheckSchema(c.result.InputSchema))
	}
}

func (c *conversion) refuse(err error) {
	if err != nil {
		c.fail("%s", fault.Of(err).Message)
	}
}

// extend returns the conversion with the extended parts that may be added to basic, and that need at
// most room further bytes.
func (p plan) extend(basic *conversion, room int) *conversion {
	p.basic = false
	c := p.convert()
	if !p.options.Extend && p.stored.lacksReadOnly(c.result.InputSchema) {
		p.dropReadOnly = true
		c = p.convert()
	}
	if basic.err == nil && c.err == nil && bytes.Equal(c.result.InputSchema, basic.result.InputSchema) {
		basic.warnings = c.warnings // these say why nothing is added
		return basic
	}

	limit := min(maxSchema, room+basic.size()-len(c.result.Name)-len(c.result.Description))
	if c.exceeds(limit) {
		if shorter := p.shorten(limit, basic.err != nil && limit == maxSchema); shorter != nil {
			c = shorter
		} else if limit < maxSchema {
			c.fail("the tool's definitions would exceed %d KiB; choose fewer operations", tool.MaxOffersSize>>10)
		} else {
			c.fail("%w", errTooLarge)
		}
	}

	c.check()
	if c.err == nil {
		c.refuse(c.result.CheckBind(p.options.Bind))
	}

	switch {
	case basic.err == nil && c.err != nil:
		basic.warn("nested, renamed and read-only arguments are left out: %v", c.err)
		return basic
	case basic.err != nil && !p.requested():
		c.fail("it needs nested or renamed arguments, or a shortened schema" + extendHint)
	}
	return c
}

// requested reports whether the tool may have the operation even if it needs extended parts.
func (p plan) requested() bool {
	o := p.options
	return o.Stored == nil || o.Extend || p.stored != nil || slices.ContainsFunc(o.Operations, p.source.isNamed)
}

// withheld is obstacle for the argument of a parameter.
func (c *conversion) withheld(argument, parameter string, schema *node) string {
	isNew := c.stored != nil && !c.stored.sends(argument, parameter)
	if c.options.Bind[argument] != "" && !c.isNested(schema) { // it is the bound argument itself
		parameter = ""
	}
	return c.obstacle(isNew, parameter, schema)
}

// obstacle returns the end of a sentence that says why an extended part is left out, or "" if it
// isn't. isNew says that the stored operation lacks the part.
func (c *conversion) obstacle(isNew bool, name string, schema *node) string {
	switch {
	case c.basic:
		return ", which needs an extended import"
	case rest.Collides(name, c.options.Bind.Names()), c.declaresBound(schema):
		return ", and could replace a bound argument"
	case isNew && !c.options.Extend:
		return extendHint
	}
	return ""
}

// declaresBound reports whether a schema has a property with a bound name, at any depth.
func (c *conversion) declaresBound(schema *node) bool {
	bound := c.options.Bind.Names()
	seen := map[*node]bool{nil: true}
	for pending := []*node{schema}; len(bound) > 0 && len(pending) > 0 && c.spend(0, 0); pending = pending[1:] {
		n := pending[0]
		if seen[n] {
			continue
		}
		seen[n] = true

		for name := range n.get("properties").all() {
			if containsFold(bound, name) {
				return true
			}
		}

		pending = append(pending, n.items...)
		for name, member := range n.all() {
			if name == "$ref" {
				member, _, _ = c.target(member) // the conversion reports a broken reference
			}
			if member.text() == "" {
				pending = append(pending, member)
			}
		}
	}
	return false
}
