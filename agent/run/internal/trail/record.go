package trail

import (
	"slices"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
)

// Run is what the audit log says about a run. It has none of the run's content.
type Run struct {
	TenantID, RunID, AgentID string
	Principal, CorrelationID string
	Policy                   tenancy.PolicyContext
	FileIDs                  []string
	// ParentID is the run that has called this one. PreviousID is the turn before it, whose conversation
	// is sent with the input.
	ParentID, PreviousID string
}

// Creation is what only the record of a run's creation has.
type Creation struct {
	// From is the trust domain that the run came from, or "".
	From               string
	ReplayOf, ResumeOf string
	Candidate          bool
	// Forwarding is nil for a run that stays in this cluster.
	Forwarding *run.Forwarding
}

// details are those of an audit record.
type details map[string]any

// set adds a text, unless that is empty.
func (d details) set(name, value string) {
	if value != "" {
		d[name] = value
	}
}

// RecordCreation records who has created the run, for which agent, under which policy and by which route.
func (r *Run) RecordCreation(tx storage.Tx, c *Creation) error {
	d := r.describeData()
	d["route"] = "local"
	if f := c.Forwarding; f != nil {
		d.setOffer(f, &f.Targets[0])
	}

	if c.Candidate {
		d["candidate"] = true
	}
	d.set("replay_of", c.ReplayOf)
	d.set("resume_of", c.ResumeOf)

	record := r.record("run.create", "ok", d)
	record.Peer = c.From
	_, err := audit.Append(tx, record)
	return err
}

// describeData returns the details that say which data the run has.
func (r *Run) describeData() details {
	d := details{"agent_id": r.AgentID}
	d.set("data_classification", r.Policy.DataClassification)
	d.set("region", r.Policy.Region)
	d.set("purpose", r.Policy.Purpose)
	d.set("parent_run_id", r.ParentID)
	d.set("previous_run_id", r.PreviousID)

	if len(r.Policy.ConsentTags) > 0 {
		d["consent_tags"] = slices.Clone(r.Policy.ConsentTags)
	}
	if len(r.FileIDs) > 0 {
		d["file_ids"] = slices.Clone(r.FileIDs)
	}
	return d
}

// setOffer adds by which route the run goes to t, and which ruleset redacts it.
func (d details) setOffer(f *run.Forwarding, t *run.Target) {
	d["route"] = f.RouteID
	if !t.Local {
		d.setTarget(t)
		d.set("ruleset", f.RulesetFor(t))
	}
}

func (d details) setTarget(t *run.Target) {
	d["organization"] = t.Organization
	if t.WithinCluster() {
		d.set("seller_tenant_id", t.TenantID)
	}
}

func (r *Run) record(action, outcome string, d details) audit.Record {
	return audit.Record{
		TenantID: r.TenantID, Principal: r.Principal, Action: action, Resource: "run/" + r.RunID, Outcome: outcome,
		CorrelationID: r.CorrelationID, Details: d,
	}
}

func (r *Run) append(tx storage.Tx, action, outcome string, d details) error {
	_, err := audit.Append(tx, r.record(action, outcome, d))
	return err
}
