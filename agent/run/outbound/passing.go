package outbound

import (
	"encoding/json"
	"strings"
	"sync"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// A target's own ruleset decides which types it gets, also of the values that a model here has known only as
// placeholders. A child run is stored with those placeholders, so whatever doesn't ask this file keeps them.

// withParentValues returns an input with those of the parent's values that a target with these rules gets, and with
// placeholders for the others. rules is nil for a target that gets everything.
func (f *Forward) withParentValues(in run.Input, earlier int, rules *policy.Rules) run.Input {
	if len(f.ParentValues) > 0 {
		in.Redact(parentValues{f.ParentValues, rules}, earlier)
	}
	return in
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

// parentValues is a run.Redactor for withParentValues.
type parentValues struct {
	all   []model.Restored
	rules *policy.Rules
}

// Redact implements run.Redactor. The text has values if no target redacted when the run was created.
func (p parentValues) Redact(text string) string {
	isJSON := json.Valid([]byte(text))

	var hidden []model.Restored
	var pairs []string
	for _, r := range p.all {
		if p.rules != nil && !p.rules.Passes(r.Type, r.Value) {
			hidden = append(hidden, r)
			continue
		}

		if isJSON {
			quoted := rawjson.Quote(r.Value)
			r.Value = string(quoted[1 : len(quoted)-1])
		}
		pairs = append(pairs, r.Placeholder, r.Value)
	}
	return strings.NewReplacer(pairs...).Replace(policy.WithPlaceholders(text, hidden))
}

// RedactJSON implements run.Redactor. A child's input has nothing but texts.
func (parentValues) RedactJSON(document json.RawMessage) json.RawMessage { return document }
