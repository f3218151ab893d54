package openapi

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/internal/rawjson"
)

// definition is an entry of $defs. A target has several if its uses need different properties.
type definition struct {
	name   string
	target *node
	scope  scope
	schema json.RawMessage
}

// reference returns the $ref to a copy of ref's target in $defs. Nothing is inlined, so schemas may be recursive.
func (c *copier) reference(ref *node, outer scope) json.RawMessage {
	target, name, err := c.target(ref)
	if err != nil {
		c.fail("%w", err)
	} else if len(target.names) == 1 { // it may only lead to another file
		target = c.follow(target)
	}

	s := c.scopeOfTarget(target, outer)
	i := slices.IndexFunc(c.defs, func(d *definition) bool {
		return d.target == target && d.scope.decided == s.decided && slices.Equal(d.scope.dropped, s.dropped)
	})
	if i < 0 {
		i = len(c.defs)
		name = identifier(name)
		for name == "" || slices.ContainsFunc(c.defs, func(d *definition) bool { return d.name == name }) {
			name += "_" + strconv.Itoa(i)
		}
		c.defs = append(c.defs, &definition{name: name, target: target, scope: s})
	}

	d := c.defs[i]
	d.scope.level = min(d.scope.level, s.level)
	c.spend(len(ref.Value), 0)
	return rawjson.Quote("#/$defs/" + d.name)
}

// scopeOfTarget returns as much of a reference's scope as makes a difference to its target.
func (c *copier) scopeOfTarget(target *node, outer scope) scope {
	s := scope{level: outer.level}
	s.decided = outer.decided && !outer.keep && c.allReadOnly(target) // such as a base class with an id and dates
	if len(outer.dropped) > 0 {
		s.dropped = slices.DeleteFunc(c.fieldNames(target), func(name string) bool { return !slices.Contains(outer.dropped, name) })
	}
	return s
}

// definitions returns the content of $defs. It is called last.
func (c *copier) definitions() (defs object) {
	for d := c.nextDefinition(); d != nil && c.err == nil; d = c.nextDefinition() {
		d.schema = c.schema(d.target, 2, d.scope)
	}

	for _, d := range c.defs {
		defs = append(defs, rawjson.Member{Name: d.name, Value: d.schema})
	}
	return defs
}

// nextDefinition returns a definition that has no schema yet, or nil. If levels are cut, it is the
// shallowest, because no later reference can need more of that definition's levels.
func (c *copier) nextDefinition() (next *definition) {
	for _, d := range c.defs {
		switch {
		case d.schema != nil:
		case c.levels == 0:
			return d
		case next == nil || d.scope.level < next.scope.level:
			next = d
		}
	}
	return next
}
