package policy_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// A placeholder stands for exactly the value between « and », which comes back as it was written.
//
// Requirements: B4.
func TestReversible_WholeValues(t *testing.T) {
	t.Parallel()
	e, unmark := reversibleEngine(t), strings.NewReplacer("«", "", "»", "")
	for _, marked := range []string{
		"find «o'brien@example.com», not «brien@example.com»", "«ann.o’brien@example.com»'s order",
		"'«ann@example.com»', ‘«bob@example.com»’", "'«o'brien@example.com»'", "'find «d'arcy.o'neil@example.com»'",
		"('«ann@example.com»','«bob@example.com»')", "b'«ann@example.com» wrote'", "'a', N'«ann@example.com»'",
		"«n'diaye@example.com»", "'«o''brien@example.com»'", `'«o\'brien@example.com»'`, "«o&#39;brien@example.com»",
		"«r&d@example.com»", "?a=b&«ann@example.com»&to=«bob@example.com»", `to:\n«ann@example.com»`,
		"«nguyễn@mail.example.việt»", "请联系«ann@example.com»谢谢", "https://ann:«pa%23ss@example.com»",
		"https://crm.test/?q=«ann.lee%40example.com»&page=2", "?q=«ann%2Blee%40example%2ecom»",
		"?q=to%3A%20%27«o%27brien%40example.com»%27%2C«j%C3%BCrgen%40m%C3%BCller.example»",
		"?next=%2F%3Fq%253D«ann%2540example.com»", "«ann%40example.com»",
		"git@example.com:a/b.git, %40scope%2Fname, 5%40, 100% o'clock@noon %",
		"git@«example.ann@example.com»", "«ann@example.com»&«bob@example.com»",
		"«(030) 1234567», «(+49) 30 1234567» or («030 7654321»)", "«+49301234567-12».",
	} {
		text := unmark.Replace(marked)
		x := send(t, e, "tnt_a", model.ChatRequest{Messages: []model.Message{{Role: "tool", Content: text}}})
		seen := x.sent.Messages[0].Content
		said := placeholders.ReplaceAllString(seen, "«$0»")
		m := calling("f", string(rawjson.Quote(said)))
		m.Content = said
		got, _ := x.answer(t, m)
		streamed, arguments, err := x.streamed(m, 1)
		if got.Content != marked || streamed != marked || arguments != string(rawjson.Quote(marked)) || err != nil {
			t.Errorf("%s was seen as %s, and came back as %s, %s and %s (%v)", marked, seen, got.Content, streamed, arguments, err)
		}
	}
}

func TestDefault_KeepsAddressBoundaries(t *testing.T) {
	t.Parallel()
	got, _ := whole(t, MustCompile(t, policy.Default()), "o'brien@example.com d’arcy@example.com b'bo@example.com' ann%40example.com")
	if want := "[REDACTED:email] [REDACTED:email] b'[REDACTED:email]' ann%40example.com"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Any text is scanned to its end, and what the model sees is restored to the same text.
func FuzzAddresses(f *testing.F) {
	for _, seed := range []string{"o'b@a.bc'", "%2540%", "a%40b%2Ecd%C3", "@a@b.cd@e.fg", "b''a@b.cd", "a&\xff@é.é"} {
		f.Add(seed)
	}
	e := reversibleEngine(f)
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, `"`) || strings.Contains(text, "Zephyr") { // JSON is escaped; the name is redacted
			return
		}
		x := send(t, e, "tnt_a", userSays(text))
		if got, _ := x.answer(t, model.Message{Content: x.sent.Messages[0].Content}); got.Content != text {
			t.Fatalf("%q came back as %q", text, got.Content)
		}
	})
}
