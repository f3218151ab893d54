package openai

import (
	"regexp"
	"slices"

	"github.com/nexixai/agentos/model"
)

// ownModel matches OpenAI's hosted models, also behind a proxy or as a deployment's name.
var ownModel = regexp.MustCompile(`(^|[-/:])gpt-[4-9]|^(openai/|ft:)?o\d`)

// withFinalFormat has the service enforce req.FinalFormat if the model can still call tools then.
// Other servers refuse the combination, or apply the schema to every answer.
func (d *dialect) withFinalFormat(name string, req *model.ChatRequest) *model.ChatRequest {
	if len(req.FinalFormat) == 0 || !ownModel.MatchString(name) ||
		!slices.Contains([]string{Compatible, "openai", "azure", "openrouter"}, d.name) {
		return req
	}
	enforced := *req
	enforced.ResponseFormat = req.FinalFormat
	return &enforced
}
