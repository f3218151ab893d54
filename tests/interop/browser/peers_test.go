package browser_test

import (
	"testing"
)

// TestConsole_Explain asks where a run would go, and gets there from the map as a reader does.
//
// Requirements: O7.
func TestConsole_Explain(t *testing.T) {
	c := openConsole(t)
	c.goByMenu("Federation", "peers")
	c.await(`document.querySelector("svg.map") !== null`)
	c.click(`a[href="/console/peers/explain"]`)
	c.fill("input[name=agent]", c.Agent)
	c.click("form.choose button")
	c.shows("The run would go to")
	c.shows(suite.Shared(t).Access.Organizations[0].Nodes[0].StackID)
	c.check(c.base)
}

// TestConsole_Budget shows a tenant what it has used of its budget.
//
// Requirements: O7.
func TestConsole_Budget(t *testing.T) {
	c := openConsole(t)
	c.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+c.ID, map[string]any{"tenant_update": map[string]any{"quotas": map[string]any{"models": map[string]any{
		"token_budget": map[string]any{"window": "day", "max_tokens": 4321},
	}}}})
	c.Complete(t, "hello", nil)
	c.goByMenu("Manage", "usage")
	c.shows("of 4,321")
	c.shows("builtin/echo-1")
	c.check(c.base)
}
