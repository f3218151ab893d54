package passage

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/internal/truncate"
)

// MaxTitle is the size of the largest title, in bytes.
const MaxTitle = 200

// The largest passage and repeated table header, in bytes.
const (
	maxPassage = 2 << 10
	maxHeader  = maxPassage * 3 / 4
)

// Passage is a part of a document.
type Passage struct {
	Title   string // the nearest heading, or else the document's title or the file's name
	Section string // the document's title and all headings above the text, joined by " > "
	Text    string
}

// Splitter collects the text of a section, and cuts it into passages when the next one begins.
type Splitter struct {
	// Title is the document's title, if it declares one.
	Title string
	// HasMarks says that inline.StrikeOut encloses struck text.
	HasMarks bool

	maxElements, maxOutput int
	whole                  bool // see Options.Whole

	name      string // of the file
	headings  []heading
	text      []byte
	hasBody   bool // text has something that the path of headings doesn't
	tables    []table
	passages  []Passage
	warnings  []string
	omissions []omission

	elements, size int // see Spend
	done           <-chan struct{}
	err            error
}

type heading struct {
	level int
	title string
}

// table is a range of Splitter.text. A passage that begins within it repeats the header.
type table struct {
	start, end int
	header     string
}

// Options are the settings of a Splitter.
type Options struct {
	// Name is the file's name, without its directory.
	Name string
	// Upload allows a quarter of the elements and text.
	Upload bool
	// Whole leaves each section uncut, so that no value is split and no header repeated.
	Whole bool
	// Done ends the conversion when it is closed.
	Done <-chan struct{}
}

// New returns the splitter for one file.
func New(o Options) *Splitter {
	divisor := 1
	if o.Upload {
		divisor = 4
	}

	return &Splitter{
		name: o.Name, whole: o.Whole, done: o.Done, maxElements: maxElements / divisor, maxOutput: maxOutput / divisor,
	}
}

// Trial returns an empty splitter with the limits and the deadline of s.
func (s *Splitter) Trial() *Splitter {
	return &Splitter{done: s.done, maxElements: s.maxElements, maxOutput: s.maxOutput}
}

// Name returns the file's name.
func (s *Splitter) Name() string { return s.name }

// Write appends text to the current section.
func (s *Splitter) Write(text string) {
	if s.Spend(0, len(text)) {
		s.text, s.hasBody = append(s.text, text...), s.hasBody || strings.TrimSpace(text) != ""
	}
}

// Heading begins a section. A heading that is directly followed by a subheading appears only in the
// path, so that a subsection's passage is the same whether or not it comes first.
func (s *Splitter) Heading(level int, title string) {
	if title = inline.OneLine(title); title == "" {
		return
	}
	if n := len(s.headings); !s.hasBody && n > 0 && s.headings[n-1].level < level {
		s.text = nil
	}
	s.endSection()
	s.headings = slices.DeleteFunc(s.headings, func(h heading) bool { return h.level >= level })
	s.Write(strings.Repeat("#", min(level, 6)) + " ")
	for _, above := range s.headings { // embedding models get only the text
		s.Write(above.title + " > ")
	}
	s.headings = append(s.headings, heading{level, truncate.Text(title, MaxTitle)})
	s.Write(title + "\n\n")
	s.hasBody = len(title) > MaxTitle
}

// Table writes the lines of a table's header and body.
func (s *Splitter) Table(header, body string) {
	s.Write(header)
	s.tables = append(s.tables, table{len(s.text), len(s.text) + len(body), truncate.Text(strings.TrimSpace(header), maxHeader) + "\n"})
	s.Write(body)
}

// Restart ends the current section and forgets its headings, for a further document in the same file.
func (s *Splitter) Restart() {
	s.endSection()
	s.headings = nil
}

// Finish ends the current section, and returns all passages.
func (s *Splitter) Finish() []Passage {
	s.endSection()
	return s.passages
}

// RequireText makes an empty conversion an error, so that it can't replace a stored document.
func (s *Splitter) RequireText(cause string) error {
	if len(s.Finish()) == 0 {
		return errors.New(cause)
	}
	return nil
}

func (s *Splitter) endSection() {
	var path []string
	if s.Title = truncate.Text(inline.OneLine(s.Title), MaxTitle); s.Title != "" || len(s.headings) == 0 {
		path = append(path, cmp.Or(s.Title, s.name))
	}
	for _, h := range s.headings {
		path = append(path, h.title)
	}
	title, section := path[len(path)-1], strings.Join(slices.Compact(path), " > ")
	text := strings.TrimRight(string(s.text), " \t\n")
	var line cutLine
	for at := 0; at < len(text) && s.Spend(1, len(section)); {
		for len(s.tables) > 0 && s.tables[0].end <= at {
			s.tables = s.tables[1:]
		}

		before := ""
		if len(s.tables) > 0 && s.tables[0].start <= at {
			before = s.tables[0].header + line.skippedCells(maxHeader-len(s.tables[0].header))
		}
		if line.isStruck {
			before += inline.StrikeOut
		}

		room := maxPassage - len(before)
		hasStrikes := s.HasMarks && strings.Contains(text[at:min(at+room, len(text))], inline.StrikeOut)
		if hasStrikes || line.isStruck {
			room -= len(inline.StrikeOut)
		}

		if s.whole {
			before = ""
			room = len(text)
		}

		n := breakAt(text[at:], room)
		line.advance(text[at:at+n], hasStrikes)
		if part := strings.TrimSpace(text[at : at+n]); part != "" {
			if line.isStruck && at+n < len(text) {
				part += inline.StrikeOut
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
	if hasStrikes && strings.Count(text, inline.StrikeOut)%2 == 1 {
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
