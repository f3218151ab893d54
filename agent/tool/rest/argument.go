package rest

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/internal/fault"
)

// Argument says how a property of an operation's schema is named and sent.
type Argument struct {
	// Name is the parameter's name in the request, if it differs from the argument's.
	Name string `json:"name,omitempty"`
	// Alias is what models call an argument whose name they can't use. By default it is derived.
	Alias string `json:"alias,omitempty"`
	// Header sends the argument as a request header.
	Header bool `json:"header,omitempty"`
	// Deep writes an object or a list in the query with brackets, as in a[b]=1 and a[0]=1.
	Deep bool `json:"deep,omitempty"`
	// DeepFields are the fields of a form whose lists are written as a[0]=1 instead of a=1.
	DeepFields []string `json:"deep_fields,omitempty"`
}

// Parameter returns the name under which an argument is sent.
func (o *Operation) Parameter(argument string) string {
	return cmp.Or(o.Arguments[argument].Name, argument)
}

// Aliases returns the names that models see, for the arguments whose own names they can't use.
func (o *Operation) Aliases() map[string]string {
	pinned := make(map[string]string)
	for name, argument := range o.Arguments {
		pinned[name] = argument.Alias
	}
	return agent.Aliases(o.InputSchema, pinned)
}

func errArgument(name, rule string) error {
	return fault.Invalid("arguments", "The entry %.100q of arguments %s.", name, rule)
}

func (o *Operation) checkArguments(t *template, properties map[string]json.RawMessage) error {
	aliases := make(map[string]bool)
	for _, name := range slices.Sorted(maps.Keys(o.Arguments)) {
		a := o.Arguments[name]
		inQuery := slices.ContainsFunc(t.query, func(v variable) bool { return v.name == name })
		sentElsewhere := name == Body || slices.Contains(t.names, name)
		isForm := name == Body && o.Encoding == Form
		aliasIsFree := !agent.NeedsAlias(a.Alias) && properties[a.Alias] == nil && !aliases[a.Alias]

		switch {
		case properties[name] == nil:
			return errArgument(name, "must be a property of input_schema")
		case len(a.Name) > maxFieldName:
			return errArgument(name, "must have a name of at most 128 bytes")
		case a.Name != "" && name == Body:
			return errArgument(name, "must not have a name")
		case a.Header && sentElsewhere:
			return errArgument(name, "is a header, so it must be neither body nor a variable of path")
		case a.Deep && !inQuery:
			return errArgument(name, "has deep, so it must be a variable of the query")
		case len(a.DeepFields) > 0 && !isForm:
			return errArgument(name, "has deep_fields, so it must be a body with the encoding form")
		case a.Alias != "" && !agent.NeedsAlias(name):
			return errArgument(name, "must not have an alias, because models can use its name")
		case a.Alias != "" && !aliasIsFree:
			return errArgument(name, "must have a unique alias of at most 64 letters, digits, '.', '_' and '-'")
		}
		aliases[a.Alias] = true
	}
	return nil
}

// CheckOperation is Operation.Check, and also refuses arguments that would replace what c sets.
func (c *Config) CheckOperation(o *Operation) error {
	if err := o.Check(); err != nil {
		return err
	}

	t, _ := parseTemplate(o.Path) // Check has accepted it
	_, fixed := c.fixedQuery(&t)
	reserved := slices.Concat(fixed, c.Omit, []string{methodOverride})
	for _, name := range slices.Sorted(maps.Keys(o.Arguments)) {
		switch a := o.Arguments[name]; {
		case a.Header:
			if err := c.CheckHeaderArgument(o.Parameter(name)); err != nil {
				return err
			}
		case a.Name != "" && Collides(a.Name, reserved):
			return errArgument(name, "must not have the name _method, or the name of a fixed or omitted parameter")
		}
	}
	return nil
}

// rivalOf returns another argument that o.Arguments lets a server take for a bound argument, or "".
func (o *Operation) rivalOf(bound string) string {
	if len(o.Arguments) == 0 {
		return ""
	}

	names := []string{bound, o.Parameter(bound)}
	for _, name := range slices.Sorted(maps.Keys(caller.Properties(o.InputSchema))) {
		a := o.Arguments[name]
		redirected := a.Name != "" || a.Header || o.Arguments[bound].Name != ""
		if name != bound && name != Body && redirected && Collides(o.Parameter(name), names) {
			return name
		}
	}
	return ""
}
