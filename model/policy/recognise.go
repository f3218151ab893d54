package policy

import (
	"bytes"
	"encoding/json"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
)

// Models change what they copy: the case, the brackets, the label, or a few letters. This file recognises
// a placeholder in all those forms. Most of them could also be ordinary text, such as EMAIL_verification,
// so they count only if they resemble a placeholder that the model has read.

const (
	// digestSlack is how many letters a model may have dropped from a digest, or added to it.
	digestSlack = 2
	// endLen is the length of a digest's two ends. One changed letter leaves one of them whole.
	endLen = 5
)

// recogniser knows the placeholders that a model or a peer has read.
type recogniser struct {
	// byDigest has each placeholder's label. parts has that label alone, and followed by either end of the digest.
	byDigest map[string]string
	parts    map[string]bool
	// given has the digests that the caller has sent, and for which this node has no value.
	given map[string]bool
	// labels are the built-in ones and those in use.
	labels []string
}

// newRecogniser returns the recogniser of a vault's placeholders. v may be nil.
func newRecogniser(v *vault) *recogniser {
	r := &recogniser{byDigest: map[string]string{}, parts: map[string]bool{}, given: map[string]bool{}}
	for _, typ := range typesInOrder {
		r.labels = append(r.labels, labelOf(typ))
	}

	if v != nil {
		for name := range v.byName {
			r.add(name)
		}
	}
	return r
}

// maxLabels bounds the labels that a text is compared with. A request can have any number.
const maxLabels = len(typesInOrder) + maxMerged

func (r *recogniser) add(name string) {
	label, digest := splitName(name)
	r.byDigest[digest] = label
	r.parts[label] = true
	r.parts[label+digest[:endLen]] = true
	r.parts[label+digest[digestLen-endLen:]] = true

	if len(r.labels) < maxLabels {
		r.labels = appendNew(r.labels, label)
	}
}

func splitName(name string) (label, digest string) {
	return name[:len(name)-digestLen], name[len(name)-digestLen:]
}

// sighting is a placeholder in a text.
type sighting struct {
	label string
	// known says that it is or resembles one that was read, and given that it is exactly one of the caller's.
	known, given bool
}

// unescaper removes the escapes of Markdown, JSON and URLs around a placeholder.
var unescaper = strings.NewReplacer(`\`, "", "%5B", "[", "%5b", "[", "%5D", "]", "%5d", "]", "%40", "@", "%20", " ")

// find returns the placeholders in a text.
func (r *recogniser) find(text string) iter.Seq[sighting] {
	return func(yield func(sighting) bool) {
		if len(r.byDigest) == 0 && !strings.Contains(text, "_") && !strings.Contains(text, addressDomain[1:]) {
			return
		}

		text := unescaper.Replace(text)
		for start := 0; start < len(text); start++ {
			end := start
			for end < len(text) && alnum(text[end]) {
				end++
			}

			found, ok := r.judge(text[:start], text[start:end], text[end:])
			if ok && !yield(found) {
				return
			}

			if ok && strings.HasPrefix(text[end:], addressDomain) { // which would count again
				end += len(addressDomain) - 1
			}
			start = end
		}
	}
}

// judge reports whether a word is the digest of a placeholder, or begins the domain of a spelled one.
func (r *recogniser) judge(before, word, after string) (sighting, bool) {
	if len(word) < endLen {
		return sighting{}, false
	}

	if rest, ok := strings.CutPrefix(addressDomain[1:], word); ok && strings.HasPrefix(after, rest) {
		return sighting{label: labelOf(Email), known: true}, r.parts[labelOf(Email)]
	}

	digest := strings.ToLower(word)
	for at := 0; at+digestLen <= len(digest) && len(r.byDigest) > 0; at++ {
		part := digest[at : at+digestLen]
		if label := r.byDigest[part]; label != "" {
			exact := strings.HasPrefix(word, part) && strings.HasSuffix(before, label)
			return sighting{label: label, known: true, given: exact && r.given[part]}, true
		}
	}

	label := r.labelBefore(before)
	isAddress := strings.HasPrefix(after, addressDomain)
	if isAddress {
		label = labelOf(Email)
	}

	fullLength := len(word) >= digestLen-digestSlack && len(word) <= digestLen+digestSlack
	mayBeCopy := label != "" && (fullLength || strings.HasSuffix(before, "_"))
	if mayBeCopy && (r.parts[label+digest[:endLen]] || r.parts[label+digest[len(digest)-endLen:]]) {
		return sighting{label: label, known: true}, true
	}

	if !fullLength || word != digest {
		return sighting{}, false
	}

	// What remains was invented, or has been changed beyond recognition.
	bracketed := strings.HasPrefix(after, "]") && strings.HasSuffix(before, "["+label)
	return sighting{label: label}, isAddress || (bracketed && label != "")
}

// labelBefore returns the label with which a text ends, in any case and with any separator, or "".
func (r *recogniser) labelBefore(text string) string {
	name := strings.TrimRight(text[max(0, len(text)-maxLabel):], "_-: ")
	for _, label := range r.labels {
		bare := label[:len(label)-1]
		if len(name) >= len(bare) && strings.EqualFold(name[len(name)-len(bare):], bare) {
			return label
		}
	}
	return ""
}

// count returns the number of placeholders in a text.
func (r *recogniser) count(text string) (n int) {
	for range r.find(text) {
		n++
	}
	return n
}

var (
	// oneName matches a value that has room for nothing but one placeholder and some punctuation.
	oneName   = regexp.MustCompile(`^\W*(?:[\w.-]+?(?:[_:-] ?| ))?[[:alnum:]]+\W*(?:@[\w.-]+\W*)?$`)
	exactForm = regexp.MustCompile(`^\s*` + placeholderPattern + `\s*$`)
	// bareLabel matches what is left of a placeholder without its digest, such as [EMAIL] or <EMAIL_1>.
	bareLabel = regexp.MustCompile(`^\s*[\[<{]+([A-Z]+)(?:[^A-Z\]>}][^\]>}]{0,16})?[\]>}]+\s*$`)
)

// inValue returns the placeholders in a string of a call's arguments, and whether it has nothing else.
func (r *recogniser) inValue(value string) (found []sighting, whole bool) {
	found = slices.Collect(r.find(value))
	if len(value) > maxStandIn {
		return found, false
	}

	value = unescaper.Replace(value)
	if len(found) > 0 {
		words := strings.Fields(value)
		isPhrase := len(words) > 1 && r.labelBefore(words[0]) == ""
		return found, !isPhrase && (oneName.MatchString(value) || words[0] == addressDomain[1:])
	}

	// With an unknown label, the form alone could also be code such as x[N_observations].
	if exactForm.MatchString(value) {
		return []sighting{{}}, true
	}

	if match := bareLabel.FindStringSubmatch(value); match != nil && r.parts[match[1]+"_"] {
		return []sighting{{label: match[1] + "_", known: true}}, true
	}
	return nil, false
}

// inCall describes the placeholders in a call's arguments, or returns nil if there are none. With
// knownOnly, it ignores those that resemble none that was read.
func (r *recogniser) inCall(arguments json.RawMessage, knownOnly bool) (kept *model.KeptPlaceholder) {
	for token := range rawjson.Tokens(arguments) {
		if token.Kind != '"' {
			continue
		}

		found, whole := r.inValue(rawjson.TextOrRaw(arguments[token.From:token.To]))
		for _, s := range found {
			if knownOnly && !s.known {
				continue
			}

			if kept == nil {
				kept = &model.KeptPlaceholder{Type: builtInType(s.label), Given: true}
			}
			if whole && !kept.Whole {
				kept.Type = builtInType(s.label)
				kept.Whole = true
			}
			kept.Given = kept.Given && s.given
		}
	}
	return kept
}

// builtInType returns the built-in type that has this label, or "".
func builtInType(label string) string {
	typ := strings.ToLower(strings.TrimSuffix(label, "_"))
	if _, ok := kindOf(typ); !ok {
		return ""
	}
	return typ
}

// PlaceholderIn describes the placeholders in a call's arguments as far as their form shows them, or
// returns nil. It is for arguments that no model has written.
func PlaceholderIn(arguments json.RawMessage) *model.KeptPlaceholder {
	if !MayHavePlaceholder(arguments) {
		return nil
	}
	return newRecogniser(nil).inCall(arguments, false)
}

// MayHavePlaceholder reports whether a JSON document has a label's underscore before a word of the
// length of a digest. It is a fast filter for documents in which nothing can be restored.
func MayHavePlaceholder(document []byte) bool {
	if bytes.Contains(document, []byte(`\u`)) {
		return true
	}

	for {
		_, after, found := bytes.Cut(document, []byte("_"))
		if !found {
			return false
		}

		size := 0
		for size < len(after) && (is(after[size], cLetter) || after[size] == '\\') {
			size++
		}
		if size >= digestLen-digestSlack {
			return true
		}
		document = after[size:]
	}
}
