package placement

import (
	"cmp"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/negotiation"
)

// Decision is the result of Decide.
type Decision struct {
	*run.Placed
	// Missing lists what the places lack that the rule leads to, if there is no place for the run.
	Missing []string
	agent   bool // the agent exists in this cluster
	resale  bool // the route uses an offer that Placing.NoResale rules out
	// noHops says why the run may not cross another organisation, if Missing has "hops".
	noHops string
	// cause is a sentence without its full stop that explains Missing, or "".
	cause string

	route *Route // nil if none matches
	// passed are the peerings of the avoided targets that would have got the run.
	passed []string
	// missed are the peerings of the targets that don't respond, if the run lacks a healthy one.
	missed []string
	// refusing are the peerings of the targets that are known to refuse the run.
	refusing []string
	// objecting are the peerings of all targets of a held run that have an objection.
	objecting []string
}

// found reports whether there is a place for the run.
func (d *Decision) found() bool { return d.Local || len(d.Targets) > 0 }

// Decide decides where a run goes. It is a pure function: the same input gives the same result on every node. If no matching
// place may take the run, neither Local nor Targets is set, and the candidates say why.
//
// The tenant's most specific matching route is the rule, and no other route is considered: the rule alone determines the possible
// places. Without a matching route, that is this cluster or, if the caller has a selector, every place. Places that the selector,
// the agreement, the grant, the data class or the region doesn't allow are removed.
//
// The others are ordered. Places that are known to refuse the run go last. Places that accept runs go before those that don't,
// and among them, avoided ones go last, by the age of their last failure. Then come the executor of the conversation's last turn,
// free capacity, the preferred tier and the weights. Those are applied by a hash of the run's key, so that runs with the same key
// stay at the same place. In a tie, this cluster goes first.
func Decide(in *Input) *Decision {
	d := evaluate(in)
	made := &Decision{
		Placed: d.placed(), agent: in.Here.Agent, route: d.route, passed: d.passedOver(), missed: d.missed(), refusing: d.refusing(),
	}
	for _, t := range made.Targets {
		if in.Asked.Held && t.Objection != nil && t.PeeringID != "" {
			made.objecting = append(made.objecting, t.PeeringID)
		}
	}

	if !made.found() {
		made.Missing = []string{}
		made.resale = in.Asked.NoResale && d.route != nil && slices.ContainsFunc(d.route.Targets, func(t Target) bool { return t.Terms != nil })
		for _, o := range d.options {
			made.Missing = append(made.Missing, o.missing...)
			made.cause = cmp.Or(made.cause, d.cause(o))
		}
		slices.Sort(made.Missing)
		made.Missing, made.noHops = slices.Compact(made.Missing), noHopsLeft(&in.Asked)
	}
	return made
}

// evaluate checks all places, and sorts them by preference.
func evaluate(in *Input) *decision {
	d := newDecision(in)
	for i := range in.Here.Nodes {
		d.options = append(d.options, d.local(&in.Here.Nodes[i]))
	}
	d.checkSilent()
	add := func(concerned bool) {
		for i := range in.Peers {
			if p := &in.Peers[i]; d.concerns(p) == concerned && !d.superseded(p) {
				d.options = append(d.options, d.remote(p))
			}
		}
	}
	add(true)
	if in.Asked.Explain || !slices.ContainsFunc(d.options, func(o *option) bool { return o.ok }) { // a refusal explains, too
		add(false)
	}
	d.shareRefusals()
	d.rankByHistory()
	d.unknown()
	slices.SortFunc(d.options, (*option).compare)
	return d
}

// cause explains why a place to which the rule leads takes no run, or returns "". It names no
// organisation, because a partner's run may read it.
func (d *decision) cause(o *option) string {
	switch {
	case len(o.missing) == 0:
		return ""
	case o.cause == "" && o.pinned != nil && (slices.Contains(o.missing, "grant:"+d.tenantID) || slices.Contains(o.missing, "agent:"+d.agentID)):
		return "The route's offer was withdrawn or no longer has a grant; contact the seller, or delete the route"
	}
	return o.cause
}

// decision is the state of one call of Decide.
type decision struct {
	in       *Input
	agentID  string
	tenantID string
	region   string
	class    string
	tier     string // preferred
	selector run.Selector
	free     bool   // no route matches, so the caller's selector decides
	route    *Route // nil if none matches
	required []string
	key      string
	drawn    bool // key is the run's own id
	options  []*option

	hostsPartners bool
	paired        map[string]bool // see superseded; nil until it is needed
}

func newDecision(in *Input) *decision {
	a := &in.Asked
	d := &decision{
		in: in, agentID: a.AgentID, tenantID: a.Auth.TenantID, region: a.Auth.PolicyContext.Region, class: a.Auth.PolicyContext.DataClassification,
	}
	if a.Selector != nil {
		d.selector = *a.Selector
	}
	d.tier = cmp.Or(d.selector.PreferredModelTier, in.Here.Tier)
	d.route = d.rule()
	d.free = d.route == nil && a.Selector != nil
	for _, name := range d.selector.RequiredCapabilities {
		d.required = append(d.required, negotiation.Canonical(name))
	}
	if d.route != nil {
		for _, name := range d.route.Match.RequiredCapabilities {
			d.required = append(d.required, negotiation.Canonical(name))
		}
	}
	slices.Sort(d.required)
	d.required = slices.Compact(d.required)
	d.key, d.drawn = d.sticky()
	d.hostsPartners = hostsPartners(in)
	return d
}

// rule returns the matching route that takes precedence, or nil.
func (d *decision) rule() (best *Route) {
	precedence := d.in.Precedence
	if precedence == nil {
		precedence = before
	}

	for _, r := range d.in.Routes {
		if !r.Match.is(&d.in.Asked, d.tier) {
			continue
		}
		if best == nil || precedence(r, best) < 0 {
			best = r
		}
	}
	return best
}

// is reports whether m matches a run.
func (m *Match) is(a *run.Placing, tier string) bool {
	p := &a.Auth.PolicyContext
	switch {
	case m.AgentID != "" && m.AgentID != a.AgentID,
		m.Region != "" && m.Region != p.Region,
		m.DataClassification != "" && m.DataClassification != p.DataClassification,
		m.ModelTier != "" && m.ModelTier != tier:
		return false
	}
	for name, value := range m.Labels {
		if !a.Request.Context.HasLabel(name, value) {
			return false
		}
	}
	return true
}

// sticky returns the key that runs share if they are to stay at one place: the conversation, else the session, else the user, else
// StickyLabel, else the agent and the principal. Route.Sticky can put the user first, and replace the last by the run's own id. The key
// includes the tenant and the route, so that two canary routes don't select the same callers.
func (d *decision) sticky() (key string, drawn bool) {
	a, c := &d.in.Asked, &d.in.Asked.Request.Context
	route := cmp.Or(d.route, &Route{})

	kind, value := "principal", a.AgentID+"\x00"+a.Auth.Principal.ID
	switch label := c.Labels[StickyLabel]; {
	case route.Sticky == StickyUser && c.UserID != "":
		kind, value = "user", c.UserID
	case a.Request.Conversation != nil:
		kind, value = "session", a.Request.Conversation.ID
	case c.SessionID != "":
		kind, value = "session", c.SessionID
	case c.UserID != "":
		kind, value = "user", c.UserID
	case label != "":
		kind, value = "label", norm.NFC.String(label)
	case route.splits():
		kind, value = "run", a.RunID
	}

	return d.tenantID + "\x00" + route.ID + "\x00" + kind + "\x00" + value, kind == "run"
}

// placed builds the result from the ordered options.
func (d *decision) placed() *run.Placed {
	p := &run.Placed{Candidates: make([]run.Candidate, 0, len(d.options))}
	if d.route != nil {
		p.RouteID = d.route.ID
	}

	type cluster struct{ peeringID, clusterID string }
	seen := make(map[cluster]bool)

	for i, o := range d.options {
		o.Chosen = i == 0 && o.ok
		if d.in.Asked.Explain && o.led {
			o.Verdict = new(d.verdict(o))
		}
		p.Candidates = append(p.Candidates, o.Candidate)

		if o.Chosen && o.local && !d.in.Asked.Held {
			p.Local = true
			if o.named {
				p.StackID = o.StackID
			}
		}

		// Any node of a cluster will do, so each cluster is asked only once, at its best node. This also
		// applies to this cluster: the run returns to it if none of the targets before it takes the run.
		at := cluster{o.target.PeeringID, o.target.ClusterID}
		mayBeRepaired := d.in.Asked.Held && o.led
		listed := o.ok || mayBeRepaired
		if !listed || p.Local || seen[at] {
			continue
		}

		seen[at] = true
		d.addTarget(p, o)
	}

	forwarded := len(p.Targets) > 0 || d.in.Asked.Lost != nil
	if d.route != nil && forwarded {
		p.Replace = d.route.OnLost == OnLostReplace
		p.ReplaceFailed = d.route.OnFailure == OnFailureReplace
	}

	p.Shares = d.shares()
	p.Passed = d.passedTargets()
	return p
}

// addTarget makes o the next target of p. The first target's ruleset and schema are the run's.
func (d *decision) addTarget(p *run.Placed, o *option) {
	if o.local {
		o.target = run.Target{Local: true, Organization: o.Organization}
		if o.named {
			o.target.StackID = o.StackID
		}
	}

	if o.checksSchema {
		o.target.AcceptedSchema = o.accepted
	}

	o.target.RouteID = p.RouteID
	o.target.Objection = d.objectionOf(o)
	o.target.NoClientTools = d.withholdsTools(o)
	if d.unrouted(o) {
		o.redact = DefaultRuleset
		o.target.RestoreValues = true
	}
	if d.route != nil {
		o.target.LostAfterMS = d.route.LostAfterMS
		o.target.MaxHoldMS = d.route.MaxHoldMS
		o.target.AdoptTimeout = d.route.AdoptTimeout && o.target.TimeLimits
		o.target.RestoreValues = d.route.RestoreValues && !o.local
		o.target.Tier = d.tierOf(o)
		o.target.Moved = d.hasHome() && !o.home
	}

	switch {
	case len(p.Targets) == 0:
		p.Redact = o.redact
		p.Accepted = o.accepted
		p.Live = o.idle < 2 && !o.target.Barred()
		if o.pinned != nil {
			p.InputSchema = o.pinned.InputSchema
		}

	case !o.local && o.redact != p.Redact:
		o.target.Redact = &o.redact
	}

	p.Targets = append(p.Targets, o.target)
}

const (
	// maxCandidates limits the candidates in a refusal.
	maxCandidates = 32
	// maxExplained is about how many nodes Explain returns besides those to which a route or the selector leads.
	maxExplained = 100
)

// refusal returns the error that says why no matching place takes the run.
func (d *Decision) refusal() error {
	var explanation string
	if d.cause != "" {
		explanation += d.cause + ". "
	}
	if slices.Contains(d.Missing, "hops") {
		explanation += strings.TrimSuffix(d.noHops, ".") + ". "
	}
	explanation += "Use POST /v1/federation/routes:explain to see why each node was rejected."

	var e *fault.Error
	switch missing := strings.Join(d.Missing, ", "); missing {
	case "":
		e = fault.New(fault.UnsupportedCapability, "No eligible node for this run. %s", explanation)
	case "hops":
		e = fault.NoHopsLeft(explanation)
	default:
		e = fault.New(fault.UnsupportedCapability, "No eligible node for this run; missing: %s. %s", missing, explanation)
	}
	return e.With("missing", d.Missing).With("candidates", d.Candidates[:min(len(d.Candidates), maxCandidates)])
}
