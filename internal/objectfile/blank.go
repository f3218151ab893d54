package objectfile

import (
	"reflect"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"
)

// limitName matches the names of prices, limits and protections. It lists them, because a free-form
// value such as a run's input may have similar names.
var limitName = regexp.MustCompile(`^(per_\w+_usd|cap_usd|\w+_usd_per_million|token_budget|tool_calls_per_minute|` +
	`redact|no_client_tools|require_receipts|files_within_organization|` +
	`run_retention_ms|keep_last|keep_days|max_(cost_usd|run_cost_usd|(input_|output_)?tokens|tokens_per_request|steps|hops|` +
	`(concurrent|waiting)_runs|requests_per_minute|per_hour|(memory|file)_bytes|data_classification))$`)

// isBlankLimit reports whether a member is a price or a limit without a value, which is what a template
// writes for an unset variable. YAML reads it as null, which would remove the limit. t is the type of
// the member's object, or nil.
func isBlankLimit(name string, value *yaml.Node, t reflect.Type) bool {
	if value.Kind == yaml.AliasNode {
		value = value.Alias
	}
	if value.ShortTag() != "!!null" || value.Value != "" {
		return false
	}

	isGroup := t != nil && t.Kind() == reflect.Struct && slices.Contains([]string{"budget", "quotas", "limits"}, name)
	return isGroup || limitName.MatchString(name)
}
