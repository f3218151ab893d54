package openai

import (
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model/provider/turns"
)

// An answer's state may have baseStateValues JSON values, and one more for every bytesPerStateValue
// bytes of the response. Reasoning that is streamed token by token has far fewer.
const (
	baseStateValues    = 20_000
	bytesPerStateValue = 16
	// joinCost is about how many bytes it takes to join one value with its other pieces.
	joinCost = 64
)

// stateLimit bounds the pieces of the state, which accumulate over all chunks of an answer.
type stateLimit struct {
	received int // bytes of all chunks
	values   int
	cost     int // of joining the pieces once, in bytes
	spent    int // on joining them so far
}

// admit counts the pieces of a message and its tool calls, and reports whether they are within the limit.
func (l *stateLimit) admit(m *message) bool {
	limit := baseStateValues + l.received/bytesPerStateValue
	l.values += len(m.ToolCalls)
	for _, piece := range m.kept() {
		values := rawjson.CountValues(piece, limit)
		l.values += values
		l.cost += len(piece) + joinCost*values
	}
	return l.values <= limit
}

// admitJoin reports whether the pieces may be joined once more before the answer has ended.
func (l *stateLimit) admitJoin() bool {
	admitted := l.spent <= turns.MaxPassedState
	l.spent += l.cost
	return admitted
}
