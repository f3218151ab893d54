package policy

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/model"
)

// Small models can't work with a placeholder, and no model can put one where a grammar asks for an
// address. So the last step before a provider chooses the text that its model reads for each placeholder,
// and turns that text back into the placeholder in the model's output. All other code sees placeholders.

// addressDomain follows the digest of an e-mail placeholder that is spelled as an address. The domain is
// reserved and takes no mail (RFC 2606).
const addressDomain = "@hidden.example.com"

// speller spells the placeholders of one request to one model.
type speller struct {
	// rules is nil unless the ruleset is reversible.
	rules *reversible
	// trusted says that the model may read values.
	trusted bool

	// spelled has the text for each name that was met. It is nil for a placeholder that stays.
	spelled map[string]*spelledText
	// texts has what is turned back, in lower case.
	texts  map[string]*spelledText
	unread unreadValues
}

// spelledText is what a model reads for a placeholder.
type spelledText struct {
	placeholder   string
	text, escaped string
	// value is set if the text is the value itself.
	value *hidden
}

// Chat implements model.PlaceholderRules.
func (*Rules) Chat(req *model.ChatRequest, _ bool, sink model.Sink, chat model.ChatFunc) (*model.ChatResponse, error) {
	return new(speller).chat(req, sink, chat)
}

// Chat implements model.PlaceholderRules.
func (r *reversible) Chat(
	req *model.ChatRequest, ownServer bool, sink model.Sink, chat model.ChatFunc,
) (*model.ChatResponse, error) {
	// A model that reads a value can encode it in a URL, where nothing would recognise it.
	trusted := ownServer && r.source.TrustOwnServers && !slices.ContainsFunc(req.Tools, fetches)
	s := speller{rules: r, trusted: trusted}
	return s.chat(req, sink, chat)
}

func (s *speller) chat(req *model.ChatRequest, sink model.Sink, chat model.ChatFunc) (*model.ChatResponse, error) {
	req = replaceInRequest(req, s.spell)
	s.unread.loosenSchemas(req)
	if len(s.texts) == 0 {
		return chat(req, sink)
	}

	back := newUnspeller(s)
	stream := unspellingStream{unspeller: back, sink: sink}
	if sink != nil {
		sink = stream.push
	}

	resp, err := chat(req, sink)
	if resp != nil {
		back.message(&resp.Message)
	}

	return resp, cmp.Or(err, stream.flush())
}

// spell returns the text that the model reads for a placeholder, or false if the placeholder stays.
func (s *speller) spell(name string, inJSON bool) (string, bool) {
	if s.spelled == nil {
		s.spelled = make(map[string]*spelledText)
		s.texts = make(map[string]*spelledText)
	}

	t, met := s.spelled[name]
	if !met {
		t = s.choose(name)
		s.spelled[name] = t
	}

	switch {
	case t == nil:
		return "", false
	case inJSON:
		return t.escaped, true
	}
	return t.text, true
}

// choose decides what the model reads for a placeholder.
func (s *speller) choose(name string) *spelledText {
	h, readable := s.lookUp(name)
	if readable {
		t := &spelledText{placeholder: h.Placeholder, text: h.Value, escaped: h.escaped, value: h}
		s.expect(t, variants(h)...)
		return t
	}

	label, digest := splitName(name)
	s.unread.add(builtInType(label), h)
	if label != labelOf(Email) {
		return nil
	}

	t := &spelledText{placeholder: "[" + name + "]", text: digest + addressDomain, escaped: digest + addressDomain}
	s.expect(t, t.text, url.QueryEscape(t.text))
	return t
}

// lookUp returns the value of a placeholder, which is nil if the caller has sent the placeholder, and
// reports whether the model may read the value.
func (s *speller) lookUp(name string) (h *hidden, readable bool) {
	r := s.rules
	if r == nil {
		return nil, false
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	h = r.vault.byName[name]
	if h == nil || !s.trusted {
		return h, false
	}

	typ := r.vault.typeOf(h, &r.in)
	isSellers := r.buyer != nil && !r.buyer.hasSent(h)
	return h, typ != "" && typ != Secret && !isSellers
}

func (s *speller) expect(t *spelledText, texts ...string) {
	for _, text := range texts {
		if key := lowerASCII(text); s.texts[key] == nil || text == t.text {
			s.texts[key] = t
		}
	}
}

// variants returns the forms in which models write a value that they have read: in JSON, in a URL, and
// a number without its separators.
func variants(h *hidden) []string {
	inURL := url.QueryEscape(h.Value)
	all := []string{h.Value, h.escaped, inASCII(h.Value), inURL, strings.ReplaceAll(inURL, "+", "%20")}
	if h.typ == Email || h.typ == IP {
		return all
	}

	compact := strings.Join(strings.FieldsFunc(h.Value, func(r rune) bool { return r > 'z' || !alnum(byte(r)) }), "")
	const minCompact = 8 // a shorter one is too likely to be another number
	if len(compact) >= minCompact {
		all = append(all, compact)
	}
	return all
}

// inASCII returns a value as it is written in a JSON string that has only ASCII.
func inASCII(value string) string {
	quoted := strconv.QuoteToASCII(value)
	return quoted[1 : len(quoted)-1]
}
