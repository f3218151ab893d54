package placement

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/registry"
)

// needed are the features without which a run can't be forwarded: it is sent under its existing id, and its events come back as a
// stream.
var needed = [...]string{"events_stream", "origin_run_ids", "runs_forward"}

// NeededFeatures returns the features without which no run can be forwarded.
func NeededFeatures() []string { return slices.Clone(needed[:]) }

// finalAck is the feature that lets an executor learn how a run ended at its origin.
const finalAck = "final_ack"

// runWaiting is the feature that lets a run wait for calls at its executor.
const runWaiting = "run_waiting"

// vital is what an agreement can't be without. All other features are optional, so that their
// absence is never the reason why there is no agreement.
var vital = [...]string{"api_versions", "contract", "tenant_isolation"}

// local evaluates one node of this cluster.
func (d *decision) local(n *Node) *option {
	o := &option{
		Candidate: run.Candidate{StackID: n.StackID, Organization: d.in.Here.Organization, Reasons: []run.Reason{}}, ok: true, local: true,
	}
	d.checkRules(o)
	if d.in.Here.Agent {
		o.pass("agent", "The agent %s is hosted here.", d.agentID)
	} else {
		o.fail(run.VerdictAgentMissing, "agent", "agent:"+d.agentID, "The agent %s is not hosted here.", d.agentID)
	}
	var supports map[string]bool
	if len(d.required) > 0 && d.in.Here.Supports != nil {
		supports = d.in.Here.Supports()
	}
	d.checkFeatures(o, supports, d.required)
	o.pass("classification", "All data classes are allowed within this organisation.")
	d.checkRegion(o, n.Region)
	switch {
	case n.Drained:
		o.fail(run.VerdictNotReady, "live", "live:"+n.StackID, "The node is drained and accepts no new runs.")
	case n.Silent:
		o.idle = 3 // checkSilent goes on
	default:
		o.pass("live", "The node is a member of this cluster.")
	}
	if o.StackID != d.in.Here.StackID {
		o.draw = d.draw("node/" + o.StackID) // the node that received the request keeps 0 and goes first
	}
	return o
}

// checkSilent completes the checks of this cluster's nodes that don't answer. None of them gets a run that another one may take.
func (d *decision) checkSilent() {
	answers := slices.ContainsFunc(d.options, func(o *option) bool { return o.ok && o.idle == 0 })
	for _, o := range d.options {
		switch {
		case o.idle == 0:
		case answers:
			o.fail(run.VerdictUnreachable, "live", "live:"+o.StackID,
				"The node is not responding; other members of this cluster are available.")
		default:
			o.pass("live", "The node is not responding; a run would wait for it.")
			o.object(run.VerdictUnreachable, "The node is not responding.")
		}
	}
}

// remote evaluates one node of another cluster.
func (d *decision) remote(p *Peer) *option {
	o := d.option(p)
	d.checkRules(o)
	d.checkPeering(o, p)
	if !p.Reachable { // the following checks rely on its report, which is old
		o.object(silence(&p.Peer))
	}
	d.checkAgreement(o, p)
	d.checkAgent(o, p)
	grant := d.checkGrant(o, p)
	d.checkLedger(o)
	d.checkRegion(o, d.regionOf(o, p))
	d.checkDistance(o)
	d.checkSubcontracting(o)
	d.checkTerms(o, p, grant)
	d.checkLoad(o, p)
	if tier := d.selector.PreferredModelTier; tier != "" && (p.Capabilities == nil || !slices.Contains(p.Capabilities.Models.Tiers, tier)) {
		o.second = true
	}
	return o
}

// silence returns the verdict on a peer that can't be used for calls.
func silence(p *registry.Peer) (run.VerdictCode, string) {
	if p.Rejects {
		return run.VerdictRejected, p.Organization + " responds, but refuses this cluster; it may have suspended or revoked the peering."
	}
	return run.VerdictUnreachable, p.Organization + " is not responding."
}

// checkRules checks o against the tenant's route and the caller's selector.
func (d *decision) checkRules(o *option) {
	d.checkRoute(o)
	d.checkClass(o)
	d.checkClientTools(o)
	d.checkEarlierSteps(o)
	d.checkSelector(o)
}

// checkRoute checks whether the run's route, or the lack of one, leads to o.
func (d *decision) checkRoute(o *option) {
	o.led = d.weigh(o)
	namesWithoutOrganization := func(t Target) bool { return t.StackID == o.StackID && !t.qualified() }

	switch {
	case d.route != nil && o.led:
		o.pass("route", "The route %s targets this node.", d.route.ID)
	case d.route != nil && slices.ContainsFunc(d.route.Targets, namesWithoutOrganization):
		o.led = true
		o.via = &d.route.Targets[slices.IndexFunc(d.route.Targets, namesWithoutOrganization)]
		o.spare, o.score = d.score(o.via)
		o.fail(run.VerdictUnknownNode, "route", "route:"+o.StackID,
			"The route %s uses a node name that exists in several organisations: use %s or %s/%s.",
			d.route.ID, o.Organization, o.Organization, o.StackID)
	case d.route != nil:
		o.fail(run.VerdictRunOptions, "route", "", "The route %s matches this run but does not target this node.", d.route.ID)
	case d.free:
		o.pass("route", "No route matches this run, so the caller's selector applies.")
	case o.led:
		o.pass("route", "No route matches this run, so it stays in this cluster.")
	default:
		o.fail(run.VerdictRunOptions, "route", "", "No matching route targets this node.")
	}
}

// checkEarlierSteps keeps a run that continues work at the cluster that has done that work.
func (d *decision) checkEarlierSteps(o *option) {
	at := d.in.Asked.StepsAt
	if at == nil || !o.led || *at == o.target.PeeringID {
		return
	}

	o.fail(run.VerdictRunOptions, "selector", "selector",
		"The run continues work from another cluster and could repeat its side effects on this node.")

	o.cause = "Client tool results must go to the cluster that made the tool calls; send a new message instead"
	if slices.Contains(d.in.Asked.Features, "run_resume") {
		o.cause = "A resumed run must go to the cluster that executed its source"
	}
}

// checkSelector checks o against the node and the organisation that the caller has asked for.
func (d *decision) checkSelector(o *option) {
	s := &d.selector

	var unmet []string
	if s.StackID != "" {
		o.named = o.named || s.StackID == o.StackID
		if s.StackID != o.StackID || (s.Organization == "" && d.namesake(o)) {
			unmet = append(unmet, "stack_id "+s.StackID+ambiguity(s.StackID, o))
		}
	}
	if s.Organization != "" && s.Organization != o.Organization {
		unmet = append(unmet, "organization "+s.Organization)
	}

	switch {
	case d.in.Asked.Selector == nil:
	case unmet != nil:
		o.fail(run.VerdictRunOptions, "selector", "selector",
			"The caller's selector requires %s.", strings.Join(unmet, " and "))
	default:
		o.pass("selector", "The node matches the caller's selector.")
	}
}

// ambiguity returns an addition for a selector whose node name is correct but ambiguous.
func ambiguity(stackID string, o *option) string {
	if stackID == o.StackID {
		return ", which exists in several organisations; this node is " + o.Organization + "/" + o.StackID
	}
	return ""
}

// checkRegion checks the region to which the run is bound, and the one that the caller requests. A place whose region is unknown is
// in neither.
func (d *decision) checkRegion(o *option, region string) {
	for _, want := range [...]struct{ region, who string }{{d.region, "policy"}, {d.selector.Region, "caller"}} {
		if want.region == "" || want.region == region {
			continue
		}
		where := "the node is in " + region
		if region == "" {
			where = "the node's region is unknown"
		}
		o.fail(run.VerdictRegion, "region", "region:"+want.region,
			"The run's %s requires the region %s, but %s.", want.who, want.region, where)
		return
	}
	if d.region == "" && d.selector.Region == "" {
		o.pass("region", "The run has no region constraint.")
		return
	}
	o.pass("region", "The node is in the region %s.", region)
}

// checkPeering checks that there is an active peering with the peer's cluster.
func (d *decision) checkPeering(o *option, p *Peer) {
	peering := p.Peering
	switch {
	case peering == nil:
		o.fail(run.VerdictNotPaired, "peering", "peering:"+p.Organization, "There is no peering with %s.", p.Organization)
	case peering.State != registry.PeeringActive:
		o.fail(inactive(peering.State == registry.PeeringSuspended), "peering", "peering:"+p.Organization,
			"The peering with %s is %s.", p.Organization, peering.State)
		o.cause = "The peering is " + string(peering.State)
	case p.State != registry.PeerAdmitted:
		o.fail(inactive(p.State == registry.PeerSuspended), "peering", "peering:"+p.Organization,
			"The peer is %s, not admitted.", p.State)
	case peering.Organization != p.Organization || peering.ClusterID != "" && peering.ClusterID != o.target.ClusterID:
		o.fail(run.VerdictNotPaired, "peering", "peering:"+p.Organization, "The node does not belong to the paired cluster.")
	case o.target.ClusterID == "":
		o.fail(run.VerdictNotReady, "peering", "peering:"+p.Organization, "The node's cluster is not known yet.")
	default:
		o.pass("peering", "The peering with %s is active.", p.Organization)
	}
}

// inactive returns the code for a peering that isn't active.
func inactive(suspended bool) run.VerdictCode {
	if suspended {
		return run.VerdictSuspended
	}
	return run.VerdictNotPaired
}

// checkAgreement checks the negotiated agreement.
func (d *decision) checkAgreement(o *option, p *Peer) {
	a := p.Agreement
	switch {
	case a == nil:
		o.fail(run.VerdictNotReady, "agreement", "agreement:"+p.StackID, "The peer has not reported its capabilities yet.")
		return
	case !a.Usable:
		o.fail(run.VerdictIncompatible, "agreement", "agreement:"+p.StackID,
			"Negotiation with the peer failed: %s.", lacks(a.Missing, nil))
		return
	}
	o.pass("agreement", "Agreed on contract %s.", a.Contract)
	have := make(map[string]bool, len(a.Features))
	for _, name := range a.Features {
		have[negotiation.Canonical(name)] = true
	}
	d.checkFeatures(o, have, slices.Concat(needed[:], d.in.Asked.Features, d.required), a.Missing...)
}

// checkFeatures checks that all wanted features are available.
func (d *decision) checkFeatures(o *option, have map[string]bool, want []string, known ...negotiation.Missing) {
	var lacking []string
	for _, name := range want {
		if !have[name] && !slices.Contains(lacking, name) {
			lacking = append(lacking, name)
		}
	}
	if len(lacking) == 0 {
		o.pass("capabilities", "The node has all required capabilities.")
		return
	}
	slices.Sort(lacking)
	o.fail(run.VerdictIncompatible, "capabilities", lacking[0], "The node lacks %s.", lacks(known, lacking))
	if o.led {
		o.missing = append(o.missing, lacking[1:]...)
	}
}

// lacks lists the names of missing features, with the reasons that are known. If names is nil, it lists all known missing
// features that a run needs.
func lacks(known []negotiation.Missing, names []string) string {
	reasons := make(map[string]string, len(known))
	for _, m := range known {
		reasons[m.Name] = m.Reason
	}
	if names == nil {
		for _, m := range known {
			if slices.Contains(vital[:], m.Name) || slices.Contains(needed[:], m.Name) {
				names = append(names, m.Name)
			}
		}
		slices.Sort(names)
	}
	parts := make([]string, len(names))
	for i, name := range names {
		if parts[i] = name; reasons[name] != "" {
			parts[i] += " (" + reasons[name] + ")"
		}
	}
	return strings.Join(parts, ", ")
}

// checkDistance prevents a run from crossing too many organisations, and from returning to a cluster.
func (d *decision) checkDistance(o *option) {
	if hops := d.in.Asked.Hops; hops <= 0 {
		o.fail(run.VerdictRunOptions, "hops", "hops", "%s", noHopsLeft(&d.in.Asked))
	} else {
		o.pass("hops", "The run may cross %d more organisations.", hops)
	}
	if o.seller != "" {
		d.checkLocalLoop(o)
	} else if slices.Contains(d.in.Asked.Via, o.target.ClusterID) {
		o.fail(run.VerdictRunOptions, "loop", "loop:"+o.target.ClusterID,
			"The run has already passed through the cluster %s.", o.target.ClusterID)
	} else {
		o.pass("loop", "The run has not passed through the node's cluster.")
	}
}

// checkLoad records whether the peer could take the run now. A peer that can't remains a candidate, after those that can; the run
// would wait for it.
func (d *decision) checkLoad(o *option, p *Peer) {
	unavailable, _ := markOf(&p.Peer, &d.in.Asked)

	switch {
	case p.Reachable && p.Ready && unavailable:
		if p.FreeSlots <= 0 {
			o.idle = 1
		}
		o.pass("live", "The node accepts runs, but has marked its offer as unavailable: runs will probably fail.")
	case p.Reachable && p.Ready && p.FreeSlots > 0:
		o.pass("live", "The node is healthy and has capacity for %d more runs.", p.FreeSlots)
	case p.Reachable && p.Ready:
		o.idle = 1
		o.pass("live", "The node is healthy; new runs will wait for a free worker.")
	case p.Reachable:
		o.idle = 2
		o.object(run.VerdictNotReady, o.Organization+" responds, but is not accepting new runs.")
		o.pass("live", "The node is reachable but is not accepting new runs; a run would wait for it.")
	default:
		o.idle = 3
		o.pass("live", "The node is not responding%s; a run would wait while it is unreachable.", because(p.Reason))
	}
}

func because(reason string) string {
	if reason == "" {
		return ""
	}
	return " (" + strings.TrimSuffix(reason, ".") + ")"
}
