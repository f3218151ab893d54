package policy

import (
	"encoding/json"
	"math"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
)

// PeerAnswers restores values in what another organisation has written. That organisation chooses
// every URL there, so all of them are guarded. It must be used by one goroutine only.
type PeerAnswers struct {
	vault   *vault
	request *Request
	size    int // of the values that it has restored
	limit   int // of size

	bySchema bool
}

// NewPeerAnswers returns the PeerAnswers for the placeholders of a Concealer with this key and values.
func NewPeerAnswers(key []byte, values []Value) *PeerAnswers {
	return &PeerAnswers{vault: vaultOf(key, values), limit: math.MaxInt}
}

// PeerAnswersOf returns the PeerAnswers for placeholders that a ruleset has made with its tenant's key.
func PeerAnswersOf(restored []model.Restored) *PeerAnswers {
	v := newVault(nil)
	for _, r := range restored {
		label, _ := splitName(strings.Trim(r.Placeholder, "[]"))
		v.insert(&hidden{Restored: r, typ: strings.TrimSuffix(label, "_"), escaped: escape(r.Value)})
	}
	return &PeerAnswers{vault: v, limit: math.MaxInt}
}

// Within returns a PeerAnswers that stops restoring once its values exceed limit bytes in total. A short
// text can repeat the placeholder of a long value.
func (a *PeerAnswers) Within(limit int) *PeerAnswers {
	return &PeerAnswers{vault: a.vault, request: a.request, limit: limit, bySchema: a.bySchema}
}

// To returns a PeerAnswers for the answers to a request, whose addresses get their values back. If the
// request has an output schema, an escaped line break in a JSON string ends a bare URL.
func (a *PeerAnswers) To(request *Request, bySchema bool) *PeerAnswers {
	return &PeerAnswers{vault: a.vault, request: request, limit: a.limit, bySchema: bySchema}
}

// Unrestored counts the placeholders that are left in a restored text.
func (a *PeerAnswers) Unrestored(text string) int { return newRecogniser(a.vault).count(text) }

// Size returns the bytes of the values that a has restored.
func (a *PeerAnswers) Size() int { return a.size }

func linkGuard() *urlGuard {
	return &urlGuard{written: urlTracker{links: true}, decoded: urlTracker{links: true}}
}

func (a *PeerAnswers) restorer(bySchema bool) *restorer {
	guard := func() *urlGuard {
		g := linkGuard()
		g.bySchema = bySchema
		return g
	}
	return &restorer{vault: a.vault, guard: guard, request: a.request, size: a.size, limit: a.limit}
}

// Text returns text with its values.
func (a *PeerAnswers) Text(text string) string {
	r := a.restorer(a.bySchema)
	restored := r.whole(text)
	a.size = r.size
	return restored
}

// Arguments returns the arguments of a call of the client's tool with their values. schema is the tool's.
func (a *PeerAnswers) Arguments(arguments, schema json.RawMessage) json.RawMessage {
	r := a.restorer(false)
	restored := r.arguments(arguments, schema)
	a.size = r.size
	return restored
}

// KeepsPlaceholder reports whether restored arguments still have one of the run's placeholders.
func (a *PeerAnswers) KeepsPlaceholder(arguments json.RawMessage) bool {
	return newRecogniser(a.vault).inCall(arguments, true) != nil
}

// JSON returns a document with its values. It is treated as one text, because that is how a chat
// application may show it: an image can begin in one string and end in another.
func (a *PeerAnswers) JSON(document json.RawMessage) json.RawMessage {
	restored := json.RawMessage(a.Text(string(document)))
	if !rawjson.Valid(restored) || leavesAddressOpen(document) {
		return document
	}
	return restored
}

// leavesAddressOpen reports whether a string ends inside the address of an image, and another string may
// have a placeholder. A reader may show the strings in another order, as a question is shown before its options.
func leavesAddressOpen(document json.RawMessage) bool {
	for token := range rawjson.Tokens(document) {
		if token.Kind != '"' {
			continue
		}

		var t urlTracker
		for _, c := range []byte(rawjson.TextOrRaw(document[token.From:token.To])) {
			t.feed(c)
		}

		isOpen := t.html.style || t.html.inAddress() || t.markdown.inInline()
		if isOpen && (MayHavePlaceholder(document[:token.From]) || MayHavePlaceholder(document[token.To:])) {
			return true
		}
	}
	return false
}

// PeerStream restores the answers of one run piece by piece. It must get the beginning of each answer
// without gaps. Readers may lose an answer's end, so it releases text only where no address is open:
// the values of the next answer would become part of that address.
type PeerStream struct {
	restorer restorer
	waiting  strings.Builder // restored, but not yet released
	released urlGuard        // as it was after the released text
	previous urlGuard        // released, before the latest Push
}

// NewPeerStream returns a PeerStream. Its first call must be Begin.
func NewPeerStream() *PeerStream { return &PeerStream{released: *linkGuard()} }

// Begin starts the next answer, and discards what is left of the last. An address that was left open
// stays so, because a reader may join the answers.
func (s *PeerStream) Begin(a *PeerAnswers) {
	guard := new(s.released)
	guard.beginAnswer(a.bySchema)

	endsApproved := s.restorer.out != nil && s.restorer.out.endsApproved
	s.restorer = restorer{vault: a.vault, guard: func() *urlGuard { return guard }, request: a.request, limit: a.limit}
	s.restorer.begin()

	last := guard.written.recent.last()
	s.restorer.out.foreign = guard.inAddress() || (last != 0 && last != ' ')
	s.restorer.out.endsApproved = endsApproved
	s.waiting.Reset()
}

// Push returns the text that can be released after this piece. final means that the answer ends.
func (s *PeerStream) Push(piece string, final bool) string {
	s.previous = s.released
	s.waiting.WriteString(s.restorer.push(piece, final))
	if !final && !s.restorer.out.urls.idle() {
		return ""
	}

	text := s.waiting.String()
	s.waiting.Reset()
	s.released = *s.restorer.out.urls
	return text
}

// Withdraw says that no reader gets the text of the latest Push. The next call must be Begin.
func (s *PeerStream) Withdraw() { s.released = s.previous }

// Waiting returns how many bytes are held back.
func (s *PeerStream) Waiting() int {
	return s.waiting.Len() + len(s.restorer.out.text) - s.restorer.out.taken
}
