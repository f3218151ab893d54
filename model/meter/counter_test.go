package meter_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/tiktoken-go/tokenizer/codec"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/tests/seed"
)

func newMeter(t *testing.T) *meter.Meter {
	t.Helper()
	m, err := meter.New(meter.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// A text that is counted in pieces must have the tokens of the whole, wherever the pieces end.
func TestMeter_PiecesAreExact(t *testing.T) {
	parts := []string{
		" ", "  ", "\n", "\r\n", "\t", "\u00a0", "\u0085", "\u3000", "word", "Word", "WORD", "'s", "'LL", "'", "7", "2024", "½", "٣",
		".", "/", "...", `{"`, "é", "e\u0301", "\u0301", "日本語", "。", "हिन्दी", "🙂", "\xff", "\xe6\x97", "ſ", "\x1c", "\ufeff",
	}
	random := seed.Rand(t)
	m := newMeter(t)

	for name, vocabulary := range map[string]*codec.Codec{"gpt-4.1": codec.NewO200kBase(), "gpt-4": codec.NewCl100kBase()} {
		for range 3 {
			var text strings.Builder
			for text.Len() < 400<<10 {
				text.WriteString(parts[random.IntN(len(parts))])
			}

			want, err := vocabulary.Count(text.String())
			got, exact := m.CountTexts("openai", name, []string{text.String()})
			if err != nil || got != int64(want) || !exact {
				t.Errorf("%s: got %d tokens (exact: %v), want %d (%v)", name, got, exact, want, err)
			}
		}
	}
}

// Only a text with a very long word may lose its exact count, and by a few tokens at most.
func TestMeter_LongWords(t *testing.T) {
	const size, margin = 60_000, 8
	repeat := func(unit string) string { return strings.Repeat(unit, size/len(unit)) }
	random := seed.Rand(t)
	binary := make([]byte, size)
	for i := range binary {
		binary[i] = byte(random.IntN(256))
	}
	m := newMeter(t)
	vocabulary := codec.NewO200kBase()

	for name, c := range map[string]struct {
		text  string
		exact bool
	}{
		"English":        {repeat("The committee has reviewed the report. "), true},
		"code":           {repeat("if(a[i]!==b){return{x:1};}\n\t"), true},
		"Japanese":       {repeat("委員会は報告書を確認した。"), true},
		"base64":         {base64.StdEncoding.EncodeToString(binary), true},
		"a shorter word": {strings.Repeat("a", 8_000) + repeat(" b"), true},
		"one letter":     {repeat("a"), false},
		"spaces":         {repeat(" "), false},
		"no punctuation": {repeat("委員会は報告書を確認した"), false},
	} {
		want, err := vocabulary.Count(c.text)
		if err != nil {
			t.Fatal(err)
		}

		got, exact := m.CountTexts("openai", "gpt-4.1", []string{c.text})
		off := max(got-int64(want), int64(want)-got)
		wronglyExact := exact && off != 0
		if exact != c.exact || wronglyExact || off > margin {
			t.Errorf("%s: got %d tokens (exact: %v), want %d (exact: %v)", name, got, exact, want, c.exact)
		}
	}
}

// A count must stop soon after its limit in any shape of request, and be complete up to the limit.
func TestMeter_StopsAtLimit(t *testing.T) {
	const limit, margin = 20_000, 10_000
	repeat := func(text string, count int) (messages []model.Message) {
		for range count {
			messages = append(messages, model.Message{Role: "user", Content: text})
		}
		return messages
	}
	english := strings.Repeat("The committee has reviewed the report. ", 5_000)
	m := newMeter(t)

	for name, req := range map[string]*model.ChatRequest{
		"long messages":  {Messages: repeat(english, 2)},
		"short messages": {Messages: repeat(english[:1000], 300)},
		"no spaces":      {Messages: repeat(strings.Repeat("委員会は報告書を確認した。", 6_000), 1)},
		"a schema":       {Tools: []model.Tool{{Name: "a", InputSchema: fmt.Appendf(nil, `{"description":%q}`, english)}}},
	} {
		whole, _ := m.CountRequest("openai", "gpt-4.1", req)
		limited := m.For(model.Counting{Limit: limit})
		counted, _ := limited.CountRequest("openai", "gpt-4.1", req)
		likely := limited.(model.Approximator).ApproximateRequest("openai", "gpt-4.1", req)
		if counted <= limit || counted > limit+margin || likely != counted || whole <= limit+margin {
			t.Errorf("%s: got %d and %d of %d tokens, want a little more than %d", name, counted, likely, whole, limit)
		}

		if got, _ := m.For(model.Counting{Limit: whole}).CountRequest("openai", "gpt-4.1", req); got != whole {
			t.Errorf("%s: got %d tokens at the limit, want %d", name, got, whole)
		}
	}
}
