package main

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

const onLostReplace = "replace"

// onLost says what happens to a run whose peer is lost.
func onLost(setting string) string {
	if setting == onLostReplace {
		return "replace: the run starts again at the next target, so its work may be done twice"
	}
	return setting
}

// onLostRow says that the explained run would be replaced, if it would.
func onLostRow(t *table, e *client.RouteExplanation) {
	if e.OnLost != "" {
		t.row("on lost", onLost(e.OnLost))
	}
}

// putRoute stores the route that the flags describe. What "offers use" has written into the stored one
// is kept, and the put fails if somebody else changes the route in between.
func (a *app) putRoute(cmd *cobra.Command, c *conn, routeID string, v client.Route, f *routeFlags) (*client.Route, error) {
	if f.file != "" {
		return c.PutRoute(cmd.Context(), routeID, v)
	}
	stored, err := c.GetRoute(cmd.Context(), routeID)
	if fault.Is(err, fault.NotFound) && len(f.to) > 0 {
		return c.PutRoute(cmd.Context(), routeID, v)
	}
	if err != nil {
		return nil, err
	}
	changed := cmd.Flags().Changed
	switch {
	case len(f.to) == 0:
		if changed("lost-after") {
			stored.LostAfterMS = v.LostAfterMS
		}
		if changed("on-lost") {
			stored.OnLost = v.OnLost
		}
		v = *stored
	case !keepTerms(&v, stored):
		return c.PutRoute(cmd.Context(), routeID, v)
	case !changed("redact"):
		v.Redact = stored.Redact
		for i := range v.Targets {
			if own := stored.RedactionFor(v.Targets[i].Organization); own != v.Redact && v.Targets[i].Organization != "" {
				v.Targets[i].Redact = &own
			}
		}
	}
	return c.With(client.Call{IfMatch: c.etag()}).PutRoute(cmd.Context(), routeID, v)
}

// keepTerms gives the targets of v the offers that stored has accepted from their organisations for the
// same agent, and reports whether there were any.
func keepTerms(v, stored *client.Route) (kept bool) {
	if v.Match.AgentID != stored.Match.AgentID {
		return false
	}
	for i := range v.Targets {
		t := &v.Targets[i]
		j := slices.IndexFunc(stored.Targets, func(s client.RouteTarget) bool {
			return s.Terms != nil && s.Organization == t.Organization
		})
		if j >= 0 {
			s := &stored.Targets[j]
			t.Terms, t.Announced, t.Pinned, t.ToolID, kept = s.Terms, s.Announced, s.Pinned, s.ToolID, true
		}
	}
	return kept
}
