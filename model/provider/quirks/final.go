package quirks

import (
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/model"
)

// AnswerOf is Answer for the format of a request. That includes its FinalFormat for Claude, which can
// still call tools while a schema is enforced.
func (f Form) AnswerOf(name string, req *model.ChatRequest, system *[]string) (closed json.RawMessage, ok bool) {
	if len(req.FinalFormat) > 0 && strings.Contains(name, "claude") {
		return f.Answer(req.FinalFormat, new([]string)) // the instructions have the schema already
	}
	return f.Answer(req.ResponseFormat, system)
}
