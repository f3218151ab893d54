package meter

import (
	"github.com/tiktoken-go/tokenizer/codec"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/model"
)

const (
	// freeBytes is how much a count tokenizes before it has to wait for turns.
	freeBytes = 2 * pieceBytes
	// minRemembered is the length of the shortest piece whose count goes into the memo of a call.
	minRemembered = 1 << 10
)

// counter adds up the tokens of texts for one model. It is used for one count, which must
// end with endTurn.
type counter struct {
	model.Counting
	codec *codec.Codec // nil: estimate
	// standIn returns the vocabulary that approximates an unknown one. If it is nil, texts are estimated by their bytes.
	standIn func() *codec.Codec
	history *memo.Memo // has the counts of a run's earlier requests; only requests, which ignore cut, set it
	turns   *turns.Queue

	total int64
	cut   bool // some text was estimated, left out, or cut within a word

	tokenized int // bytes
	turnEnds  int // the value of tokenized at which the turn is given up; 0 without a turn
}

// countKey is the memo key of a number of tokens.
type countKey struct {
	codec        *codec.Codec
	approximates bool
}

// overLimit reports whether the count may stop.
func (c *counter) overLimit() bool { return c.Limit > 0 && c.total > c.Limit }

func (c *counter) request(req *model.ChatRequest) int64 {
	defer c.endTurn()
	if c.Limit == 0 && c.Done == nil { // the memo must not get incomplete counts
		c.history = req.Memo
	}

	c.total += frameOfAnswer
	for i := range req.Messages {
		c.total += framePerMessage + fileTokens(req.Messages[i].Files)
		c.message(&req.Messages[i])
	}
	for i := range req.Tools {
		c.total += framePerMessage
		c.text(req.Tools[i].Name)
		c.text(req.Tools[i].Description)
		c.bytes(req.Tools[i].InputSchema)
	}
	c.bytes(req.ResponseFormat)
	c.bytes(req.FinalFormat)
	return c.total
}

func (c *counter) message(m *model.Message) {
	c.text(m.Content)
	c.text(m.Name)
	for i := range m.ToolCalls {
		c.total += framePerMessage
		c.text(m.ToolCalls[i].Name)
		c.bytes(m.ToolCalls[i].Arguments)
	}
}

func (c *counter) text(s string) {
	if c.codec == nil && c.standIn == nil {
		c.total += Estimate(s)
		return
	}
	c.total += memo.Text(c.history, countKey{c.codec, c.standIn != nil}, s, func() int64 { return c.count(s) })
}

func (c *counter) bytes(b []byte) {
	if c.codec == nil && c.standIn == nil {
		c.total += estimate(len(b))
		return
	}
	c.total += memo.Bytes(c.history, countKey{c.codec, c.standIn != nil}, b, func() int64 { return c.count(string(b)) })
}

// count returns the tokens of s, or of as much of it as takes the total above the limit.
func (c *counter) count(s string) int64 {
	switch {
	case s == "":
		return 0
	case c.overLimit():
		c.cut = true
		return 0
	case c.codec != nil && len(s) <= maxExact:
		return c.countPieces(s)
	}

	c.cut = true
	if c.standIn != nil {
		return c.approximate(s)
	}
	return Estimate(s)
}

func (c *counter) countPieces(s string) (tokens int64) {
	for s != "" {
		if c.Limit > 0 && c.total+tokens > c.Limit {
			c.cut = true
			break
		}

		piece, rest, exact := cutPiece(s)
		c.cut = c.cut || !exact
		tokens += c.countPiece(piece)
		s = rest
	}
	return tokens
}

func (c *counter) countPiece(piece string) int64 {
	remembered := c.Memo
	if len(piece) < minRemembered {
		remembered = nil
	}

	before := c.tokenized
	tokens := memo.Text(remembered, countKey{codec: c.codec}, piece, func() int64 { return c.tokenize(c.codec, piece) })
	if c.tokenized == before { // any number of remembered pieces may follow
		c.endTurn()
	}
	return tokens
}

// tokenize counts one piece. All but the first pieces of a count are tokenized in turn with other tenants.
func (c *counter) tokenize(vocabulary *codec.Codec, piece string) int64 {
	if c.turnEnds == 0 && c.tokenized+len(piece) > freeBytes {
		if !c.turns.Acquire(c.TenantID, c.Done) {
			c.cut = true
			return Estimate(piece)
		}
		c.turnEnds = c.tokenized + pieceBytes
	}

	n, err := vocabulary.Count(piece)
	c.tokenized += len(piece)
	if c.tokenized >= c.turnEnds {
		c.endTurn()
	}

	if err != nil {
		c.cut = true
		return Estimate(piece)
	}
	return int64(n)
}

func (c *counter) endTurn() {
	if c.turnEnds > 0 {
		c.turnEnds = 0
		c.turns.Release()
	}
}
