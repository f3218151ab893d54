package run

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
)

// Lease is a session's right to write one run's journal.
type Lease = queue.Lease

// Assignment is what the holder of a lease needs to know of the run, whether a worker or a relay.
type Assignment struct {
	Lease
	AgentID       string
	Auth          tenancy.Auth // as it was at creation, with the policy context tightened
	Request       Request
	Traceparent   string
	CorrelationID string
	CreatedAt     time.Time
	Deadline      time.Time
	// Origin is the organisation and the tenant that the run comes from, or the run above it; "" for one of this cluster.
	Origin string
	// BuyerID is that origin's id in budgets.
	BuyerID string
	// Person is Constraints.Person.
	Person string
	// Waited is set if the run may continue long after it was created, and needs Reauthorize.
	Waited bool
	// Limited is set if a limit on tokens or cost binds the run and its children, and Priced if a peer pays for it.
	Limited, Priced bool
	// Child is set if a call of another run has created the run.
	Child bool
	// BacklogExempt is set if a seller must not refuse the run for overload.
	BacklogExempt bool
	// Definition is the candidate or the pinned revision that the run carries, or nil; see Agent.
	Definition *agent.Agent
	Candidate  bool
	// Sold is set for the worker of a run under an offer. It is the agent's latest definition with the
	// schemas of the run's admission.
	Sold *agent.Agent
	// Replay is set if the run is one.
	Replay *Replay
	// First is set for the worker of a resumed run; see FirstRun.
	First First

	StartedRemotely bool
	Chain           *HopChain
}

// First identifies the run with which a chain of resumed runs began.
type First struct {
	RunID     string
	CreatedMS int64
}

// FirstRun returns the run from which ids are derived that must not change when it is resumed.
func (a *Assignment) FirstRun() First {
	return cmp.Or(a.First, First{a.RunID, a.CreatedAt.UnixMilli()})
}

// Turn is what a model's vendor wants back, unchanged, when the run continues after one of the model's answers. It isn't part of the
// journal: no reader and no peer sees it, and it is deleted when the run ends. If that is with calls of the client's tools,
// it stays as long as the run.
type Turn struct {
	EventID string          `json:"event_id"` // of the model.completed event with the answer
	State   json.RawMessage `json:"state,omitempty"`
}

// MaxTurn limits the size of Turn.State, in bytes.
const MaxTurn = 256 << 10

// Validate checks the turn's event id and size.
func (t *Turn) Validate() error {
	switch {
	case !id.Valid(t.EventID):
		return fault.Invalid("turns", "A conversation turn has an invalid event id.")
	case len(t.State) > MaxTurn:
		return fault.New(fault.PayloadTooLarge, "A stored conversation turn must be at most %d bytes.",
			MaxTurn).With("field", "turns")
	}
	return nil
}

const (
	// CheckAgent is the built-in agent with which a peer tests forwarding. It exists only for the runs
	// of peers, every grant allows it, and it has no model, tools or memory. Its runs keep none of their
	// input, appear in no audit record, webhook or feed, and are deleted by later ones.
	CheckAgent = "agt_agentos_check"
	// CheckWait is the input that makes the check agent answer after CheckPause instead of at once.
	CheckWait  = "wait"
	CheckPause = 5 * time.Second
)

// IsCheck reports whether the run is a peer's run of CheckAgent.
func (a *Assignment) IsCheck() bool { return a.AgentID == CheckAgent && a.Origin != "" }

// LimitRetry is how long a run waits for the reservations of other runs before it tries again.
const LimitRetry = 200 * time.Millisecond
