package document

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"

	"github.com/nexixai/agentos/internal/truncate"
)

// The largest passage, title and repeated table header, in bytes.
const (
	maxPassage = 2 << 10
	maxTitle   = 200
	maxHeader  = maxPassage * 3 / 4
)

// splitter collects the text of a section, and cuts it into passages when the next one begins.
type splitter struct {
	maxElements, maxOutput int

	name, title string // of the file, and of the document if it declares one
	headings    []heading
	text        []byte
	hasBody     bool // text has something that the path of headings doesn't
	hasMarks    bool // strikeOut encloses struck text
	tables      []table
	passages    []Passage
	warnings    []string

	omissions []omission
	optional  bool // see Document.Optional

	elements, size int // see spend
	done           <-chan struct{}
	err            error
}

type heading struct {
	level int
	title string
}

// table is a range of splitter.text. A passage that begins within it repeats the header.
type table struct {
	start, end int
	header     string
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func (s *splitter) write(text string) {
	if s.spend(0, len(text)) {
		s.text, s.hasBody = append(s.text, text...), s.hasBody || strings.TrimSpace(text) != ""
	}
}

// heading begins a section. A heading that is directly followed by a subheading appears only in the
// path, so that a subsection's passage is the same whether or not it comes first.
func (s *splitter) heading(level int, title string) {
	if title = oneLine(title); title == "" {
		return
	}
	if n := len(s.headings); !s.hasBody && n > 0 && s.headings[n-1].level < level {
		s.text = nil
	}
	s.endSection()
	s.headings = slices.DeleteFunc(s.headings, func(h heading) bool { return h.level >= level })
	s.write(strings.Repeat("#", min(level, 6)) + " ")
	for _, above := range s.headings { // embedding models get only the text
		s.write(above.title + " > ")
	}
	s.headings = append(s.headings, heading{level, truncate.Text(title, maxTitle)})
	s.write(title + "\n\n")
	s.hasBody = len(title) > maxTitle
}

// table writes the lines of a table's header and body.
func (s *splitter) table(header, body string) {
	s.write(header)
	s.tables = append(s.tables, table{len(s.text), len(s.text) + len(body), truncate.Text(strings.TrimSpace(header), maxHeader) + "\n"})
	s.write(body)
}

func (s *splitter) endSection() {
	var path []string
	if s.title = truncate.Text(oneLine(s.title), maxTitle); s.title != "" || len(s.headings) == 0 {
		path = append(path, cmp.Or(s.title, s.name))
	}
	for _, h := range s.headings {
		path = append(path, h.title)
	}
	title, section := path[len(path)-1], strings.Join(slices.Compact(path), " > ")
	text := strings.TrimRight(string(s.text), " \t\n")
	var line cutLine
	for at := 0; at < len(text) && s.spend(1, len(section)); {
		for len(s.tables) > 0 && s.tables[0].end <= at {
			s.tables = s.tables[1:]
		}

		before := ""
		if len(s.tables) > 0 && s.tables[0].start <= at {
			before = s.tables[0].header + line.skippedCells(maxHeader-len(s.tables[0].header))
		}
		if line.isStruck {
			before += strikeOut
		}

		room := maxPassage - len(before)
		hasStrikes := s.hasMarks && strings.Contains(text[at:min(at+room, len(text))], strikeOut)
		if hasStrikes || line.isStruck {
			room -= len(strikeOut)
		}

		n := breakAt(text[at:], room)
		line.advance(text[at:at+n], hasStrikes)
		if part := strings.TrimSpace(text[at : at+n]); part != "" {
			if line.isStruck && at+n < len(text) {
				part += strikeOut
			}
			s.passages = append(s.passages, Passage{title, section, before + part})
		}
		at += n
	}
	s.text, s.tables, s.hasBody = s.text[:0], nil, false
}

// cutLine describes the part of a line that is in earlier passages, so that the rest of the line can
// keep its columns and its mark.
type cutLine struct {
	bars     int
	isStruck bool
}

// skippedCells returns an empty cell for each earlier column. If these need more than room bytes, it
// names the column instead, or a wide table would become many passages with almost no text.
func (l *cutLine) skippedCells(room int) string {
	if l.bars > 0 && 2*l.bars > room {
		return fmt.Sprintf("[from column %d] ", l.bars)
	}
	return strings.Repeat("| ", l.bars)
}

func (l *cutLine) advance(text string, hasStrikes bool) {
	if end := strings.LastIndexByte(text, '\n'); end >= 0 {
		*l = cutLine{}
		text = text[end:]
	}

	l.bars += strings.Count(text, "|") - strings.Count(text, `\|`)
	if hasStrikes && strings.Count(text, strikeOut)%2 == 1 {
		l.isStruck = !l.isStruck
	}
}

// breakAt returns how much of text goes into room bytes: up to the end of a paragraph, a line, a
// sentence or a word. It chooses among these by a hash of the preceding text (content-defined
// chunking), so that an insertion changes only the passages near it.
func breakAt(text string, room int) int {
	if len(text) <= room {
		return len(text)
	}
	for _, end := range []string{"\n\n", "\n", ". ", "。", " "} {
		best, lowest := 0, uint64(math.MaxUint64)
		for at := strings.LastIndex(text[:room], end); at > room/3; at = strings.LastIndex(text[:at], end) {
			if sum := xxhash.Sum64String(text[max(0, at-160):at]); sum < lowest {
				best, lowest = at+len(end), sum
			}
		}
		if best > 0 {
			return best
		}
		// A paragraph that fits stays whole, or a ruleset might not recognise a secret in it.
		if at := strings.LastIndex(text[:room], end) + len(end); end == "\n\n" && at > len(end) {
			if len(text)-at <= room || strings.Contains(text[at:at+room], end) {
				return at
			}
		}
	}
	for !utf8.RuneStart(text[room]) {
		room--
	}
	if beforeNumber := len(strings.TrimRight(text[:room], "0123456789.-")); beforeNumber > room/2 {
		return beforeNumber
	}
	return room
}
