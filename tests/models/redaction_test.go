package models_test

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A value stays hidden and keeps its placeholder after its turn has been summarised and dropped, even
// if the summary names it where no detector would find it, and is cut to its limit.
//
// Requirements: B4.
func TestRedaction_Summary(t *testing.T) {
	c := newTalk(t, "small", summarizes, hiding)
	c.say("I am at +493076543210987.", "")
	placeholder := regexp.MustCompile(`\[PHONE_[a-z]+\]`).FindString(c.last().raw)
	c.mu.Lock()
	c.onSummary = func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Content-Type", "text/event-stream")
		const frames = `data: {"choices":[{"index":0,"delta":{"content":%q},"finish_reason":"stop"}]}` + "\n\ndata: [DONE]\n\n"
		_, _ = fmt.Fprintf(w, frames, strings.Repeat("id "+placeholder+";", 420))
		return true
	}
	c.mu.Unlock()
	for range 10 {
		c.say(strings.Repeat("word ", 2000), "")
	}
	c.wantSent("id "+placeholder, "!I am at")
	c.context()
	if slices.ContainsFunc(c.since(0), func(r wireRequest) bool { return r.has("id +") || r.has("+4930") }) {
		t.Error("the model got the number, or a part of it")
	}
}
