package tool

import (
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

// CheckInput returns fault.InvalidRequest if an input doesn't match the schema of its tool, as Invoke would.
func (s *Set) CheckInput(t *agent.Tool, input json.RawMessage) error {
	if err := s.checkInput(t, input); err != nil || t.ID != Ask {
		return err
	}
	if err := s.CheckSchema(answerSchema(input)); err != nil {
		return fault.Invalid("input.schema", "input.schema is invalid. %s", fault.Of(err).Message)
	}
	return nil
}

func (s *Set) checkInput(t *agent.Tool, input json.RawMessage) error {
	err := s.schemas.check(t.CheckedSchema(), input, "The input", "the tool's schema")
	if kind, ok := s.kinds[t.Kind].(restKind); ok && err == nil {
		return kind.CheckArguments(t, input)
	}
	return err
}

// answerSchema returns the schema in a question, which is the input of Ask, or nil.
func answerSchema(question json.RawMessage) json.RawMessage {
	var q struct {
		Schema json.RawMessage `json:"schema"`
	}
	_ = json.Unmarshal(question, &q)
	return q.Schema
}

// CheckSchema returns fault.InvalidRequest for a schema that nothing can be checked against, or that nothing can fit.
func (s *Set) CheckSchema(schema json.RawMessage) error {
	compiled, err := s.schemas.of(schema)
	if err != nil || compiled == nil {
		return err
	}
	return compiled.useless
}

// CheckAnswer returns fault.InvalidRequest if an answer doesn't match the schema in the question, which is the input of Ask or comes from a
// tool's server. A schema that can't be used is ignored, or else the run would wait for ever.
func (s *Set) CheckAnswer(question, answer json.RawMessage) error {
	schema := answerSchema(question)
	if s.CheckSchema(schema) != nil {
		return nil
	}
	if err := s.schemas.check(schema, answer, "The answer", "the question's schema"); err != nil {
		return fault.Invalid("resolve.output", "%s", fault.Of(err).Message)
	}
	return nil
}

// WaitUntil returns when a call of Wait ends that begins now.
func WaitUntil(input json.RawMessage, now time.Time) (time.Time, error) {
	var in struct {
		Seconds float64 `json:"seconds"`
		Until   string  `json:"until"`
	}
	if err := strictjson.Decode(input, &in); err != nil {
		return time.Time{}, fault.Invalid("input", "The input must be an object with the field \"seconds\" or \"until\".")
	}
	if in.Until == "" {
		return now.Add(time.Duration(in.Seconds * float64(time.Second))), nil
	}
	until, err := time.Parse(time.RFC3339, in.Until)
	if year := until.UTC().Year(); err != nil || year < 0 || year > 9999 { // others can't be written in UTC
		return time.Time{}, fault.Invalid("input", "\"until\" must be a timestamp with a time zone, such as 2026-01-31T08:00:00Z.")
	}
	return until, nil
}
