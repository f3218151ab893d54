package outputlimit_test

import (
	"slices"
	"testing"

	"github.com/nexixai/agentos/model/outputlimit"
	"github.com/nexixai/agentos/model/ratelimit"
)

// The limits of a request's attempts must grow and come to an end, or answers would be discarded for ever.
func TestReduction_Limit(t *testing.T) {
	for name, c := range map[string]struct {
		input, full int64
		refusal     ratelimit.Limit
		want        []int64
	}{
		"a large model":      {full: 128_000, want: []int64{8192, 32_768, 64_000}},
		"a smaller one":      {full: 64_000, want: []int64{8192, 32_000}},
		"a modest limit":     {full: 8000},
		"a small cost limit": {full: 18_000, refusal: ratelimit.Limit{Tokens: 30_000}, want: []int64{4500, 9000}},
		"above the account":  {full: 62_000, refusal: ratelimit.Limit{Tokens: 30_000, Oversized: true}, want: []int64{7500}},
		"a long input":       {input: 7000, full: 62_000, refusal: ratelimit.Limit{Tokens: 8000, Oversized: true}, want: []int64{500}},
	} {
		r := outputlimit.Reduction{}.After(c.refusal, c.input, c.full)

		var got []int64
		for discarded := range 100 {
			if limit := r.Limit(c.input, c.full, discarded); limit > 0 {
				got = append(got, limit)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
