package tool

import (
	"encoding/json"

	"github.com/nexixai/agentos/internal/rawjson"
)

// InputValue returns the value that the text of a run's input stands for, or fault.InvalidRequest if
// it doesn't fit the agent's input schema. It reverses AgentInput: the text is either JSON, or
// the member "text" of an object.
func (s *Set) InputValue(schema json.RawMessage, text string) (json.RawMessage, error) {
	const what, against = "The input", "the agent's input_schema"
	var misfit error
	if raw := json.RawMessage(text); json.Valid(raw) {
		if misfit = s.schemas.check(schema, raw, what, against); misfit == nil {
			return raw, nil
		}
	}
	wrapped, err := rawjson.Marshal(map[string]string{"text": text})
	if err == nil {
		err = s.schemas.check(schema, wrapped, `The input, which isn't JSON and so stands for {"text": …},`, against)
	}
	if err != nil && misfit != nil {
		err = misfit
	}
	return wrapped, err
}
