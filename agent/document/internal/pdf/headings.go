package pdf

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/nexixai/agentos/agent/document/internal/inline"
	"github.com/nexixai/agentos/agent/document/internal/passage"
)

// headingScale is how much larger than the body's type a heading's type is at least.
const headingScale = 1.12

var (
	hyphenated   = regexp.MustCompile(`(\p{Ll})[-\x{ad}\x{2010}]\n(\p{Ll})`)
	chapterLabel = regexp.MustCompile(`^\pL+ (?:\d{1,2}|[IVX]+|[A-Z])\.?$`)
)

// textBlock is a line, a paragraph or a table.
type textBlock struct {
	text, header string
	page         int
	size, bottom float64 // of its first line, in points
	weight       int     // its number of letters

	isTable   bool // the block of a table's first row has all its text
	isHeading bool
}

// bodySize returns the size that most letters have.
func bodySize(lines []textBlock) (body float64) {
	weights := make(map[float64]int)
	for _, l := range lines {
		weights[l.size] += l.weight
		if weights[l.size] > weights[body] {
			body = l.size
		}
	}
	return body
}

// paragraphsOf joins adjacent lines of similar size, and a label such as "Chapter 2" with its title.
func paragraphsOf(lines []textBlock, body float64) (blocks []textBlock) {
	for i, l := range lines {
		if l.size < headingScale*body || l.isTable {
			lines[i].size = body
		}
	}

	for start, end := 0, 0; start < len(lines); start = end {
		block := lines[start]
		texts := []string{block.text}
		for end = start + 1; end < len(lines) && !block.isTable; end++ {
			l, above := lines[end], lines[end-1]
			continues := near(l.size, block.size, l.size/10) && near(l.bottom, above.bottom, 1.6*l.size)
			isTitle := end == start+1 && block.size > body && l.size >= block.size && l.size < 1.5*block.size &&
				near(l.bottom, above.bottom, 4*l.size) && chapterLabel.MatchString(block.text) && !chapterLabel.MatchString(l.text)
			joins := continues || isTitle
			if l.isTable || l.page != block.page || !joins {
				break
			}

			if isTitle {
				block.size = l.size
			}
			texts = append(texts, l.text)
		}

		if block.text != "" {
			block.text = hyphenated.ReplaceAllString(strings.Join(texts, "\n"), "$1$2")
			blocks = append(blocks, block)
		}
	}
	return blocks
}

// looksLikeTitle reports whether a text is short, has words, and is no sentence.
func looksLikeTitle(text string) bool {
	if len(text) > passage.MaxTitle || lengthOf(text) < 2 || !strings.ContainsFunc(text, unicode.IsLetter) {
		return false
	}

	words := strings.Fields(text)
	isSentence := len(words) > 3 && strings.HasSuffix(text, ".") && !unicode.IsDigit(inline.FirstRune(text)) &&
		!unicode.IsUpper(inline.FirstRune(words[len(words)-1]))
	return !isSentence && !strings.Contains(text, ". . .") && !strings.Contains(text, ".....")
}

// withoutRecurring returns the blocks other than watermarks and running titles, which are on most pages.
func withoutRecurring(blocks []textBlock, body float64) (rest []*textBlock) {
	type appearance struct {
		text string
		size float64
	}

	pages := 0
	pagesOf := make(map[appearance][]int)
	for i, b := range blocks {
		if i == 0 || b.page != blocks[i-1].page {
			pages++
		}

		key := appearance{b.text, b.size}
		seen := pagesOf[key]
		isNewPage := len(seen) == 0 || seen[len(seen)-1] != b.page
		if b.size > body && isNewPage {
			pagesOf[key] = append(seen, b.page)
		}
	}

	for i, b := range blocks {
		if count := len(pagesOf[appearance{b.text, b.size}]); count < 2 || 2*count <= pages {
			rest = append(rest, &blocks[i])
		}
	}
	return rest
}

// markHeadings marks the titles in large type that smaller text or a subheading follows. It returns
// their sizes in ascending order.
func markHeadings(all []textBlock, body float64) (sizes []float64) {
	blocks := withoutRecurring(all, body)
	peers := 0 // the preceding blocks of the same size
	for i := 0; i+1 < len(blocks); i++ {
		b, next := blocks[i], blocks[i+1]
		followsText := false
		if i > 0 && blocks[i-1].size == b.size && blocks[i-1].page == b.page {
			peers++
			followsText = peers > 1 || !looksLikeTitle(blocks[i-1].text)
		} else {
			peers = 0
		}

		// A watermark is drawn before or after the text around it, in far larger type.
		nextIsAbove := next.page == b.page && next.bottom < b.bottom-b.size
		endsPage := next.page != b.page && i > 0 && blocks[i-1].page == b.page && blocks[i-1].size == body
		isOutOfPlace := nextIsAbove || endsPage
		isWatermark := isOutOfPlace && b.size > 3*body

		if b.size > body && next.size < b.size && !followsText && !isWatermark && looksLikeTitle(b.text) {
			b.isHeading = true
			sizes = append(sizes, b.size)
		}
	}

	slices.Sort(sizes)
	return slices.Compact(sizes)
}
