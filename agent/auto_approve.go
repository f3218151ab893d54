package agent

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
)

// ApprovalRule is an auto_approve in a tool's definition.
type ApprovalRule struct {
	// Name is the key in config.tools, or "" for the tool's own rule.
	Name   string
	Schema json.RawMessage
}

// Field returns the rule's path in a request.
func (r ApprovalRule) Field() string {
	if r.Name == "" {
		return "tool.auto_approve"
	}
	return fmt.Sprintf("tool.config.tools.%.128s.auto_approve", r.Name)
}

// ApprovalRules returns t's own rule, followed by the rules in config.tools.
func (t *Tool) ApprovalRules() (rules []ApprovalRule) {
	if len(t.AutoApprove) > 0 {
		rules = append(rules, ApprovalRule{Schema: t.AutoApprove})
	}

	var config serverConfig
	if t.Kind == mcp || t.Kind == KindREST { // not IsServer, because a REST API has no offers until it is checked
		_ = json.Unmarshal(t.Config, &config) // the kind refuses a malformed config
	}

	for _, name := range slices.Sorted(maps.Keys(config.Tools)) {
		if own := config.Tools[name].AutoApprove; own != nil {
			rules = append(rules, ApprovalRule{Name: name, Schema: *own})
		}
	}
	return rules
}

// checkAutoApprove refuses a rule for calls that need no approval: its author would believe that
// the other calls wait.
func (t *Tool) checkAutoApprove() error {
	tools := t.serverSettings().Tools
	for _, r := range t.ApprovalRules() {
		approval := t.Approval
		if own := tools[r.Name].Approval; own != "" && r.Name != "" {
			approval = own
		}
		if approval != Always {
			return fault.Invalid(r.Field(), `approval must be "always" when %s is set.`, r.Field())
		}
	}
	return nil
}
