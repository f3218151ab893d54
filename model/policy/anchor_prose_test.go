package policy

import "testing"

// An anchor that matches in prose changes no result, but makes the scan of each prompt ten times slower.
func TestAnchors_SkipProse(t *testing.T) {
	const prose = "Order 117 has 16 items at 117.17 each, and ships in week 14 or by 3 May."
	if from, to := nextCandidates(prose, 0); from != len(prose) {
		t.Errorf("got the candidate %q, want none", prose[from:to])
	}
}
