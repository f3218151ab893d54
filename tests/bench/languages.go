package main

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/nexixai/agentos/tests/harness"
)

// language generates text for the search benchmark.
type language struct {
	name          string
	word, unknown func() string // no text has an unknown word
	split         func(string) []string
}

func (l language) text(words int) string {
	var text strings.Builder
	for range words {
		text.WriteString(l.word())
	}
	return text.String()
}

// languages returns English, drawn from the words of the appendix, and synthetic Japanese: words of
// kanji or katakana with Zipf's frequencies, and particles.
func (b *bench) languages() []language {
	root, err := harness.Root()
	b.check(err)
	appendix, err := os.ReadFile(filepath.Join(root, "docs/product/agentos-prs/v1.02-schemas-appendix.md"))
	b.check(err)
	random := rand.New(rand.NewPCG(1, 1))
	letters := func(first, among rune, n int) (word string) {
		for range n {
			word += string(first + random.Int32N(among))
		}
		return word
	}
	english, japanese := splitWords(string(appendix)), []string{}
	for range 10_000 {
		japanese = append(japanese, letters('一', 2000, 2), letters('一', 500, 2), letters('ァ', 80, 3))
	}
	rank, particles := rand.NewZipf(random, 1.05, 3, uint64(len(japanese)-1)), []string{"", "", "の", "を", "は", "に", "が", "します。"}
	return []language{{
		name: "English", split: splitWords, unknown: func() string { return "zq" + letters('a', 26, 6) },
		word: func() string { return english[random.IntN(len(english))] + " " },
	}, {
		name: "Japanese", split: splitBigrams, unknown: func() string { return letters('金', 500, 4) },
		word: func() string { return japanese[rank.Uint64()] + particles[random.IntN(len(particles))] },
	}}
}

func splitWords(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

// splitBigrams stands in for a Japanese tokenizer. SQLite's trigrams can't find words of two characters.
func splitBigrams(text string) (pairs []string) {
	for _, run := range splitWords(text) {
		for letters := []rune(run); len(letters) > 1; letters = letters[1:] {
			pairs = append(pairs, string(letters[:2]))
		}
	}
	return pairs
}
