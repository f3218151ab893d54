package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model/provider/builtin"
)

// validateExtensions checks Providers and ToolKinds. They add to what the node has, and replace nothing.
func (o Options) validateExtensions() error {
	var faults []error
	taken := []string{builtin.Name}
	if o.OpenAIBaseURL != "" {
		taken = append(taken, "openai")
	}
	for i, p := range o.Providers {
		if p == nil || !id.Valid(p.Name()) || slices.Contains(taken, p.Name()) {
			faults = append(faults, fmt.Errorf("Options.Providers[%d] is nil, or its name is invalid or taken", i))
			continue
		}
		taken = append(taken, p.Name())
	}
	taken = []string{tool.KindBuiltin, tool.KindHTTP, tool.KindWorker, tool.KindAgent, tool.KindMCP}
	for name, kind := range o.ToolKinds {
		if kind == nil || !id.Valid(name) || slices.Contains(taken, name) {
			faults = append(faults, fmt.Errorf("Options.ToolKinds[%q] is nil, or its name is invalid or taken", name))
		}
	}
	return errors.Join(faults...)
}

// providerNames returns the names of the backends that the program has added.
func (o Options) providerNames() (names []string) {
	for _, p := range o.Providers {
		names = append(names, p.Name())
	}
	return names
}

// withToolKinds returns the node's own kinds of tools with those that the program has added.
func (o Options) withToolKinds(own map[string]tool.Kind) map[string]tool.Kind {
	for name, kind := range o.ToolKinds {
		own[name] = kind
	}
	return own
}
