package loop

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// maxMisfits is how many answers of a run may not fit its output schema before it fails.
const maxMisfits = 3

// maxRefusal limits how much of a model's refusal a run's error quotes, in bytes.
const maxRefusal = 2 << 10

const noJSON = "It isn't JSON, and nothing but JSON is allowed."

// planSchemas sets the schemas of the answer. The request's replaces the agent's own, unless that is fixed.
func (p *Plan) planSchemas(asked, own json.RawMessage, fixed bool) {
	p.OutputSchema, p.TextOnly = own, !p.CanPark && len(asked) == 0
	switch {
	case len(asked) == 0 || bytes.Equal(asked, own):
	case fixed:
		p.SecondSchema = asked
		p.Instructions = strings.TrimSpace(p.Instructions + "\n\nYour final answer also has to fit this JSON Schema:\n" + string(asked))
	default:
		p.OutputSchema = asked
	}
}

// foldOutputText takes a text of the model as the run's answer. If it doesn't fit the run's schema, the model is told why, and answers again.
func (s *State) foldOutputText(body *payload.ModelCompleted) {
	text := string(body.Output.Message.Content)
	if len(s.plan.OutputSchema) == 0 {
		s.answer = &payload.Output{Type: "text", Text: payload.Text(text), Truncated: body.Truncated}
		return
	}

	kept := body.Output.Message.Placeholder
	answer, why := s.plan.answerOf(text, nil, kept != nil && kept.Given)
	if why != "" {
		s.correct(why)
		return
	}
	s.answer = answer
}

// reopenAnswer takes back an answer after which the journal goes on with another model call: in an old
// journal, the worker has found no JSON in it.
func (s *State) reopenAnswer() {
	if s.answer != nil {
		s.answer = nil
		s.correct(noJSON)
	}
}

// correct tells the model why its answer can't be used, or fails the run.
func (s *State) correct(why string) {
	if s.misfits = append(s.misfits, why); len(s.misfits) == maxMisfits {
		different := slices.Compact(slices.Clone(s.misfits)) // the last answer may have been about the correction, and not say what went wrong
		failure := payload.ErrorOf(fault.New(fault.Internal,
			"The model's answer still doesn't match the run's output_schema after retries: %s",
			strings.Join(different, " Then: ")).With("reason", "output_schema"))
		s.fatal = &failure
		return
	}
	s.messages = append(s.messages, model.Message{Role: "user", Content: "Your answer can't be used: " + why + " Answer again, with the whole answer."})
}

// answerOf returns the output of a run with an output schema, or why text can't be used. The output
// has the JSON value in text on one line, and the list of files, which may be nil. given says that
// any placeholders in text are those of the run's caller.
func (p *Plan) answerOf(text string, files json.RawMessage, given bool) (answer *payload.Output, why string) {
	raw := extractJSON(text)
	if raw == nil {
		return nil, noJSON
	}
	value, shallow := tool.Line(raw)
	switch {
	case !shallow:
		return nil, "It is nested too deep."
	case tool.EncodedLen(string(value))+len(value)+len(files) > MaxOutput: // the output has text and value
		return nil, "It is too long."
	}
	err := p.checkAnswer(p.OutputSchema, value, given)
	if err == nil && p.SecondSchema != nil {
		err = p.checkAnswer(p.SecondSchema, value, given)
	}
	if err != nil {
		mismatch, found := errors.AsType[*fault.SchemaError](err)
		if !found {
			return nil, "It can't be checked against the JSON Schema, because that costs too much."
		}
		return nil, "It doesn't fit the JSON Schema: " + mismatch.Reasons + "."
	}
	if p.TextOnly {
		return &payload.Output{Type: "text", Text: payload.Text(value), Artifacts: files}, ""
	}
	return &payload.Output{Type: "json", Text: payload.Text(value), Value: value, Artifacts: files}, ""
}

// checkAnswer checks an answer against a schema. A short string with one of the caller's placeholders
// needn't meet its constraints, because only the caller has the value.
func (p *Plan) checkAnswer(schema, answer json.RawMessage, given bool) error {
	err := p.CheckInput(&agent.Tool{InputSchema: schema}, answer)
	if err == nil || !given {
		return err
	}

	const margin = 64 // which leaves room for a port or a name, but not for an answer that a fixed schema forbids
	return p.CheckInput(&agent.Tool{InputSchema: policy.AdmitPlaceholders(schema, margin)}, answer)
}

// askForSchema tells the model what its answer has to be. Many vendors refuse a response format beside
// tools, or then keep the model from calling any. So with tools, the schema is among the instructions
// and only enforced where that is safe, and a correction is requested without them. For an agent
// without tools, the gateway adds it to the instructions of the models that need it.
func (s *State) askForSchema(r *model.ChatRequest) {
	schema := s.plan.OutputSchema
	if len(schema) == 0 {
		return
	}
	format := slices.Concat([]byte(`{"type":"json_schema","json_schema":{"name":"answer","schema":`), schema, []byte(`}}`))
	switch {
	case s.formatRefused:
	case len(r.Tools) == 0:
		r.ResponseFormat = format
		return
	case s.repairs():
		r.Tools, r.ResponseFormat = nil, format
	default:
		r.FinalFormat = format
	}
	*r = *model.WithSchemaInstruction(r, schema)
}

// repairs reports whether the next model call corrects an answer under an enforced schema, without tools.
func (s *State) repairs() bool {
	return len(s.misfits) > 0 && !s.formatRefused && s.messages[len(s.messages)-1].Role == "user"
}

// refusedAnswer returns the error of a run with a schema whose model has declined to answer, or nil.
// A correction would only press it to invent a value.
func (s *State) refusedAnswer(r *model.ChatResult) error {
	refused := r.Message.Refused || r.FinishReason == "content_filter"
	if !refused || len(s.plan.OutputSchema) == 0 || len(r.Message.ToolCalls) > 0 || s.context.summarizing {
		return nil
	}
	reason, _ := tool.CutText(r.Message.Content, maxRefusal)
	return fault.Invalid("input", "The model refused to answer: %s", reason).With("reason", "model_refusal")
}

// refusesFormat reports whether a backend has refused a call because it can't keep to a response format.
func refusesFormat(e *payload.Error) bool {
	return e != nil && e.Code == fault.InvalidRequest && e.Details["field"] == "response_format"
}
