package pdf

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"html"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/symbol"
)

// maxMemory is the address space of pdftotext, in KiB.
const maxMemory = 1 << 20

// ErrNoReader is the error on a machine without pdftotext.
var ErrNoReader = errors.New("pdftotext must be installed to load PDF files; " +
	"it is in the package poppler-utils (Homebrew: poppler)")

var (
	titleTag = regexp.MustCompile(`<title>(.*)</title>`)
	// lostContent matches the errors after which pdftotext omits text, and still exits with 0.
	lostContent = regexp.MustCompile(`flate stream|Illegal character|End of file inside|Unterminated|Weird page contents|Kid object`)
)

// limitedBuffer fails writes beyond passage.MaxMarkup, which ends the process that makes them.
type limitedBuffer struct {
	text strings.Builder
	err  error
}

// Write implements io.Writer.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	if b.text.Len()+len(p) > passage.MaxMarkup {
		b.err = fmt.Errorf("the output of pdftotext must be at most %d MiB; split the PDF", passage.MaxMarkup>>20)
		return 0, b.err
	}
	return b.text.Write(p)
}

func pdftotext(ctx context.Context, content []byte, flags string) (string, error) {
	program, err := exec.LookPath("pdftotext")
	if err != nil {
		return "", ErrNoReader
	}
	// Go can't set a child's resource limits. macOS refuses this one.
	script := fmt.Sprintf(`ulimit -c 0; ulimit -v %d 2>/dev/null; exec "$0" -enc UTF-8 %s - -`, maxMemory, flags)
	var stdout, stderr limitedBuffer
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", script, program)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(content), &stdout, &stderr
	cmd.Env, cmd.WaitDelay = []string{"LC_ALL=C"}, 10*time.Second
	err = cmd.Run()
	output, messages := strings.ToValidUTF8(stdout.text.String(), ""), stderr.text.String()
	says := func(text string) bool { return strings.Contains(messages, text) }
	switch {
	case stdout.err != nil:
		return "", stdout.err
	case says("Incorrect password"), says("security handler"), says("Permission Error"):
		return "", errors.New("the PDF is encrypted; save a copy without a password")
	case says("Missing language pack"):
		return "", errors.New("the package poppler-data must be installed for the fonts of this PDF")
	case says("Out of memory"), says("bad_alloc"):
		return "", fmt.Errorf("the conversion must take at most %d MiB of memory", maxMemory>>10)
	case err != nil && messages == "":
		return "", fmt.Errorf("pdftotext failed: %w", err)
	case err != nil, lostContent.MatchString(messages):
		first, _, _ := strings.Cut(messages, "\n")
		return "", fmt.Errorf("the PDF is damaged: %.200s", first)
	}
	return output, nil
}

// Read reads words in the order of the content stream (-raw), which keeps columns of text apart, and
// finds rows, tables and headings by their positions and sizes.
func Read(ctx context.Context, s *passage.Splitter, content []byte) error {
	output, err := pdftotext(ctx, content, "-raw -bbox")
	if err != nil {
		return err
	}
	if title := titleTag.FindStringSubmatch(output); title != nil {
		s.Title = html.UnescapeString(title[1])
	}
	if bytes.Contains(content, []byte("/StrikeOut")) {
		s.Warn("text that a reviewer has struck is stored like other text")
	}

	converted := make(map[string][]string) // pages by flags
	err = WritePages(s, output, func(page int, flags string) (string, error) {
		if converted[flags] == nil {
			text, err := pdftotext(ctx, content, flags)
			if err != nil {
				return "", err
			}
			converted[flags] = strings.Split(text, "\f")
		}
		return converted[flags][min(page, len(converted[flags]))-1], nil
	})
	if err != nil {
		return err
	}
	return s.RequireText("the PDF has no text; scanned pages need OCR first")
}

// WritePages writes the output of "pdftotext -bbox". Since that spells Arabic and Hebrew backwards,
// plainText has to convert such pages again.
func WritePages(s *passage.Splitter, output string, plainText func(page int, flags string) (string, error)) error {
	var (
		tables                   tableFinder
		lines                    []textBlock
		empty, garbled, unmarked []int
	)
	for i, source := range strings.Split(output, "<page ")[1:] {
		page := i + 1
		words := upright(parseWords(source))
		hasOnlyNumber := len(words) == 1 && sectionNumber.MatchString(words[0].text)
		if len(words) == 0 || hasOnlyNumber {
			empty = append(empty, page)
		}
		if strings.ContainsFunc(source, isUnknownGlyph) {
			garbled = append(garbled, page)
		}

		blocks := tables.blocks(s, page, joinRows(linesOf(words)))
		if strings.ContainsFunc(source, isRightToLeft) {
			flags := ""
			if slices.ContainsFunc(blocks, func(b textBlock) bool { return b.header != "" }) {
				flags = "-layout"
			}
			text, err := plainText(page, flags)
			if err != nil {
				return err
			}

			blocks = []textBlock{{text: strings.TrimSpace(text), page: page}}
			unmarked = append(unmarked, page)
		}
		lines = append(lines, blocks...)
	}

	warnOfPages(s, empty, "no text on %s; scanned pages need OCR first")
	warnOfPages(s, garbled, "some characters on %s can't be read, because their font doesn't say what they are")
	warnOfPages(s, unmarked, "headings and raised text aren't recognised on %s, because of Arabic or Hebrew text")
	writeBlocks(s, lines)
	return nil
}

func writeBlocks(s *passage.Splitter, lines []textBlock) {
	body := bodySize(lines)
	blocks := paragraphsOf(lines, body)
	sizes := markHeadings(blocks, body)
	for _, b := range blocks {
		switch {
		case b.isHeading:
			rank, _ := slices.BinarySearch(sizes, b.size)
			s.Heading(min(len(sizes)-rank, 12), b.text)
		case b.header != "":
			s.Table(b.header, b.text+"\n")
		default:
			s.Write(strings.TrimSuffix(b.text, "\n") + "\n\n")
		}
	}
}

func isRightToLeft(r rune) bool { return r > 0x590 && unicode.In(r, unicode.Arabic, unicode.Hebrew) }

// isUnknownGlyph reports whether a character has no meaning outside its font. Word's bullets don't count.
func isUnknownGlyph(r rune) bool {
	isPrivate := r >= 0xe000 && r <= 0xf8ff && r != symbol.Area+0xb7 && r != symbol.Area+0xa7
	isControl := r < ' ' && !unicode.IsSpace(r)
	return isPrivate || isControl || r == unicode.ReplacementChar
}

// warnOfPages names pages in a warning, as in "pages 2-4, 7".
func warnOfPages(s *passage.Splitter, pages []int, format string) {
	const maxRanges = 50

	var ranges []string
	for start, end := 0, 0; start < len(pages); start = end + 1 {
		if len(ranges) == maxRanges {
			ranges = append(ranges, fmt.Sprintf("and %d more", len(pages)-start))
			break
		}

		end = start
		for end+1 < len(pages) && pages[end+1] == pages[end]+1 {
			end++
		}
		if end > start {
			ranges = append(ranges, fmt.Sprintf("%d-%d", pages[start], pages[end]))
		} else {
			ranges = append(ranges, strconv.Itoa(pages[start]))
		}
	}

	if len(pages) == 1 {
		s.Warn(format, "page "+ranges[0])
	} else if len(pages) > 1 {
		s.Warn(format, "pages "+strings.Join(ranges, ", "))
	}
}
