package documents

import (
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestSplit(t *testing.T) {
	const text = "Intro.\n\n# Shop\n\n## Returns ##\nWithin 30 days.\n\n```sh\n# no heading\n\nrun\n```\n## C#\n\nYes.\n"
	want := []passage{
		{"faq.md", "Intro."},
		{"Returns", "# Shop\n\n## Returns ##\n\nWithin 30 days.\n\n```sh\n# no heading\n\nrun\n```"},
		{"C#", "## C#\n\nYes."},
	}
	if got := split(text, "faq.md", true); !reflect.DeepEqual(got, want) {
		t.Errorf("%q", got)
	}
	const front = "---\ntitle: 'Holidays'\n# draft\n---\n\nThirty days."
	want = []passage{{"Holidays", front}, {"Sick leave", "Sick leave\n---\n\nCall us."}}
	if got := split(front+"\n\nSick leave\n---\nCall us.", "hr.md", true); !reflect.DeepEqual(got, want) {
		t.Errorf("%q", got)
	}
	if got := split(text, "faq.txt", false); len(got) != 1 || got[0].title != "faq.txt" {
		t.Errorf("%q", got)
	}
}

// Passages are short, are text, and together have everything but white space.
func FuzzSplit(f *testing.F) {
	for _, seed := range []string{"a", "# ", "word ", "字", "One. ", "# h\n", "p\n\n", "```\n", " ", "h\n==\n", "---\na\n"} {
		f.Add(seed, uint16(3000))
	}
	f.Fuzz(func(t *testing.T, part string, times uint16) {
		if !utf8.ValidString(part) || len(part) > 100 {
			return
		}
		text := strings.Repeat(part, int(times))
		var all strings.Builder
		for _, p := range split(text, "t", true) {
			if all.WriteString(p.text); len(p.text) > maxPassage || p.text == "" || !utf8.ValidString(p.text) {
				t.Fatalf("%d bytes: %q", len(p.text), p.text)
			}
		}
		if strings.Join(strings.Fields(all.String()), "") != strings.Join(strings.Fields(text), "") {
			t.Error("the passages differ from the text")
		}
	})
}
