package console

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// onMap is how many other organisations the map shows: those with the most runs, and then those with nodes that can't be used. The others
// stand below it.
const onMap = 10

// peerMap is the drawing of this organisation on the left, the others on the right, and what flows between them. All measures are in the
// units of the drawing, which are pixels as long as it fits the screen.
type peerMap struct {
	Class         string
	Width, Height int
	Boxes         []mapBox
	Links         []mapLink
}

// mapBox is an organisation.
type mapBox struct {
	*organization
	X, Y, W, H int
	Title      string // its name, as far as there is room
	Marks      []mapMark
	Rest       *mapText // how many nodes have no mark
}

// mapMark is a node, placed within the box of its organisation. It has a label if there are few.
type mapMark struct {
	peerLine
	X, Y  int
	Label *mapText
}

// mapText is a text of which Y is the baseline.
type mapText struct {
	Y    int
	Text string
}

// mapLink is a line between this organisation and another one. Its weight grows with the number of runs.
type mapLink struct {
	Kind           string // idle, out, in or off
	X1, Y1, X2, Y2 int
	Middle         int
	Weight         float64
}

// mapSize is how much room a map has.
type mapSize struct {
	class               string
	width, own, other   int
	charTitle, charNode float64 // the width of a letter
}

var (
	wideMap   = mapSize{class: "is-wide", width: 960, own: 260, other: 400, charTitle: 8, charNode: 7}
	narrowMap = mapSize{class: "is-narrow", width: 358, own: 146, other: 180, charTitle: 8, charNode: 7}
)

const (
	mostDown = 240 // where this organisation begins at most, so that it is seen first
	boxHead  = 46  // the name of an organisation, and what flows
	boxGap   = 12
	boxPad   = 12
	markStep = 18
	// labelled is how many nodes of an organisation have a label, and markRows how many rows of marks there are otherwise.
	labelled = 4
	markRows = 6
)

// drawMaps draws the organisations, of which the first is this one. Those for which there is no room are returned.
func drawMaps(orgs []*organization) (maps []peerMap, others []*organization) {
	busy := slices.Clone(orgs[1:])
	slices.SortStableFunc(busy, func(a, b *organization) int {
		return cmp.Or(cmp.Compare(b.Out+b.In, a.Out+a.In), order(a.Usable == len(a.Nodes), b.Usable == len(b.Nodes)))
	})
	if len(busy) > onMap {
		busy, others = busy[:onMap], busy[onMap:]
	}
	for _, size := range []mapSize{wideMap, narrowMap} {
		maps = append(maps, size.draw(orgs[0], busy))
	}
	return maps, others
}

func (s mapSize) draw(own *organization, others []*organization) peerMap {
	m := peerMap{Class: s.class, Width: s.width}
	y := 1
	for _, o := range others {
		b := s.box(o, s.width-s.other-1, y, s.other)
		m.Boxes = append(m.Boxes, b)
		y += b.H + boxGap
	}
	home := s.box(own, 1, 1, s.own)
	m.Height = max(y-boxGap, home.H+1) + 1
	home.Y = min((m.Height-home.H)/2, mostDown)
	if len(m.Boxes) == 1 {
		m.Boxes[0].Y = (m.Height - m.Boxes[0].H) / 2
	}
	step := min(12, float64(home.H-boxPad)/float64(max(len(others), 1)))
	for i, b := range m.Boxes {
		at := home.Y + home.H/2 + int(step*(float64(i)-float64(len(m.Boxes)-1)/2))
		m.Links = append(m.Links, linksOf(&b, home.X+home.W, at)...)
	}
	m.Boxes = append([]mapBox{home}, m.Boxes...)
	return m
}

// linksOf returns the lines to an organisation: one for each direction in which runs go.
func linksOf(b *mapBox, x, y int) []mapLink {
	l := mapLink{Kind: "idle", X1: x, Y1: y, X2: b.X, Y2: b.Y + b.H/2, Middle: (x + b.X) / 2, Weight: 1.5}
	if b.Usable == 0 {
		l.Kind = "off"
	}
	var all []mapLink
	add := func(kind string, runs, shift int) {
		if runs > 0 {
			one := l
			one.Kind, one.Weight = kind, math.Round(10*min(2+math.Log2(float64(runs))/1.5, 8))/10
			one.Y1, one.Y2 = one.Y1+shift, one.Y2+shift
			all = append(all, one)
		}
	}
	shift := 0
	if b.Out > 0 && b.In > 0 {
		shift = 5
	}
	add("out", b.Out, -shift)
	add("in", b.In, shift)
	if len(all) == 0 {
		return []mapLink{l}
	}
	return all
}

// box places an organisation with its nodes, below each other if they are few, or else as a field of marks.
func (s mapSize) box(o *organization, x, y, w int) mapBox {
	b := mapBox{organization: o, X: x, Y: y, W: w, H: boxHead, Title: fit(o.Name, float64(w-2*boxPad)/s.charTitle)}
	columns := (w - 2*boxPad) / markStep
	for i, p := range o.Nodes {
		m := mapMark{peerLine: p, X: boxPad + 5, Y: boxHead + 8}
		switch {
		case len(o.Nodes) <= labelled:
			m.Y += i * markStep
			m.Label = &mapText{m.Y + 4, end(p.StackID, float64(w-2*boxPad-18)/s.charNode)}
		case i < columns*markRows:
			m.X += i % columns * markStep
			m.Y += i / columns * markStep
		default:
			b.Rest = &mapText{b.H + 4, "and " + count(len(o.Nodes)-i) + " more"}
			b.H += markStep
			return b
		}
		b.Marks = append(b.Marks, m)
		b.H = m.Y + boxPad + 4
	}
	return b
}

// fit cuts a text to so many letters.
func fit(text string, most float64) string {
	if runes := []rune(text); len(runes) > int(most) {
		return string(runes[:max(int(most)-1, 1)]) + "…"
	}
	return text
}

// end cuts a text to so many letters at its end, which is what differs between the nodes of an organisation.
func end(text string, most float64) string {
	if runes := []rune(text); len(runes) > int(most) {
		return "…" + string(runes[len(runes)-max(int(most)-1, 1):])
	}
	return text
}

// Flow says in words what flows between this organisation and o.
func (o *organization) Flow() string {
	var parts []string
	if o.Out > 0 {
		parts = append(parts, runs(o.Out)+" there")
	}
	if o.In > 0 {
		parts = append(parts, runs(o.In)+" from there")
	}
	switch {
	case o.Own:
		return "this cluster"
	case len(parts) > 0:
		return strings.Join(parts, ", ")
	case len(o.Nodes) == 0:
		return "doesn’t respond"
	}
	return "no recent runs"
}

func runs(n int) string {
	if n == 1 {
		return "1 run"
	}
	return count(n) + " runs"
}
