package forward

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

// Paths of the calls between organisations.
const (
	forwardPath = "/v1/federation/runs:forward"
	runPath     = "/v1/federation/runs/"
	notifyPath  = "/v1/federation/runs:notify"
)

// Request is the body of runs:forward, inside "forward".
type Request struct {
	Selector    run.Selector    `json:"target_selector"`
	Run         json.RawMessage `json:"run_request,omitempty"`
	Traceparent string          `json:"traceparent,omitempty"`
	// Origin is set if a node sends the request, and nil if a principal does.
	Origin *Sender `json:"origin,omitempty"`
}

// RunRequest is the requested run: the body of a create request, plus the agent.
type RunRequest struct {
	AgentID        string            `json:"agent_id"`
	Input          run.Input         `json:"input"`
	Context        run.Context       `json:"context"`
	Tooling        run.Tooling       `json:"tooling"`
	Options        agent.RunDefaults `json:"run_options"`
	OutputSchema   json.RawMessage   `json:"output_schema,omitempty"`
	IdempotencyKey string            `json:"idempotency_key,omitempty"`
}

// Sender is what the origin's cluster reports about the run: its identity there, and its journal so far.
type Sender struct {
	ClusterID     string `json:"cluster_id"`
	StackID       string `json:"stack_id"`
	TenantID      string `json:"tenant_id"` // the tenant at the origin
	RunID         string `json:"run_id"`
	Attempt       uint64 `json:"attempt"`
	RemainingMS   int64  `json:"remaining_ms"`
	CorrelationID string `json:"correlation_id,omitempty"`
	run.TimeLimit
	// FinalAck says that the origin will report how the run ended there (Final).
	FinalAck bool `json:"final_ack,omitempty"`
	// ReceiptSalt asks for a receipt, and salts its hashes.
	ReceiptSalt []byte `json:"receipt_salt,omitempty"`
	// Settlement says that the run is billed under that feature.
	Settlement bool `json:"settlement,omitempty"`
	// BuyerFaults says the same of the feature buyer_faults.
	BuyerFaults bool `json:"buyer_faults,omitempty"`
	// RefinedFees says the same of the feature refined_fees.
	RefinedFees bool `json:"refined_fees,omitempty"`
	// RunWaiting says that the origin knows runs that wait for calls at their executor.
	RunWaiting bool `json:"run_waiting,omitempty"`
	// Terms are the terms that the origin has accepted for the agent's offer.
	Terms *negotiation.Terms `json:"terms,omitempty"`
	// AcceptedSchema is set if the agent's output schema is one of those terms.
	AcceptedSchema *agent.AcceptedSchema `json:"accepted_schema,omitempty"`
	// Files describes the files that the input names.
	Files []file.Description `json:"files,omitempty"`
	// MultiHopWaiting says that the run may also wait beyond its receiver, because every organisation
	// that it has come through relays such waits.
	MultiHopWaiting bool `json:"multi_hop_waiting,omitempty"`
	// CheckApprovals says that the lists in tooling were written for this run, and not inherited, so
	// that an entry which can have no effect is a mistake.
	CheckApprovals bool `json:"check_approvals,omitempty"`
	// Conversation is set if the run is a turn of one.
	Conversation *run.TurnOf `json:"conversation,omitempty"`
	// ResumeOf is the ended run at the receiver that this one continues.
	ResumeOf string `json:"resume_of,omitempty"`
	// BacklogExempt says that the run is a child run, a resume, or the run of a schedule or a trigger,
	// which the receiver doesn't refuse for overload.
	BacklogExempt bool `json:"backlog_exempt,omitempty"`
	// CapacityWaitMS is how long the run has waited so far because its targets had no room.
	CapacityWaitMS int64 `json:"capacity_wait_ms,omitempty"`
	// FirstOrigin and SeparateMemory are those of run.Brokering.
	FirstOrigin    string `json:"first_origin,omitempty"`
	SeparateMemory bool   `json:"separate_memory,omitempty"`
	// Journal is the run's events so far, from the first, as {"event":{…}}.
	Journal []json.RawMessage `json:"journal"`
}

// Forwarded is the answer to runs:forward, inside "forwarded".
type Forwarded struct {
	TenantID        string     `json:"tenant_id"`
	RunID           string     `json:"run_id"`
	EventsURL       string     `json:"events_url"` // relative to the node that received the request
	RemoteStackID   string     `json:"remote_stack_id"`
	RemoteRunID     string     `json:"remote_run_id"`
	RemoteEventsURL string     `json:"remote_events_url"` // for the forwarding peer
	Status          run.Status `json:"status"`
}

// MaxFinals is the maximum number of runs whose end one call reports.
const MaxFinals = 256

// Final identifies the event that ended a run at its origin. The body of runs/{run_id}:conclude contains that of the run in the
// path in "final", and those of other runs, with their run ids, in "also". The answer contains a inbound.Concluded for each, in
// "concluded" and "also".
type Final struct {
	RunID    string `json:"run_id,omitempty"`
	Sequence uint64 `json:"sequence"`
	EventID  string `json:"event_id"`
}

// EventsPath returns the path at which the peer that forwarded a run can follow it.
func EventsPath(runID string) string { return runPath + runID + "/events" }

// Call is one request to a node of another organisation.
type Call struct {
	PeeringID string
	// StackID is the node that is expected to answer at Address, the HOST:PORT of a federation listener. Any other node of its
	// cluster will do.
	StackID, Address string
	Method, Path     string
	Body             []byte // JSON unless Header has a Content-Type, or nil
	// Claims are nil for a call that acts for no tenant.
	Claims *trust.ForwardClaims
	Header http.Header
	// MaxResponse limits the body of the answer, in bytes; 0 means the wire's default.
	MaxResponse int64
	// NewConnection says that the idle connections to the node may be dead, and must not be used.
	NewConnection bool
}

// Wire sends calls. It sends each at most once, over a mutually authenticated connection.
type Wire interface {
	// Do sends the call and returns the answer, whose body the caller must close. ctx also applies to reading the body.
	Do(ctx context.Context, c Call) (*http.Response, error)
	// Unsent reports whether err, returned by Do, means that definitely no byte of the request has been written.
	Unsent(err error) bool
}

// Peers provides the nodes of other organisations.
type Peers interface {
	// ByPeering lists the nodes of one peering. The slice and its contents are shared and must not be modified.
	ByPeering(peeringID string) []registry.Peer
	// Subscribe calls changed after changes, until the implementation is closed. changed must return immediately.
	Subscribe(changed func(peeringIDs []string))
}

// Peerings provides the state of the peerings.
type Peerings interface {
	// Revoked reports whether a peering was revoked. If so, nothing can be sent to that peer any more.
	Revoked(peeringID string) bool
	// Replaced reports whether a peering has been reattached to another cluster than this one.
	Replaced(peeringID, clusterID string) bool
}

var _ Peerings = (*registry.PeeringCache)(nil)
