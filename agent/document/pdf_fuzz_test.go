package document_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/document/internal/passage"
	"github.com/nexixai/agentos/agent/document/internal/pdf"
)

// Wherever the words of a PDF are, the passages have all of them.
func FuzzPDFLayout(f *testing.F) {
	f.Add([]byte("\x00\x00\x10\x0a\x40\x00\x12\x0a\x80\x00\x10\x0a\x00\x0c\x10\x0a\x80\x0c\x11\x0a"))
	f.Add([]byte("\x00\x00\x0a\x10\x00\x12\x0a\x18\x00\x00\x00\x00\x10\x10\x10\x1f"))
	f.Fuzz(func(t *testing.T, boxes []byte) {
		output := "<page >\n"
		var words []string
		for box := range slices.Chunk(boxes[:min(len(boxes), 400)/4*4], 4) {
			word := fmt.Sprintf("%s%03d", []string{"W", "Word"}[box[2]%2], len(words))
			words = append(words, word)

			left, top := int(box[0]), int(box[1])
			output += fmt.Sprintf(`<word xMin="%d" yMin="%d" xMax="%d" yMax="%d">%s</word>`+"\n",
				left, top, left+int(box[2]%64), top+int(box[3]%32), word)
			if box[3] > 240 {
				output += "<page >\n"
			}
		}

		s := passage.New(passage.Options{})
		if err := pdf.WritePages(s, output, nil); err != nil {
			t.Fatal(err)
		}

		got := fmt.Sprint(s.Finish())
		for _, word := range words {
			if !strings.Contains(got, word) {
				t.Fatalf("got %q, want the word %s", got, word)
			}
		}
	})
}
