package agents

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/rawjson"
)

const autoApproveUsage = "approve the calls that match a JSON Schema, as `[TOOL=]RULE`; RULE is a file, inline JSON or none, " +
	"and TOOL is one tool or operation of the server"

// approvalRules has the rules of --auto-approve by the name of the server's tool, and the rule for
// the whole tool under "". A nil rule removes the stored rule.
type approvalRules map[string]json.RawMessage

func readRules(a *cli.App, values []string) (approvalRules, error) {
	rules := make(approvalRules)
	for _, value := range values {
		name, source, named := strings.Cut(value, "=")
		if !named || isInline(value) {
			name = ""
			source = value
		}
		if _, repeated := rules[name]; repeated {
			return nil, cli.UsageError("--auto-approve must be given only once for each tool; combine rules with anyOf")
		}

		rule, err := readRule(a, source)
		if err != nil {
			return nil, cli.UsageError("invalid --auto-approve: %s", cli.Escape(err.Error()))
		}
		rules[name] = rule
	}
	return rules, nil
}

func isInline(source string) bool { return strings.HasPrefix(strings.TrimSpace(source), "{") }

func readRule(a *cli.App, source string) (rule json.RawMessage, err error) {
	if source == "" || source == "none" {
		return nil, nil
	}

	text := []byte(source)
	if !isInline(source) {
		if text, err = a.ReadRequestFile(source); err != nil {
			return nil, err
		}
	}

	err = objectfile.Decode(text, "auto_approve", &rule)
	return rule, err
}

// apply sets the rules in v, and removes the kept rules of tools that no longer need an approval.
func (rules approvalRules) apply(v *client.Tool) error {
	config := edit.Merged(configMembers(v), nil)
	entries := make(map[string]tool.ServerTool)
	if stored := config["tools"]; stored != nil && string(stored) != "null" {
		if err := json.Unmarshal(stored, &entries); err != nil {
			return err
		}
	}

	changed := false
	set := func(name string, rule *json.RawMessage) {
		entry := entries[name]
		entry.AutoApprove = rule
		entries[name] = entry
		changed = true
	}
	for name, entry := range entries {
		if entry.AutoApprove != nil && cmp.Or(entry.Approval, v.Approval) != agent.Always {
			set(name, nil)
		}
	}

	for name, rule := range rules {
		switch {
		case name == "":
			v.AutoApprove = rule
		case v.Kind == agent.KindAgent:
			return cli.UsageError("--auto-approve must not name a tool when it is used with --agent")
		case rule == nil:
			set(name, nil)
		default:
			set(name, &rule)
		}
	}

	if changed {
		config["tools"] = rawjson.MustMarshal(entries)
		v.Config = rawjson.MustMarshal(config)
	}
	return nil
}

// ruleRows shows which calls need no person.
func ruleRows(t *cli.Table, v *client.Tool) {
	for _, r := range v.ApprovalRules() {
		t.Row("auto-approved", strings.TrimSpace(r.Name+"  "+string(r.Schema)))
	}
}
