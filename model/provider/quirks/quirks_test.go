package quirks_test

import (
	"testing"

	"github.com/nexixai/agentos/model/provider/quirks"
)

// Each refusal leads to the form that it asks for; what no other form would help is left to the caller.
func TestForm_Learn(t *testing.T) {
	for reason, want := range map[string]quirks.Form{
		"The maximum tokens you requested exceeds the model limit of 10000. Try again with a maximum tokens value that is lower than 10000.": {MaxOutput: 10_000},
		"input length and `max_tokens` exceed context limit: 199990 + 4096 > 200000":                                                         {}, // no room for an answer
		"This model doesn't support the toolConfig.toolChoice.any field. Remove toolConfig.toolChoice.any and try again.":                    {NoForcedTool: true},
		"Thinking may not be enabled when tool_choice forces tool use.":                                                                      {NoForcedTool: true},
		"messages.1.content.0.type: Expected `thinking` or `redacted_thinking`, but found `tool_use`.":                                       {NotThinking: true},
		"messages.3.content.1: `thinking` or `redacted_thinking` blocks in the latest assistant message cannot be modified.":                 {NoReasoning: true},
		"output_config: Extra inputs are not permitted":                                                                                      {NoFormat: true, ThinkingBudget: true},
		"output_config.format: not supported by this model":                                                                                  {NoFormat: true},
		"This model does not support the effort parameter.":                                                                                  {ThinkingBudget: true},
		"adaptive thinking is not supported on this model":                                                                                   {ThinkingBudget: true},
		`"thinking.type.disabled" is not supported for this model.`:                                                                          {NoEffort: true},
		"tools.0.custom.strict: Extra inputs are not permitted":                                                                              {NoStrict: true},
		"prompt is too long: 210000 tokens > 200000 maximum":                                                                                 {},
		"": {},
	} {
		got, learned := quirks.Form{}.Learn(reason)
		if got != want || learned != (want != quirks.Form{}) {
			t.Errorf("%q: %+v, %v", reason, got, learned)
		}
		if got.ThinkingBudget { // if the budget is refused too, the model decides
			got.NoEffort = true
		}
		if _, again := got.Learn(reason); again {
			t.Errorf("%q would be learned forever", reason)
		}
	}
}
