package fulltext

import (
	"testing"

	"pgregory.net/rapid"
)

// Copying runs of kana and ideographs changes no result, whatever stands beside them.
func TestNormalize_StableRuns(t *testing.T) {
	pieces := rapid.SampledFrom([]string{
		"東京都庁舎", "かきくけこは", "カー", "、", "。", "\u3099", "\u309a", "ﾞ", "ｶ", "\u0301", "\u200d", "\ufe00",
		"A", "Σ", "ß", "１", "™", "²", "㈱", "\u1100", "\u1161", " ", "\xff",
	})

	rapid.Check(t, func(r *rapid.T) {
		text := ""
		for _, piece := range rapid.SliceOfN(pieces, 1, 40).Draw(r, "pieces") {
			text += piece
		}

		if got, want := normalize(text), string(appendNormalized(nil, text)); got != want {
			r.Fatalf("%q: got %q, want %q", text, got, want)
		}
	})

	for c := rune(0x3000); c <= 0x9fff; c++ {
		if got := string(appendNormalized(nil, string(c))); commonCJK(c) && got != string(c) {
			t.Errorf("%q: got %q, want it unchanged", c, got)
		}
	}
}
