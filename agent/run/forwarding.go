package run

import (
	"cmp"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// Phase is the state of a run's forwarding, as recorded at its origin.
type Phase string

const (
	// Held: no byte of the run has been sent to any peer that could have taken it.
	Held Phase = "held"
	// Offered: the run has been sent, or is about to be, and may have been taken. From here on the origin writes nothing into the
	// journal by itself, until the run returns to Held.
	Offered Phase = "offered"
	// Accepted: the peer has taken the run.
	Accepted Phase = "accepted"
)

// Forwarding describes the forwarding of a run that another organisation executes. It is stored beside the run's record.
type Forwarding struct {
	Phase   Phase    `json:"phase"`
	Targets []Target `json:"targets"` // best first
	Next    int      `json:"next"`    // index of the target that has the run, or is asked next
	RouteID string   `json:"route_id"`
	// Redact is the id of the ruleset for the targets that name none. Redaction is how the last offer was redacted.
	Redact    string     `json:"redact,omitempty"`
	Redaction *Redaction `json:"redaction,omitempty"`
	// ParentValues are the values in the input that the calling agent's model knows only as placeholders. A target
	// gets those that its ruleset doesn't hide.
	ParentValues []model.Restored `json:"parent_values,omitempty"`
	// Attempt is the fencing token between the two stores. It is incremented with each offer, and when the origin gives up a
	// peer.
	Attempt uint64 `json:"attempt"`
	// Mark is the journal's length when the run was offered. OfferID identifies the offer, so that a retry of it is recognised.
	Mark    uint64 `json:"mark,omitempty"`
	OfferID string `json:"offer_id,omitempty"`
	// FirstEpoch is the epoch of the lease under which the run was created and offered in one command, or 0 if it wasn't. The holder of
	// that lease knows that nobody has sent the run before.
	FirstEpoch uint64 `json:"born,omitempty"`
	// LastOffered is the target, and any ruleset, named in the journal's last run.forwarded event.
	LastOffered string `json:"told,omitempty"`
	// Pushed is the sequence number up to which the executor has pushed the journal by itself.
	Pushed uint64 `json:"pushed,omitempty"`
	// Announced is the highest sequence number that the executor has told of, without the events. WaitingSinceMS is when the run began to wait for
	// calls there, by the executor's clock.
	Announced      uint64 `json:"announced,omitempty"`
	WaitingSinceMS int64  `json:"waiting_since_ms,omitempty"`
	// Given says which options the request contained. The executor chooses the others.
	Given GivenOptions `json:"given"`
	// Hops is how many more organisations the run may cross. Via lists those that it has already crossed.
	Hops int   `json:"hops"`
	Via  []Hop `json:"via,omitempty"`
	// Subcontracts is the first origin's consent by max_hops. Onward says what a target is told.
	Subcontracts bool `json:"subcontracts,omitempty"`
	// Beyond lists the organisations to which the target has passed the run on. UnapprovedHop is the
	// first hop there whose grant lacks calls:approve, or 0.
	Beyond        []Stop `json:"beyond,omitempty"`
	UnapprovedHop int    `json:"unapproved_hop,omitempty"`
	// ExecutorDeadlineMS is when a waiting run ends at the latest according to its executor, or 0.
	ExecutorDeadlineMS int64 `json:"executor_deadline_ms,omitempty"`
	// AdoptedMS is the timeout that the run has adopted from its executor, or 0.
	AdoptedMS int64 `json:"adopted_ms,omitempty"`
	// KeepsDeadline says that the run has inherited an adopted deadline from the run that it replaces.
	KeepsDeadline bool `json:"keeps_deadline,omitempty"`
	// Refusals holds the last refusal of each target, by its index.
	Refusals    map[int]Refusal `json:"refusals,omitempty"`
	LastRefusal *Refusal        `json:"last,omitempty"`
	// Skipped are the targets that the run has passed over without asking them, and those that the runs
	// which it replaces have left.
	Skipped []PassedTarget `json:"skipped,omitempty"`
	// Audited is empty until the run leaves its first target. Its keys are indexes of Targets.
	Audited map[int]Audited `json:"audited,omitempty"`
	// Lost is set if the run was given up because its executor could no longer be reached. Late is the result that the executor
	// had by then.
	Lost bool        `json:"lost,omitempty"`
	Late *LateResult `json:"late_result,omitempty"`
	// Ending is set if the run was ended here. LineMS is when its line came, if that was before its end.
	Ending Ending `json:"ending,omitempty"`
	LineMS int64  `json:"line_ms,omitempty"`
	// Salt and ClusterID, which is this cluster's, are set if any target has receipts. Sent is set while
	// the run is with such a target.
	Salt      []byte     `json:"salt,omitempty"`
	ClusterID string     `json:"cluster_id,omitempty"`
	Sent      *SentOffer `json:"sent,omitempty"`
	// Restrictions let a held run be placed again. A run without them keeps its targets.
	Restrictions *Restrictions `json:"restrictions,omitempty"`
	// Failover is set if the run's route replaces runs that are lost or have failed.
	Failover *Failover `json:"failover,omitempty"`
}

// Hop is a node that forwarded a run, and its cluster.
type Hop struct {
	Node      string `json:"node"` // a SPIFFE id
	ClusterID string `json:"cluster_id"`
}

// Refusal says why a target did not take a run.
type Refusal struct {
	Organization string     `json:"organization"`
	StackID      string     `json:"stack_id"`
	Code         fault.Code `json:"code"`
	Message      string     `json:"message"`
	// ResetsAt is when the grant's budget has room again, if that is why.
	ResetsAt *time.Time `json:"resets_at,omitempty"`
	// Reason is the peer's details.reason, if that is about its file quota or an offer's price. It is
	// budget_reserved if the run wasn't sent, because of reservations in the buyer's own budgets, and
	// unreachable if the peer couldn't be reached.
	Reason string `json:"reason,omitempty"`
	// Permanent says that asking this target again would not help.
	Permanent bool `json:"permanent,omitempty"`
	// Unsent says that the target has certainly got no byte of the run, in any attempt.
	Unsent bool `json:"unsent,omitempty"`
}

// ReasonBudgetReserved is the Reason of a Refusal for which only the buyer's own reservations are to blame.
const ReasonBudgetReserved = "budget_reserved"

// AwaitsBudget reports whether a held run was last kept back by reservations in the buyer's budgets.
func (f *Forwarding) AwaitsBudget() bool {
	return f.LastRefusal != nil && f.LastRefusal.Reason == ReasonBudgetReserved
}

// Target returns the target that has the run, or is asked next.
func (f *Forwarding) Target() *Target { return &f.Targets[f.Next%len(f.Targets)] }

// Prefer makes a target the one that the conversation of a held run stays with, and reports whether that
// has changed anything. It does nothing unless the run was placed with such a preference for another.
func (f *Forwarding) Prefer(peeringID string) (changed bool) {
	home := slices.IndexFunc(f.Targets, func(t Target) bool { return t.PeeringID == peeringID && t.Moved })
	if home < 0 || f.Phase != Held {
		return false
	}

	for i := range f.Targets {
		switch t := &f.Targets[i]; {
		case i == home:
			t.Tier, t.Moved = 0, false
		case !t.Moved:
			t.Tier, t.Moved = t.Tier+1, true
		}
	}

	f.Next = home
	return true
}

// Placement returns the run's placement at its current target.
func (f *Forwarding) Placement() Placement {
	t := f.Target()
	p := Placement{
		StackID: t.StackID, Organization: t.Organization, RouteID: f.RouteID, Phase: f.Phase, LastRefusal: f.LastRefusal, LateResult: f.Late,
		Path: f.path(), Priced: t.Terms.Priced(), PassedOver: f.PassedOver(),
	}
	if f.Phase == Offered || f.Phase == Accepted {
		p.RedactedBy = new(f.RedactedBy())
	}

	return p
}

// Stop is one organisation on the path of a run that is passed on.
type Stop struct {
	Organization string `json:"organization"`
	StackID      string `json:"stack_id"`
}

// path returns the organisations that a run passes through, or nil if its target executes it.
func (f *Forwarding) path() []Stop {
	if len(f.Beyond) == 0 {
		return nil
	}
	t := f.Target()
	return append([]Stop{{Organization: t.Organization, StackID: t.StackID}}, f.Beyond...)
}

// MayApprove reports whether every grant on the run's path has calls:approve.
func (f *Forwarding) MayApprove() bool { return f.Target().Approving && f.UnapprovedHop == 0 }

// MayWait reports whether the run may wait for calls at any of its targets.
func (f *Forwarding) MayWait() bool {
	return slices.ContainsFunc(f.Targets, func(t Target) bool { return t.Waiting })
}

// MaxWaitMS returns how far the deadline of a run may move while it waits at its executor. If the request doesn't say, the executor's agent does,
// so the origin goes along as far as any run may wait.
func (f *Forwarding) MaxWaitMS(o *RunOptions) int64 {
	if f.MayWait() && f.Given&(GivenWait|GivenTimeout) == 0 {
		return agent.MaxWaitMS
	}
	return o.MaxWaitMS
}

// Redaction is how the request of one offer is redacted. It is a copy of the route's ruleset,
// because the executor recognises a repeated request by its hash: whoever sends it again has to
// produce the same content, even if the ruleset has changed since.
type Redaction struct {
	Ruleset      policy.Ruleset `json:"ruleset"`
	PseudonymKey string         `json:"pseudonym_key"`
}

// Concealed says that the outcome of a call leaves with placeholders.
type Concealed struct {
	// Values are those that the run's executor has had no placeholder for.
	Values []policy.Value
}

// RedactedBy returns the id of the ruleset that redacted the last offer. It is "" if there was none,
// or if the ruleset had no rule that changes what is sent.
func (f *Forwarding) RedactedBy() string {
	if f.Redaction == nil || !f.Redaction.Ruleset.RedactsOutbound() {
		return ""
	}
	return f.Redaction.Ruleset.ID
}

// RulesetFor returns the id of the ruleset that redacts what is sent to t, or "" for none.
func (f *Forwarding) RulesetFor(t *Target) string { return *cmp.Or(t.Redact, &f.Redact) }

// Redacts reports whether what is sent to any of the targets is redacted.
func (f *Forwarding) Redacts() bool {
	return slices.ContainsFunc(f.Targets, func(t Target) bool { return f.RulesetFor(&t) != "" })
}

// Failover is the part of a Forwarding that only runs have whose route replaces them.
type Failover struct {
	// OnFailure says that the run is replaced if it fails at its executor, and KeepsLost that it isn't if
	// its executor is lost.
	OnFailure bool `json:"on_failure,omitempty"`
	KeepsLost bool `json:"keeps_lost,omitempty"`
	// Earlier is the number of runs that were replaced before this one.
	Earlier int `json:"earlier,omitempty"`
	// Obstacle is set once something has happened that must not happen twice.
	Obstacle Obstacle `json:"obstacle,omitempty"`
	// Restrictions are those of the first run. Old records lack them, and a replacement
	// then goes only to targets that the lost run had.
	Restrictions *Restrictions `json:"restrictions,omitempty"`
	// Excluded has the keys of the targets that earlier runs have lost, or that refused them for good.
	Excluded []string `json:"excluded,omitempty"`
	// ReplacedBy is the id of the run that has replaced this one.
	ReplacedBy string `json:"replaced_by,omitempty"`
}

// ReplacesLost reports whether the run's route replaces it if its executor is lost.
func (f *Forwarding) ReplacesLost() bool { return f.Failover != nil && !f.Failover.KeepsLost }

// ReplacesFailed reports whether the run's route replaces it if it fails at its executor.
func (f *Forwarding) ReplacesFailed() bool { return f.Failover != nil && f.Failover.OnFailure }

// Obstacle is the reason why a lost run is not replaced, as details.not_replaced names it.
type Obstacle string

// The obstacles to a replacement.
const (
	ObstacleNotOrigin     Obstacle = "not_origin"
	ObstacleCallEnded     Obstacle = "call_ended"
	ObstacleApproval      Obstacle = "approval"
	ObstacleAnswer        Obstacle = "answer"
	ObstacleCalledAgent   Obstacle = "called_agent"
	ObstacleNotRepeatable Obstacle = "not_repeatable"
	ObstacleReplacedTwice Obstacle = "replaced_twice"
	ObstacleNoTarget      Obstacle = "no_target"
	ObstacleNoTime        Obstacle = "no_time"
	ObstacleNoMoney       Obstacle = "no_money"
	ObstacleRefused       Obstacle = "refused"
)

// Error completes the sentence "It was not replaced, because".
func (o Obstacle) Error() string {
	return map[Obstacle]string{
		ObstacleNotOrigin:     "only the organisation that created a run can replace it",
		ObstacleCallEnded:     "its parent run is no longer waiting for it",
		ObstacleApproval:      "it requested an approval that may have been granted",
		ObstacleAnswer:        "one of its questions was answered",
		ObstacleCalledAgent:   "it called another agent, which may have had side effects",
		ObstacleNotRepeatable: "the offer is not marked as repeatable",
		ObstacleReplacedTwice: "the limit of two replacements has been reached",
		ObstacleNoTarget:      "its route has no other eligible target",
		ObstacleNoTime:        "its deadline has passed",
		ObstacleNoMoney:       "too little remains of the run's spending limit or the tenant's budget",
		ObstacleRefused:       "the tenant is not active, or a resource that the run needs no longer exists",
	}[o]
}

// Restrictions are the parts of a Placing that a run's record doesn't have.
type Restrictions struct {
	Selector *Selector `json:"selector,omitempty"`
	Features []string  `json:"features,omitempty"`
	StepsAt  *string   `json:"steps_at,omitempty"`
	NoResale bool      `json:"no_resale,omitempty"`
}

// ClusterKey identifies the target's cluster.
func (t *Target) ClusterKey() string { return t.Organization + "/" + t.PeeringID }
