package run

import "github.com/nexixai/agentos/tenancy"

// Constraints is what a request passes on to everything derived from it: later turns, children,
// triggered runs of a schedule, and further hops. Every run is created through prepare, which
// applies them on top of the creator's credential. The zero value adds nothing.
//
// A grant's limits follow from the family instead: see state.grant.
type Constraints struct {
	// Policy is combined with the policy context of the credential; the stricter one applies.
	Policy tenancy.PolicyContext
	// Origin is the trust domain and the tenant that the request came from, or "" for this organisation.
	Origin string
	// Hops is how many organisations the run may still cross; nil means MaxHops. Via lists those
	// that it has crossed.
	Hops *int
	Via  []Hop
	// Subcontracts is the first origin's consent that children of the run cross further organisations.
	Subcontracts bool
	// MultiHopWaiting says that all organisations in Via relay calls that wait further on.
	MultiHopWaiting bool
	// Limited says that a run above it, or its grant, limits its tokens or its cost.
	Limited bool
	// Author is the principal who has stored the request, if another one may send it. Both count
	// as requesters of the run's calls.
	Author string

	child bool // the run is created by a call of an agent
}

// ChildConstraints returns what the run passes on to its children.
func (a *Assignment) ChildConstraints() Constraints {
	c := Constraints{Policy: a.Auth.PolicyContext, Origin: a.Origin, Limited: a.Limited, child: true}
	a.inheritHops(&c)
	return c
}

// Detach removes the policy context from the request, and returns it as constraints, together with
// that of the credential by which the request was stored. Somebody else can then send the request.
func (r *Request) Detach(storedBy *tenancy.Auth) (Constraints, error) {
	policy, err := TightenPolicy(storedBy.PolicyContext, r.PolicyContext)
	r.PolicyContext = nil
	return Constraints{Policy: policy, Author: storedBy.Principal.ID}, err
}

// Name returns the origin as Constraints.Origin has it.
func (o *Origin) Name() string { return o.TrustDomain + "/" + o.TenantID }

// ForwardedContext returns the context with which the run is sent to its executor. The executor
// tells users apart only by the sender, so the user of a run that came from a third organisation
// gets that origin as a suffix.
func (a *Assignment) ForwardedContext() Context {
	c := a.Request.Context
	if a.Origin == "" || c.UserID == "" {
		return c
	}
	if c.UserID = c.UserID + "@" + a.Origin; len(c.UserID) > MaxContextText {
		c.UserID = Hash(c.UserID)
	}
	return c
}
