package backend

import (
	"fmt"
	"slices"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/storage"
)

// apis returns the APIs that the operator has set, by model.
func (r *Record) apis() map[string]string {
	apis := map[string]string{}
	for name, s := range r.Models {
		if s.API != "" {
			apis[name] = s.API
		}
	}
	return apis
}

func (r *Record) validAPIs() error {
	for name, api := range r.apis() {
		field := fmt.Sprintf("backend.model_settings.%.128s.api", name)
		switch {
		case slices.Contains([]string{"anthropic", "bedrock", "ollama"}, r.Kind):
			return fault.Invalid(field, "A backend of the kind %s has only one API; leave api out.", r.Kind)
		case api != openai.ChatAPI && api != openai.ResponsesAPI:
			return fault.Invalid(field, "A model's api is chat or responses; leave it out to let the node choose.")
		}
	}
	return nil
}

// requireAPIs refuses the setting while members that would ignore it may be running.
func (r *Record) requireAPIs(store storage.Reader) error {
	if len(r.apis()) == 0 {
		return nil
	}
	return feature.ResponsesBackends.Require(store)
}
