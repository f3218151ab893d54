package agent

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
)

// serverSettings returns the per-tool settings of a server, and nothing for other kinds of tools.
func (t *Tool) serverSettings() (config serverConfig) {
	if !t.IsServer() || json.Unmarshal(t.Config, &config) != nil {
		return serverConfig{}
	}
	return config
}

// NamedTools returns the names in a server's config.tools, in order.
func (t *Tool) NamedTools() []string { return slices.Sorted(maps.Keys(t.serverSettings().Tools)) }

// checkSeparateApprover refuses separate_approver where no call needs an approval.
func (t *Tool) checkSeparateApprover() error {
	const hint = `approval must be "always" when separate_approver is set`
	approved, tools := t.Approval == Always, t.serverSettings().Tools
	for _, name := range t.NamedTools() {
		own := tools[name]
		needed := own.Approval == Always || own.Approval == "" && t.Approval == Always
		if own.SeparateApprover != nil && *own.SeparateApprover && !needed {
			return fault.Invalid("tool.config.tools", "%s (tool %.100q).", hint, name)
		}
		approved = approved || needed
	}
	if t.SeparateApprover && !approved {
		return fault.Invalid("tool.separate_approver", "%s.", hint)
	}
	return nil
}

// unknownTools returns the names in config.tools that the server doesn't offer.
func (t *Tool) unknownTools() []string {
	known := make(map[string]bool, len(t.Offers)+len(t.LeftOut))
	for _, o := range t.Offers {
		known[o.Name] = true
	}
	for _, l := range t.LeftOut {
		known[l.Name] = true
	}
	return slices.DeleteFunc(t.NamedTools(), func(name string) bool { return known[name] })
}

// checkApprovalNames refuses an approval setting for a tool that the server doesn't offer: the tool
// that was meant would be called without one.
func (t *Tool) checkApprovalNames() error {
	if len(t.Offers) == 0 { // nothing can be called, and a queue's worker may not have reported yet
		return nil
	}
	tools := t.serverSettings().Tools
	for _, name := range t.unknownTools() {
		own := tools[name]
		separate := own.SeparateApprover != nil && *own.SeparateApprover
		if own.Approval == Always || own.AutoApprove != nil || separate {
			offered := make([]string, len(t.Offers))
			for i, o := range t.Offers {
				offered[i] = o.Name
			}
			server := "MCP server"
			if t.Kind == KindREST {
				server = "REST API"
			}
			return fault.Invalid("tool.config.tools",
				"The %s has no tool %.100q; correct or remove its entry in config.tools. Available tools: %s.",
				server, name, fault.Enumerate(offered))
		}
	}
	return nil
}

// unknownToolWarnings warns of settings for tools that the server doesn't offer.
func (t *Tool) unknownToolWarnings() (warnings []string) {
	for _, name := range t.unknownTools() {
		warnings = append(warnings, fmt.Sprintf("config.tools names %.100q, which the server doesn't offer.", name))
	}
	return warnings
}

// offersMoreThan reports whether t offers a tool that isn't among former.
func (t *Tool) offersMoreThan(former []Offer) bool {
	return slices.ContainsFunc(t.Offers, func(o Offer) bool {
		return !slices.ContainsFunc(former, func(f Offer) bool { return f.Name == o.Name })
	})
}
