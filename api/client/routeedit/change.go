// Package routeedit changes parts of a route and keeps the rest, so that the command line and the
// console edit routes by the same rules. The node validates the result.
package routeedit

import (
	"errors"
	"maps"
	"slices"

	"github.com/nexixai/agentos/api/client"
)

// Change names the settings to change. A nil field keeps its setting.
type Change struct {
	AgentID, ModelTier, Region, Class *string
	// Labels and Capabilities are added to the labels and capabilities of the match, after
	// ClearLabels and ClearCapabilities have taken effect.
	Labels                         map[string]string
	Capabilities                   []string
	ClearLabels, ClearCapabilities bool

	// Targets replaces the list of targets. A target that stays keeps its settings, except for a
	// weight that is given. A new target inherits the ruleset and the class limit, unless it has
	// its own settings or the node's defaults protect more.
	Targets []client.RouteTarget
	// Weights changes the weights of some targets, and adds the targets that the route lacks.
	Weights []client.RouteTarget
	// Ruleset and MaxClass apply to every target that isn't local.
	Ruleset, MaxClass *string

	RequireReceipts, NoClientTools, RestoreValues, AdoptTimeout *bool
	LostAfterMS, MaxHoldMS, SlowAfterMS                         *int64
	OnLost, OnFailure, Sticky                                   *string
}

// ErrAcceptedOffers refuses a change of the agent, to which the accepted offers belong.
var ErrAcceptedOffers = errors.New("the route has accepted offers, which apply only to its present agent")

// Apply returns a copy of a route with the change. nodes are the known nodes, which tell the members
// of the cluster from peers. The error is ErrAcceptedOffers or a *placement.UndecidedError.
func (c *Change) Apply(stored *client.Route, nodes []client.KnownPeer) (*client.Route, error) {
	otherAgent := c.AgentID != nil && *c.AgentID != stored.Match.AgentID
	if otherAgent && slices.ContainsFunc(stored.Targets, hasOffer) {
		return nil, ErrAcceptedOffers
	}

	route := *stored
	route.Targets = slices.Clone(stored.Targets)
	c.applyMatch(&route.Match)
	c.applyOptions(&route)

	if err := c.applyTargets(&route, nodes); err != nil {
		return nil, err
	}

	c.applyProtections(&route)
	return &route, nil
}

// Request returns what to put for the result of Apply. It omits the settings that are off and that
// the change doesn't name. The node keeps the omitted settings, unless a new peer or a new
// on_failure needs their defaults.
func (c *Change) Request(edited *client.Route) client.Route {
	route := *edited
	route.Explicit = client.RouteFields{
		Redact: c.Ruleset != nil, NoClientTools: c.NoClientTools != nil,
		AdoptTimeout: c.AdoptTimeout != nil, RestoreValues: c.RestoreValues != nil,
	}

	if c.Sticky == nil && route.Sticky == "principal" {
		route.Sticky = ""
	}
	return route
}

func (c *Change) applyMatch(match *client.RouteMatch) {
	assign(&match.AgentID, c.AgentID)
	assign(&match.ModelTier, c.ModelTier)
	assign(&match.Region, c.Region)
	assign(&match.DataClassification, c.Class)

	if c.ClearLabels {
		match.Labels = nil
	}
	if len(c.Labels) > 0 {
		labels := make(map[string]string)
		maps.Copy(labels, match.Labels)
		maps.Copy(labels, c.Labels)
		match.Labels = labels
	}

	if c.ClearCapabilities {
		match.RequiredCapabilities = nil
	}
	for _, name := range c.Capabilities {
		if !slices.Contains(match.RequiredCapabilities, name) {
			match.RequiredCapabilities = append(slices.Clip(match.RequiredCapabilities), name)
		}
	}
}

func (c *Change) applyOptions(route *client.Route) {
	assign(&route.RequireReceipts, c.RequireReceipts)
	assign(&route.NoClientTools, c.NoClientTools)
	assign(&route.RestoreValues, c.RestoreValues)
	assign(&route.AdoptTimeout, c.AdoptTimeout)
	assign(&route.LostAfterMS, c.LostAfterMS)
	assign(&route.MaxHoldMS, c.MaxHoldMS)
	assign(&route.OnLost, c.OnLost)
	assign(&route.OnFailure, c.OnFailure)
	assign(&route.Sticky, c.Sticky)

	switch {
	case c.SlowAfterMS != nil:
		route.SlowAfterMS = c.SlowAfterMS
	case c.OnFailure != nil && *c.OnFailure == "none": // the limit can't exist without an action
		route.SlowAfterMS = nil
	}
}

func (c *Change) applyProtections(route *client.Route) {
	assign(&route.Redact, c.Ruleset)

	for i := range route.Targets {
		target := &route.Targets[i]
		if c.Ruleset != nil {
			target.Redact = nil
		}
		if !target.Local {
			assign(&target.MaxDataClassification, c.MaxClass)
		}
	}
}

// assign sets a field, unless value is nil.
func assign[T any](field, value *T) {
	if value != nil {
		*field = *value
	}
}
