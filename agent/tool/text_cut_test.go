package tool_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
)

// Policy reads truncated output as plain text, in which an escaped at sign would hide an address.
func TestCut_DecodesEscapes(t *testing.T) {
	got, cut := tool.Cut([]byte(`["ann\u0040firm.de","` + strings.Repeat("x", tool.MaxOutput) + `"]`))
	if !cut || len(got) > tool.MaxOutput || !strings.Contains(string(got), "ann@firm.de") {
		t.Errorf("cut %v, %d bytes, beginning with %.40s", cut, len(got), got)
	}
}

// The model reads the same beginning and note, whether or not the whole response was read.
func TestCut_LargeResponses(t *testing.T) {
	forModel := func(rows int) string {
		row := `{"mail":"ann\u0040firm.de","text":"` + strings.Repeat("x", 280) + `"},`
		body := strings.NewReader("[" + strings.Repeat(row, rows) + "{}]")
		response := &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(body)}
		output, err := tool.ReadOutput(t.Context(), httptest.NewRequest(http.MethodGet, "/", nil), response)
		if err != nil {
			t.Fatal(err)
		}

		var call payload.ToolCallCompleted
		call.Output, call.Truncated = tool.Cut(output)
		return call.ForModel()
	}

	if whole := forModel(700); strings.Contains(whole, "truncated") {
		t.Errorf("700 rows: got %.150s, want no note", whole)
	}

	want := forModel(1000)
	if !strings.Contains(want, "was truncated") || !strings.Contains(want, `"[{\"mail\":\"ann@firm.de\"`) {
		t.Errorf("1,000 rows: got %.150s, want a note and the first rows", want)
	}
	if got := forModel(4000); got != want {
		t.Errorf("4,000 rows: got %d bytes (%.150s), want %d (%.150s)", len(got), got, len(want), want)
	}
}

// TestReadOutput_Encodings checks that odd bytes are marked, and that only an output full of them gets a notice.
func TestReadOutput_Encodings(t *testing.T) {
	const notice, many = "its encoding is unknown", 600_000
	for _, c := range []struct{ charset, body, want string }{
		{"shift_jis", "\x93\xfa\x96\x7b", "日本"},
		{"shift_jis", "\x93\xfa\x96\x7b\x93\xfa\x96", "日本日\ufffd"},
		{"shift_jis", "\x93\xfa\xff\xffa", notice},
		{"", "o\x00k\x00", notice},
		{"", "\xff\xfeo\x00\xfd\xff", "o\ufffd"},
		{"shift_jis", "a" + strings.Repeat("\x93\xfa", many), "a日日"},
		{"shift_jis", "\xff" + strings.Repeat("\x93\xfa", many), "\ufffd日日"},
		{"", "a.txt\x00b.txt\x00", `"a.txt\\x00b.txt\\x00"`},
		{"", "one\ncaf\xe9 注\nthree", `"one\ncaf\\xE9 注\nthree"`},
		{"utf-8", "{\"name\":\"caf\xe9\",\"n\":1}", `{"name":"caf\\xE9","n":1}`},
		{"windows-1250", "ab" + strings.Repeat("注", many), "ab注注"},
		{"", "\xff\xfe" + strings.Repeat("\x34\xd8\x1e\xdd", many), "𝄞𝄞"},
	} {
		response := &http.Response{
			StatusCode: http.StatusOK,
			Header:     http.Header{"Content-Type": {`text/plain; charset="` + c.charset + `"`}},
			Body:       io.NopCloser(strings.NewReader(c.body)),
		}
		got, err := tool.ReadOutput(t.Context(), httptest.NewRequest(http.MethodGet, "/", nil), response)
		if err != nil || !strings.Contains(string(got), c.want) {
			t.Errorf("%.20q as %q: got %.100s and %v, want %s", c.body, c.charset, got, err, c.want)
		}
	}
}
