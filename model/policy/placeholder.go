package policy

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
)

// A placeholder is "[" + label + digest + "]", such as [EMAIL_qhzkrwmtbxpa]. The digest is a keyed
// hash of the value, so it depends on no other part of a request and needs no stored table. It has
// only letters, in which no detector finds anything.
const digestLen = 12

// minKnown is the length from which a known value is replaced wherever it occurs.
const minKnown = 4

// labelOf returns the label of a type's placeholders, such as "EMAIL_" or, for custom:ticket, "TICKET_".
func labelOf(typ string) string {
	return strings.ToUpper(strings.TrimPrefix(typ, customPrefix)) + "_"
}

// hidden is a value that a placeholder stands for.
type hidden struct {
	model.Restored
	typ string
	// escaped is the value as it is written inside a JSON string.
	escaped string
	// passes says that the placeholder is restored, but the value is no longer replaced.
	passes bool
}

// vault holds the values that were replaced in one call.
type vault struct {
	key []byte
	mac hash.Hash // nil until a value is added; most calls have none
	// byName has the values by their placeholders without the brackets, labels the labels in use.
	byName map[string]*hidden
	labels []string
	// byText has the values by their first MaxMatch bytes, and lengths the lengths of those keys by
	// their first minKnown bytes, in ascending order. heads is a filter for those first bytes.
	byText  map[string]*hidden
	lengths map[string][]int
	heads   headFilter
	// added has the values in the order of their arrival, and state is a hash of them and the key.
	added []*hidden
	state [sha256.Size]byte
}

func newVault(key []byte) *vault {
	return &vault{
		key: key, byName: map[string]*hidden{}, byText: map[string]*hidden{},
		lengths: map[string][]int{}, state: sha256.Sum256(key),
	}
}

// add remembers a value of a type.
func (v *vault) add(typ, value string) *hidden {
	h := v.hide(typ, value)
	v.insert(h)
	return h
}

// hide returns a value with its placeholder. It doesn't remember a new value.
func (v *vault) hide(typ, value string) *hidden {
	if v.mac == nil {
		v.mac = hmac.New(sha256.New, v.key)
	}

	label := labelOf(typ)
	v.mac.Reset()
	v.mac.Write([]byte(label + "\x00" + value))
	digest := v.mac.Sum(nil)[:digestLen]
	for i, b := range digest {
		digest[i] = 'a' + b%26
	}
	name := label + string(digest)
	if h := v.byName[name]; h != nil {
		return h
	}
	return &hidden{Restored: model.Restored{Placeholder: "[" + name + "]", Value: value}, typ: typ, escaped: escape(value)}
}

// insert adds a value whose placeholder was computed with the same key, unless it is known.
func (v *vault) insert(h *hidden) {
	name := h.Placeholder[1 : len(h.Placeholder)-1]
	if v.byName[name] != nil {
		return
	}
	v.byName[name], v.labels = h, appendNew(v.labels, name[:len(name)-digestLen])
	if !h.passes {
		v.index(h.Value, h)
		v.index(h.escaped, h)
	}
	v.added, v.state = append(v.added, h), sha256.Sum256(append(v.state[:], h.typ+"\x00"+h.Value...))
}

// escape returns value as it is written inside a JSON string. A private key that was copied from a
// string in JSON or source code has its line breaks escaped already.
func escape(value string) string {
	if strings.HasPrefix(value, pemBegin) && strings.Contains(value, `\n`) && validInString(value) {
		return value
	}
	quoted := rawjson.Quote(value)
	return string(quoted[1 : len(quoted)-1])
}

func (v *vault) index(text string, h *hidden) {
	text = text[:min(len(text), MaxMatch)]
	if len(text) < minKnown || v.byText[text] != nil {
		return
	}
	v.byText[text] = h
	v.heads.add(text)

	head := text[:minKnown]
	if at, found := slices.BinarySearch(v.lengths[head], len(text)); !found {
		v.lengths[head] = slices.Insert(v.lengths[head], at, len(text))
	}
}

// headFilter is a Bloom filter for the first minKnown bytes of texts.
type headFilter [1 << (headBits - 6)]uint64

const headBits = 12

func hashHead(head uint32) uint32 { return head * 0x9e3779b1 >> (32 - headBits) }

func (f *headFilter) add(text string) {
	bit := hashHead(binary.BigEndian.Uint32([]byte(text[:minKnown])))
	f[bit/64] |= 1 << (bit % 64)
}

// next returns the first position from at on where one of the texts may begin in s, or len(s).
func (f *headFilter) next(s string, at int) int {
	for ; at+minKnown <= len(s); at++ {
		bit := hashHead(binary.BigEndian.Uint32([]byte(s[at : at+minKnown])))
		if f[bit/64]&(1<<(bit%64)) != 0 {
			return at
		}
	}
	return len(s)
}

// nextKnown returns the first known value in s from at on, with its start and its end. A nil vault knows none.
func (v *vault) nextKnown(s string, at int) (h *hidden, start, end int) {
	if v == nil || len(v.byText) == 0 {
		return nil, len(s), len(s)
	}

	for at = v.heads.next(s, at); at < len(s); at = v.heads.next(s, at+1) {
		if h, n := v.knownAt(s[at:]); h != nil {
			return h, at, at + n
		}
	}
	return nil, len(s), len(s)
}

// knownAt returns the longest known value with which s begins, and its length in s. s has at least
// minKnown bytes.
func (v *vault) knownAt(s string) (*hidden, int) {
	for _, n := range slices.Backward(v.lengths[s[:minKnown]]) {
		if n > len(s) {
			continue
		}
		switch h := v.byText[s[:n]]; {
		case h == nil:
		case strings.HasPrefix(s, h.escaped):
			return h, len(h.escaped)
		case strings.HasPrefix(s, h.Value):
			return h, len(h.Value)
		}
	}
	return nil, 0
}

// conceal replaces what the detectors have found in s by placeholders, and between those places
// every value that is known already. Detectors judge by context, and the model decides in which
// context a value is restored: without this, {"order": "030 1234567"} would reveal a phone number.
func (v *vault) conceal(s string, found []model.Redaction, t *tally) (string, []model.Redaction) {
	widenPhones(s, found)
	for i := range found {
		found[i].Replacement = v.add(found[i].Type, s[found[i].Start:found[i].End]).Placeholder
	}

	all := v.joinOverlaps(s, found, t)
	if len(all) == 0 {
		return s, nil
	}
	var out strings.Builder
	copied := 0
	for _, r := range all {
		out.WriteString(s[copied:r.Start])
		out.WriteString(r.Replacement)
		copied = r.End
	}
	out.WriteString(s[copied:])
	return out.String(), all
}

// joinOverlaps returns the places of the found and the known values in s, with one for all that overlap.
// A peer or a model chooses the text around a restored value. In "a@b.cDE89 3704 …", a detector finds an address,
// which would hide only the beginning of the IBAN.
func (v *vault) joinOverlaps(s string, found []model.Redaction, t *tally) (joined []model.Redaction) {
	add := func(r model.Redaction) {
		if len(joined) == 0 || r.Start >= joined[len(joined)-1].End {
			joined = append(joined, r)
			return
		}

		if last := &joined[len(joined)-1]; r.End > last.End {
			last.End = r.End
			last.Replacement = ""
		}
	}

	for at := 0; at < len(s) && t.allows(len(joined)); {
		h, start, end := v.nextKnown(s, at)
		for ; len(found) > 0 && found[0].Start <= start; found = found[1:] {
			add(found[0])
		}
		if h != nil {
			add(model.Redaction{Type: h.typ, Start: start, End: end, Replacement: h.Placeholder})
		}
		at = start + 1
	}

	for i := range joined {
		if r := &joined[i]; r.Replacement == "" {
			r.Replacement = v.add(r.Type, s[r.Start:r.End]).Placeholder
		}
	}
	return joined
}

// maxLabel is the length of the longest label.
const maxLabel = id.MaxLen + len("_")

// placeholderStart returns the position of the "[" if before ends with that bracket and a label, and
// digest has the form of a digest. Otherwise it returns -1.
func placeholderStart(before, digest string) int {
	notLower := func(r rune) bool { return r < 'a' || r > 'z' }
	if !strings.HasSuffix(before, "_") || len(digest) != digestLen || strings.ContainsFunc(digest, notLower) {
		return -1
	}

	start := len(strings.TrimRight(before, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-")) - 1
	if size := len(before) - start - 1; start < 0 || before[start] != '[' || size < len("A_") || size > maxLabel {
		return -1
	}
	return start
}

// replacePlaceholders returns text with each placeholder replaced by what replace returns for its name,
// unless that reports false. The placeholders needn't be those of any vault.
func replacePlaceholders(text string, replace func(name string) (string, bool)) string {
	var out strings.Builder
	copied := 0
	for end := digestLen; end < len(text); end++ {
		next := strings.IndexByte(text[end:], ']')
		if next < 0 {
			break
		}

		end += next
		start := placeholderStart(text[:end-digestLen], text[end-digestLen:end])
		if start < 0 {
			continue
		}

		isIndex := start > 0 && alnum(text[start-1]) // as in x[N_observations]
		if isIndex && builtInType(text[start+1:end-digestLen]) == "" {
			continue
		}

		if replacement, ok := replace(text[start+1 : end]); ok {
			out.WriteString(text[copied:start])
			out.WriteString(replacement)
			copied = end + 1
		}
	}

	if copied == 0 {
		return text
	}
	return out.String() + text[copied:]
}
