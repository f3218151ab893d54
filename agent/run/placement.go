package run

import (
	"context"
	"encoding/json"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/tenancy"
)

// Placing describes a run that is about to be created, for the decision where it goes.
type Placing struct {
	Auth    *tenancy.Auth // with the policy context tightened by the request
	AgentID string
	Request *Request
	// RunID is the run's id or, for a replacement, that of the run that it replaces. It is "" in an explanation.
	RunID string
	// New says that a run with that id is about to be created, and so can tell how its target works.
	New bool
	// Selector restricts where the run may go, in addition to the tenant's routes; nil adds no restriction.
	Selector *Selector
	// Hops is how many more organisations the run may cross; 0 keeps it here.
	Hops int
	// Subcontracted says that an agent calls the run while it works for another organisation.
	Subcontracted bool
	// Features are what another organisation must support to take this run.
	Features []string
	// Via lists the ids of the clusters that the run has passed through, the first origin first.
	Via []string
	// NoResale leaves out the targets whose offers the tenant has accepted.
	NoResale bool
	// NoSubcontracts says that the run was sold under terms that keep it in this tenant.
	NoSubcontracts bool
	// Held says that the run exists, and waits for a target. Placed.Targets then has all places to which
	// the route leads, with their objections, and it is no error if none takes the run.
	Held bool
	// StepsAt, if set, is the only cluster that may take the run, because it has the steps that the
	// run continues: a peering's id, or "" for this cluster.
	StepsAt *string
	// Lost is set for a replacement, and is the target of the run that it replaces.
	Lost *Target
	// OnlyHealthy leaves out the targets that accept no runs, or may well be worse than Lost.
	OnlyHealthy bool
	// FailedAgain says that Lost has failed more than one model call of the run.
	FailedAgain bool
	// Home, if set, is the executor of the conversation's last turn, in the form of StepsAt.
	Home *string
	// HomeFailed says that Home has failed a turn of the conversation, and has completed none since.
	HomeFailed bool
	// Explain asks for the candidates even if there is nothing to choose between.
	Explain bool
}

// Selector is the caller's own restriction of where a run goes. Zero fields don't restrict.
type Selector struct {
	StackID              string   `json:"stack_id,omitempty"`
	Region               string   `json:"region,omitempty"`
	Organization         string   `json:"organization,omitempty"`
	RequiredCapabilities []string `json:"required_capabilities,omitempty"`
	PreferredModelTier   string   `json:"preferred_model_tier,omitempty"`
}

// Target is a place for a run: the cluster of another organisation or, after such targets in a list, this cluster.
type Target struct {
	// Local marks this cluster. StackID is then the node that was requested by name, or "" for any.
	Local        bool   `json:"local,omitempty"`
	PeeringID    string `json:"peering_id"`
	Organization string `json:"organization"`
	ClusterID    string `json:"cluster_id"`
	// StackID is the node that is asked first; any node of its cluster will do.
	StackID string `json:"stack_id"`
	// TenantID is the tenant in that cluster that ours is mapped to.
	TenantID string `json:"tenant_id"`
	RouteID  string `json:"route_id,omitempty"`
	// FinalAck says that the peer wants to be told how the run ended here.
	FinalAck bool `json:"final_ack,omitempty"`
	// Receipts says that the peer issues a receipt for the run.
	Receipts bool `json:"receipts,omitempty"`
	// Settlement says that the peer has that feature, and Receipts.
	Settlement bool `json:"settlement,omitempty"`
	// BuyerFaults says that the peer has that feature.
	BuyerFaults bool `json:"buyer_faults,omitempty"`
	// RefinedFees says that the peer has that feature.
	RefinedFees bool `json:"refined_fees,omitempty"`
	// TimeLimits says that the peer has that feature.
	TimeLimits bool `json:"time_limits,omitempty"`
	// AdoptTimeout says that a run without a timeout gets that of the peer's agent. It implies TimeLimits.
	AdoptTimeout bool `json:"adopt_timeout,omitempty"`
	// Waiting says that the run may wait for calls there.
	Waiting bool `json:"run_waiting,omitempty"`
	// Files says that the peer takes files.
	Files bool `json:"input_files,omitempty"`
	// MultiHop says that the peer has the feature subcontracting.
	MultiHop bool `json:"subcontracting,omitempty"`
	// Approving says that this organisation's people may also approve calls there.
	Approving bool `json:"calls_approve,omitempty"`
	// EditedApprovals says that the peer applies the input of an approval.
	EditedApprovals bool `json:"edited_approvals,omitempty"`
	// LostAfterMS is how long the peer may be silent before the run is given up; 0 waits until the run's own deadline.
	LostAfterMS int64 `json:"lost_after_ms,omitempty"`
	// MaxHoldMS is how long the run is held while none of its targets can be reached; 0 holds it
	// until its deadline.
	MaxHoldMS int64 `json:"max_hold_ms,omitempty"`
	// Terms are the terms that the route has accepted for the peer's offer; nil if there are none.
	Terms *negotiation.Terms `json:"terms,omitempty"`
	// AcceptedSchema is set if the peer has to refuse the run unless its agent still has that schema.
	AcceptedSchema *agent.AcceptedSchema `json:"accepted_schema,omitempty"`
	// Redact, if set, replaces the ruleset in Placed and Forwarding for this target; "" is none.
	Redact *string `json:"redact,omitempty"`
	// NoClientTools says that the peer gets the input without the client's tools, and may call none.
	NoClientTools bool `json:"no_client_tools,omitempty"`
	// RestoreValues says that the peer gets placeholders in place of marks, which are restored in its answers.
	RestoreValues bool `json:"restore_values,omitempty"`
	// Objection is set while the target's verdict says that it would not take the run.
	Objection *Objection `json:"objection,omitempty"`
	// Tier keeps the run from this target while one with a lower tier is merely busy.
	Tier int `json:"tier,omitempty"`
	// Moved says that the run prefers the executor of its conversation's last turn, which is another.
	Moved bool `json:"moved,omitempty"`
}

// Placed says where a run goes, and why.
type Placed struct {
	// Local says that the run is executed in this cluster.
	Local bool
	// StackID is the node of this cluster that was requested by name; "" leaves the choice to the cluster.
	StackID string
	// Targets are the places to try otherwise, best first. Each is tried only if the one before it has definitely not taken the
	// run. The first is always another organisation's.
	Targets []Target
	// InputSchema is the one that the route has pinned for the first of Targets, or nil.
	InputSchema json.RawMessage
	// Accepted is the output schema that binds the run at the first of Targets, or nil.
	Accepted *agent.AcceptedSchema
	// Live says that the first of Targets responds and is accepting runs.
	Live    bool
	RouteID string
	// MaxHops is the default of this cluster's agent, if it has one and the request has none.
	MaxHops *int
	// Redact is the ruleset that the route redacts with for the first of Targets.
	Redact string
	// Replace says that the route replaces a run whose peer is lost, and ReplaceFailed one that fails there.
	Replace, ReplaceFailed bool
	// Shares are set in the explanation of a run that is drawn by its own id.
	Shares []Share
	// Passed are the route's targets that the run has passed over, in the order of their weights.
	Passed []PassedTarget
	// Candidates explain the choice: every place that was considered, the chosen one first. They are omitted if the run stays
	// here because no route says otherwise, unless Placing.Explain is set.
	Candidates []Candidate
}

// Share is the part of the runs, from 0 to 1, that one of a route's targets gets.
type Share struct {
	Target string  `json:"target"`
	Share  float64 `json:"share"`
}

// Placer decides where a run goes. It answers from memory.
type Placer interface {
	// Place decides where a run goes. The errors are:
	//
	// fault.NotFound: there is no such agent here, and no route to one.
	//
	// fault.UnsupportedCapability: no matching place is able and allowed to take the run. details.missing and details.candidates
	// say why, and Placed contains all candidates.
	//
	// fault.LoopDetected: the run came from another organisation and could only go back to where it has been, or too far. This
	// tells the sender nothing that it doesn't know already.
	//
	// With fresh set, Place reads the store itself; callers use this after the answer from memory was that there is no such
	// agent. The answer from memory may also be "here" for an agent that doesn't exist: if there is no route, the creation of the
	// run finds out. The result is shared and must not be modified.
	Place(ctx context.Context, p Placing, fresh bool) (*Placed, error)
}

// MaxHops is how many organisations a run may cross.
const MaxHops = agent.MaxHops

// Candidate is one place where a run could go, with the reasons for or against it.
type Candidate struct {
	StackID      string   `json:"stack_id"`
	Organization string   `json:"organization"`
	Chosen       bool     `json:"chosen"`
	Reasons      []Reason `json:"reasons"`
	// Verdict is set in an explanation, for the places to which the run's route or selector leads.
	Verdict *Verdict `json:"verdict,omitempty"`
}

// Reason is the result of one check of a candidate.
type Reason struct {
	Check  string `json:"check"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"`
}
