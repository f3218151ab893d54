package documents

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/truncate"
)

// Sizes in bytes: the most that a passage has, and the most of a heading that is kept as its title.
const (
	maxPassage = 2 << 10
	maxTitle   = 200
)

// passage is a part of a document, with the heading that it is under.
type passage struct{ title, text string }

// heading matches a Markdown heading.
var heading = regexp.MustCompile(`^ {0,3}#{1,6}[ \t]+(.*?)(?:[ \t]+#+)?[ \t]*\n?$`)

// frontMatter matches the YAML with which a Markdown file may begin, and frontTitle the title in it.
var (
	frontMatter = regexp.MustCompile(`^---\n(?:.+\n)+?---\n`)
	frontTitle  = regexp.MustCompile(`(?m)^title: *["']?(.+?)["']? *$`)
)

// splitter collects lines into paragraphs, and paragraphs into passages.
type splitter struct {
	passages        []passage
	title           string
	text, paragraph strings.Builder
	hasBody         bool // text has more than headings
}

// split splits a text with LF line ends at headings and paragraphs. title is that of passages
// before the first heading.
func split(text, title string, markdown bool) []passage {
	s, fence := &splitter{title: title}, ""
	if front := frontMatter.FindString(text); markdown && front != "" {
		if named := frontTitle.FindStringSubmatch(front); named != nil {
			s.title = truncate.Text(named[1], maxTitle)
		}
		s.paragraph.WriteString(front)
		text = text[len(front):]
	}
	for line := range strings.Lines(text) {
		trimmed := strings.TrimSpace(line)
		switch {
		case fence != "": // in a code block, # begins a comment
			if strings.HasPrefix(trimmed, fence) {
				fence = ""
			}
		case markdown && (strings.HasPrefix(trimmed, "```") || strings.HasPrefix(trimmed, "~~~")):
			fence = trimmed[:3]
		case trimmed == "":
			s.endParagraph()
			continue
		case markdown && strings.HasPrefix(trimmed, "#") && heading.MatchString(line):
			s.endParagraph()
			s.beginSection(heading.FindStringSubmatch(line)[1], trimmed)
			continue
		case markdown && isUnderline(trimmed) && s.paragraph.Len() <= maxTitle && strings.Count(s.paragraph.String(), "\n") == 1:
			above := s.paragraph.String()
			s.paragraph.Reset()
			s.beginSection(strings.TrimSpace(above), above+trimmed)
			continue
		}
		s.paragraph.WriteString(line)
	}
	s.endParagraph()
	s.endPassage()
	return s.passages
}

// isUnderline reports whether a line makes the one above it a heading.
func isUnderline(line string) bool {
	return len(line) > 1 && (strings.Trim(line, "=") == "" || strings.Trim(line, "-") == "")
}

// beginSection begins a passage with a heading. Headings without text between them share one.
func (s *splitter) beginSection(title, heading string) {
	if s.hasBody {
		s.endPassage()
	}
	s.title = truncate.Text(title, maxTitle)
	s.add(heading)
}

func (s *splitter) endParagraph() {
	if paragraph := strings.TrimRight(s.paragraph.String(), " \t\n"); paragraph != "" {
		if s.hasBody && s.text.Len()+2+len(paragraph) > maxPassage {
			s.endPassage()
		}
		s.add(paragraph)
		s.hasBody = true
	}
	s.paragraph.Reset()
}

// add appends a block to the passage. What doesn't fit continues in further ones.
func (s *splitter) add(block string) {
	for block != "" {
		if s.text.Len()+2+len(block) > maxPassage && s.text.Len() > maxPassage/2 {
			s.endPassage()
		}
		if s.text.Len() > 0 {
			s.text.WriteString("\n\n")
		}
		at := breakAt(block, maxPassage-s.text.Len())
		s.text.WriteString(block[:at])
		if block = block[at:]; block != "" {
			s.endPassage()
		}
	}
}

func (s *splitter) endPassage() {
	if text := strings.TrimSpace(s.text.String()); text != "" {
		s.passages = append(s.passages, passage{s.title, text})
	}
	s.text.Reset()
	s.hasBody = false
}

// breakAt returns how much of text goes into room bytes: up to the end of a line, a sentence or a word.
func breakAt(text string, room int) int {
	if len(text) <= room {
		return len(text)
	}
	for _, end := range []string{"\n", ". ", "。", " "} {
		if at := strings.LastIndex(text[:room], end); at > room/2 {
			return at + len(end)
		}
	}
	for !utf8.RuneStart(text[room]) {
		room--
	}
	return room
}
