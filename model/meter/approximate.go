package meter

import (
	"strings"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/model"
)

// A long text is approximated from at most maxSamples pieces of sampleBytes, which bounds the time.
const (
	sampleBytes = 512
	maxSamples  = 32
)

// asciiPerToken is what most vocabularies achieve for English. The stand-in is more efficient there.
const asciiPerToken = 4

// ApproximateRequest implements model.Approximator.
func (m *Meter) ApproximateRequest(backend, name string, req *model.ChatRequest) int64 {
	if backend == wordBackend {
		n, _ := m.CountRequest(backend, name, req)
		return n
	}
	return m.approximating(name).request(req)
}

// approximating is like counter, but uses GPT-4o's vocabulary in place of an unknown one.
func (m *Meter) approximating(name string) *counter {
	c := m.counter(name)
	c.standIn = m.o200k
	return c
}

// approximate returns the likely number of tokens in s, which isn't empty.
func (c *counter) approximate(s string) int64 {
	if len(s) < memo.MinLen && utf8.RuneCountInString(s) == len(s) { // each step of a run counts these again
		return int64(len(s)+asciiPerToken-1) / asciiPerToken
	}
	var tokens, ascii, sampled int
	for at, step := 0, max(sampleBytes, len(s)/maxSamples); at < len(s); at += step {
		piece := s[at:min(at+sampleBytes, len(s))]
		tokens += int(c.tokenize(c.standIn(), strings.ToValidUTF8(piece, "")))
		sampled += len(piece)
		for i := range len(piece) {
			if piece[i] < utf8.RuneSelf {
				ascii++
			}
		}
	}
	return int64(max(tokens, (ascii+asciiPerToken/2)/asciiPerToken, 1)) * int64(len(s)) / int64(sampled)
}
