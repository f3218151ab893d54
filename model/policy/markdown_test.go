package policy_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
)

// TestPlaceholdersInMarkdown checks that values are restored without breaking the markup around
// them, however a stream is split.
func TestPlaceholdersInMarkdown(t *testing.T) {
	const email, phone = "ann@globex.com", "+49 30 1234567"
	x := send(t, reversibleEngine(t), "tnt_a", userSays("Write to "+email+" or call "+phone))
	e, p := strings.Trim(x.found[0], "[]"), strings.Trim(x.found[1], "[]")
	names := strings.NewReplacer("E", e, "P", p, "X", strings.ReplaceAll(e, "_", `\_`))
	for written, want := range map[string]string{
		"[E](mailto:E)":           "[E](mailto:E)",
		"[E](mailto:[E])":         "[E](mailto:E)",
		"[[E]](mailto:%5BE%5D)":   "[E](mailto:E)",
		"[X](https://x.example)":  "[E](https://x.example)",
		"[E](/users/7) [E](../7)": "[E](/users/7) [E](../7)",
		"[E](www.x.example)":      "[E](www.x.example)",
		"[P](tel:P).":             "[P](<tel:P>).",
		"[E][1]\n\n[1]: mailto:E": "E[1]\n\n[1]: mailto:E",
		`\[X\], **[X]**, <E>`:     "E, **E**, <E>",
		`{"a":"\\[E\\]"}`:         `{"a":"E"}`,
		`C:\[E]\x`:                `C:\E\x`,
		"[P](mobile) [E]: [E][P]": "P(mobile) E: EP",
	} {
		m := model.Message{Role: "assistant", Content: names.Replace(written)}
		want = strings.NewReplacer("E", email, "P", phone).Replace(want)
		if got, _ := x.answer(t, m); got.Content != want {
			t.Errorf("%s: got %q, want %q", written, got.Content, want)
			continue
		}
		for size := 1; size < len(m.Content); size++ {
			if got, _, err := x.streamed(m, size); got != want || err != nil {
				t.Fatalf("%s in pieces of %d: got %q, %v, want %q", written, size, got, err, want)
			}
		}
	}
}
