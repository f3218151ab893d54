package program_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/worker/program"
	"github.com/nexixai/agentos/internal/textfile"
)

func TestWords(t *testing.T) {
	t.Parallel()
	for line, want := range map[string][]string{
		"npx -y  server /srv":   {"npx", "-y", "server", "/srv"},
		`sh -c 'echo "$A" b'`:   {"sh", "-c", `echo "$A" b`},
		`a "b \"c\" d" '' e\ f`: {"a", `b "c" d`, "", "e f"},
		`a "b`:                  nil,
		`a b\`:                  nil,
		"  ":                    nil,
		`'' a`:                  nil,
	} {
		if got, err := program.Words(line); !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%s: %q, %v", line, got, err)
		}
	}
}

// A program's output is the output of the call, and its exit code says whether it failed.
func TestEach(t *testing.T) {
	t.Parallel()
	call := func(ctx context.Context, script string) (string, *client.CallError, error) {
		output, err := program.Each([]string{"sh", "-c", script})(ctx, client.FetchedCall{ToolID: "tool.a", IdempotencyKey: "tcall_a", Input: json.RawMessage(`{"n": 1}`)})
		coded, _ := errors.AsType[*client.CallError](err)
		return string(output), coded, err
	}
	for script, want := range map[string]string{
		"cat": `{"n": 1}`, "echo hello": `"hello"`, "true": "null", `echo "$AGENTOS_IDEMPOTENCY_KEY"`: `"tcall_a"`, "echo later >&2; echo 5": "5",
	} {
		if got, _, err := call(t.Context(), script); got != want || err != nil {
			t.Errorf("%s: %s, %v", script, got, err)
		}
	}
	if _, e, _ := call(t.Context(), "echo no such article >&2; exit 3"); e == nil || e.Code != "" || !strings.Contains(e.Message, "no such article") || !strings.Contains(e.Message, "3") {
		t.Errorf("a failure: %+v", e)
	}
	if _, e, _ := call(t.Context(), "kill -9 $$"); e == nil || e.Code != "outcome_unknown" {
		t.Errorf("killed: %+v", e)
	}
	if _, e, _ := call(t.Context(), "head -c 2000000 /dev/zero"); e == nil {
		t.Error("an output without end is accepted")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, _, err := call(ctx, "sleep 600"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("too slow: %v", err)
	}
	if _, err := program.Each([]string{"no-such-program"})(t.Context(), client.FetchedCall{}); err == nil {
		t.Error("a program that isn't there")
	}
}

// TestEach_Exact checks that digits and letters pass a program unchanged, and that no encoding is misread.
func TestEach_Exact(t *testing.T) {
	t.Parallel()
	const input = `{"id":18446744073709551615123,"share":0.10000000000000000001,"words":"Gdańsk товар 注文 𝄞 <&>"}`
	const notice = `"` + textfile.UnreadableOutput + `"`

	for script, want := range map[string]string{
		"cat":                                                  input,
		`printf '\357\273\277'; cat`:                           input,
		`printf '\377\376D\001\r\000\n\000'`:                   `"ń"`,
		`printf '\376\377\0004\0002'`:                          "42",
		`printf 'Gda\361sk'`:                                   `"Gda\\xF1sk"`,
		`printf 'a.txt\000b.txt'`:                              `"a.txt\\x00b.txt"`,
		`printf 'o\000k\000'`:                                  notice,
		`printf 'ok\346\263'`:                                  notice,
		`printf 'Gda\361sk' >&2; exit 1`:                       `code 1. Gda\xF1sk`,
		`printf '\377\376D\001' >&2; exit 1`:                   "code 1. ń",
		"printf " + strings.Repeat("注", 1000) + " >&2; exit 1": "code 1. " + strings.Repeat("注", 682),
	} {
		output, err := program.Each([]string{"sh", "-c", script})(t.Context(), client.FetchedCall{Input: json.RawMessage(input)})
		failure, isFailure := errors.AsType[*client.CallError](err)
		isExpectedFailure := isFailure && strings.HasSuffix(failure.Message, want)
		if string(output) != want && !isExpectedFailure {
			t.Errorf("%.50s: got %s and %v, want %s", script, output, err, want)
		}
	}
}
