package openai

import (
	"slices"

	"github.com/nexixai/agentos/internal/strictjson"
	wire "github.com/nexixai/agentos/model/provider/openai"
)

type object = strictjson.Object

// modelName returns the name of the model, which every request needs.
func modelName(o *object) string {
	name := o.Text("model")
	if name == "" {
		o.Fail("model", "model is required; see GET /v1/models for the available models.")
	}
	return name
}

// ignoredNames returns the names of the members that nobody has read, sorted.
func ignoredNames(o *object) (names []string) {
	for name := range o.Rest() {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// unread returns the members that nobody has read, or nil.
func unread(o *object) (members wire.Members) {
	for name, raw := range o.Rest() {
		if members == nil {
			members = wire.Members{}
		}
		members[name] = raw
	}
	return members
}
