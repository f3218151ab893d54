package document

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/net/html"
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
	s *splitter
}

// Read implements io.Reader.
func (r boundedReader) Read(p []byte) (int, error) {
	if !r.s.spend(0, 0) {
		return 0, io.EOF
	}
	return r.Reader.Read(p[:min(len(p), 4096)])
}

func (s *splitter) html(source string) error {
	page := htmlPage{s: s, sheet: s.styleSheetOf(source)}
	root, err := html.Parse(boundedReader{strings.NewReader(page.simplify(source)), s})
	if err != nil { // misplaced end tags leave the kept formatting elements open
		s.warn("the styles of formatting tags such as <font> are ignored, because the tags are nested wrongly")
		page = htmlPage{s: s, sheet: page.sheet, dropsStyled: true}
		root, err = html.Parse(boundedReader{strings.NewReader(page.simplify(source)), s})
	}
	if err != nil {
		return fmt.Errorf("HTML must be nested at most %d elements deep", maxDepth)
	}

	page.displayChildren(root, inherited{})
	s.render(root)
	return nil
}

// htmlPage prepares a page for the renderer.
type htmlPage struct {
	s     *splitter
	sheet *styleSheet

	formatting  map[string][]bool // by tag, whether each open formatting element was kept
	dropsStyled bool
	strikes     int // open s and strike elements

	path      [][]string // for styleSheet.styleOf
	lastDigit *html.Node // the element of the preceding text, if that ends with a digit
}

// styleSheetOf reads the style elements of a page.
func (s *splitter) styleSheetOf(source string) *styleSheet {
	sheet := &styleSheet{s: s, rules: make(map[string][]*cssRule), names: make(map[string]bool)}
	for z := html.NewTokenizer(strings.NewReader(source)); s.spend(0, 0); {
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
		case n.Data == "link" && strings.EqualFold(attribute(n, "rel"), "stylesheet"):
			sheet.isDynamic = true
			sheet.isLinked = true
		case n.Data == "style" && z.Next() == html.TextToken:
			sheet.parse(string(z.Text()), attribute(n, "media"))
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
	for z := html.NewTokenizer(strings.NewReader(source)); z.Next() != html.ErrorToken && p.s.spend(1, 0); {
		t := z.Token()
		if t.Type == html.StartTagToken && t.Data == "a" {
			isLink = hasAttribute(elementOf(t), "href") // unlike a bookmark
		}
		t.Attr = slices.DeleteFunc(t.Attr, func(a html.Attribute) bool {
			return !slices.Contains(usedAttributes, a.Key) || a == html.Attribute{Key: hiddenKey, Val: "until-found"}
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
			if afterDigit && atLink && isAlphanumeric(firstRune(t.Data)) {
				out.WriteString("<wbr " + apartKey + "/>")
			}
			afterDigit = unicode.IsDigit(lastRune(t.Data))
			atLink = false
		} else if t.Data == "a" || inRawText {
			atLink = isLink && !inRawText
		}

		switch {
		case t.Type == html.CommentToken:
		case t.Type == html.SelfClosingTagToken && slices.Contains(invisibleTags, t.Data): // XHTML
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
	if t.Data == "a" || len(p.formatting[t.Data]) == maxMarks { // the end tag is missing
		markup = p.closeFormatting(t.Data)
	}
	if tagMarks[t.Data] == struck {
		p.strikes++
		if p.strikes == 1 {
			markup += "<s>"
		}
	}

	n := elementOf(t)
	style := parseStyle(attribute(n, "style"))
	isStyled := style.hides() || style.separates() || style.marks("") != "" || len(p.sheet.namesOf(n)) > 0
	mayBeStyled := p.sheet.isLinked && hasAttribute(n, "class")
	font := attribute(n, "face") + style.get("font")
	mayEndSymbols := font != "" && slices.Contains(p.formatting["font"], true)
	isIcon := t.Data == "i" && (hasAttribute(n, "aria-label") || iconClass.MatchString(attribute(n, "class")))
	keep := isStyled || isIcon || mayBeStyled || isInvisible(n) || isSymbolFont(font) || mayEndSymbols
	if p.dropsStyled {
		keep = isInvisible(n) || style.hides()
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
	if tagMarks[tag] == struck {
		p.strikes--
		if p.strikes == 0 {
			markup += "</s>"
		}
	}
	return markup
}
