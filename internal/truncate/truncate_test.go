package truncate_test

import (
	"testing"

	"github.com/nexixai/agentos/internal/truncate"
)

// A limit within a character must not leave a part of it, and only a text that was cut is marked.
func TestText(t *testing.T) {
	for _, c := range []struct {
		s            string
		limit        int
		text, marked string
	}{
		{"", 0, "", ""},
		{"abc", 0, "", "…"},
		{"abc", 3, "abc", "abc"},
		{"abc", 2, "ab", "ab…"},
		{"a€b", 3, "a", "a…"},
		{"a€b", 4, "a€", "a€…"},
		{"a\xffbc", 3, "ab", "ab…"},
	} {
		if got := truncate.Text(c.s, c.limit); got != c.text {
			t.Errorf("Text(%q, %d) = %q, want %q", c.s, c.limit, got, c.text)
		}
		if got := truncate.WithEllipsis(c.s, c.limit); got != c.marked {
			t.Errorf("WithEllipsis(%q, %d) = %q, want %q", c.s, c.limit, got, c.marked)
		}
	}
}
