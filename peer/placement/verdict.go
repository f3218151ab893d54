package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/run"
)

// This file derives the verdict on a target from the checks of Decide.

// object records why o can't take the run. The first objection is the verdict.
func (o *option) object(code run.VerdictCode, message string) {
	if o.objection == "" {
		o.objection = code
		o.why = message
	}
}

// label returns the name of o's cluster in a sentence.
func (o *option) label() string {
	if o.local {
		return "This cluster"
	}
	return o.Organization
}

// verdict returns the verdict on one place. Every view of a target's state comes from here.
func (d *decision) verdict(o *option) run.Verdict {
	if o.objection == "" {
		return run.Verdict{Code: run.VerdictOK, Message: o.label() + " can take runs."}
	}
	return run.Verdict{Code: o.objection, Message: o.why, Remedy: d.remedy(o)}
}

// remedy returns the command that helps against o's objection, or "".
func (d *decision) remedy(o *option) string {
	peer := !o.local && o.seller == ""

	switch o.objection {
	case run.VerdictNotPaired, run.VerdictUnknownNode:
		return d.route.commandToRemove(o.via)
	case run.VerdictTermsNotAccepted, run.VerdictPriceChanged, run.VerdictSchemaChanged:
		if d.agentID == anyAgent {
			return "agentos offers list"
		}
		return "agentos offers use " + o.Organization + "/" + d.agentID
	case run.VerdictSuspended:
		return "agentos peerings resume " + o.Organization
	case run.VerdictLedgerStopped:
		return "agentos peerings statement " + o.Organization
	case run.VerdictUnreachable, run.VerdictRejected, run.VerdictNotReady, run.VerdictIncompatible:
		if peer {
			return "agentos peers check " + o.Organization
		}
	case run.VerdictAgentMissing, run.VerdictNoGrant, run.VerdictOfferWithdrawn, run.VerdictBudgetExhausted, run.VerdictGrantLimit:
		if o.local {
			return "agentos agents put " + d.agentID + " --file FILE"
		}
		if d.agentID != anyAgent { // only the seller can repair these, but another one may offer the agent
			return "agentos offers list --agent " + d.agentID
		}
	}
	return ""
}

// commandToRemove returns the command that removes a target from a stored route, or "". r may be nil.
func (r *Route) commandToRemove(removed *Target) string {
	if r == nil || r.ID == "" {
		return ""
	}

	var flags []string
	for i := range r.Targets {
		t := &r.Targets[i]
		if t == removed {
			continue
		}

		flag := "--to " + t.Label()
		if t.StackID != "" && !t.qualified() {
			flag = "--to node:" + t.StackID
		}
		if t.weight() != 1 {
			flag += fmt.Sprintf("=%d", t.weight())
		}
		flags = append(flags, flag)
	}

	if len(flags) == 0 {
		return "agentos routes delete " + r.ID
	}
	return "agentos routes set " + r.ID + " " + strings.Join(flags, " ")
}

// shareRefusals extends the refusal of a node that responds to the silent nodes of its cluster, whose
// reports are older.
func (d *decision) shareRefusals() {
	for _, refusing := range d.options {
		if !refusing.refuses || refusing.idle == 3 {
			continue
		}

		for _, o := range d.options {
			if o.idle == 3 && !o.refuses && o.target.PeeringID == refusing.target.PeeringID {
				d.refuse(o, refusing.objection, "%s", refusing.why)
			}
		}
	}
}

// passedTargets returns the route's targets that would have got the run instead of the chosen one, had
// they been able to take it. The options must be sorted.
func (d *decision) passedTargets() (passed []run.PassedTarget) {
	if d.route == nil || len(d.options) == 0 || !d.options[0].ok {
		return nil
	}

	chosen := d.options[0]
	var before []*option
	for i, o := range d.options {
		if o.via == nil || !o.precedes(chosen) {
			continue
		}

		hasBetterNode := slices.ContainsFunc(d.options[:i], func(other *option) bool { return other.via == o.via })
		sameCluster := o.local == chosen.local && o.target.PeeringID == chosen.target.PeeringID && o.objection == ""
		if !hasBetterNode && !sameCluster {
			before = append(before, o)
		}
	}
	slices.SortStableFunc(before, (*option).byWeight)

	for _, o := range before {
		why := d.whyPassed(o)
		target := run.PassedTarget{Organization: o.Organization, SellerTenantID: o.via.SellerTenantID, Code: why.Code, Message: why.Message}
		if !slices.ContainsFunc(passed, target.SameTarget) {
			passed = append(passed, target)
		}
	}
	return passed
}

// precedes reports whether o would go before p if both were able to take the run at once.
func (o *option) precedes(p *option) bool {
	return cmp.Or(order(o.home, p.home), order(!o.second, !p.second), order(!o.spare, !p.spare), o.byWeight(p)) < 0
}

// whyPassed returns the verdict on o, or else the reason for its rank. It omits the remedy, which a run outlives.
func (d *decision) whyPassed(o *option) run.Verdict {
	switch {
	case o.objection != "":
		return run.Verdict{Code: o.objection, Message: o.why}
	case o.avoided:
		return run.Verdict{
			Code: run.PassedAvoided, Message: "The target is avoided, because " + whyAvoided(d.circuit(o.target.PeeringID)) + ".",
		}
	}
	return run.Verdict{Code: run.PassedBusy, Message: o.label() + " has no free worker."}
}

// refusing returns the peerings whose last report keeps the run from a target that it would otherwise get.
// A poll of any other peering, or of a silent one, would only delay the run. The options must be sorted.
func (d *decision) refusing() (peeringIDs []string) {
	for _, o := range d.options {
		refuses := o.refuses && o.objection != run.VerdictRunOptions
		reported := refuses || o.objection == run.VerdictAgentMissing
		if !reported || !o.led || o.local || o.idle == 3 {
			continue
		}

		first := d.options[0]
		wouldGetRun := o == first || first.refuses || !first.ok || o.precedes(first)
		if wouldGetRun && !slices.Contains(peeringIDs, o.target.PeeringID) {
			peeringIDs = append(peeringIDs, o.target.PeeringID)
		}
	}
	return peeringIDs
}
