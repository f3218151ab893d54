package agent

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/internal/fault"
)

// KindSearch is the kind of tools that search a namespace of the memory.
const KindSearch = "search"

// ModelSchema returns the input schema without the arguments that the node fills in, and with aliases
// for names that models can't use.
func (t *Tool) ModelSchema() json.RawMessage { return t.withAliases(t.Bind.Hide(t.InputSchema)) }

// checkCaller validates send_caller and bind. A server's tools are checked when they are pinned.
func (t *Tool) checkCaller(kinds []string) error {
	switch {
	case t.SendCaller && (t.Kind == KindAgent || t.Kind == KindSearch):
		return fault.Invalid("tool.send_caller", "send_caller is not supported for tools of kind %s.", t.Kind)
	case len(t.Bind) > 0 && t.Kind == KindAgent:
		return fault.Invalid("tool.bind",
			"Tools of kind \"agent\" do not support the field \"bind\". Set \"bind\" on the called agent's own tools instead.")
	}
	if err := t.Bind.Validate(); err != nil || t.Kind == mcp || t.isREST(kinds) {
		return err
	}
	declared, err := t.Bind.Declared(t.InputSchema)
	for _, name := range t.Bind.Names() {
		if declared[name] == "" {
			return fault.Invalid("tool.bind."+name, "Cannot bind the argument %s: it is not defined in the tool's input_schema.", name)
		}
	}
	return err
}

// lostArgument is why a server's tool is left out that would no longer be confined to its caller.
const lostArgument = "it is gone or has lost a bound argument; to use it without one, delete the server's tool and put it again"

// leaveOutUnbound leaves out the tools of a server that can't be bound, or no longer have an argument
// that was. former is the stored tool, or nil.
func (t *Tool) leaveOutUnbound(former *Tool) {
	if len(t.Bind) == 0 {
		return
	}
	t.Offers = slices.DeleteFunc(t.Offers, func(o Offer) bool {
		declared, err := t.Bind.Declared(o.InputSchema)
		switch {
		case err != nil:
			t.LeftOut = append(t.LeftOut, LeftOut{Name: o.Name, Reason: fault.Of(err).Message})
		case former != nil && len(declared) < former.boundArguments(o.Name, t.Bind):
			t.LeftOut = append(t.LeftOut, LeftOut{Name: o.Name, Reason: lostArgument})
		default:
			return false
		}
		return true
	})
	if former != nil {
		t.rememberBound(former)
	}
}

// maxRemembered limits how many of a server's tools are remembered to have lost an argument.
const maxRemembered = 512

// rememberBound lists the bound tools that the server no longer offers, so that none returns unbound.
func (t *Tool) rememberBound(former *Tool) {
	var names []string
	for _, o := range former.Offers {
		names = append(names, o.Name)
	}
	for _, l := range former.LeftOut {
		if l.Reason == lostArgument && len(names) < maxRemembered {
			names = append(names, l.Name)
		}
	}
	for _, name := range names {
		lost := LeftOut{Name: name, Reason: lostArgument}
		offered := slices.ContainsFunc(t.Offers, func(o Offer) bool { return o.Name == name })
		if !offered && !slices.Contains(t.LeftOut, lost) && former.boundArguments(name, t.Bind) > 0 {
			t.LeftOut = append(t.LeftOut, lost)
		}
	}
}

// boundArguments returns how many of bind's arguments were bound for the server's tool with this name.
// For one that was left out for the loss of some, it is all.
func (t *Tool) boundArguments(name string, bind caller.Bindings) (n int) {
	if slices.Contains(t.LeftOut, LeftOut{Name: name, Reason: lostArgument}) {
		return len(bind)
	}
	if i := slices.IndexFunc(t.Offers, func(o Offer) bool { return o.Name == name }); i >= 0 {
		declared, _ := t.Bind.Declared(t.Offers[i].InputSchema)
		for argument := range declared {
			if bind[argument] != "" {
				n++
			}
		}
	}
	return n
}

// unboundWarnings names the tools of a server that lack a bound argument.
func (t *Tool) unboundWarnings() (warnings []string) {
	for _, name := range t.Bind.Names() {
		var without []string
		for _, o := range t.Offers {
			if caller.Properties(o.InputSchema)[name] == nil {
				without = append(without, o.Name)
			}
		}
		if len(without) > 0 {
			const format = "These tools have no argument %s to bind, so they are not restricted by caller: %s."
			warnings = append(warnings, fmt.Sprintf(format, name, fault.Enumerate(without)))
		}
	}
	return warnings
}
