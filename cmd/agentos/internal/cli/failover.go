package cli

import (
	"github.com/nexixai/agentos/api/client"
)

// OnFailureUsage is the help text of --on-failure.
const OnFailureUsage = "what happens when a target fails runs: avoid it, also replace those runs, or none; " +
	"an existing route keeps its setting when left out"

// SuggestOnFailure says what --on-failure would add to a route that has just got its second target.
func (a *App) SuggestOnFailure(route *client.Route) {
	if route.OnFailure == "" {
		a.Say("to send runs elsewhere while a target accepts and fails them: agentos routes set %s --on-failure avoid", Escape(route.ID))
	}
}
