package document

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"html"
	"maps"
	"math"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// maxPDFMemory is the address space of pdftotext, in KiB.
const maxPDFMemory = 1 << 20

var (
	pdfTitle = regexp.MustCompile(`<title>(.*)</title>`)
	// lostContent matches the errors after which pdftotext omits text, and still exits with 0.
	lostContent = regexp.MustCompile(`flate stream|Illegal character|End of file inside|Unterminated|Weird page contents|Kid object`)
	hyphenated  = regexp.MustCompile(`(\p{Ll})[-\x{ad}\x{2010}]\n(\p{Ll})`)
)

// limitedBuffer fails writes beyond maxMarkup, which ends the process that makes them.
type limitedBuffer struct {
	text strings.Builder
	err  error
}

// Write implements io.Writer.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	if b.text.Len()+len(p) > maxMarkup {
		b.err = fmt.Errorf("the output of pdftotext must be at most %d MiB; split the PDF", maxMarkup>>20)
		return 0, b.err
	}
	return b.text.Write(p)
}

func pdftotext(ctx context.Context, content []byte, flags string) (string, error) {
	program, err := exec.LookPath("pdftotext")
	if err != nil {
		return "", errors.New("pdftotext must be installed to load PDF files; it is in the package poppler-utils (Homebrew: poppler)")
	}
	// Go can't set a child's resource limits. macOS refuses this one.
	script := fmt.Sprintf(`ulimit -c 0; ulimit -v %d 2>/dev/null; exec "$0" -enc UTF-8 %s - -`, maxPDFMemory, flags)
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
		return "", fmt.Errorf("the conversion must take at most %d MiB of memory", maxPDFMemory>>10)
	case err != nil && messages == "":
		return "", fmt.Errorf("pdftotext failed: %w", err)
	case err != nil, lostContent.MatchString(messages):
		first, _, _ := strings.Cut(messages, "\n")
		return "", fmt.Errorf("the PDF is damaged: %.200s", first)
	}
	return output, nil
}

// pdfBlock is a line or a paragraph. Its size is the height of its lines, in points.
type pdfBlock struct {
	text                []byte
	size, bottom, right float64
}

// pdf takes short paragraphs in larger type than the body's as headings. It reads words in the order
// of the content stream (-raw), which keeps the cells of a table's row together.
func (s *splitter) pdf(ctx context.Context, content []byte) error {
	output, err := pdftotext(ctx, content, "-raw -bbox")
	if err != nil {
		return err
	}
	if title := pdfTitle.FindStringSubmatch(output); title != nil {
		s.title = html.UnescapeString(title[1])
	}
	if strings.ContainsFunc(output, func(r rune) bool { return r > 0x590 && unicode.In(r, unicode.Arabic, unicode.Hebrew) }) {
		output, err = pdftotext(ctx, content, "-nopgbrk") // -bbox spells these scripts backwards
		s.write(output)
		return err
	}
	lines := pdfLines(output)
	bytesOfSize, body := make(map[float64]int), 0.0
	for _, b := range lines {
		if bytesOfSize[b.size] += len(b.text); bytesOfSize[b.size] > bytesOfSize[body] {
			body = b.size
		}
	}
	sizes := slices.Sorted(maps.Keys(bytesOfSize))
	for _, b := range pdfBlocks(lines, body) {
		text := hyphenated.ReplaceAllString(string(b.text), "$1$2")
		if b.size > body && len(text) <= maxTitle && strings.ContainsFunc(text, unicode.IsLetter) {
			rank, _ := slices.BinarySearch(sizes, b.size)
			s.heading(min(len(sizes)-rank, 12), text)
		} else {
			s.write(text + "\n\n")
		}
	}
	return s.requireText("the PDF has no text; scanned pages need OCR first")
}

// pdfLines joins the words of pdftotext's output, which isn't always well-formed XML, into lines.
func pdfLines(output string) (lines []pdfBlock) {
	votes := 0 // a line gets the size of most of its letters (Boyer-Moore majority vote)
	for line := range strings.Lines(output) {
		fields := strings.SplitN(strings.TrimSpace(line), `"`, 9)
		if len(fields) < 9 || fields[0] != "<word xMin=" {
			continue
		}
		at := func(i int) float64 { value, _ := strconv.ParseFloat(fields[i], 64); return value }
		left, right, bottom, size := at(1), at(5), at(7), math.Round(2*(at(7)-at(3)))/2
		if n := len(lines); n == 0 || left < lines[n-1].right-2*size ||
			math.Abs(bottom-lines[n-1].bottom) > 0.6*max(size, lines[n-1].size) {
			lines, votes = append(lines, pdfBlock{bottom: bottom, right: left}), 0
		}
		l := &lines[len(lines)-1]
		if math.Abs(left-l.right) > size/20 {
			l.text = append(l.text, ' ')
		}
		word := html.UnescapeString(strings.TrimSuffix(strings.TrimPrefix(fields[8], ">"), "</word>"))
		if size == l.size {
			votes += len(word)
		} else if votes -= len(word); votes < 0 {
			l.size, votes = size, -votes
		}
		l.text, l.right = append(l.text, word...), right
	}
	return lines
}

// pdfBlocks joins adjacent lines of similar size.
func pdfBlocks(lines []pdfBlock, body float64) (blocks []pdfBlock) {
	for i, l := range lines {
		if l.size < 1.12*body {
			l.size = body
		}
		if n := len(blocks) - 1; i > 0 && math.Abs(l.size-blocks[n].size) < l.size/10 &&
			math.Abs(l.bottom-lines[i-1].bottom) < 1.6*l.size {
			blocks[n].text = append(append(blocks[n].text, '\n'), l.text...)
		} else {
			blocks = append(blocks, l)
		}
	}
	return blocks
}
