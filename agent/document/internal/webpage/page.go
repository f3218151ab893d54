package webpage

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/net/html"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/symbol"
	"github.com/nexixai/agentos/agent/document/internal/tree"
)

// inertPrefix turns a formatting tag into a tag that the parser doesn't know.
const inertPrefix = "inert-"

var (
	formattingTags = strings.Fields("a b big code em font i nobr s small strike strong tt u")
	usedAttributes = strings.Fields("alt aria-checked aria-label checked class close colspan face hidden id linethickness open " +
		"reversed rowspan selected separators start style type value")
)

// boundedReader ends its input once a limit is exceeded.
type boundedReader struct {
	io.Reader
	s *passage.Splitter
}

// Read implements io.Reader.
func (r boundedReader) Read(p []byte) (int, error) {
	if r.s.Stopped() {
		return 0, io.EOF
	}
	return r.Reader.Read(p[:min(len(p), 4096)])
}

// Read writes the visible text of a page, or of a fragment of HTML.
func Read(s *passage.Splitter, source string) error {
	page := htmlPage{s: s, sheet: styleSheetOf(s, source)}
	root, err := html.Parse(boundedReader{strings.NewReader(page.simplify(source)), s})
	if err != nil { // misplaced end tags leave the kept formatting elements open
		s.Warn("the styles of formatting tags such as <font> are ignored, because the tags are nested wrongly")
		page = htmlPage{s: s, sheet: page.sheet, dropsStyled: true}
		root, err = html.Parse(boundedReader{strings.NewReader(page.simplify(source)), s})
	}
	if err != nil {
		return fmt.Errorf("HTML must be nested at most %d elements deep", passage.MaxDepth)
	}

	page.displayChildren(root, inherited{})
	tree.Render(s, root)
	return nil
}

// htmlPage prepares a page for the renderer.
type htmlPage struct {
	s     *passage.Splitter
	sheet *styleSheet

	formatting  map[string][]bool // by tag, whether each open formatting element was kept
	dropsStyled bool
	strikes     int // open s and strike elements

	path      [][]string // for styleSheet.styleOf
	lastDigit *html.Node // the element of the preceding text, if that ends with a digit
}

// styleSheetOf reads the style elements of a page.
func styleSheetOf(s *passage.Splitter, source string) *styleSheet {
	sheet := &styleSheet{s: s, rules: make(map[string][]*cssRule), names: make(map[string]bool)}
	for z := html.NewTokenizer(strings.NewReader(source)); !s.Stopped(); {
		kind := z.Next()
		if kind == html.ErrorToken {
			break
		} else if kind == html.SelfClosingTagToken {
			z.NextIsNotRawText()
		} else if kind != html.StartTagToken {
			continue
		}

		switch n := elementOf(z.Token()); {
		case n.Data == "script", slices.ContainsFunc(n.Attr, isScript):
			sheet.isDynamic = true
		case n.Data == "link" && strings.EqualFold(tree.Attribute(n, "rel"), "stylesheet"):
			sheet.isDynamic = true
			sheet.isLinked = true
		case n.Data == "style" && z.Next() == html.TextToken:
			sheet.parse(string(z.Text()), tree.Attribute(n, "media"))
		}
	}
	return sheet
}

// isScript reports whether an attribute is an event handler, or a link that runs a script.
func isScript(a html.Attribute) bool {
	return strings.HasPrefix(a.Key, "on") || strings.HasPrefix(a.Val, "javascript:")
}

func elementOf(t html.Token) *html.Node {
	return &html.Node{Type: html.ElementNode, Data: t.Data, Attr: t.Attr}
}

// simplify counts the elements of a page before its tree is built. It drops unused attributes, and
// replaces formatting tags: the parser copies each unclosed one into every later paragraph.
func (p *htmlPage) simplify(source string) string {
	p.formatting = make(map[string][]bool)

	var out strings.Builder
	tokens := 0
	inRawText := false
	var afterDigit, atLink, isLink bool
	for z := html.NewTokenizer(strings.NewReader(source)); z.Next() != html.ErrorToken && p.s.Spend(1, 0); {
		t := z.Token()
		if t.Type == html.StartTagToken && t.Data == "a" {
			isLink = tree.HasAttribute(elementOf(t), "href") // unlike a bookmark
		}
		t.Attr = slices.DeleteFunc(t.Attr, func(a html.Attribute) bool {
			return !slices.Contains(usedAttributes, a.Key) || a == html.Attribute{Key: tree.HiddenKey, Val: "until-found"}
		})
		t.Attr = t.Attr[:min(len(t.Attr), len(usedAttributes))]

		// The parser joins adjacent texts in quadratic time, so empty nodes separate them.
		tokens++
		if t.Type == html.TextToken && tokens > 64 && !inRawText {
			out.WriteString("<!---->")
			if strings.TrimSpace(t.Data) != "" {
				out.WriteString("<wbr/>")
				tokens = 0
			}
		}
		inRawText = t.Type == html.StartTagToken && slices.Contains([]string{"title", "textarea", "xmp", "plaintext"}, t.Data)

		// A linked number, such as a footnote's, stands out from the digits beside it.
		if t.Type == html.TextToken {
			if afterDigit && atLink && inline.IsAlphanumeric(inline.FirstRune(t.Data)) {
				out.WriteString("<wbr " + tree.ApartKey + "/>")
			}
			afterDigit = unicode.IsDigit(inline.LastRune(t.Data))
			atLink = false
		} else if t.Data == "a" || inRawText {
			atLink = isLink && !inRawText
		}

		switch {
		case t.Type == html.CommentToken:
		case t.Type == html.SelfClosingTagToken && tree.IsInvisibleTag(t.Data): // XHTML
			z.NextIsNotRawText()
		case t.Type == html.TextToken || !slices.Contains(formattingTags, t.Data):
			out.WriteString(t.String())
		case t.Type == html.StartTagToken:
			out.WriteString(p.openFormatting(t))
		case t.Type == html.EndTagToken:
			out.WriteString(p.closeFormatting(t.Data))
		}
	}
	return out.String()
}

// openFormatting returns what replaces the start tag of a formatting element. Only the outermost
// strike remains a formatting element, so that it extends over paragraphs as it does in a browser.
func (p *htmlPage) openFormatting(t html.Token) (markup string) {
	if t.Data == "a" || len(p.formatting[t.Data]) == inline.MaxMarks { // the end tag is missing
		markup = p.closeFormatting(t.Data)
	}
	if tree.TagMarks(t.Data) == inline.Struck {
		p.strikes++
		if p.strikes == 1 {
			markup += "<s>"
		}
	}

	n := elementOf(t)
	style := parseStyle(tree.Attribute(n, "style"))
	isStyled := style.hides() || style.separates() || style.marks("") != "" || len(p.sheet.namesOf(n)) > 0
	mayBeStyled := p.sheet.isLinked && tree.HasAttribute(n, "class")
	font := tree.Attribute(n, "face") + style.get("font")
	mayEndSymbols := font != "" && slices.Contains(p.formatting["font"], true)
	isIcon := t.Data == "i" && (tree.HasAttribute(n, "aria-label") || iconClass.MatchString(tree.Attribute(n, "class")))
	keep := isStyled || isIcon || mayBeStyled || tree.IsInvisible(n) || symbol.IsFont(font) || mayEndSymbols
	if p.dropsStyled {
		keep = tree.IsInvisible(n) || style.hides()
	}

	p.formatting[t.Data] = append(p.formatting[t.Data], keep)
	if keep {
		t.Data = inertPrefix + t.Data
		markup += t.String()
	}
	return markup
}

func (p *htmlPage) closeFormatting(tag string) (markup string) {
	open := p.formatting[tag]
	if len(open) == 0 {
		return ""
	}

	p.formatting[tag] = open[:len(open)-1]
	if open[len(open)-1] {
		markup = "</" + inertPrefix + tag + ">"
	}
	if tree.TagMarks(tag) == inline.Struck {
		p.strikes--
		if p.strikes == 0 {
			markup += "</s>"
		}
	}
	return markup
}
