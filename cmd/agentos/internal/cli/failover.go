package cli

import (
	"errors"

	"github.com/nexixai/agentos/api/client"
)

// OnFailureUsage is the help text of --on-failure.
const OnFailureUsage = "what happens when a target fails runs: avoid it, also replace those runs, or none; " +
	"an existing route keeps its setting when left out"

// ErrNoFailover says that a node of an earlier release has stored a route without its options for failing targets.
var ErrNoFailover = errors.New(
	"the route was saved, but --on-failure, --slow-after and --sticky were ignored; upgrade the node, and retry")

// IgnoredOnFailure reports whether a node has stored a route without the on_failure that was asked for.
func IgnoredOnFailure(asked string, stored *client.Route) bool {
	return asked != "" && asked != "none" && stored.OnFailure != asked
}

// SuggestOnFailure says what --on-failure would add to a route that has just got its second target.
func (a *App) SuggestOnFailure(route *client.Route) {
	if route.OnFailure == "" {
		a.Say("to send runs elsewhere while a target accepts and fails them: agentos routes set %s --on-failure avoid", Escape(route.ID))
	}
}
