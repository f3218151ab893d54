package outbound

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// A target's own ruleset decides which types it gets, also of the values that a model here has known only as
// placeholders. A child run is stored with those placeholders, so whatever doesn't ask this file keeps them.

// passingValues returns those of the parent's values that a target with these rules gets. rules is nil for
// a target that gets everything.
func (f *Forward) passingValues(rules *policy.Rules) parentValues {
	return slices.DeleteFunc(slices.Clone(f.ParentValues), func(r model.Restored) bool {
		return rules != nil && !rules.Passes(r.Type, r.Value)
	})
}

// passes returns a function that reports whether the ruleset of the run's offer lets a value pass.
func (f *Forward) passes() func(model.Restored) bool {
	compile := sync.OnceValues(func() (*policy.Rules, error) { return policy.Compile(f.Redaction.Ruleset) })
	return func(r model.Restored) bool {
		if f.Phase == run.Held || f.Redaction == nil {
			return false
		}

		rules, err := compile()
		return err == nil && rules.Passes(r.Type, r.Value)
	}
}

// parentValues is a run.Redactor that puts values in place of their placeholders.
type parentValues []model.Restored

// Redact implements run.Redactor.
func (values parentValues) Redact(text string) string {
	isJSON := json.Valid([]byte(text))

	var pairs []string
	for _, r := range values {
		if quoted := rawjson.Quote(r.Value); isJSON {
			r.Value = string(quoted[1 : len(quoted)-1])
		}
		pairs = append(pairs, r.Placeholder, r.Value)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// RedactJSON implements run.Redactor. A child's input has nothing but texts.
func (parentValues) RedactJSON(document json.RawMessage) json.RawMessage { return document }
