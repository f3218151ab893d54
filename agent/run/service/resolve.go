package service

import (
	"bytes"
	"context"
	"encoding/json"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/resolution"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// maxReason limits the reason of a decision and the message of an error, in bytes.
const maxReason = 4096

// ValidateResolve checks r for a call that needs what needs says.
func ValidateResolve(r *run.Resolve, needs run.Needs) error {
	n := 0
	for _, given := range []bool{r.Decision != "", r.Output != nil, r.Error != nil} {
		if given {
			n++
		}
	}
	switch {
	case needs == run.NeedsRun:
		return fault.New(fault.Conflict, "Cannot approve or answer this tool call: it is waiting for a child run to finish.")
	case needs == run.NeedsTimer:
		return fault.New(fault.Conflict, "Cannot approve or answer this tool call: it is waiting for a timer to expire.")
	case needs == run.NeedsApproval && r.Decision == "":
		return fault.Invalid("resolve.decision",
			"The tool call is waiting for approval; set \"decision\" to \"approve\" or \"deny\".")
	case needs != run.NeedsApproval && r.Decision != "":
		return fault.Invalid("resolve.output",
			"The tool call is waiting for an answer, not an approval; set \"output\" or \"error\" instead of \"decision\".")
	case r.Decision != "" && r.Decision != run.Approve && r.Decision != run.Deny:
		return fault.Invalid("resolve.decision", "A decision must be approve or deny.")
	case r.Reason != "" && r.Decision == "":
		return fault.Invalid("resolve.reason", "The field \"decision\" is required when \"reason\" is set.")
	case len(r.Reason) > maxReason || !utf8.ValidString(r.Reason):
		return fault.Invalid("resolve.reason", "reason must be valid UTF-8 and at most %d bytes.", maxReason)
	case len(r.Output) > run.MaxInput:
		return fault.New(fault.PayloadTooLarge, "output must be at most %d bytes.", run.MaxInput).With("field", "resolve.output")
	case r.Error != nil && (r.Error.Message == "" || len(r.Error.Message) > maxReason || !utf8.ValidString(r.Error.Message)):
		return fault.Invalid("resolve.error.message", "error.message must be 1 to %d bytes of valid UTF-8.", maxReason)
	case r.Error != nil && r.Error.Code != "" && !id.Valid(r.Error.Code):
		return fault.Invalid("resolve.error.code", "error.code must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case n != 1:
		return fault.Invalid("resolve", "Exactly one of \"decision\", \"output\" and \"error\" must be set.")
	}
	return nil
}

// ResolveCall gives a call its outcome, and lets its run go on. The same outcome may be given again; another one is refused with
// fault.Conflict, as is one for a run that has ended.
func (s *Service) ResolveCall(ctx context.Context, by tenancy.Actor, runID, callID string, r run.Resolve) (c *run.Call, index uint64, err error) {
	args, err := s.PrepareResolve(ctx, by, runID, callID, r, false)
	if err != nil {
		return nil, 0, err
	}
	done, index, err := s.commands.resolve.Do(ctx, s.store, "", *args)
	if err == nil {
		err = s.AwaitVerdict(ctx, args, index)
	}
	if err != nil {
		return nil, index, err
	}
	return &done, index, nil
}

// RefuseCall ends a call with fault.Forbidden, in the name of this node.
func (s *Service) RefuseCall(ctx context.Context, tenantID, runID, callID, why string) error {
	refusal := run.CallError{Code: string(fault.Forbidden), Message: why}
	_, _, err := s.commands.resolve.Do(ctx, s.store, "", Resolving{
		By:    tenancy.By{TenantID: tenantID, Principal: tenancy.NodePrincipal},
		RunID: runID, CallID: callID, EventID: id.New(id.Event), Resolve: run.Resolve{Error: &refusal},
	})
	return err
}

// PrepareResolve checks an outcome for a call and returns it for Commands.Resolve. fromOrigin says that it comes from the organisation that the
// run came from.
func (s *Service) PrepareResolve(ctx context.Context, by tenancy.Actor, runID, callID string, r run.Resolve, fromOrigin bool) (*Resolving, error) {
	if !id.Valid(runID) || !id.Valid(callID) {
		return nil, state.ErrNoCall()
	}
	k := state.KeysOf(by.Auth.TenantID, runID)
	var stored *state.CallRecord
	err := storage.Find(ctx, s.store, storage.Read{}, func(v storage.Snapshot) error {
		st, err := state.ReadState(v, k)
		if err != nil {
			return err
		}
		if st.Status.Final() {
			return resolution.ErrLate(v, st, callID)
		}
		stored, err = k.ReadCall(v, callID)
		return err
	})
	if err != nil {
		return nil, err
	}
	if stored.Elsewhere != "" && !fromOrigin {
		return nil, fault.New(fault.Conflict, "Only the organisation %s can approve or answer this tool call.",
			stored.Elsewhere).With("peer", stored.Elsewhere)
	}
	if stored.Elsewhere != "" && stored.Needs == run.NeedsApproval {
		return nil, fault.New(fault.Forbidden,
			"Cannot approve or deny the tool call: the grant for this forwarded run lacks the scope %s.", tenancy.CallsApprove).
			With("scope", string(tenancy.CallsApprove))
	}
	needs, _ := stored.Expects(&r)
	if scope := needs.RequiredScope(); !by.Auth.Has(scope) {
		return nil, fault.New(fault.Forbidden, "Failed to submit the %s for this tool call: the credential lacks the scope %s.",
			needs, scope).With("scope", string(scope))
	}
	if err := ValidateResolve(&r, needs); err != nil {
		return nil, err
	}
	if err := s.prepareApproval(ctx, k, stored, &r); err != nil {
		return nil, err
	}
	if needs == run.NeedsAnswer || r.Input != nil {
		if err := s.checkLoginOwner(ctx, k, by.Auth); err != nil {
			return nil, err
		}
	}

	given := r.Output
	concealed, err := s.screener.ScreenOutcome(ctx, k, needs, &r)
	if err != nil {
		return nil, err
	}
	if r.Output != nil {
		var line bytes.Buffer
		if err := json.Compact(&line, r.Output); err != nil {
			return nil, fault.Invalid("resolve.output", "output must be valid JSON.")
		}
		r.Output = line.Bytes()
		if concealed == nil { // otherwise the question has its values, as the given answer has
			given = r.Output
		}
		if s.checks.CheckAnswer != nil && stored.Needs == run.NeedsAnswer { // only a question says what fits it
			if err := s.checks.CheckAnswer(stored.Input, given); err != nil {
				return nil, err
			}
		}
	}
	attachments := s.attachments(ctx, by, stored, &r)
	out := &Resolving{Attachments: attachments, By: by.ForTenant(), RunID: runID, CallID: callID, EventID: id.New(id.Event), Resolve: r}
	out.ByName = by.Auth.Principal.DisplayName
	if by.Idem != nil && r.Output != nil {
		out.Idem = &tenancy.Idempotency{Principal: by.Auth.Principal.ID, Operation: by.Idem.Operation, Key: by.Idem.Key}
		out.Idem.RequestHash = run.Hash(by.Idem.Key, string(given))
	}
	out.MayBeRepeated = by.Idem == nil && !r.NamesQuestion && !fromOrigin // Preview 10's origins send no key
	if concealed != nil {
		out.Values = concealed.Values
	}
	return out, nil
}

// Resolving is an outcome for a call, checked by PrepareResolve.
type Resolving struct {
	By      tenancy.By  `json:"by"`
	RunID   string      `json:"run_id"`
	CallID  string      `json:"tool_call_id"`
	EventID string      `json:"event_id"`
	Resolve run.Resolve `json:"resolve"`
	// Attachments replace Resolve.Attached.
	Attachments payload.Attachments `json:"attachments,omitzero"`
	// Values are what the new placeholders in Resolve stand for.
	Values []policy.Value `json:"values,omitempty"`
	// ByName is the name of By's principal, if it has one.
	ByName string `json:"by_name,omitempty"`
	// Idem is the idempotency key of an answer, or nil. A call that asks again keeps its id, so only the
	// key tells a repetition from the same answer to the next question.
	Idem *tenancy.Idempotency `json:"idem,omitempty"`
	// MayBeRepeated says that nothing tells the request from a repetition of an earlier one.
	MayBeRepeated bool `json:"may_be_repeated,omitempty"`
}

// Resolve gives a call its outcome. If another organisation executes the run, the outcome is kept until it is there.
func (c *Commands) Resolve(tx storage.Tx, a Resolving) (run.Call, error) {
	return resolveCall(tx, a, c.peer)
}

func resolveCall(tx storage.Tx, a Resolving, peer Peer) (run.Call, error) {
	st, err := state.ReadState(tx, state.KeysOf(a.By.TenantID, a.RunID))
	if err != nil {
		return run.Call{}, err
	}
	if st.Status.Final() {
		return run.Call{}, state.ErrFinal(st)
	}
	c, err := st.ReadCall(tx, a.CallID)
	if err != nil {
		return run.Call{}, err
	}

	// The record has no result, because it outlives a deleted run.
	_, replayed, err := tenancy.Once(tx, st.TenantID, a.Idem, func() (struct{}, error) { return struct{}{}, nil })
	if replayed || err != nil {
		return c.Call, err
	}

	r := &a.Resolve
	if _, known := c.Expects(r); known != nil {
		if r.Output != nil && c.OutputHash == run.Hash(string(r.Output)) {
			known.Output = r.Output
		}
		if !known.Matches(r) {
			return run.Call{}, resolution.ErrResolved(known.Describe(), known.By)
		}
		return c.Call, nil
	}
	if r.Decision == run.Approve && c.SeparateApprover {
		if err := checkApprover(tx, st, a.By.Principal); err != nil {
			return run.Call{}, err
		}
	}
	if err := resolution.AdmitAnswer(tx, st, c, r.Output, a.MayBeRepeated); err != nil {
		return run.Call{}, err
	}
	if err := placeholder.Add(tx, st, a.Values); err != nil {
		return run.Call{}, err
	}
	o := run.Resolution{By: a.By.Principal, Decision: r.Decision, Reason: r.Reason, Output: r.Output, Error: r.Error, Input: r.Input}
	c.Attachments.Images, c.Attachments.SessionLost = a.Attachments.Images, c.Attachments.SessionLost || a.Attachments.SessionLost
	if st.Remote.ToPeer() {
		err = peer.SendOutcome(tx, st, c, o)
	} else {
		err = st.ResolveCall(tx, c, o, a.EventID)
	}
	if err != nil {
		return run.Call{}, err
	}
	st.Save(tx)

	if err := query.KeepApproverName(tx, st.Keys, a.By.Principal, a.ByName); err != nil {
		return run.Call{}, err
	}

	details := map[string]any{"tool_call_id": c.ID, "tool_id": c.ToolID, "needs": string(c.Needs)}
	if r.Decision != "" {
		details["decision"] = r.Decision
	}
	if r.Input != nil {
		details["edited"] = true
	}
	return c.Call, a.By.Audit(tx, "call.resolve", "run/"+a.RunID, details)
}
