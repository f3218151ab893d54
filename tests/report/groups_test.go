package main

import (
	"strings"
	"testing"
)

// A group that fails must fail the whole run, and must not keep the later groups from running.
func TestGoTest_groups(t *testing.T) {
	for _, groups := range []string{"./missing -- unsafe", "unsafe -- ./missing"} {
		var events strings.Builder
		err := goTest(t.Context(), strings.Fields(groups), &events)
		if err == nil {
			t.Errorf("%s: got no error, want that of the missing package", groups)
		}
		if got := events.String(); !strings.Contains(got, "./missing") || !strings.Contains(got, `"unsafe"`) {
			t.Errorf("%s: got the events %q, want those of both packages", groups, got)
		}
	}
}
