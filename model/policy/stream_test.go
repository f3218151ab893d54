package policy_test

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/model/policy"
)

// fragments are the parts from which texts are assembled: values, parts of values, and surrounding text.
var fragments = []string{
	"bob@example.com", "bob@", "@example", ".com", "a.b+c", "4111 1111 1111 1111", "4111", " 1111", "-1111", "378282246310005", "415-555-0100", "+1 ",
	"(415) ", "555-0100", "030 ", "01 23 45 67 89", "0049", "DE89 3704 0044 0532 0130 00", "DE89", " 3704", "gb82west12345698765432", "078-05-1120", "078 05",
	"192.168.1.20", "192.", "1.2.3.4.5", "2001:db8::1", "::1", "::", "fe80:", "aos_0123456789abcdefghij", "aos_", "sk-", "AKIAIOSFODNN7EXAMPLE", "AKIA",
	"ghp_0123456789abcdefghijABCDEFGHIJ012345", jwt, "eyJhbGciOi", ".eyJzdWIiOi", pemKey, "-----BEGIN ", "PRIVATE KEY-----", "-----END PRIVATE KEY-----", "-----",
	" ", "  ", "\n", ".", ",", "-", "_", ":", "(", ")", "/", "+", "x", "Z", "7", "00", "word", "Ünï", "é", "日本", "\u00a0", "EMP-", "EMP-12345", "%", "@",
	"\u202f", "\u2011", "\u2013", "4111\u202f1111\u202f1111\u202f1111", `{"`, `{"card": `, `"id": `, `"`, `\n`, `\\`, "[", "]", "}", "-4111111111111111", "12.5e3", "12345",
	"order no. ", "version ", "git@github.com:", "ssh://", "ann@example.com:src/", "5120 5121 5122 5123", "01 02 03", "MA 02110-1301", "127.0.0.1", "::ffff:",
	"768 512 4096", "213 417 1933", "+20481024", "+4294967296", " lines", "call ", "sk-toggleable-label", "-arrow",
	"Phone: ", `{"phones":["`, `","`, "12 345", " EUR", "10:15", "SSN ", "536904399", "aws_secret_key=", awsKey, "whsec_", `\u003e`,
	"ajt_some_long_name_of_words",
}

func rulesets(tb testing.TB) []*policy.Rules {
	return []*policy.Rules{
		MustCompile(tb, policy.Default()),
		MustCompile(tb, policy.Ruleset{
			ID: "p", Redact: policy.Types(),
			Custom: []policy.Expression{{Name: "a", Pattern: `\bEMP-\d{2,5}\b`}, {Name: "b", Pattern: `(?m)^x.?Z$`}, {Name: "c", Pattern: `é{1,2}|日本?`}},
		}),
		MustCompile(tb, policy.Ruleset{ID: "p", Redact: []string{policy.Phone, policy.IP}}),
	}
}

// The central property: however a text is split, the stream produces the same result as the whole text, and at no point shows
// more than a prefix of it.
//
// Requirements: B4.
func TestFilter_EqualsWhole(t *testing.T) {
	t.Parallel()
	all := rulesets(t)
	rapid.Check(t, func(rt *rapid.T) {
		text := strings.Join(rapid.SliceOfN(rapid.SampledFrom(fragments), 0, 12).Draw(rt, "fragments"), "")
		var pieces []string
		for rest := text; rest != ""; {
			n := min(len(rest), rapid.IntRange(1, 9).Draw(rt, "size"))
			pieces, rest = append(pieces, rest[:n]), rest[n:]
		}
		for k, rules := range all {
			want, o := whole(t, rules, text)
			if got := stream(t, rules, pieces); got != want {
				rt.Fatalf("ruleset %d: %q in %q became %q, whole %q", k, text, pieces, got, want)
			}
			if back := undo(t, text, o.Redactions); back != want {
				rt.Fatalf("ruleset %d: %q: the offsets rebuild %q, not %q", k, text, back, want)
			}
		}
	})
}

// A class that ends with a surrogate matches characters of three bytes. If fewer are counted, a stream shows the beginning of a match.
func TestFilter_SurrogateClass(t *testing.T) {
	t.Parallel()
	rules := MustCompile(t, policy.Ruleset{ID: "p", Custom: []policy.Expression{{Name: "a", Pattern: `[\x{a0}-\x{dfff}]{1,20}z`}}})
	text := strings.Repeat("日", 20) + "z"
	want, _ := whole(t, rules, text)
	if got := stream(t, rules, chunks(text, 3)); got != want || want != "[REDACTED:custom:a]" {
		t.Errorf("streamed %q, whole %q", got, want)
	}
}

func FuzzFilter(f *testing.F) {
	for _, s := range fragments {
		f.Add(s+" "+s, uint8(3))
	}
	rules := rulesets(f)[0]
	f.Fuzz(func(t *testing.T, text string, size uint8) {
		want, o := whole(t, rules, text)
		if got := stream(t, rules, chunks(text, int(size)%16+1)); got != want {
			t.Fatalf("%q in pieces of %d became %q, whole %q", text, int(size)%16+1, got, want)
		}
		undo(t, text, o.Redactions)
	})
}

func BenchmarkRules_Texts(b *testing.B) {
	rules := MustCompile(b, policy.Default())
	for name, text := range map[string]string{
		"short":  "echo: hello world, please summarise this",
		"words":  strings.Repeat("the quick brown fox jumps over the lazy dog. ", 20),
		"digits": strings.Repeat("w1 w2 w3 item 42 costs 17 at 10:30 ", 20),
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(text)))
			b.ReportAllocs()
			in := []string{text}
			for b.Loop() {
				if _, _, err := rules.Texts(in, "t"); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
