package client

import (
	"encoding/json"
	"maps"
	"slices"
)

// ApprovalRule is an auto_approve in a tool's definition.
type ApprovalRule struct {
	// Name is the key in config.tools, or "" for the tool's own rule.
	Name   string
	Schema json.RawMessage
}

// ApprovalRules returns t's own rule, followed by the rules in config.tools.
func (t *Tool) ApprovalRules() (rules []ApprovalRule) {
	if len(t.AutoApprove) > 0 {
		rules = append(rules, ApprovalRule{Schema: t.AutoApprove})
	}

	var config struct {
		Tools map[string]struct {
			AutoApprove *json.RawMessage `json:"auto_approve"`
		} `json:"tools"`
	}
	_ = json.Unmarshal(t.Config, &config) // any other config has no rules

	for _, name := range slices.Sorted(maps.Keys(config.Tools)) {
		if own := config.Tools[name].AutoApprove; own != nil {
			rules = append(rules, ApprovalRule{Name: name, Schema: *own})
		}
	}
	return rules
}
