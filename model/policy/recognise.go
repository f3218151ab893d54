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
	// byDigest has each placeholder's label. ends has its label followed by either end of its digest.
	byDigest map[string]string
	ends     map[string]bool
	// given has the digests that the caller has sent, and for which this node has no value.
	given map[string]bool
	// labels are the built-in ones and those in use.
	labels []string
}

// newRecogniser returns the recogniser of a vault's placeholders. v may be nil.
func newRecogniser(v *vault) *recogniser {
	r := &recogniser{byDigest: map[string]string{}, ends: map[string]bool{}, given: map[string]bool{}}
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
	r.ends[label+digest[:endLen]] = true
	r.ends[label+digest[digestLen-endLen:]] = true

	if len(r.labels) < maxLabels {
		r.labels = appendNew(r.labels, label)
	}
}

// addGiven adds the placeholders that a request has from its caller.
func (r *recogniser) addGiven(req *model.ChatRequest) {
	replaceInRequest(req, func(name string, _ bool) (string, bool) {
		if _, digest := splitName(name); r.byDigest[digest] == "" {
			r.given[digest] = true
			r.add(name)
		}
		return "", false
	})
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
		if len(r.byDigest) == 0 && !strings.Contains(text, "_") && !strings.Contains(text, addressDomain) {
			return
		}

		text := unescaper.Replace(text)
		for start := 0; start < len(text); start++ {
			end := start
			for end < len(text) && alnum(text[end]) {
				end++
			}

			if end-start >= endLen {
				found, ok := r.judge(text[:start], text[start:end], text[end:])
				if ok && !yield(found) {
					return
				}
			}
			start = end
		}
	}
}

// judge reports whether a word is the digest of a placeholder.
func (r *recogniser) judge(before, word, after string) (sighting, bool) {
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
	if mayBeCopy && (r.ends[label+digest[:endLen]] || r.ends[label+digest[len(digest)-endLen:]]) {
		return sighting{label: label, known: true}, true
	}

	if !fullLength || word != digest {
		return sighting{}, false
	}

	// What remains was invented, or has been changed beyond recognition.
	bracketed := strings.HasPrefix(after, "]") && strings.HasSuffix(before, "["+label)
	if isAddress || (bracketed && label != "") {
		return sighting{label: label}, true
	}

	return sighting{}, strings.HasPrefix(after, "]") && placeholderStart(before, word) >= 0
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
	oneName = regexp.MustCompile(`^\W*(?:[\w.-]+?(?:[_:-] ?| ))?[[:alnum:]]+\W*(?:@[\w.-]+\W*)?$`)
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
		isPhrase := strings.Contains(strings.Trim(value, " "), " ") && r.labelBefore(strings.Fields(value)[0]) == ""
		return found, oneName.MatchString(value) && !isPhrase
	}

	match := bareLabel.FindStringSubmatch(value)
	if match == nil {
		return nil, false
	}

	for _, label := range r.byDigest {
		if label == match[1]+"_" {
			return []sighting{{label: label, known: true}}, true
		}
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

// Inspect implements model.PlaceholderRules.
func (*Rules) Inspect(req *model.ChatRequest, calls []model.ToolCall) { inspect(nil, req, calls) }

// Inspect implements model.PlaceholderRules.
func (r *reversible) Inspect(req *model.ChatRequest, calls []model.ToolCall) {
	r.mu.Lock()
	defer r.mu.Unlock()
	inspect(r.vault, req, calls)
}

func inspect(v *vault, req *model.ChatRequest, calls []model.ToolCall) {
	r := newRecogniser(v)
	r.addGiven(req)

	for i := range calls {
		if rawjson.Valid(calls[i].Arguments) {
			calls[i].Placeholder = r.inCall(calls[i].Arguments, false)
		}
	}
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
