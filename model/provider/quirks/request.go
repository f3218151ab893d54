package quirks

import (
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/schema"
	"github.com/nexixai/agentos/model/provider/turns"
)

// Sampling returns the temperature and top_p to send to a service that allows temperatures up to 1; others allow up to 2.
func (f Form) Sampling(req *model.ChatRequest) (temperature, topP *float64) {
	if f.NoSampling {
		return nil, nil
	}
	if t := req.Temperature; t != nil {
		most := min(*t, 1)
		temperature = &most
	}
	if !f.OneSampling || temperature == nil {
		topP = req.TopP
	}
	return temperature, topP
}

// Bound returns the longest answer to ask for, given what the caller asked for; nil means that nothing limits it.
func (f Form) Bound(asked *int64) *int64 {
	for _, most := range []int64{f.MaxOutput, f.Room} {
		if most > 0 && (asked == nil || *asked > most) {
			asked = &most
		}
	}
	return asked
}

// Stops returns the stop sequences that a service takes which refuses those of white space alone.
func Stops(list []string) (kept []string) {
	for _, s := range list {
		if strings.TrimSpace(s) != "" {
			kept = append(kept, s)
		}
	}
	return kept
}

// Answer returns the schema that the service has to follow in its answer. If the request asks for JSON and the service can't check the schema,
// it is described in words instead, as a further system message.
func (f Form) Answer(format json.RawMessage, system *[]turns.Part) (closed json.RawMessage, ok bool) {
	want, isJSON := schema.Answer(format)
	if !isJSON {
		return nil, false
	}
	if closed, ok = schema.Closed(want); !ok || f.NoFormat || f.NoGrammar {
		*system = append(*system, turns.Part{Text: schema.Instruction(want)})
		return nil, false
	}
	return closed, true
}

// Arguments returns the schema of a tool's arguments, and whether the service has to follow it strictly.
func (f Form) Arguments(m *memo.Memo, t *model.Tool) (arguments json.RawMessage, strict bool) {
	type key struct{ strict bool }
	type adapted struct {
		schema json.RawMessage
		strict bool
	}
	k := key{t.Strict && !f.NoStrict && !f.NoGrammar}
	a := memo.Bytes(m, k, t.InputSchema, func() adapted {
		arguments := schema.Arguments(t.InputSchema)
		if k.strict {
			if closed, ok := schema.Closed(arguments); ok {
				return adapted{closed, true}
			}
		}
		return adapted{arguments, false}
	})
	return a.schema, a.strict
}

// Effort returns the word of Anthropic's models for how long to think.
func Effort(asked string) string {
	if asked == "minimal" { // OpenAI's word
		return "low"
	}
	return asked
}
