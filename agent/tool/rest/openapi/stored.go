package openapi

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

// storedOperation is an operation that an import replaces. Its methods accept nil, for a new operation.
type storedOperation struct {
	rest.Operation
	properties map[string]json.RawMessage
	aliases    map[string]string
	fields     map[string]bool // of its body
}

// findStored returns the operation of a config, which may be nil, that has a name.
func findStored(config *rest.Config, name string) *storedOperation {
	if config == nil {
		return nil
	}

	for _, o := range config.Operations {
		if o.Name == name {
			return newStored(o)
		}
	}
	return nil
}

func newStored(o rest.Operation) *storedOperation {
	s := &storedOperation{Operation: o, properties: caller.Properties(o.InputSchema), aliases: o.Aliases()}
	s.readFields()
	return s
}

// additions warns if a conversion adds an operation, arguments or fields to the stored tool, and no
// option has named them.
func (o *Options) additions(c *conversion) []string {
	if o.Stored == nil || o.Extend {
		return nil
	}

	before := findStored(o.Stored, c.result.Name)
	switch {
	case before == nil && slices.ContainsFunc(o.Operations, c.source.isNamed):
		return nil
	case before == nil:
		return []string{"added to the existing tool; to prevent this, choose the operations with --operation"}
	}

	var added []string
	after := newStored(c.result)
	for name := range after.properties {
		if before.properties[name] == nil && !after.Arguments[name].Header {
			added = append(added, name)
		}
	}
	for name := range after.fields {
		if before.lacksField(name) {
			added = append(added, name)
		}
	}
	if len(added) == 0 {
		return nil
	}
	return []string{"the model can now also set " + fault.Enumerate(nameSet(added)) + "; to prevent this, use --omit"}
}

func (s *storedOperation) readFields() {
	var root struct {
		Defs map[string]json.RawMessage `json:"$defs"`
	}
	_ = json.Unmarshal(s.InputSchema, &root) // it may have none

	s.fields = make(map[string]bool)
	pending := []json.RawMessage{s.properties[rest.Body]}
	for i := 0; i < len(pending); i++ {
		var part struct {
			Ref                 string `json:"$ref"`
			AllOf, AnyOf, OneOf []json.RawMessage
		}
		if json.Unmarshal(pending[i], &part) != nil {
			continue
		}
		for name := range caller.Properties(pending[i]) {
			s.fields[name] = true
		}

		target := strings.TrimPrefix(part.Ref, "#/$defs/")
		pending = slices.Concat(pending, part.AllOf, part.AnyOf, part.OneOf, []json.RawMessage{root.Defs[target]})
		delete(root.Defs, target) // references may be circular
	}
}

// sends reports whether the operation has an argument, and sends it as the parameter.
func (s *storedOperation) sends(argument, parameter string) bool {
	return s != nil && s.properties[argument] != nil && s.Parameter(argument) == parameter
}

func (s *storedOperation) lacksField(name string) bool { return s != nil && !s.fields[name] }

// reserves reports whether a parameter's name already means something else to models.
// declared has the parameters that the document still has.
func (s *storedOperation) reserves(parameter, in string, declared []string) bool {
	if s == nil {
		return false
	}

	for name, alias := range s.aliases {
		if alias != parameter {
			continue
		}
		if whole, _, _ := strings.Cut(name, "["); slices.Contains(declared, name) || slices.Contains(declared, whole) {
			return true
		}
	}
	otherLocation := s.Arguments[parameter].Header && in != openapi3.ParameterInHeader
	return otherLocation || s.Parameter(parameter) != parameter
}

// lacksReadOnly reports whether objects that have properties in a new schema have none in the operation.
func (s *storedOperation) lacksReadOnly(schema json.RawMessage) bool {
	emptied := []byte(`"properties":{}`)
	return s != nil && bytes.Count(rawjson.MustMarshal(s.InputSchema), emptied) > bytes.Count(schema, emptied)
}

// pinAliases keeps the aliases of the stored operation, whose numbers depend on the other arguments.
func (c *conversion) pinAliases() {
	if c.stored == nil || c.err != nil {
		return
	}

	aliases := c.result.Aliases()
	changed := false
	for name, alias := range aliases {
		if former := c.stored.aliases[name]; former != "" && former != alias {
			changed = true
		}
	}
	if !changed {
		return
	}

	for name := range aliases {
		if former := c.stored.aliases[name]; former != "" && !c.arguments.has(former) {
			argument := c.result.Arguments[name]
			argument.Alias = former
			c.result.Arguments[name] = argument
		}
	}
}
