package builtin

import (
	"cmp"
	"context"
	"math"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/meter"
)

// Dimensions is the size of the vectors of hash-embed-1.
const Dimensions = 256

// Embed implements model.Provider.
func (*Provider) Embed(ctx context.Context, name string, req *model.EmbedRequest) (*model.EmbedResponse, error) {
	if name != Embed {
		return nil, unknown(name)
	}
	size := req.Dimensions
	size = cmp.Or(size, Dimensions)
	if size < 1 || size > Dimensions {
		return nil, fault.Invalid("dimensions", "dimensions for the model %s must be at most %d.", Embed, Dimensions)
	}
	resp := &model.EmbedResponse{Vectors: make([][]float32, len(req.Texts)), Usage: &model.Usage{}}
	for i, text := range req.Texts {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		resp.Vectors[i] = vector(text, size)
		resp.Usage.InputTokens += meter.Words(text)
	}
	resp.Usage.TotalTokens = resp.Usage.InputTokens
	return resp, nil
}

// vector maps each word of text, and the n-grams of three to five characters within it, to one signed dimension by hashing, and
// scales the sum to unit length. Shorter vectors are prefixes of longer ones, rescaled.
func vector(text string, size int) []float32 {
	var sum [Dimensions]float64
	var grams ngrams
	addWord := func(word string) {
		add(&sum, extend(extend(fnvOffset, "w"), word), 1)
		for _, hashes := range grams.of(word) {
			for _, hash := range hashes {
				add(&sum, hash, 0.35)
			}
		}
	}

	hasWords := false
	for word := range strings.FieldsFuncSeq(strings.ToLower(text), isSeparator) {
		hasWords = true
		addWord(word)
	}
	if !hasWords && text != "" {
		addWord(text)
	}

	norm := 0.0
	for _, x := range sum[:size] {
		norm += x * x
	}
	v := make([]float32, size)
	if norm == 0 { // nothing to hash, or everything cancelled out
		v[0] = 1
		return v
	}
	norm = math.Sqrt(norm)
	for i := range v {
		v[i] = float32(sum[i] / norm)
	}
	return v
}

func isSeparator(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }

// The parameters of 64-bit FNV-1a. Package hash/fnv can't continue a hash without copying its state.
const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

// extend returns the FNV-1a hash of a text followed by more, from the hash of the text.
func extend[T string | []byte](hash uint64, more T) uint64 {
	for i := range len(more) {
		hash = (hash ^ uint64(more[i])) * fnvPrime
	}
	return hash
}

// ngrams hashes the n-grams of words. It reuses its buffers, because a load embeds millions of words.
type ngrams struct {
	text   []byte
	starts []int // of the characters of text, and its end
	hashes [3][]uint64
}

// of returns the hashes of the n-grams of three, four and five characters in a word with its boundaries. They
// are valid until the next call.
func (g *ngrams) of(word string) *[3][]uint64 {
	g.text = append(g.text[:0], '^')
	g.starts = append(g.starts[:0], 0)
	for _, r := range word {
		g.starts = append(g.starts, len(g.text))
		g.text = utf8.AppendRune(g.text, r)
	}
	g.starts = append(g.starts, len(g.text), len(g.text)+1)
	g.text = append(g.text, '$')

	for n := range g.hashes {
		g.hashes[n] = g.hashes[n][:0]
	}
	for i := 0; i+3 < len(g.starts); i++ {
		hash, from := uint64(fnvOffset), g.starts[i]
		for n, end := range g.starts[i+3 : min(i+6, len(g.starts))] {
			hash = extend(hash, g.text[from:end])
			from = end
			g.hashes[n] = append(g.hashes[n], hash)
		}
	}
	return &g.hashes
}

// add adds a weight to the dimension of a feature's hash, with the sign of its highest bit.
func add(sum *[Dimensions]float64, hash uint64, weight float64) {
	hash ^= hash >> 33
	hash *= 0xff51afd7ed558ccd // the finalizer of MurmurHash3, because FNV's high bits alone are too similar
	hash ^= hash >> 33
	sum[hash%Dimensions] += math.Copysign(weight, math.Float64frombits(hash))
}
