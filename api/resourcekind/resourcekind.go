// Package resourcekind describes the kinds of resources that "agentos apply" manages. The API's
// plans, the command line and the console share this table.
package resourcekind

import "slices"

// Kind describes one kind of resource as the API presents it.
type Kind struct {
	Noun    string // the field that wraps a resource in a request or response body
	Path    string // the API path of the collection
	IDField string
	// ReadOnly lists the fields that the node sets, and ignores in a put.
	ReadOnly []string
}

// All returns every kind.
func All() []Kind {
	readOnly := func(own ...string) []string { return append(own, "tenant_id", "created_at", "updated_at") }
	return []Kind{
		{"ruleset", "/v1/policy/rulesets", "policy_id", readOnly()},
		{"tool", "/v1/tools", "tool_id", readOnly("name", "offers", "left_out", "card", "server")},
		{"agent", "/v1/agents", "agent_id", readOnly("revision")},
		{"route", "/v1/federation/routes", "route_id", readOnly()},
		{"schedule", "/v1/schedules", "schedule_id", readOnly(
			"status", "paused_because", "principal_id", "last_run_id", "skips", "next_at", "hook_url",
		)},
		{"webhook", "/v1/webhooks", "webhook_id", readOnly("status", "paused_because", "secret", "dropped_events", "dropped_since", "drops_events")},
		{"grant", "/v1/federation/grants", "grant_id", []string{"etag", "tenant_id"}},
	}
}

// Of returns the kind with this noun. It panics if there is none, so noun must not be user input.
func Of(noun string) Kind {
	all := All()
	return all[slices.IndexFunc(all, func(k Kind) bool { return k.Noun == noun })]
}
