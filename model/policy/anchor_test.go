package policy_test

import (
	"context"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/model/policy"
)

// shortest has the forms of each detector that come closest to missing their anchor.
var shortest = []string{
	"a@b.cd", "é@é.éé", "1.2.3.4", "8.8.8.8", "a:b::", "abcd:ab::", "1:2:3:4:5:6:7:8", "2a00:1450:4001:81b:1:2:3:200e", "::a",
	"1:2:3:4:5:6:9.2.3.4", "+49 (3) 0/1 2 3 4 5 6", "+4\u20119\u2011\u20113\u20110\u20111234567", "(415)555-0123",
	"1 (415)555-0123", "NO93\u00a08601\u00a01117\u00a0947", "MT84MALT011000012345MTLCAST001S", "o'hara@firm.de", "ann%40firm.de",
	"hf_abcdefghijABCDEFGHIJ0123456789", "npm_abcdefghijABCDEFGHIJ0123456789", "xoxb-1a2b3c4d5e6f", "rk_live_a1b2c3d4e5",
	"glpat-a1b2c3d4e5A1B2C3D4E5", "github_pat_a1b2c3d4e5A1B2C3D4E5x9", "AIzaa1b2c3d4e5A1B2C3D4E5a1b2c3d4e5A1B2C",
	"NO 93 8601 1117 947", "ASIAIOSFODNN7EXAMPLE", strings.Repeat("name.", 20), "1e+", "Phone: 12 345", "fax 1/2345", "tel (1)2345",
	"some words without anything in them ",
}

// anchorCheck returns a check that text is redacted alike with and without anchors. An expression, even
// one that never matches, makes the scanner try every position.
func anchorCheck(tb testing.TB) func(t rapid.TB, text string) {
	never := policy.Expression{Name: "never", Pattern: `\x00\x01\x02\x03\x04`}
	exhaustive := policy.Default()
	exhaustive.Deny = []policy.Expression{never}
	anchored, everywhere := MustCompile(tb, policy.Default()), MustCompile(tb, exhaustive)
	concealer := func(deny ...policy.Expression) func(string) string {
		set := policy.Reversible()
		set.Deny = deny
		rules := MustCompile(tb, set)
		engine := policy.New(policy.Options{
			Lookup: func(context.Context, string, string) (*policy.Rules, bool, error) { return rules, true, nil },
			Key:    func(context.Context, string) ([]byte, error) { return []byte("key"), nil },
		})
		return func(text string) string { return send(tb, engine, "tnt_a", userSays(text)).sent.Messages[0].Content }
	}
	conceal, concealEverywhere := concealer(), concealer(never)
	return func(t rapid.TB, text string) {
		if strings.Contains(text, "\x00\x01") {
			return
		}
		got, gotOutcome := whole(tb, anchored, text)
		want, wantOutcome := whole(tb, everywhere, text)
		if got != want || !reflect.DeepEqual(gotOutcome, wantOutcome) {
			t.Errorf("%q became %q, and %q without anchors", text, got, want)
		}
		if got, want := conceal(text), concealEverywhere(text); got != want {
			t.Errorf("%q was concealed as %q, and as %q without anchors", text, got, want)
		}
	}
}

// Requirements: B4.
func TestAnchors_MissNothing(t *testing.T) {
	t.Parallel()
	check := anchorCheck(t)
	for _, form := range shortest {
		for _, before := range []string{"", " ", "plain words, then ", `plain words\n`, "[", "日本語の文章です"} {
			check(t, before+form)
			check(t, before+form+" and more")
		}
	}
	pieces := rapid.OneOf(rapid.SampledFrom(fragments), rapid.SampledFrom(shortest))
	rapid.Check(t, func(rt *rapid.T) {
		check(rt, strings.Join(rapid.SliceOfN(pieces, 0, 24).Draw(rt, "pieces"), ""))
	})
}

// Every number of up to eight bytes is found alike, whether or not it is taken for an id or a price.
func TestAnchors_ShortNumbers(t *testing.T) {
	t.Parallel()
	check := anchorCheck(t)

	var extend func(number string)
	extend = func(number string) {
		if len(number) >= 5 {
			check(t, "Phone: "+number)
			check(t, "Tel. ("+number+", or")
		}
		if len(number) < 8 {
			for _, c := range "7. " {
				extend(number + string(c))
			}
		}
	}
	extend("7")
}

func FuzzAnchors(f *testing.F) {
	for _, s := range shortest {
		f.Add("some words " + s)
	}
	f.Fuzz(func(t *testing.T, text string) { anchorCheck(t)(t, text) })
}

// A text without personal data is not copied.
func TestRules_Texts_NoCopy(t *testing.T) {
	rules := MustCompile(t, policy.Default())
	texts := []string{strings.Repeat("Order 1234567 has 3 items at 12.50 each. std::vector<int> x;\n", 1000)}
	if n := testing.AllocsPerRun(5, func() { _, _, _ = rules.Texts(texts, "t") }); n > 4 {
		t.Errorf("%v allocations", n)
	}
}

// An encoded address may begin far into a word, which must not be walked again for each of its bytes.
// That would take many minutes here.
func TestAnchors_AddressInLongWord(t *testing.T) {
	t.Parallel()
	rules := MustCompile(t, policy.Reversible())
	engine := policy.New(policy.Options{
		Lookup: func(context.Context, string, string) (*policy.Rules, bool, error) { return rules, true, nil },
		Key:    func(context.Context, string) ([]byte, error) { return []byte("key"), nil },
	})
	word := strings.Repeat("z", 1<<20) + "%20"
	got := send(t, engine, "tnt_a", userSays(word+"ann%40firm.de")).sent.Messages[0].Content
	if !strings.HasPrefix(got, word+"[EMAIL_") {
		t.Errorf("the text ends with %q", got[max(len(got)-40, 0):])
	}
}
