package console

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/nexixai/agentos/web/console/internal/ui"
)

// onMap is how many other organisations the map shows: those at which runs fail, those with the most runs, and
// then those with nodes that can't be used. The others stand below it.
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
	Subtitle   string
	Marks      []mapMark
	Rest       *mapText // how many nodes have no mark
}

// mapMark is a node, placed within the box of its organisation. It has a label if there are few.
type mapMark struct {
	peerLine
	X, Y  int
	Label *mapText
	// Note is the node's region or its problem, and ends at NoteX.
	Note  string
	NoteX int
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
	// The line curves around Middle until Bend, and is straight from there.
	Middle, Bend int
	Label        string
	Weight       float64
	// Failing says that the runs on the line fail.
	Failing bool
}

// mapSize is how much room a map has.
type mapSize struct {
	class               string
	width, own, other   int
	charTitle, charNode float64 // the width of a letter
	// caption is the length of a link's straight part, which has its label. It is 0 if there is no room.
	caption int
}

var (
	wideMap   = mapSize{class: "is-wide", width: 960, own: 290, other: 290, charTitle: 8, charNode: 7, caption: 150}
	narrowMap = mapSize{class: "is-narrow", width: 358, own: 146, other: 180, charTitle: 8, charNode: 7}
)

const (
	mostDown    = 240 // where this organisation begins at most, so that it is seen first
	boxHead     = 46  // the name of an organisation, and what flows
	boxGap      = 12
	boxPad      = 12
	markStep    = 18
	arrowLength = 10
	noteLetters = 12
	// labelled is how many nodes of an organisation have a label, and markRows how many rows of marks there are otherwise.
	labelled = 4
	markRows = 6
)

// drawMaps draws the organisations, of which the first is this one. Those for which there is no room are returned.
func drawMaps(orgs []*organization) (maps []peerMap, others []*organization) {
	busy := slices.Clone(orgs[1:])
	slices.SortStableFunc(busy, func(a, b *organization) int {
		return cmp.Or(
			order(a.Fault == "", b.Fault == ""),
			cmp.Compare(b.Out+b.In, a.Out+a.In),
			order(a.Usable == len(a.Nodes), b.Usable == len(b.Nodes)),
		)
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
	step := min(36, float64(home.H-boxPad)/float64(max(len(others), 1)))
	for i, b := range m.Boxes {
		at := home.Y + home.H/2 + int(step*(float64(i)-float64(len(m.Boxes)-1)/2))
		m.Links = append(m.Links, s.linksOf(&b, home.X+home.W, at)...)
	}
	m.Boxes = append([]mapBox{home}, m.Boxes...)
	return m
}

// linksOf returns the lines to an organisation: one for each direction in which runs go.
func (s mapSize) linksOf(b *mapBox, x, y int) (links []mapLink) {
	plain := mapLink{Kind: "idle", X1: x, Y1: y, X2: b.X, Y2: b.Y + b.H/2, Weight: 1.5}
	plain.Bend = b.X - max(s.caption, arrowLength)
	plain.Middle = (x + plain.Bend) / 2
	if b.Usable == 0 {
		plain.Kind = "off"
	}

	flow := func(kind, verb string, runs, side int) mapLink {
		l := plain
		l.Kind = kind
		l.Weight = math.Round(10*min(1.5+math.Log2(float64(runs))/2, 6)) / 10
		if b.Out > 0 && b.In > 0 {
			l.Y1 += 7 * side
			l.Y2 += 14 * side
		}
		if s.caption > 0 {
			l.Label = ui.Plural(runs, "run") + " " + verb
		}
		return l
	}

	if b.Out > 0 {
		out := flow("out", "sent", b.Out, -1)
		out.X2 -= arrowLength
		out.Failing = b.Fault != ""
		links = append(links, out)
	}
	if b.In > 0 {
		in := flow("in", "received", b.In, 1)
		in.X1 += arrowLength
		links = append(links, in)
	}

	if len(links) == 0 {
		return []mapLink{plain}
	}
	return links
}

// box places an organisation with its nodes, below each other if they are few, or else as a field of marks.
func (s mapSize) box(o *organization, x, y, w int) mapBox {
	b := mapBox{organization: o, X: x, Y: y, W: w, H: boxHead, Title: fit(o.Name, float64(w-2*boxPad)/s.charTitle)}
	b.Subtitle = o.flow()
	if s.caption > 0 && len(o.Nodes) > 0 {
		b.Subtitle = fit(o.summary(), float64(w-2*boxPad)/s.charNode)
	}
	if o.Fault != "" {
		b.Subtitle = fit(o.faultText(), float64(w-2*boxPad)/s.charNode)
	}

	columns := (w - 2*boxPad) / markStep
	for i, p := range o.Nodes {
		m := mapMark{peerLine: p, X: boxPad + 5, Y: boxHead + 8}
		switch {
		case len(o.Nodes) <= labelled:
			m.Y += i * markStep
			s.label(&m, w)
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

// defaultRegion is the region of a node that has set none. Beside a peer, it would read as "this cluster".
const defaultRegion = "local"

// label names a node in a box of the given width. The wide map adds the node's region or its problem.
func (s mapSize) label(m *mapMark, width int) {
	letters := float64(width-2*boxPad-markStep) / s.charNode
	if s.caption > 0 {
		if m.Region != defaultRegion {
			m.Note = fit(m.Region, noteLetters)
		}
		if m.Bad() {
			m.Note = m.Status
		}

		m.NoteX = width - boxPad
		letters -= noteLetters
	}

	m.Label = &mapText{m.Y + 4, end(m.StackID, letters)}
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

// flow says in words what flows between this organisation and o.
func (o *organization) flow() string {
	var parts []string
	if o.Out > 0 {
		parts = append(parts, count(o.Out)+" sent")
	}
	if o.In > 0 {
		parts = append(parts, count(o.In)+" received")
	}
	switch {
	case o.Own:
		return "this cluster"
	case len(parts) > 0:
		return strings.Join(parts, ", ")
	}
	return "no recent runs"
}

// faultText describes the organisation's Fault.
func (o *organization) faultText() string {
	if o.Usable > 0 && len(o.BlockedRoutes) == 1 {
		return "✕ " + o.BlockedRoutes[0] + " is blocked"
	}

	switch o.Fault {
	case "unreachable":
		return "✕ doesn’t respond"
	case "rejected":
		return "✕ refuses this cluster"
	case "unavailable":
		return "✕ offer unavailable"
	case "avoided":
		return "✕ avoided by routes"
	case "failing":
		return "✕ runs are failing"
	case "price changed", "terms not accepted":
		return "✕ price not accepted"
	}
	return "✕ " + o.Fault
}

// summary counts an organisation's nodes, and names the contract that was negotiated with them.
func (o *organization) summary() string {
	nodes := ui.Plural(len(o.Nodes), "node")
	if o.Own {
		return "this cluster · " + nodes
	}

	for _, n := range o.Nodes {
		if !n.Bad() {
			return "peer · " + nodes + " · contract " + n.Agreement.Contract
		}
	}
	return "peer · " + nodes
}
