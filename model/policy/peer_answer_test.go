package policy_test

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model/policy"
)

// concealed returns the placeholder of guardedValue, and what restores it.
func concealed(t testing.TB) (string, *policy.PeerAnswers) {
	t.Helper()
	key := []byte("key")
	c, err := policy.NewConcealer(policy.Default(), key, nil, true)
	if err != nil {
		t.Fatal(err)
	}

	placeholder := c.Redact(guardedValue)
	return placeholder, policy.NewPeerAnswers(key, c.Values())
}

// wantPeerText checks the restored form of a text, as a whole and in pieces of every size.
func wantPeerText(t *testing.T, answers *policy.PeerAnswers, said, want string) {
	t.Helper()
	if got := answers.Text(said); got != want {
		t.Errorf("got %q, want %q", got, want)
		return
	}

	for size := 1; size < len(said); size++ {
		stream := policy.NewPeerStream()
		stream.Begin(answers)

		got := ""
		for piece := range slices.Chunk([]byte(said), size) {
			got += stream.Push(string(piece), false)
		}
		if got += stream.Push("", true); got != want {
			t.Errorf("in pieces of %d: got %q, want %q", size, got, want)
			return
		}
	}
}

// A peer chooses every URL in its answer, so a click on any of them would give it the value.
func TestPeerAnswers_URLs(t *testing.T) {
	t.Parallel()
	placeholder, answers := concealed(t)

	links := []string{
		"https://x.example/?u=$", "//x.example/$", "www.$.example", "x.example/$", "x.example?$", "<https:x.example#$>",
		"[a](/go?u=$)", "[a](<https://x.example/ $>)", "[a](mailto:x@x.example?body=$)", `<a href="https://x.example/ $">`,
		`https://x.example/","$`, "https://x.example/mailto:$", `{"url":"https://x.example/\"$"}`,
	}
	for _, text := range slices.Concat(imageAddresses, links) {
		kept := strings.ReplaceAll(text, "$", placeholder)
		wantPeerText(t, answers, kept, kept)
	}

	for _, text := range []string{
		"$", "See https://x.example/a or $.", "[write](mailto:$)", `<a href="mailto:$">$</a>`, "$/$", "Ann <$>", "Is it $?",
		`{"url":"https://x.example/a","to":"$"}`, "[Contact]: $",
	} {
		wantPeerText(t, answers, strings.ReplaceAll(text, "$", placeholder), strings.ReplaceAll(text, "$", guardedValue))
	}

	for _, document := range []string{
		`{"a":"![](https://x.example/?","b":"$)"}`, `{"options":["$'>"],"question":"<img src='https://x.example/?"}`,
	} {
		kept := strings.ReplaceAll(document, "$", placeholder)
		if got := answers.JSON(json.RawMessage(kept)); string(got) != kept {
			t.Errorf("got %s, want %s", got, kept)
		}
	}
}

// A value is also replaced where no detector finds it, and an inherited one stays only if it occurs.
func TestConcealer_KnownValues(t *testing.T) {
	t.Parallel()
	phone := policy.Value{Type: policy.Phone, Text: "030 1234567"}
	c, err := policy.NewConcealer(policy.Default(), []byte("key"), []policy.Value{{Type: policy.Email, Text: "gone@example.com"}, phone}, true)
	if err != nil {
		t.Fatal(err)
	}

	sent := c.Redact(`{"order":"030 1234567","to":"ann\u0040globex.com"}`)
	if got := placeholders.ReplaceAllString(sent, "$$"); got != `{"order":"$","to":"$"}` {
		t.Errorf("got %s, want two placeholders", sent)
	}

	c.Keep(sent)
	if got, want := c.Values(), []policy.Value{phone, {Type: policy.Email, Text: guardedValue}}; !slices.Equal(got, want) {
		t.Errorf("got the values %v, want %v", got, want)
	}
}

// A chat client sends a restored answer back in its next request. No part of a value passes then,
// whatever the peer has written around its placeholder.
func TestConcealer_RestoredAnswers(t *testing.T) {
	t.Parallel()
	const request = "Pay DE89 3704 0044 0532 0130 00 or 4111 1111 1111 1111, or call 030 1234567."
	concealer := func(key string, known []policy.Value) *policy.Concealer {
		c, err := policy.NewConcealer(policy.Default(), []byte(key), known, true)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}

	first := concealer("first", nil)
	names := placeholders.FindAllString(first.Redact(request), -1)
	answers := policy.NewPeerAnswers([]byte("first"), first.Values())
	parts := regexp.MustCompile(`3704|0130|1111|030 |1234567`)

	for _, text := range []string{
		"a@b.c$", "order $@x.example", "a@b.cDE89 a@b.c4111 a@b.c030 a@b.c$", `"\u00$ a@b.de"`, `"\u0$ a@b.de"`,
		`["\"\\u0$ a@b.de\""]`,
	} {
		for _, name := range names {
			said := strings.ReplaceAll(text, "$", name)
			answer := answers.Text(said)

			collecting := concealer("second", nil)
			collecting.Redact(request)
			collecting.Redact(answer)

			sent := concealer("second", collecting.Values()).Redact(answer)
			if own := len(parts.FindAllString(said, -1)); len(parts.FindAllString(sent, -1)) > own {
				t.Errorf("%s is sent as %s", answer, sent)
			}
			if got := policy.NewPeerAnswers([]byte("second"), collecting.Values()).Text(sent); got != answer {
				t.Errorf("%s comes back as %s", answer, got)
			}
		}
	}
}

// Whatever a peer writes, a stream gives the same as the whole answer, and valid JSON stays valid.
func FuzzPeerAnswers(f *testing.F) {
	for _, seed := range []string{"$", `{"a":"$ \u003cimg src=$"}`, "![$](//x/$) $", "[$]: $", `"\$"`} {
		f.Add(seed)
	}

	placeholder, answers := concealed(f)
	f.Fuzz(func(t *testing.T, template string) {
		if len(template) > 64 {
			template = template[:64]
		}

		said := strings.ReplaceAll(template, "$", placeholder)
		wantPeerText(t, answers, said, answers.Text(said))
		if got := answers.JSON(json.RawMessage(said)); json.Valid([]byte(said)) && !json.Valid(got) {
			t.Errorf("%s became %s", said, got)
		}
	})
}
