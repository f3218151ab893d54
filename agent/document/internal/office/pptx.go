package office

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"strconv"

	"golang.org/x/net/html"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/tree"
)

// slide is a slide or its notes, as a tree of HTML elements (ECMA-376, part 1, 19).
type slide struct {
	reader      *wordReader
	root, title *html.Node

	hidden, hasHiddenShapes, hasPictures bool
}

// ReadPPTX writes a section for each visible slide, in the order of the presentation.
func (a *Archive) ReadPPTX(main string) error {
	s := a.s
	related, err := a.relationships(main)
	if err != nil {
		return err
	}

	var names []string
	lists := 0 // sections have further lists of the same slides
	err = a.visit(main, xmlVisitor{start: func(_ string, e xml.StartElement) {
		if e.Name.Local == "sldIdLst" {
			lists++
		}
		if e.Name.Local == "sldId" && lists == 1 && s.Spend(1, 0) {
			names = append(names, related.of(e).target)
		}
	}})
	if err != nil {
		return err
	}

	s.Title = s.Name()
	for i := 0; i < len(names) && !s.Stopped(); i++ {
		if err := writeSlide(s, a, names[i], strconv.Itoa(i+1)); err != nil {
			return err
		}
	}
	return s.RequireText("the presentation has no visible text; pictures need OCR first")
}

// writeSlide uses the slide's number only in warnings, so that a new slide changes no other passage.
func writeSlide(s *passage.Splitter, a *Archive, name, number string) error {
	page, err := readSlide(a, name)
	if err != nil {
		return err
	}
	if page.hidden {
		s.Omit("hidden slides are left out: %s", number)
		return nil
	}

	related, err := a.relationships(name)
	if err != nil {
		return err
	}

	notes := &slide{root: new(html.Node)}
	if target := related.byKind["notesSlide"]; target != "" {
		notes, err = readSlide(a, target)
		if err != nil {
			return err
		}
	}

	title := page.cutTitle()
	hasBody := page.hasText()
	hasNotes := notes.hasText()
	if page.hasPictures && !hasBody {
		s.Omit("these slides have pictures instead of text, which need OCR first: %s", number)
	}
	if page.hasHiddenShapes {
		s.Omit("hidden shapes are left out of these slides: %s", number)
	}
	if related.byKind["comments"] != "" {
		s.Omit("comments are left out of these slides: %s", number)
	}

	if title != "" || hasBody || hasNotes {
		s.Heading(1, cmp.Or(title, "Untitled slide"))
		tree.Render(s, page.root)
	}
	if hasNotes {
		s.Write("Speaker notes:\n")
		tree.Render(s, notes.root)
	}
	return nil
}

func readSlide(a *Archive, name string) (*slide, error) {
	part, err := a.part(name)
	if err != nil {
		return nil, err
	}

	page := &slide{reader: newWordReader(a.s), root: new(html.Node)}
	page.reader.extend = page.element
	if err := page.reader.read(part, page.root); err != nil {
		return nil, fmt.Errorf("the file is damaged: %w", err)
	}
	return page, nil
}

// element handles shapes, and leaves their text to the reader of DOCX files. The node n is the
// innermost shape.
func (p *slide) element(e xml.StartElement, n *html.Node) *html.Node {
	switch e.Name.Local {
	case "sld":
		p.hidden = !xmlFlag(e, "show", true)
	case "sp", "grpSp", "graphicFrame", "cxnSp":
		return p.reader.add(n, html.ElementNode, "div")
	case "pic":
		p.reader.s.Warn("pictures are left out")
		return new(html.Node)
	case "blip":
		p.hasPictures = true
	case "cNvPr":
		if xmlFlag(e, "hidden", false) {
			tree.SetAttribute(n, tree.HiddenKey, "1")
			p.hasHiddenShapes = true
		}
	case "ph":
		switch xmlAttribute(e, "type") {
		case "title", "ctrTitle":
			if p.title == nil && n.Parent == p.root {
				p.title = n
			}
		case "sldNum", "dt", "hdr", "ftr", "sldImg":
			tree.SetAttribute(n, tree.HiddenKey, "1")
		}
	}
	return nil
}

// cutTitle removes the title from the tree, and returns its text.
func (p *slide) cutTitle() string {
	if p.title == nil || tree.IsInvisible(p.title) {
		return ""
	}

	p.root.RemoveChild(p.title)
	return inline.OneLine(tree.TextOf(p.title, ""))
}

func (p *slide) hasText() bool { return inline.OneLine(tree.TextOf(p.root, "")) != "" }
