package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func summary(t *testing.T, verbose bool, events ...event) string {
	t.Helper()
	var in, out strings.Builder
	for _, e := range events {
		if err := json.NewEncoder(&in).Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	summarize(strings.NewReader(in.String()), &out, verbose)
	return out.String()
}

func says(pkg, test, text string) event {
	return event{Action: "output", Package: module + pkg, Test: test, Output: text + "\n"}
}

func ends(pkg, test, action string, seconds float64) event {
	return event{Action: action, Package: module + pkg, Test: test, Elapsed: seconds}
}

func TestSummarize_Passed(t *testing.T) {
	events := []event{says("empty", "", "? empty [no test files]"), ends("empty", "", "skip", 0)}
	want := "ok a 70s\nThe slowest tests:\n   20.0 s  a Test00\n"
	for i := range 12 {
		name := fmt.Sprintf("Test%02d", i)
		events = append(events, says("a", name, "a log line"), ends("a", name, "pass", float64(i)))
		if i < 9 {
			want += fmt.Sprintf("%7.1f s  a Test%02d\n", float64(11-i), 11-i)
		}
	}
	events = append(events, ends("a", "Test00/parallel", "pass", 20), says("a", "", "PASS"), says("a", "", "ok a 70s"), ends("a", "", "pass", 70))
	if got := summary(t, false, events...); got != want {
		t.Errorf("the report is\n%s\nwant\n%s", got, want)
	}
	if got := summary(t, true, events...); strings.Count(got, "a log line") != 12 {
		t.Errorf("the verbose report is\n%s", got)
	}
}

// However a package fails, the report says where and why.
func TestSummarize_Failed(t *testing.T) {
	for name, c := range map[string]struct {
		events []event
		failed string
	}{
		"a subtest": {[]event{
			says("a", "TestBad/x", "the reason"), ends("a", "TestBad/x", "fail", 0), ends("a", "TestBad", "fail", 0), ends("a", "", "fail", 0),
		}, "a TestBad"},
		"a timeout":       {[]event{ends("a", "TestBad/x", "pass", 0), says("a", "TestBad", "the reason"), ends("a", "", "fail", 0)}, "a TestBad"},
		"after the tests": {[]event{says("a", "", "the reason"), says("a", "", "FAIL a"), ends("a", "", "fail", 0)}, "a"},
		"the build":       {[]event{{Action: "build-output", Output: "the reason\n"}, ends("a", "", "fail", 0)}, "a"},
		"an interruption": {[]event{says("a", "TestBad", "the reason")}, "a TestBad"},
	} {
		good := []event{says("a", "TestGood", "a log line"), ends("a", "TestGood", "pass", 0)}
		got := summary(t, false, append(good, c.events...)...)
		if !strings.Contains(got, "the reason") || strings.Contains(got, "a log line") || !strings.HasSuffix(got, "Failed: "+c.failed+"\n") {
			t.Errorf("%s: the report is\n%s", name, got)
		}
	}
}
