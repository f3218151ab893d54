package rule

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/internal/fault"
)

// maxWarnings limits how many missing properties ToolWarnings names.
const maxWarnings = 20

// CheckTool returns fault.InvalidRequest if a rule in a tool's definition is invalid.
func CheckTool(t *agent.Tool) error {
	for _, r := range t.ApprovalRules() {
		if _, err := Compile(r.Field(), r.Schema); err != nil {
			return err
		}
	}
	return nil
}

// ToolWarnings names the properties of t's rules that its tools lack, and the tools of a server to
// which the server's rule doesn't apply.
func ToolWarnings(t *agent.Tool) (warnings []string) {
	if len(t.ApprovalRules()) == 0 {
		return nil
	}
	tools := []agent.Tool{*t}
	if t.IsServer() {
		tools = t.Offered()
	}

	var rules Cache
	var uncovered []string
	lacking := make(map[string][]string) // tool ids by property
	for _, offered := range tools {
		if r, err := rules.get(approval, offered.AutoApprove); err == nil {
			for _, property := range r.missingFrom(&offered) {
				lacking[property] = append(lacking[property], offered.ID)
			}
		} else if offered.Approval == agent.Always && !Absent(t.AutoApprove) {
			uncovered = append(uncovered, offered.ID)
		}
	}

	properties := slices.Sorted(maps.Keys(lacking))
	for _, property := range properties[:min(len(properties), maxWarnings)] {
		warnings = append(warnings, fmt.Sprintf("auto_approve names the property %.200q, which is not in the input schema of %s.",
			property, fault.Enumerate(lacking[property])))
	}
	if len(uncovered) > 0 {
		warnings = append(warnings, fmt.Sprintf("auto_approve doesn't apply to tools that set their own approval: %s. "+
			"To approve their calls by a rule, set config.tools.NAME.auto_approve.", fault.Enumerate(uncovered)))
	}
	return warnings
}

// missingFrom returns the rule's properties that a tool's input schema lacks.
func (r *Rule) missingFrom(t *agent.Tool) (missing []string) {
	for _, path := range r.paths {
		property := firstMissing(t.InputSchema, path)
		if property == "" && undeclared(t, path) {
			property = formatPath(path)
		}

		if property != "" && !slices.Contains(missing, property) {
			missing = append(missing, property)
		}
	}
	return missing
}

func formatPath(path []string) string {
	return strings.ReplaceAll(strings.Join(path, "."), "."+anyItem, anyItem)
}

// firstMissing returns the shortest part of path that a schema lacks, or "". It gives the benefit of
// the doubt to composed schemas, and to nested objects that declare no properties.
func firstMissing(raw json.RawMessage, path []string) string {
	for i, name := range path {
		var s schema
		_ = json.Unmarshal(raw, &s) // any other schema declares nothing
		if name == anyItem {
			raw = s["items"]
			continue
		}

		composed := s["$ref"] != nil || s["allOf"] != nil || s["anyOf"] != nil || s["oneOf"] != nil
		freeForm := i > 0 && s["properties"] == nil
		if composed || freeForm {
			return ""
		}

		raw = caller.Properties(raw)[name]
		if raw == nil {
			return formatPath(path[:i+1])
		}
	}
	return ""
}
