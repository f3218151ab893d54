package placement

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
)

// option is one place under consideration.
type option struct {
	run.Candidate
	ok      bool
	missing []string // what the place lacks, if the rule leads to it
	cause   string   // explains missing, if its names don't

	// objection is the first reason why the place can't take the run now, or "". why is its sentence.
	objection run.VerdictCode
	why       string
	refuses   bool // its last report says that it would refuse the run

	// These describe the first such refusal. uncertain says that the report doesn't prove it.
	refusalCode fault.Code
	resetsAt    *time.Time
	uncertain   bool

	local  bool
	named  bool // the route or the caller names this node
	target run.Target
	seller string         // the other tenant of this cluster, if the place is one
	pinned *agent.Details // of the offer that the route uses there

	accepted     *agent.AcceptedSchema // nil unless a schema binds the run there
	checksSchema bool                  // the place refuses a run whose accepted schema is outdated

	led    bool   // the rule leads here
	idle   int    // 0: has free capacity; 1: accepts runs; 2: responds, but accepts none; 3: doesn't respond
	redact string // the ruleset for what is sent there
	second bool   // lacks the preferred tier
	spare  bool   // weight 0: takes only runs that no other place can take
	score  float64
	draw   float64
	tie    float64 // decides between nodes of one name, whose draws are equal

	via      *Target   // the route's target that has determined the score
	avoided  bool      // its circuit is open
	failedAt time.Time // when it last failed a run, if it is avoided
	home     bool      // it has executed the conversation's last turn
}

// compare orders options by preference, the best first.
func (o *option) compare(p *option) int {
	if c := order(o.ok, p.ok); c != 0 {
		return c
	}
	if !o.ok {
		return cmp.Or(order(o.led, p.led), order(o.local, p.local), cmp.Compare(o.idle, p.idle), o.byName(p))
	}
	return cmp.Or(o.rank(p), o.byWeight(p))
}

// byWeight orders options by the draw of their targets, and breaks ties.
func (o *option) byWeight(p *option) int {
	return cmp.Or(
		order(!o.spare, !p.spare), cmp.Compare(o.score, p.score),
		order(o.local, p.local), cmp.Compare(o.draw, p.draw), cmp.Compare(o.tie, p.tie), o.byName(p),
	)
}

// rank compares two eligible options by everything that comes before the weights.
func (o *option) rank(p *option) int {
	return cmp.Or(
		order(!o.refuses, !p.refuses),
		cmp.Compare(max(o.idle, 1), max(p.idle, 1)), // whether they accept runs
		order(!o.avoided, !p.avoided),
		o.failedAt.Compare(p.failedAt), // the oldest failure is the most likely to have been repaired
		order(o.home, p.home),
		cmp.Compare(o.idle, p.idle),
		order(!o.second, !p.second),
		order(!o.spare, !p.spare),
	)
}

func (o *option) byName(p *option) int {
	return cmp.Or(strings.Compare(o.Organization, p.Organization), strings.Compare(o.StackID, p.StackID), strings.Compare(o.target.PeeringID, p.target.PeeringID))
}

// order sorts true before false.
func order(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// option returns an option for a node of another cluster, without any checks.
func (d *decision) option(p *Peer) *option {
	o := &option{Candidate: run.Candidate{StackID: p.StackID, Organization: p.Organization, Reasons: []run.Reason{}}, ok: true}
	o.target = run.Target{PeeringID: p.PeeringID, Organization: p.Organization, ClusterID: p.ClusterID, StackID: p.StackID}
	if p.Peering != nil && o.target.ClusterID == "" {
		o.target.ClusterID = p.Peering.ClusterID
	}
	if p.Peering != nil {
		o.seller = p.Peering.Local.SellerID
	}
	o.draw = d.draw("node/" + o.StackID)
	if d.free { // otherwise the targets' scores differ
		o.tie = d.draw("organization/" + o.Organization)
	}
	if p.Agreement != nil {
		o.target.FinalAck, o.target.Waiting = slices.Contains(p.Agreement.Features, finalAck), slices.Contains(p.Agreement.Features, runWaiting)
		o.target.Receipts = slices.Contains(p.Agreement.Features, "receipts")
		o.target.Settlement = o.target.Receipts && slices.Contains(p.Agreement.Features, "settlement")
		o.target.BuyerFaults = slices.Contains(p.Agreement.Features, "buyer_faults")
		o.target.RefinedFees = slices.Contains(p.Agreement.Features, "refined_fees")
		o.checksSchema = slices.Contains(p.Agreement.Features, acceptedSchemaFeature)
		o.target.TimeLimits = slices.Contains(p.Agreement.Features, "time_limits")
		o.target.Files = slices.Contains(p.Agreement.Features, "input_files")
		o.target.EditedApprovals = slices.Contains(p.Agreement.Features, "edited_approvals")
		o.target.MultiHop = slices.Contains(p.Agreement.Features, subcontracting)
	}
	return o
}

// pass records a check that o has passed.
func (o *option) pass(name, format string, args ...any) {
	o.record(name, true, format, args...)
}

// fail records a check that keeps the run from o. missing is a short name of what o lacks.
func (o *option) fail(code run.VerdictCode, name, missing, format string, args ...any) {
	o.object(code, o.record(name, false, format, args...))
	o.ok = false
	if o.led && missing != "" {
		o.missing = append(o.missing, missing)
	}
}

// record adds the result of a check to o's reasons, and returns its sentence.
func (o *option) record(name string, ok bool, format string, args ...any) string {
	detail := format
	if len(args) > 0 {
		detail = fmt.Sprintf(format, args...)
	}

	o.Reasons = append(o.Reasons, run.Reason{Check: name, OK: ok, Detail: detail})
	return detail
}

// weigh sets the weight-based fields of o from the best of the route's targets that lead to o. It reports whether any target
// does.
func (d *decision) weigh(o *option) bool {
	if d.route == nil {
		return d.free && o.seller == "" || o.local
	}
	led := false
	for i := range d.route.Targets {
		t := &d.route.Targets[i]
		if !t.leads(o) || d.in.Asked.NoResale && t.Terms != nil || t.StackID != "" && !t.qualified() && d.namesake(o) {
			continue
		}
		spare, score := d.score(t)
		if better := !led || o.spare && !spare || o.spare == spare && score < o.score; better {
			o.spare, o.score, o.named = spare, score, t.StackID != ""
			o.via = t
		}
		if t.Terms != nil && !o.local {
			o.target.Terms, o.pinned = t.TermsAt(d.in.Now), t.Pinned
			o.accepted = t.acceptedSchema(d.in.Asked.Request.Call)
		}
		o.redact = cmp.Or(o.redact, d.route.RedactionOf(t))
		led = true
	}
	return led
}

// score draws a target's place in the order; the smallest score wins. A spare target has none.
func (d *decision) score(t *Target) (spare bool, score float64) {
	if t.weight() == 0 {
		return true, 0
	}

	// Weighted sampling by Efraimidis and Spirakis: the probability that a target has the smallest -ln(u)/w is its share
	// of the weights. The same holds for the second smallest among the remaining targets, and so on.
	return false, -math.Log(d.draw(t.name())) / float64(t.weight())
}

// concerns reports whether the rule may lead to a peer.
func (d *decision) concerns(p *Peer) bool {
	if d.route == nil {
		return d.free
	}
	return slices.ContainsFunc(d.route.Targets, func(t Target) bool { return t.Organization == p.Organization || t.StackID == p.StackID })
}

// superseded reports whether p belongs to a revoked peering with an organisation that has paired again.
// Such a node takes no run, and its reasons would hide those of the current peering.
func (d *decision) superseded(p *Peer) bool {
	if !p.hasRemotePeering() || p.Peering.State != registry.PeeringRevoked {
		return false
	}

	if d.paired == nil {
		d.paired = pairedOrganizations(d.in)
	}
	return d.paired[p.Organization]
}

// pairedOrganizations returns the organisations that have a peering that isn't revoked.
func pairedOrganizations(in *Input) map[string]bool {
	paired := make(map[string]bool)
	for i := range in.Peers {
		if p := &in.Peers[i]; p.hasRemotePeering() && p.Peering.State != registry.PeeringRevoked {
			paired[p.Organization] = true
		}
	}

	for i := range in.Unmet {
		paired[in.Unmet[i].Organization] = true
	}
	return paired
}

// namesake reports whether o is a node of another organisation whose name is also used by a node of somebody else. Owners choose
// their nodes' names, so such a name proves nothing: a paired organisation could choose it to receive runs that are meant for
// another.
func (d *decision) namesake(o *option) bool {
	if o.local {
		return false
	}
	return slices.ContainsFunc(d.in.Here.Nodes, func(n Node) bool { return n.StackID == o.StackID }) ||
		slices.ContainsFunc(d.in.Peers, func(p Peer) bool {
			return p.StackID == o.StackID && p.Organization != o.Organization && p.State == registry.PeerAdmitted
		})
}

// leads reports whether t leads to o.
func (t *Target) leads(o *option) bool {
	switch {
	case t.SellerTenantID != "" || o.seller != "":
		return t.SellerTenantID == o.seller
	case t.Local:
		return o.local
	case t.StackID != "":
		return t.StackID == o.StackID && (t.Organization == "" || t.Organization == o.Organization)
	}
	return t.Organization == o.Organization
}

// draw returns a pseudo-random number in (0, 1] that is always the same for one key and one name.
func (d *decision) draw(name string) float64 {
	sum := sha256.Sum256([]byte(d.key + "\x00" + name))
	return (float64(binary.BigEndian.Uint64(sum[:8])>>11) + 1) / (1 << 53)
}
