package policy_test

import (
	"context"
	"encoding/json"
	"slices"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// A restored value names its type only if the type alone decides who may read the value.
func TestRestored_Types(t *testing.T) {
	t.Parallel()
	set := policy.Reversible()
	set.Custom = []policy.Expression{{Name: "phone", Pattern: `ext\d{4}`}, {Name: "board", Pattern: `ceo@corp\.com`}}
	rules := MustCompile(t, set)
	e := policy.New(policy.Options{
		Lookup: func(context.Context, string, string) (*policy.Rules, bool, error) { return rules, true, nil },
	})

	const iban = "DE89370400440532013000"
	for value, want := range map[string]string{
		"ann@globex.com": policy.Email, iban: policy.IBAN, "+49 30 1234567": policy.Phone,
		"ext1234": "", "ceo@corp.com": "", "x" + iban + "@globex.com": "",
	} {
		x := send(t, e, "tnt_a", userSays(iban, value))
		answer, _ := x.answer(t, calling("send", `{"to":"`+x.found[1]+`"}`))

		got := answer.ToolCalls[0].Restored
		if want := []model.Restored{{Placeholder: x.found[1], Value: value, Type: want}}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

// A value that an earlier target wasn't allowed to read goes to a target whose ruleset lets its type pass.
// The earlier placeholder can still be restored.
func TestConcealer_PassingValues(t *testing.T) {
	t.Parallel()
	const text = "Call 030 1234567 about order 030 1234567, or write to ann@globex.com."
	key := []byte("key")

	strict, err := policy.NewConcealer(policy.Default(), key, nil, true)
	if err != nil {
		t.Fatal(err)
	}
	first := strict.Redact(text)

	loose, err := policy.NewConcealer(policy.Ruleset{ID: "pol_a", Redact: []string{policy.Email}}, key, strict.Values(), true)
	if err != nil {
		t.Fatal(err)
	}

	const want = "Call 030 1234567 about order 030 1234567, or write to $."
	if got := placeholders.ReplaceAllString(loose.Redact(text), "$$"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	loose.Keep(first)
	if got := policy.NewPeerAnswers(key, loose.Values()).JSON(json.RawMessage(`"` + first + `"`)); string(got) != `"`+text+`"` {
		t.Errorf("got %s, want %q", got, text)
	}
}

// A tool's output has escapes in place of NUL and invalid bytes. Such an escape ends a word.
func TestRedact_AfterByteEscape(t *testing.T) {
	t.Parallel()
	const text = `a\x004111111111111111\xE9sk-zq7Hc2LmX9vB4nT6yR1wE8uK\x00DE89370400440532013000`
	const want = `a\x00[REDACTED:card]\xE9[REDACTED:secret]\x00[REDACTED:iban]`

	rules := MustCompile(t, policy.Default())
	if got, streamed := rules.Redact(text), stream(t, rules, chunks(text, 1)); got != want || streamed != want {
		t.Errorf("got %q and the stream %q, want %q", got, streamed, want)
	}
}

// Mail programs wrap an IBAN, and people put a space after its country. Words in capitals stay.
//
// Requirements: B4.
func TestIBAN_Gaps(t *testing.T) {
	t.Parallel()
	rules := MustCompile(t, policy.Default())

	for _, iban := range []string{
		"DE89 3704 0044\n0532 0130 00", "DE89 3704 0044 \r\n0532 0130 00", "DE89 3704\n> > 0044 0532 0130 00",
		"DE 89 3704 0044 0532 0130 00", "GB 82 WEST 1234 5698\n  7654 32",
	} {
		if got, want := rules.Redact("Pay to "+iban+" today."), "Pay to [REDACTED:iban] today."; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	// An IBAN that a ruleset lets pass stays whole, although its end has the form of a phone number.
	phones := MustCompile(t, policy.Ruleset{ID: "pol_a", Redact: []string{policy.Phone}})
	const text, want = "DE89 3704 0044 0532 0130 00, or 0044 532 013000", "DE89 3704 0044 0532 0130 00, or [REDACTED:phone]"
	if got, streamed := phones.Redact(text), stream(t, phones, chunks(text, 1)); got != want || streamed != want {
		t.Errorf("got %q and the stream %q, want %q", got, streamed, want)
	}

	for n := range 100 {
		check := string([]byte{'0' + byte(n/10), '0' + byte(n%10)})
		for _, text := range []string{"AT " + check + " WE MEET IN THE HALLS", "DE" + check + " 3704\n\n0044\n0532 01X0 00"} {
			if got := rules.Redact(text); got != text {
				t.Errorf("got %q, want %q", got, text)
			}
		}
	}
}
