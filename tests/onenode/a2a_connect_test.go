package onenode_test

import (
	"strings"
	"testing"
)

// The card's description may be the system prompt, so it must not replace the seller's silently.
func TestA2A_DescriptionRemoved(t *testing.T) {
	v := newTravel(t, "--description", "Books trips.")
	v.contains(v.connect(0), "these settings were removed", "description (the card's replaces it")

	if out := v.connect(0); strings.Contains(out, "removed") {
		t.Errorf("got\n%s\nwant no warning the second time", out)
	}
}
