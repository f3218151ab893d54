package document

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/html"
)

var (
	formattingTags = strings.Fields("a b big code em font i nobr s small strike strong tt u")
	invisibleTags  = strings.Fields("script style template noscript noembed noframes iframe svg nav select datalist rp title")
	blockTags      = strings.Fields("address article aside blockquote caption center dd details div dl dt fieldset figcaption " +
		"figure footer form h1 h2 h3 h4 h5 h6 header hr legend li main ol p pre section summary table td th tr ul")
	hiddenStyle = regexp.MustCompile(`(?i)display\s*:\s*none|visibility\s*:\s*hidden`)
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
	root, err := html.Parse(boundedReader{strings.NewReader(s.simplify(source)), s})
	if err != nil {
		return fmt.Errorf("HTML must be nested at most %d elements deep", maxDepth)
	}
	s.render(root)
	return nil
}

// simplify counts the elements of a page before its tree is built. It drops unused attributes, and
// formatting tags: the parser copies each unclosed one into every later paragraph.
func (s *splitter) simplify(source string) string {
	var out strings.Builder
	hiddenTag, tokens, inRawText := "", 0, false
	for z := html.NewTokenizer(strings.NewReader(source)); z.Next() != html.ErrorToken && s.spend(1, 0); {
		t := z.Token()
		hidden := slices.ContainsFunc(t.Attr, func(a html.Attribute) bool {
			return a.Key == "hidden" && a.Val != "until-found" || a.Key == "style" && hiddenStyle.MatchString(a.Val)
		})
		t.Attr = slices.DeleteFunc(t.Attr, func(a html.Attribute) bool {
			return !slices.Contains([]string{"colspan", "rowspan", "start", "alt"}, a.Key)
		})
		if hidden {
			t.Attr = []html.Attribute{{Key: "hidden", Val: "1"}}
		}
		// The parser joins adjacent texts in quadratic time, so empty nodes separate them.
		if tokens++; t.Type == html.TextToken && tokens > 64 && !inRawText {
			if out.WriteString("<!---->"); strings.TrimSpace(t.Data) != "" {
				out.WriteString("<wbr>")
				tokens = 0
			}
		}
		inRawText = t.Type == html.StartTagToken && slices.Contains([]string{"title", "textarea", "xmp", "plaintext"}, t.Data)
		switch {
		case t.Type == html.CommentToken:
		case t.Type == html.SelfClosingTagToken && slices.Contains(invisibleTags, t.Data): // XHTML
			z.NextIsNotRawText()
		case t.Type == html.TextToken || !slices.Contains(formattingTags, t.Data):
			out.WriteString(t.String())
		case hidden && hiddenTag == "" && t.Type == html.StartTagToken:
			hiddenTag = t.Data
			out.WriteString("<span hidden=1>")
		case t.Type == html.EndTagToken && t.Data == hiddenTag:
			hiddenTag = ""
			out.WriteString("</span>")
		}
	}
	return out.String()
}

func attribute(n *html.Node, key string) string {
	if i := slices.IndexFunc(n.Attr, func(a html.Attribute) bool { return a.Key == key }); i >= 0 {
		return n.Attr[i].Val
	}
	return ""
}

// number returns a numeric attribute, whose default is 1.
func number(n *html.Node, key string) int {
	value, _ := strconv.Atoi(attribute(n, key))
	return min(max(value, 1), 1<<16)
}

func is(n *html.Node, tags ...string) bool {
	return n.Type == html.ElementNode && slices.Contains(tags, n.Data)
}

func isHeading(n *html.Node) bool { return is(n, "h1", "h2", "h3", "h4", "h5", "h6") }

func isInvisible(n *html.Node) bool { return is(n, invisibleTags...) || attribute(n, "hidden") != "" }

// appendText appends the visible text in and below n.
func appendText(text []byte, n *html.Node) []byte {
	switch {
	case n.Type == html.TextNode:
		return append(text, strings.ReplaceAll(n.Data, "\u00ad", "")...) // soft hyphens
	case isInvisible(n):
		return text
	case is(n, "img"):
		return append(text, " "+attribute(n, "alt")+" "...)
	case is(n, "br"):
		return append(text, '\n')
	}
	for child := range n.ChildNodes() {
		if is(child, blockTags...) {
			text = append(appendText(append(text, '\n'), child), '\n')
		} else {
			text = appendText(text, child)
		}
	}
	return text
}

// render writes the tree of a page or a DOCX file.
func (s *splitter) render(root *html.Node) {
	var line []byte
	marker := "" // of the list item that the line begins
	flush := func(end string) {
		if text := oneLine(string(line)); text != "" {
			s.write(marker + text + end)
			marker = ""
		}
		line = line[:0]
	}
	var walk func(*html.Node)
	walk = func(parent *html.Node) {
		item := number(parent, "start")
		for n := range parent.ChildNodes() {
			if is(n, blockTags...) {
				flush("\n\n")
			}
			switch {
			case is(n, "title") && n.FirstChild != nil && s.title == "":
				s.title = n.FirstChild.Data
			case isInvisible(n), !s.spend(0, 0):
			case n.Type == html.TextNode, is(n, "img"):
				line = appendText(line, n)
			case is(n, "br"):
				flush("\n")
			case isHeading(n):
				s.heading(int(n.Data[1]-'0'), strings.TrimRight(string(appendText(nil, n)), "¶ \n"))
			case is(n, "pre"):
				s.write("```\n" + strings.Trim(string(appendText(nil, n)), "\n") + "\n```\n\n")
			case is(n, "table") && !isLayout(n):
				s.htmlTable(n)
			case is(n, "li"):
				if marker = "- "; is(parent, "ol") {
					marker, item = strconv.Itoa(item)+". ", item+1
				}
				walk(n)
				flush("\n\n")
				marker = ""
			default:
				if walk(n); is(n, blockTags...) {
					flush("\n\n")
				}
			}
		}
	}
	walk(root)
	flush("\n\n")
}

// isLayout reports whether a table arranges a page: a heading or a table precedes any header cell.
func isLayout(table *html.Node) bool {
	for n := range table.Descendants() {
		if isHeading(n) || is(n, "table", "th", "thead") {
			return !is(n, "th", "thead")
		}
	}
	return false
}

// htmlTable writes a table. A cell that spans rows is repeated in each of them.
func (s *splitter) htmlTable(table *html.Node) {
	var rows [][]string
	headerRows := 0
	for group := range table.ChildNodes() {
		if is(group, "caption") {
			s.write(oneLine(string(appendText(nil, group))) + "\n")
		}
		spanEnd := make(map[int]int) // by column, the first row that the cell above doesn't cover
		for tr := range group.ChildNodes() {
			if !is(tr, "tr") || isInvisible(tr) || isInvisible(group) {
				continue
			}
			var row []string
			repeatSpans := func() {
				for n := len(rows); spanEnd[len(row)] > n && len(row) < len(rows[n-1]) && s.spend(1, len(rows[n-1][len(row)])); {
					row = append(row, rows[n-1][len(row)])
				}
			}
			for cell := range tr.ChildNodes() {
				if repeatSpans(); !is(cell, "td", "th") || isInvisible(cell) {
					continue
				}
				text := string(appendText(nil, cell))
				if n := len(rows); attribute(cell, "vMerge") != "" && n > 0 && len(row) < len(rows[n-1]) {
					text = rows[n-1][len(row)]
				}
				for i := 0; i < number(cell, "colspan") && s.spend(1, len(text)); i++ {
					spanEnd[len(row)] = len(rows) + number(cell, "rowspan")
					row, text = append(row, text), ""
				}
			}
			repeatSpans()
			if rows = append(rows, row); is(group, "thead") {
				headerRows++
			}
		}
	}
	s.rows(rows, headerRows)
}
