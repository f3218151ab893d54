package negotiation_test

import (
	"encoding/json"
	"math"
	"math/big"
	"testing"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/negotiation"
)

func amounts() *rapid.Generator[negotiation.Amount] {
	return rapid.Map(rapid.Int64Range(0, int64(negotiation.MaxAmount)), func(n int64) negotiation.Amount {
		return negotiation.Amount(n)
	})
}

// Both sides compute a charge by themselves, so it has to be exact for all counts a peer may report.
func TestTerms_Charge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		terms := negotiation.Terms{
			Fee: amounts().Draw(t, "fee"), Input: amounts().Draw(t, "input"),
			Output: amounts().Draw(t, "output"), Cap: amounts().Draw(t, "cap"),
		}
		counts := rapid.Int64Range(0, math.MaxInt64)
		in, out, feeDue := counts.Draw(t, "in"), counts.Draw(t, "out"), rapid.Bool().Draw(t, "due")
		want := new(big.Int).Mul(big.NewInt(in), big.NewInt(int64(terms.Input)))
		want.Add(want, new(big.Int).Mul(big.NewInt(out), big.NewInt(int64(terms.Output))))
		want.Div(want.Add(want, big.NewInt(999_999)), big.NewInt(1_000_000))
		if feeDue {
			want.Add(want, big.NewInt(int64(terms.Fee)))
		}
		if limit := big.NewInt(int64(terms.Cap)); want.Cmp(limit) > 0 {
			want = limit
		}
		if got := terms.Charge(in, out, feeDue); int64(got) != want.Int64() {
			t.Fatalf("charge %d, want %v", got, want)
		}
	})
}

func TestAmount_JSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := amounts().Draw(t, "amount")
		raw, _ := json.Marshal(want)
		var got negotiation.Amount
		if err := json.Unmarshal(raw, &got); err != nil || got != want {
			t.Fatalf("%d became %s and %d: %v", want, raw, got, err)
		}
	})
	for _, bad := range []string{"-1", "0.0000000001", "1000000.01", "1e400", "NaN", `"1"`, ""} {
		if a, err := negotiation.ParseAmount(bad); err == nil {
			t.Errorf("%q is accepted as %v", bad, a)
		}
	}
}

func TestTerms_Exceeds(t *testing.T) {
	accepted := negotiation.Terms{Fee: 2, Input: 2, Output: 2, Cap: 9}
	if accepted.Exceeds(&accepted) || new(negotiation.Terms).Exceeds(&accepted) {
		t.Error("the same or a lower price counts as a rise")
	}
	for _, risen := range []negotiation.Terms{{Fee: 3}, {Input: 3}, {Output: 3}, {Cap: 10}} {
		if both := risen.Covering(&accepted); !risen.Exceeds(&accepted) || risen.Exceeds(&both) || accepted.Exceeds(&both) {
			t.Errorf("%+v: not a rise, or not covered by %+v", risen, both)
		}
	}
}
