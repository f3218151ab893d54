package meter

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tiktoken-go/tokenizer/codec"

	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/model"
)

// Tokens that an OpenAI model uses for the framing of a chat: for each message, and for the start of the answer.
const (
	framePerMessage = 4
	frameOfAnswer   = 3
)

// wordBackend is the backend whose tokens are words.
const wordBackend = "builtin"

// maxExact is the length in bytes of the longest text that is tokenized; longer texts are estimated. This limits the time that
// counting takes.
const maxExact = 1 << 20

// Options configures a Meter.
type Options struct {
	// Table is the price list; the zero value means DefaultTable.
	Table Table
	// Kind returns the kind of a backend, such as azure; nil means that each is called like its kind.
	Kind func(backend string) string
	// Known returns the public price of a model of a kind of backend, for models that the price list doesn't name; nil knows none.
	Known func(kind, model string) (Price, bool)
	// Turns limits the counting of long texts; nil means a queue of the Meter's own.
	Turns *turns.Queue
}

// Meter implements model.Meter. It is safe for concurrent use.
type Meter struct {
	*shared
	counting model.Counting
}

// shared is what a Meter has in common with those that For returns.
type shared struct {
	turns *turns.Queue
	kind  func(backend string) string
	known func(kind, model string) (Price, bool)
	table atomic.Pointer[Table]

	// The vocabularies are loaded on first use. Naming them here, and not through tokenizer.Get, keeps
	// the library's other ones out of the binary.
	o200k, cl100k func() *codec.Codec
}

var (
	_ model.Meter        = (*Meter)(nil)
	_ model.Estimator    = (*Meter)(nil)
	_ model.Approximator = (*Meter)(nil)
	_ model.SharedMeter  = (*Meter)(nil)
)

// New returns a Meter.
func New(o Options) (*Meter, error) {
	if o.Table.Prices == nil && o.Table.Default.InputNUSD == 0 {
		o.Table = DefaultTable()
	}
	if o.Kind == nil {
		o.Kind = func(backend string) string { return backend }
	}
	if o.Known == nil {
		o.Known = func(string, string) (Price, bool) { return Price{}, false }
	}
	if o.Turns == nil {
		o.Turns = turns.New(turns.Options{})
	}
	m := &Meter{shared: &shared{
		turns: o.Turns,
		kind:  o.Kind, known: o.Known, o200k: sync.OnceValue(codec.NewO200kBase), cl100k: sync.OnceValue(codec.NewCl100kBase),
	}}
	if err := m.Replace(o.Table); err != nil {
		return nil, err
	}
	return m, nil
}

// For implements model.SharedMeter.
func (m *Meter) For(c model.Counting) model.Meter { return &Meter{shared: m.shared, counting: c} }

// Replace replaces the price list for all calls priced from now on.
func (m *Meter) Replace(t Table) error {
	if err := t.Validate(); err != nil {
		return err
	}
	m.table.Store(&t)
	return nil
}

// CountRequest implements model.Meter.
func (m *Meter) CountRequest(backend, name string, req *model.ChatRequest) (int64, bool) {
	if backend == wordBackend {
		n := int64(0)
		for i := range req.Messages {
			n += WordsOf(&req.Messages[i])
		}
		return n, true
	}
	// Each server frames messages and tools in its own way, so the result is exact only for wordBackend.
	return m.counter(name).request(req), false
}

// EstimateRequest implements model.Estimator. It takes no vocabulary, whose use costs about a millisecond for 8 KB.
func (m *Meter) EstimateRequest(req *model.ChatRequest) int64 { return new(counter).request(req) }

// CountTexts implements model.Meter.
func (m *Meter) CountTexts(backend, name string, texts []string) (int64, bool) {
	if backend == wordBackend {
		n := int64(0)
		for _, text := range texts {
			n += Words(text)
		}
		return n, true
	}
	c := m.counter(name)
	defer c.endTurn()
	for _, text := range texts {
		c.text(text)
	}
	return c.total, c.codec != nil && !c.cut
}

// CountMessage implements model.Meter.
func (m *Meter) CountMessage(backend, name string, msg *model.Message) (int64, bool) {
	if backend == wordBackend {
		return WordsOf(msg), true
	}
	c := m.approximating(name)
	defer c.endTurn()
	c.message(msg)
	c.text(msg.Reasoning)
	for _, text := range msg.Commentary {
		c.text(text)
	}
	// Vendors frame tool calls in their own ways, and may show only a summary of the reasoning.
	return c.total, c.codec != nil && !c.cut && len(msg.ToolCalls) == 0 && msg.Reasoning == ""
}

// Estimate estimates the number of tokens in s for a model whose tokenizer isn't known: one for every 3 bytes, which is more than
// nearly every tokenizer produces for text in any language.
func Estimate(s string) int64 { return estimate(len(s)) }

func estimate(bytes int) int64 { return int64(bytes+2) / 3 }

// counter returns a counter for a model: an exact one for OpenAI's models, whose vocabularies are known.
func (m *Meter) counter(name string) *counter {
	name = strings.TrimPrefix(name, "openai/")
	name = strings.TrimPrefix(name, "ft:")
	for _, p := range []struct {
		prefix string
		codec  func() *codec.Codec
	}{
		{"gpt-5", m.o200k},
		{"gpt-4.1", m.o200k},
		{"gpt-4o", m.o200k},
		{"chatgpt-4o", m.o200k},
		{"gpt-4.5", m.o200k},
		{"o1", m.o200k},
		{"o3", m.o200k},
		{"o4", m.o200k},
		{"gpt-4", m.cl100k},
		{"gpt-3.5", m.cl100k},
		{"gpt-35", m.cl100k},
		{"text-embedding-3", m.cl100k},
		{"text-embedding-ada", m.cl100k},
	} {
		if rest, ok := strings.CutPrefix(name, p.prefix); ok && (rest == "" || strings.ContainsRune("-.:", rune(rest[0]))) {
			return &counter{Counting: m.counting, turns: m.turns, codec: p.codec()}
		}
	}
	return &counter{Counting: m.counting, turns: m.turns}
}

// Words counts the words in s, which are separated by ASCII white space.
func Words(s string) int64 {
	n, in := int64(0), false
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case ' ', '\t', '\n', '\r', '\v', '\f':
			in = false
		default:
			if !in {
				n++
			}
			in = true
		}
	}
	return n
}

// fileTokens estimates what images and PDFs count. Services count the pixels of the former and the pages of the latter, neither of which a node
// knows.
func fileTokens(files []model.File) int64 {
	const image, page, pageBytes = 1_600, 2_000, 200 << 10
	n := int64(0)
	for i := range files {
		if n += image; files[i].Input() == model.InputFile {
			n += files[i].Bytes * page / pageBytes
		}
	}
	return n
}

// WordsOf counts the words in one message, as a model with words for tokens does: those of its text and its tool calls.
func WordsOf(m *model.Message) int64 {
	n := Words(m.Content)
	for i := range m.ToolCalls {
		n += Words(m.ToolCalls[i].Name) + Words(string(m.ToolCalls[i].Arguments))
	}
	return n
}

// ErrNoVocabulary means that the node doesn't know which vocabulary a model has.
var ErrNoVocabulary = errors.New("meter: unknown tokenizer vocabulary for this model")

// Text returns the text that tokens stand for in the vocabulary of a model, which is named as callers name it: with or without a backend.
func (m *Meter) Text(modelRef string, tokens []uint) (string, error) {
	c := m.counter(modelRef)
	if _, name, ok := strings.Cut(modelRef, "/"); ok && c.codec == nil {
		c = m.counter(name)
	}
	if c.codec == nil {
		return "", ErrNoVocabulary
	}
	text, err := c.codec.Decode(tokens)
	return strings.ToValidUTF8(text, "\uFFFD"), err
}
