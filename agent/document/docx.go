package document

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/html"
)

// wordReader translates WordprocessingML (ECMA-376, part 1) into a tree of HTML elements.
type wordReader struct {
	s      *splitter
	styles map[string]*html.Node // by ID; Data is the tag that the style gives a paragraph
	notes  map[string]*html.Node // by the name and ID of their reference
}

func (s *splitter) docx(content []byte) error {
	if bytes.HasPrefix(content, []byte("\xd0\xcf\x11\xe0")) { // an OLE compound file
		return errors.New("the file is encrypted, or in Word's old format; save it as DOCX without a password")
	}
	archive, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return fmt.Errorf("the DOCX file is damaged: %w", err)
	}
	w, root := wordReader{s, make(map[string]*html.Node), make(map[string]*html.Node)}, new(html.Node)
	// Word for the web calls the main part document2.xml.
	for _, name := range []string{"docProps/core", "word/styles", "word/footnotes", "word/endnotes", "word/document", "word/document2"} {
		i := slices.IndexFunc(archive.File, func(f *zip.File) bool { return f.Name == name+".xml" })
		if i < 0 {
			continue
		}
		if archive.File[i].UncompressedSize64 > maxMarkup { // package zip reads no more than is declared
			return fmt.Errorf("%s.xml must be at most %d MiB when decompressed", name, maxMarkup>>20)
		}
		if err := w.read(archive.File[i], root); err != nil {
			return fmt.Errorf("the DOCX file is damaged: %s.xml: %w", name, err)
		}
	}
	s.render(root)
	return s.requireText("the DOCX file has no text; scanned pages need OCR first")
}

func (w wordReader) read(part *zip.File, root *html.Node) error {
	content, err := part.Open()
	if err != nil {
		return err
	}
	defer content.Close()
	limited := &io.LimitedReader{R: content}
	decoder, open, inText := xml.NewDecoder(limited), []*html.Node{root}, false
	for w.s.spend(0, 0) {
		limited.N = 4 << 20 // for each token: attributes take many times their size in memory
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) && limited.N > 0 {
			break
		} else if err != nil {
			return err
		}
		switch t := token.(type) {
		case xml.StartElement:
			if len(open) > maxDepth || len(t.Attr) > maxDepth {
				return fmt.Errorf("elements must be nested at most %d deep, with at most as many attributes", maxDepth)
			}
			open, inText = append(open, w.element(t, open[len(open)-1])), t.Name.Local == "t" || t.Name.Local == "title"
		case xml.EndElement:
			open, inText = open[:len(open)-1], false
		case xml.CharData:
			if inText {
				w.add(open[len(open)-1], html.TextNode, string(t))
			}
		}
	}
	return nil
}

func (w wordReader) add(parent *html.Node, kind html.NodeType, data string) *html.Node {
	w.s.spend(1, len(data))
	parent.AppendChild(&html.Node{Type: kind, Data: data})
	return parent.LastChild
}

// element returns the node that gets the content of an element within n.
func (w wordReader) element(e xml.StartElement, n *html.Node) *html.Node {
	switch name := e.Name.Local; name {
	case "p", "r", "tr", "title":
		return w.add(n, html.ElementNode, name)
	case "tbl":
		return w.add(w.add(n, html.ElementNode, "table"), html.ElementNode, "tbody")
	case "tc":
		if n.PrevSibling == nil && n.FirstChild != nil { // several columns: not a frame around text
			return w.add(n, html.ElementNode, "th")
		}
		return w.add(n, html.ElementNode, "td")
	case "br", "cr":
		w.add(n, html.ElementNode, "br")
	case "tab", "ptab":
		w.add(n, html.TextNode, " ")
	case "noBreakHyphen":
		w.add(n, html.TextNode, "-")
	case "del", "moveFrom", "pPrChange", "rPrChange", "tcPrChange", "Fallback", "rt", "docDefaults":
		return new(html.Node) // outside the tree
	case "style":
		n = w.add(&html.Node{Data: "style"}, html.ElementNode, "p")
		w.styles[xmlAttribute(e, "styleId")] = n
	case "footnote", "endnote":
		n = w.add(new(html.Node), html.ElementNode, "p")
		w.notes[name+"Reference"+xmlAttribute(e, "id")] = n
	case "footnoteReference", "endnoteReference":
		if id := name + xmlAttribute(e, "id"); w.notes[id] != nil {
			w.add(n, html.TextNode, " ["+oneLine(string(appendText(nil, w.notes[id])))+"]")
			delete(w.notes, id)
		}
	default:
		w.property(n, name, xmlAttribute(e, "val"))
	}
	return n
}

// property applies a property to a style, a paragraph, a run or a cell. The names of built-in styles
// are English in every language, unlike their IDs.
func (w wordReader) property(n *html.Node, name, value string) {
	lower, hidden := strings.ToLower(value), html.Attribute{Key: "hidden", Val: "1"}
	isStyle := n.Parent != nil && n.Parent.Data == "style"
	level, err := strconv.Atoi(strings.TrimPrefix(lower, "heading "))
	switch {
	case len(n.Attr) > 2: // repeated properties
	case name == "gridSpan":
		n.Attr = append(n.Attr, html.Attribute{Key: "colspan", Val: strconv.Itoa(level)})
	case name == "vMerge" && cmp.Or(value, "continue") == "continue":
		n.Attr = append(n.Attr, html.Attribute{Key: name, Val: "1"})
	case name == "vanish" && (is(n, "r") || isStyle) && value != "0" && value != "false" && value != "off",
		(name == "rStyle" && is(n, "r") || name == "pStyle") && w.styles[value] != nil && slices.Contains(w.styles[value].Attr, hidden):
		n.Attr = append(n.Attr, hidden)
	case !is(n, "p", "li") && !isHeading(n):
	case name == "name" && lower == "title":
		n.Data = "h1"
	case name == "name" && strings.HasPrefix(lower, "toc "):
		n.Data = "nav"
	case name == "name" && strings.HasPrefix(lower, "heading ") && level > 0:
		n.Data = fmt.Sprint("h", min(level, 5)+1)
	case name == "outlineLvl" && level == 9 && isHeading(n) && n.Data != "h1": // body text
		n.Data = "p"
	case name == "outlineLvl" && err == nil && level >= 0 && level < 9 && n.Data != "h1":
		n.Data = fmt.Sprint("h", min(level+2, 6))
	case n.Data != "p":
	case w.styles[value] != nil && (name == "pStyle" || name == "basedOn" && w.styles[value].Data != "h1"):
		n.Data = w.styles[value].Data
	case name == "numId" && level > 0:
		n.Data = "li"
	}
}

func xmlAttribute(e xml.StartElement, name string) string {
	if i := slices.IndexFunc(e.Attr, func(a xml.Attr) bool { return a.Name.Local == name }); i >= 0 {
		return e.Attr[i].Value
	}
	return ""
}
