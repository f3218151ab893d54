package run

import (
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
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
	// Attempt is the fencing token between the two stores. It is incremented with each offer, and when the origin gives up a
	// peer.
	Attempt uint64 `json:"attempt"`
	// Mark is the journal's length when the run was offered. OfferID identifies the offer, so that a retry of it is recognised.
	Mark    uint64 `json:"mark,omitempty"`
	OfferID string `json:"offer_id,omitempty"`
	// FirstEpoch is the epoch of the lease under which the run was created and offered in one command, or 0 if it wasn't. The holder of
	// that lease knows that nobody has sent the run before.
	FirstEpoch uint64 `json:"born,omitempty"`
	// LastOffered is the target named in the journal's last run.forwarded event.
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
	// Refusals holds the last refusal of each target, by its index.
	Refusals    map[int]Refusal `json:"refusals,omitempty"`
	LastRefusal *Refusal        `json:"last,omitempty"`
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
	// Failover is set if the run's route replaces runs whose peer is lost.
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
	// Reason is the peer's details.reason, if that is about its file quota or an offer's price.
	Reason string `json:"reason,omitempty"`
	// Permanent says that asking this target again would not help.
	Permanent bool `json:"permanent,omitempty"`
}

// Target returns the target that has the run, or is asked next.
func (f *Forwarding) Target() *Target { return &f.Targets[f.Next%len(f.Targets)] }

// Placement returns the run's placement at its current target.
func (f *Forwarding) Placement() Placement {
	t := f.Target()
	return Placement{
		StackID: t.StackID, Organization: t.Organization, RouteID: f.RouteID, Phase: f.Phase, LastRefusal: f.LastRefusal, LateResult: f.Late,
		Path: f.path(), Priced: t.Terms.Priced(),
	}
}

// ReadForwarding reads the forwarding of a run that another organisation executes.
func ReadForwarding(r storage.Reader, k Keys) (*Forwarding, error) {
	f, err := FindRecord[Forwarding](r, k.ForwardKey())
	if err == nil && (f == nil || len(f.Targets) == 0) {
		return nil, ErrDamaged("forward", k, nil)
	}
	return f, err
}

// SaveForwarding stores the forwarding of a run.
func (k Keys) SaveForwarding(tx storage.Tx, f *Forwarding) error {
	return jsonkv.Set(tx, k.ForwardKey(), f)
}

// recordRefusal records why the current target does not take the run, and moves on to the next one that has not permanently refused. It
// returns false if there is none.
func recordRefusal(f *Forwarding, why Refusal) bool {
	if f.Refusals == nil {
		f.Refusals = make(map[int]Refusal)
	}
	f.Refusals[f.Next], f.LastRefusal = why, &why
	for range f.Targets {
		f.Next = (f.Next + 1) % len(f.Targets)
		if !f.Refusals[f.Next].Permanent {
			return true
		}
	}
	return false
}

// errNotTaken says that nobody took the run before its deadline.
func errNotTaken(f *Forwarding, st *State) *fault.Error {
	t := f.Target()
	e := fault.New(fault.Unavailable, "No peer took the run within its %v: %s was tried last; see 'agentos peers list', or give the run more time.",
		time.Duration(st.DeadlineMS-st.CreatedMS)*time.Millisecond, t.Organization)
	return withRefusals(f, e.With("service", "peer").With("peer", t.Organization))
}

// errRefused says that every target has permanently refused the run.
func errRefused(f *Forwarding) *fault.Error {
	last := f.LastRefusal
	e := fault.New(last.Code, "%s does not take the run: %s", last.Organization, last.Message)
	if last.Reason != "" {
		e = e.With("reason", last.Reason)
	}
	if last.ResetsAt != nil {
		e = e.With("resets_at", last.ResetsAt.UTC().Format(time.RFC3339))
	}
	return withRefusals(f, e.With("peer", last.Organization))
}

func withRefusals(f *Forwarding, e *fault.Error) *fault.Error {
	var list []Refusal
	for i := range f.Targets {
		if r, ok := f.Refusals[i]; ok {
			list = append(list, r)
		}
	}
	if len(list) == 0 {
		return e
	}
	return e.With("refusals", list)
}

// errLost says that the peer that has the run did not respond in time.
func errLost(f *Forwarding, st *State) *fault.Error {
	t := f.Target()
	e := fault.New(fault.Unavailable, "%s took the run and did not respond in time; whatever it reports from now on does not count. It may have had effects: check first, before you create it again.", t.Organization)
	return e.With("service", "peer").With("peer", t.Organization).With("peer_lost", true).With("last_sequence", st.Sequence).Unknown()
}
