package docload

import (
	"errors"
	"slices"
	"strings"
	"unicode"

	"github.com/nexixai/agentos/agent/document"
)

// ErrOtherDirectory refuses a load that would replace or delete the passages of another directory.
var ErrOtherDirectory = errors.New(
	"the namespace holds the documents of another directory, which this load would replace or delete")

// fewWords is the number of distinct words below which an edit may well change most of the words.
const fewWords = 20

// kinship says how a stored file relates to the documents of a load.
type kinship int

const (
	continued kinship = iota // the load has the file's passages, or a revision of the file
	unclear                  // the load has a file with the same name and title, but too short to compare
	foreign                  // the load has another document under the same name
	absent
)

// destroysOtherDirectory reports whether documents come from another directory than the stored
// passages, which are listed by source, and would replace or delete some stored passages. It judges
// by the contents, because the path of a directory differs between checkouts of the same documents.
func (l *Load) destroysOtherDirectory(stored map[string][]document.Passage, documents []File) bool {
	loaded := make(map[string][]document.Passage)
	for _, d := range documents {
		loaded[d.Source] = d.Passages
	}
	loadedTexts := textsOf(loaded)
	storedTexts := textsOf(stored)

	count := make(map[kinship]int)
	for source, passages := range stored {
		revision, present := loaded[source]
		skipped := slices.ContainsFunc(l.Skipped, func(f SkippedFile) bool { return f.Source == source })

		switch {
		case present:
			count[l.compare(passages, revision)]++
		case skipped, hasAny(passages, loadedTexts): // the file may have been renamed
			count[continued]++
		default:
			count[absent]++
		}
	}

	isNew := func(d File) bool { return stored[d.Source] == nil && !hasAny(d.Passages, storedTexts) }
	exchangesFiles := count[absent] > 0 && slices.ContainsFunc(documents, isNew)
	losesFiles := l.Prune || count[unclear] > 0
	exchangeHarms := exchangesFiles && losesFiles
	harms := exchangeHarms || count[foreign] > 0

	// Two directories may share a file, such as a licence. A replaced document is stronger evidence
	// than a missing document.
	return harms && 2*count[foreign]+count[absent] > count[continued]
}

// compare relates a stored file to the loaded file of the same name, by the passages in which they
// differ.
func (l *Load) compare(stored, loaded []document.Passage) kinship {
	lost := without(stored, loaded)
	added := without(loaded, stored)
	if len(added) == 0 || 2*len(lost) < len(stored) {
		return continued
	}

	lostWords := wordsOf(lost)
	addedWords := wordsOf(added)
	fewest := min(len(lostWords), len(addedWords))

	shared := 0
	for word := range lostWords {
		if addedWords[word] {
			shared++
		}
	}

	title := documentTitle(lost[0].Section) // "" in passages that were stored without sections
	hasTitle := func(p document.Passage) bool { return documentTitle(p.Section) == title }
	sameTitle := title == "" || l.Metadata[sectionField] != "" || slices.ContainsFunc(loaded, hasTitle)
	keepsSome := len(lost) < len(stored)

	switch {
	case 2*shared > fewest, sameTitle && keepsSome:
		return continued
	case sameTitle && fewest < fewWords:
		return unclear
	}
	return foreign
}

// without returns the passages whose texts are not among the texts of others.
func without(passages, others []document.Passage) []document.Passage {
	texts := textsOf(map[string][]document.Passage{"": others})
	return slices.DeleteFunc(slices.Clone(passages), func(p document.Passage) bool { return texts[p.Text] })
}

func documentTitle(section string) string {
	title, _, _ := strings.Cut(section, " > ")
	return title
}

func textsOf(files map[string][]document.Passage) map[string]bool {
	texts := make(map[string]bool)
	for _, passages := range files {
		for _, p := range passages {
			texts[p.Text] = true
		}
	}
	return texts
}

func hasAny(passages []document.Passage, texts map[string]bool) bool {
	return slices.ContainsFunc(passages, func(p document.Passage) bool { return texts[p.Text] })
}

// wordsOf returns the distinct words of passages. In scripts without spaces, each character is a word.
func wordsOf(passages []document.Passage) map[string]bool {
	words := make(map[string]bool)
	separates := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	standsAlone := func(r rune) bool {
		return unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai)
	}

	for _, p := range passages {
		for word := range strings.FieldsFuncSeq(strings.ToLower(p.Text), separates) {
			if !strings.ContainsFunc(word, standsAlone) {
				words[word] = true
				continue
			}

			for _, r := range word {
				words[string(r)] = true
			}
		}
	}
	return words
}
