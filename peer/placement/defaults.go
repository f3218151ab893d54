package placement

import (
	"cmp"
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/tenancy"
)

// Unless a route says otherwise, another organisation gets runs up to DefaultMaxClass, redacted by
// DefaultRuleset with the values restored in its answers, and without the client's tools.
const (
	DefaultRuleset  = policy.DefaultID
	DefaultMaxClass = "internal"
)

// highestClass is the limit that lets all data pass.
const highestClass = "restricted"

// Definition is a route as the API takes and shows it. Unlike the stored form, it tells a setting
// that is off from one that is omitted. An omitted setting keeps its stored value, or gets its default.
type Definition struct {
	Route
	// These take the place of the route's fields with the same names, unless they are nil.
	Redact        *string `json:"redact,omitempty"`
	NoClientTools *bool   `json:"no_client_tools,omitempty"`
	AdoptTimeout  *bool   `json:"adopt_timeout,omitempty"`
	RestoreValues *bool   `json:"restore_values,omitempty"`
	// Inherited says that the caller has applied Cluster.Inherit already.
	Inherited bool `json:"-"`
}

// UnmarshalJSON implements json.Unmarshaler. A protection that is null is off, and so is an empty class limit.
func (d *Definition) UnmarshalJSON(text []byte) error {
	type plain Definition
	if err := strictjson.Unmarshal(text, (*plain)(d)); err != nil {
		return err
	}

	var named struct {
		Redact        tenancy.Field[string] `json:"redact"`
		NoClientTools tenancy.Field[bool]   `json:"no_client_tools"`
		Targets       []struct {
			MaxClass tenancy.Field[string] `json:"max_data_classification"`
		} `json:"targets"`
	}
	if err := strictjson.Unmarshal(text, &named); err != nil {
		return err
	}

	if named.Redact.Set {
		d.Redact = &named.Redact.Value
	}
	if named.NoClientTools.Set {
		d.NoClientTools = &named.NoClientTools.Value
	}
	for i, target := range named.Targets {
		if target.MaxClass.Set && !d.Targets[i].Local {
			d.Targets[i].MaxDataClassification = cmp.Or(target.MaxClass.Value, highestClass)
		}
	}
	return nil
}

// Definition returns a stored route with the settings that have a default by value, so that a put of
// the result restores the route. A route with only the local target omits those that are off and
// concern peers: they get their defaults with its first peer.
func (r *Route) Definition() *Definition {
	d := &Definition{Route: *r}
	d.OnFailure = cmp.Or(r.OnFailure, OnFailureNone)
	d.Sticky = cmp.Or(r.Sticky, StickyPrincipal)

	leaves := false
	d.Targets = slices.Clone(r.Targets)
	for i := range d.Targets {
		if t := &d.Targets[i]; !t.Local {
			t.MaxDataClassification = cmp.Or(t.MaxDataClassification, highestClass)
			leaves = true
		}
	}

	d.Redact = shown(r.Redact, leaves)
	d.NoClientTools = shown(r.NoClientTools, leaves)
	d.AdoptTimeout = shown(r.AdoptTimeout, leaves)
	d.RestoreValues = shown(r.RestoreValues, leaves)
	return d
}

// HasPeer reports whether the route has a target other than the local one.
func (r *Route) HasPeer() bool {
	return slices.ContainsFunc(r.Targets, func(t Target) bool { return !t.Local })
}

// LostItsPeers reports whether the route is local, but still has a setting that comes with a first peer.
func (r *Route) LostItsPeers() bool { return !r.HasPeer() && (r.AdoptTimeout || r.RestoreValues) }

func shown[T comparable](value T, alsoOff bool) *T {
	var off T
	if value == off && !alsoOff {
		return nil
	}
	return &value
}

// fillOmitted completes the normalized route of d. old is the stored route, or nil.
func (r *Routes) fillOmitted(d *Definition, old *Route) error {
	if !d.Inherited {
		if err := r.Inherit(d, old); err != nil {
			return err
		}
	}

	route := &d.Route
	if old == nil {
		old = &Route{OnFailure: OnFailureAvoid, Sticky: StickySession}
	}

	gains := func(is func(Target) bool) bool {
		return slices.ContainsFunc(route.Targets, is) && !slices.ContainsFunc(old.Targets, is)
	}
	route.NoClientTools = given(d.NoClientTools, route.NoClientTools || old.NoClientTools || gains(r.IsForeign))
	route.RestoreValues = given(d.RestoreValues, route.RestoreValues || old.RestoreValues || gains(r.IsForeign))
	route.AdoptTimeout = given(d.AdoptTimeout, route.AdoptTimeout || old.AdoptTimeout || gains(r.leavesTenant))

	if d.Redact == nil && route.Redact == "" {
		r.fillRulesets(route, old)
	}
	r.fillClasses(route, old)
	keepBoundSchemas(route, old)
	return keepFailover(route, old)
}

// given returns the value that a put names, or else omitted.
func given[T any](value *T, omitted T) T {
	if value == nil {
		return omitted
	}
	return *value
}

// fillRulesets completes a put that names no ruleset for the route. The stored peers keep theirs, and
// a new peer that has inherited none gets the route's, or else the default.
func (r *Routes) fillRulesets(route, old *Route) {
	route.Redact = old.Redact

	var unredacted []*Target
	needsDefault := false
	for i := range route.Targets {
		t := &route.Targets[i]
		if t.Local || t.Redact != nil {
			continue
		}

		switch was := indexOf(old.Targets, t); {
		case was >= 0 && old.Targets[was].Redact != nil:
			t.Redact = old.Targets[was].Redact
		case route.Redact != "":
		case r.isNewPeer(t, old):
			needsDefault = true
		case r.leavesTenant(*t):
			unredacted = append(unredacted, t)
		}
	}

	if needsDefault {
		route.Redact = DefaultRuleset
		for _, t := range unredacted {
			t.Redact = new("")
		}
	}
}

// fillClasses is keepClasses, but a new peer without a limit gets the default.
func (r *Routes) fillClasses(route, old *Route) {
	for i := range route.Targets {
		if t := &route.Targets[i]; r.isNewPeer(t, old) {
			t.MaxDataClassification = cmp.Or(t.MaxDataClassification, DefaultMaxClass)
		}
	}
	keepClasses(route, old)
}

// unrouted reports whether the run would go to o, in another organisation, without a route. It then
// has the default protection.
func (d *decision) unrouted(o *option) bool {
	return d.free && !o.local && o.seller == "" && o.Organization != d.in.Here.Organization
}

// withholdsTools reports whether o would get the run without the client's tools.
func (d *decision) withholdsTools(o *option) bool {
	if d.route == nil {
		return d.unrouted(o)
	}
	return d.route.NoClientTools && !o.local
}

// checkClientTools keeps a run that must call a client's tool from a place that wouldn't get the tools.
func (d *decision) checkClientTools(o *option) {
	in := &d.in.Asked.Request.Input
	mustCall := len(in.Tools) > 0 && !slices.Contains([]string{"", "auto", "none"}, in.ToolChoice)
	if !mustCall || !o.led || !d.withholdsTools(o) {
		return
	}

	o.cause = "tool_choice requires a call of the client's tools, but a peer gets them only by a route with --client-tools " +
		"(no_client_tools: false)"
	o.fail(run.VerdictRunOptions, "capabilities", "client_tools", "%s.", o.cause)
}
