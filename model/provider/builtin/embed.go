package builtin

import (
	"cmp"
	"context"
	"hash/fnv"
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
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	if len(words) == 0 && text != "" {
		words = []string{text}
	}
	var feature []byte
	var starts []int // of the characters of feature, and its end
	for _, w := range words {
		feature = append(append(feature[:0], 'w'), w...)
		add(&sum, feature, 1)

		feature = append(feature[:0], '^')
		starts = append(starts[:0], 0)
		for _, r := range w {
			starts = append(starts, len(feature))
			feature = utf8.AppendRune(feature, r)
		}
		starts = append(starts, len(feature), len(feature)+1)
		feature = append(feature, '$')

		for n := 3; n <= 5; n++ {
			for i := 0; i+n < len(starts); i++ {
				add(&sum, feature[starts[i]:starts[i+n]], 0.35)
			}
		}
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

func add(sum *[Dimensions]float64, feature []byte, weight float64) {
	h := fnv.New64a()
	_, _ = h.Write(feature)
	x := h.Sum64()
	x ^= x >> 33
	x *= 0xff51afd7ed558ccd // the finalizer of MurmurHash3, because FNV's high bits alone are too similar
	x ^= x >> 33
	if x>>63 == 1 {
		weight = -weight
	}
	sum[x%Dimensions] += weight
}
