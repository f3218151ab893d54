package schema

import (
	"bytes"
	"hash/maphash"
	"net/url"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
)

// describeRequiredLoops moves a reference into the description if it closes a loop that passes through
// no optional property, and through no array that may be empty. It acts once, at the top.
func describeRequiredLoops(top *node) {
	if top.parent != nil {
		return
	}
	raw := rawjson.Object(top.object)
	if !bytes.Contains(raw, []byte(`"$ref"`)) {
		return
	}

	g := references{
		seed: maphash.MakeSeed(), required: map[place]bool{}, from: map[place][]reference{},
		open: map[place]bool{}, closing: map[place]bool{},
	}
	walk(raw, g.enter, g.collect)
	for _, target := range g.targets {
		g.search(target)
	}

	raw = walk(raw, g.enter, func(n *node) {
		if g.closing[g.path[n.depth]] && n.get("$ref") != nil {
			n.note("$ref", n.take("$ref"))
		}
	})
	top.object, _ = rawjson.Members(raw) // walk has written it
}

// place is the hash of a JSON pointer, and 0 for the top. The pointers themselves could take quadratic space.
type place uint64

type reference struct{ at, target place }

// references is the graph of a schema's references.
type references struct {
	seed     maphash.Seed
	path     []place               // of the visited node and its ancestors, by depth
	required map[place]bool        // the schemas that a value of their parent can't avoid
	from     map[place][]reference // the references that a value of a schema can't avoid
	targets  []place               // in the schema's order, so that the result is always the same
	open     map[place]bool        // true during a target's search, and false afterwards
	closing  map[place]bool        // the references that close a loop
}

func (g *references) below(p place, segments ...string) place {
	for _, segment := range segments {
		if segment != "" {
			p = place(maphash.Comparable(g.seed, [2]uint64{uint64(p), maphash.String(g.seed, segment)}))
		}
	}
	return p
}

// enter keeps path up to date.
func (g *references) enter(n *node) {
	var here place
	if n.depth > 0 {
		here = g.below(g.path[n.depth-1], n.keyword, n.key)
	}
	g.path = append(g.path[:n.depth], here)
}

// collect adds a schema to the graph.
func (g *references) collect(n *node) {
	here := g.path[n.depth]
	for _, name := range n.required() {
		g.required[g.below(here, "properties", name)] = true
	}
	if above(0)(n.get("minItems")) {
		g.required[g.below(here, "items")] = true
	}

	switch n.keyword {
	case "anyOf", "oneOf", "allOf", "prefixItems", "additionalProperties": // Gemini counts each of these as required
		g.required[here] = true
	}

	pointer, local := strings.CutPrefix(n.text("$ref"), "#")
	if !local {
		return
	}

	ref := reference{at: here}
	for segment := range strings.SplitSeq(pointer, "/") {
		ref.target = g.below(ref.target, unescaped(segment))
	}
	g.targets = append(g.targets, ref.target)

	for depth := n.depth; depth >= 0; depth-- {
		owner := g.path[depth]
		g.from[owner] = append(g.from[owner], ref)
		if !g.required[owner] {
			break
		}
	}
}

// search marks the references that lead back to a schema whose search is in progress.
func (g *references) search(p place) {
	if _, seen := g.open[p]; seen {
		return
	}

	g.open[p] = true
	for _, ref := range g.from[p] {
		if g.open[ref.target] {
			g.closing[ref.at] = true
		}
		g.search(ref.target)
	}
	g.open[p] = false
}

// unescaped returns the name for which a segment of a JSON pointer in a URL stands.
func unescaped(segment string) string {
	if decoded, err := url.PathUnescape(segment); err == nil {
		segment = decoded
	}
	return strings.ReplaceAll(strings.ReplaceAll(segment, "~1", "/"), "~0", "~")
}
