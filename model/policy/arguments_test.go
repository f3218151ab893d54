package policy_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

const prose = "Nothing in this sentence is worth hiding from anybody, and it is long. "

// argumentParts are parts of JSON strings, as they are written between the quotes.
var argumentParts = []string{
	prose, prose, "bob@example.com", `bob\u0040example.com`, "bob@", "example.com", "AKIAIOSFODNN7EXAMPLE", "4111 1111 1111 1111",
	"415-555-0100", "Zephyr", `\n`, `\"`, `\\`, `\/`, `\u00e9`, `\ud83d\ude00`, "é", "日本", "😀", "<&>", " ", "{", "[", "7",
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

// randomObject returns arguments whose strings consist of parts.
func randomObject(r *rand.Rand, parts []string, depth int) string {
	var members []string
	for range r.IntN(4) {
		value := ""
		for range r.IntN(7) {
			value += pick(r, parts...)
		}
		value = `"` + value + `"`
		switch kind := r.IntN(8); {
		case kind == 0:
			value = pick(r, "12", "true", "null", "4111111111111111", "[1, "+value+"]")
		case kind == 1 && depth > 0:
			value = randomObject(r, parts, depth-1)
		case kind == 2 && depth > 0:
			value = string(rawjson.Quote(randomObject(r, parts, depth-1)))
		}
		members = append(members, `"`+pick(r, "text", "id", "phone", "bob@example.com", "a", "b")+pick(r, `":`, `": `)+value)
	}
	return "{" + strings.Join(members, ",") + "}"
}

// streamEarly pushes early calls in fragments. It returns their emitted arguments, and how many bytes came before Close.
func streamEarly(tb testing.TB, rules model.Rules, calls []model.ToolCall, size func() int) (got []string, early int) {
	tb.Helper()
	got = make([]string, len(calls))
	filter, emit := rules.Stream(), func(d model.Delta) error {
		got[d.ToolCall.Index] += d.ToolCall.Arguments
		return nil
	}
	for i, call := range calls {
		piece := model.ToolCallDelta{Index: i, Name: call.Name, Early: true}
		for rest := string(call.Arguments); rest != ""; piece = (model.ToolCallDelta{Index: i}) {
			n := min(size(), len(rest))
			piece.Arguments, rest = rest[:n], rest[n:]
			if err := filter.Push(model.Delta{ToolCall: &piece}, emit); err != nil {
				tb.Fatal(err)
			}
		}
	}
	early = len(strings.Join(got, ""))
	if err := filter.Close(true, emit); err != nil {
		tb.Fatal(err)
	}
	return got, early
}

// argumentRules returns the default and a reversible ruleset, and the placeholders that the latter restores.
func argumentRules(tb testing.TB) (map[string]model.Rules, []string) {
	x := send(tb, reversibleEngine(tb), "tnt_a", userSays(`Write to ann@example.com about 771234 and CORP\"ann".`))
	return map[string]model.Rules{"default": MustCompile(tb, policy.Default()), "reversible": x.Rules}, x.found
}

func TestFilter_EarlyArgumentsEqualWhole(t *testing.T) {
	t.Parallel()
	all, found := argumentRules(t)
	parts := slices.Concat(argumentParts, found)
	for name, rules := range all {
		for seed := range uint64(3000) {
			r := rand.New(rand.NewPCG(seed, 0))
			var calls []model.ToolCall
			for range 1 + r.IntN(2) {
				calls = append(calls, model.ToolCall{Name: "write", Arguments: []byte(randomObject(r, parts, 2))})
			}
			want, _, err := rules.Answer(model.Message{Role: "assistant", ToolCalls: calls})
			if err != nil {
				t.Fatal(err)
			}
			most := pick(r, 1, 8, 100)
			got, _ := streamEarly(t, rules, calls, func() int { return 1 + r.IntN(most) })
			for i, call := range want.ToolCalls {
				if got[i] != string(call.Arguments) {
					t.Fatalf("%s, seed %d:\n    sent %s\nstreamed %s\n   whole %s", name, seed, calls[i].Arguments, got[i], call.Arguments)
				}
			}
		}
	}
}

func TestFilter_CleanArgumentsFlow(t *testing.T) {
	t.Parallel()
	all, _ := argumentRules(t)
	for name, rules := range all {
		for _, part := range []string{"", `\n`, `\"`, `\\`, "é", "日本", "😀", "<&>"} {
			for _, size := range []int{1, 7, 100} {
				t.Run(fmt.Sprint(name, " ", part, " ", size), func(t *testing.T) {
					unfinished := `{"text":"` + strings.Repeat(prose+part, 40)
					_, early := streamEarly(t, rules, []model.ToolCall{{Name: "write", Arguments: []byte(unfinished)}}, func() int { return size })
					if early < len(unfinished)*3/4 {
						t.Errorf("%d of %d bytes were emitted before the end", early, len(unfinished))
					}
				})
			}
		}
	}
}
