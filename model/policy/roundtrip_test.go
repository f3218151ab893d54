package policy_test

import (
	"encoding/json"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// trip is the way from a caller to a model and back.
type trip struct {
	name              string
	bought, ownServer bool
}

var trips = []trip{{"local", false, false}, {"own server", false, true}, {"bought", true, false}}

// answers are the forms in which a caller gets a model's answer.
type answers struct{ whole, streamed, argument, streamedArgument string }

var builtInEngine = policy.New(policy.Options{})

// ask lets a model answer a text with what say makes of the text that it has read, and call a tool with the
// same. Streams come in pieces of the given size.
func (tr trip) ask(tb testing.TB, text string, size int, say func(read string) string) answers {
	tb.Helper()
	if !tr.bought {
		return tr.call(tb, userSays(text), size, say)
	}

	key := []byte("key")
	collecting, err := policy.NewConcealer(policy.Default(), key, nil, true)
	if err != nil {
		tb.Fatal(err)
	}
	collecting.Redact(text)
	concealer, _ := policy.NewConcealer(policy.Default(), key, collecting.Values(), true)

	req := userSays(concealer.Redact(text))
	req.Buyer = &model.Buyer{Texts: []string{req.Messages[0].Content}}
	got := tr.call(tb, req, size, say)

	asked := policy.NewRequest(func() []string { return []string{text} })
	peer := policy.NewPeerAnswers(key, collecting.Values()).To(asked, false)
	stream := policy.NewPeerStream()
	stream.Begin(peer)

	var streamed strings.Builder
	for piece := range slices.Chunk([]byte(got.streamed), size) {
		streamed.WriteString(stream.Push(string(piece), false))
	}
	streamed.WriteString(stream.Push("", true))

	argument := rawjson.TextOrRaw(peer.Arguments(rawjson.Quote(got.argument), nil))
	return answers{peer.Text(got.whole), streamed.String(), argument, argument}
}

// call is ask for one organisation, as its gateway does it.
func (tr trip) call(tb testing.TB, req model.ChatRequest, size int, say func(string) string) (got answers) {
	tb.Helper()
	x := send(tb, builtInEngine, "tnt_a", req)
	filter := x.Stream()

	var arguments string
	emit := func(d model.Delta) error {
		got.streamed += d.Text
		if d.ToolCall != nil {
			arguments += d.ToolCall.Arguments
		}
		return nil
	}

	resp, err := x.Rules.(model.PlaceholderRules).Chat(x.sent, tr.ownServer,
		func(d model.Delta) error { return filter.Push(d, emit) },
		func(req *model.ChatRequest, sink model.Sink) (*model.ChatResponse, error) {
			return sayAndCall(say(req.Messages[0].Content), size, sink)
		})
	if err == nil {
		err = filter.Close(true, emit)
	}
	if err != nil {
		tb.Fatal(err)
	}

	m, _ := x.answer(tb, resp.Message)
	got.whole = m.Content
	got.argument = textOf(m.ToolCalls[0].Arguments)
	got.streamedArgument = textOf(json.RawMessage(arguments))
	return got
}

func textOf(arguments json.RawMessage) string {
	var call struct{ Text string }
	if json.Unmarshal(arguments, &call) != nil {
		return string(arguments)
	}
	return call.Text
}

// sayAndCall streams a text, and then a call that has the text as its argument.
func sayAndCall(text string, size int, sink model.Sink) (*model.ChatResponse, error) {
	m := calling("write", `{"text":`+string(rawjson.Quote(text))+`}`)
	m.Content = text

	var deltas []model.Delta
	for piece := range slices.Chunk([]byte(text), size) {
		deltas = append(deltas, model.Delta{Text: string(piece)})
	}
	for piece := range slices.Chunk(m.ToolCalls[0].Arguments, size) {
		deltas = append(deltas, model.Delta{ToolCall: &model.ToolCallDelta{Name: "write", Arguments: string(piece), Early: true}})
	}

	for _, d := range deltas {
		if err := sink(d); err != nil {
			return nil, err
		}
	}
	return &model.ChatResponse{Message: m}, nil
}

// wantRepeated checks that a model which repeats a text returns it exactly, on every trip.
func wantRepeated(tb testing.TB, text string, size int) {
	tb.Helper()
	for _, tr := range trips {
		for _, prefix := range []string{"", "You wrote:\n"} {
			got := tr.ask(tb, text, size, func(read string) string { return prefix + read })

			want := prefix + text
			if got != (answers{want, want, want, want}) {
				tb.Errorf("%s, in pieces of %d:\n got %q\nwant %q", tr.name, size, got, want)
				return
			}
		}
	}
}

// What a caller has sent comes back, also in and beside addresses.
//
// Requirements: B4.
func TestRoundTrip_Examples(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"Ann,https://example.com,ann@example.com\nBob,https://example.org,bob@example.org,+49 30 1234567",
		"curl http://10.20.30.40:8080/health",
		"詳しくはhttps://example.com/helpをご覧ください。連絡先はann@example.comです。",
		`<script src="http://10.20.30.40/app.js"></script>`,
		"Put the CSS in a <style> tag. Then write to ann@example.com.",
		"<style>\n/* by ann@example.com */\np { background: url(http://10.20.30.40/a.png) }\n</style>",
		`{"author":"Ann <ann@example.com>","site":"https://example.com","card":4111111111111111,"city":"K\u00f6ln, ann@example.com"}`,
		"![Ann](https://crm.example/avatar?u=ann@example.com)",
		"[call](tel:+49 30 1234567) or ann@example.com(https://example.com)",
		`INSERT INTO t VALUES ('https://example.com/a','ann@example.com'); -- \\bob@example.com`,
		"Please pay to DE89 3704 0044\n0532 0130 00.",
	} {
		for _, size := range []int{1, 7, len(text)} {
			wantRepeated(t, text, size)
		}
	}
}

// The values and the syntax of which untidy texts are made.
var (
	sampleValues = []string{
		"ann@example.com", "o'brien@example.org", "jörg@example.de", "10.20.30.40", "10.20.30.4", "2001:db8:85a3::8a2e:370:7334",
		"+49 30 1234567", "(415) 555-0100", "4111 1111 1111 1111", "DE89 3704 0044 0532 0130 00", "536-22-8726",
		"sk-zq7Hc2LmX9vB4nT6yR1wE8uK",
	}
	sampleSyntax = []string{
		" ", " ", " ", "\n", "\n\n", ",", ";", ". ", ":", "/", "?u=", "=", `"`, "'", "`", "(", ")", "[", "]", "{", "}", "<", ">", `\`,
		"https://example.com", "http://", "www.example.org/", "mailto:", "![a](", "[a](", "[1]: ", `<img src="`, `">`, `<a href="`,
		"<style>", "</style>", "url(", `{"a":"`, `","b":"`, `"}`, "です。", "word", "Köln",
	}
)

func anyOf(r *rand.Rand, list []string) string { return list[r.IntN(len(list))] }

// Requirements: B4.
func TestRoundTrip_Generated(t *testing.T) {
	t.Parallel()
	r := seed.Rand(t)

	for range form.Pick(600, 20000) {
		var text strings.Builder
		for range 1 + r.IntN(4) {
			for range 1 + r.IntN(4) {
				text.WriteString(anyOf(r, sampleSyntax))
			}
			text.WriteString(anyOf(r, sampleValues))
		}

		text.WriteString(anyOf(r, sampleSyntax))
		wantRepeated(t, text.String(), 1+r.IntN(20))
	}
}

// Go's own source has addresses and keys in every kind of syntax. Each excerpt has a value.
//
// Requirements: B4.
func TestRoundTrip_GoSource(t *testing.T) {
	t.Parallel()
	r := seed.Rand(t)

	excerpts := excerptsWithValues(t, goSource(t))
	if len(excerpts) < 500 {
		t.Fatalf("got %d excerpts, want at least 500", len(excerpts))
	}

	r.Shuffle(len(excerpts), func(i, j int) { excerpts[i], excerpts[j] = excerpts[j], excerpts[i] })
	for _, text := range excerpts[:form.Pick(500, len(excerpts))] {
		wantRepeated(t, text, 1+r.IntN(100))
	}
}

// goSource returns the directory of Go's source or, for the short form, of its package net.
func goSource(t *testing.T) string {
	root, err := exec.CommandContext(t.Context(), "go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}

	dir := filepath.Join(strings.TrimSpace(string(root)), "src")
	if form.Long() {
		return dir
	}
	return filepath.Join(dir, "net")
}

func excerptsWithValues(t *testing.T, dir string) (excerpts []string) {
	rules := MustCompile(t, policy.Default())
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}

		source, err := os.ReadFile(path)
		if err != nil {
			return nil // some of the test data are directories with such names
		}

		for lines := range slices.Chunk(slices.Collect(strings.Lines(string(source))), 8) {
			if text := strings.ToValidUTF8(strings.Join(lines, ""), ""); rules.Redact(text) != text {
				excerpts = append(excerpts, text)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return excerpts
}
